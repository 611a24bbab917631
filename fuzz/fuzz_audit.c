/* The input as an audit entry, as a signed head, and as a slice that a lying coordinator has
 * signed. */
#include "lib/protocol/audit/audit_fact.h"
#include "lib/protocol/audit/audit_verifier.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void verify(const struct audit_head *head, struct view slice)
{
    OWN(audit_verifier) struct audit_verifier verifier = audit_verifier_new(head, 0);

    if (audit_verifier_add(&verifier, slice, NULL) == STATUS_OK) {
        ASSERT(audit_verifier_add(&verifier, slice, NULL) == STATUS_REFUSED);
        if (audit_verifier_finish(&verifier, NULL) == STATUS_OK && verifier.gap_count == 0 &&
            !verifier.begins_late && digest_is_zero(&head->subject.vm)) {
            ASSERT(verifier.entry_count == head->size);
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view input = {data, size};
    OWN(bytes) struct bytes packed = {0};
    struct audit_head head, known = {0};
    struct audit_entry entry;
    struct audit_slice slice;

    ASSERT(audit_head_check(input, &known.scope.perimeter_id, &head, NULL) == STATUS_REFUSED);
    if (audit_entry_parse(input, &entry) == STATUS_OK) {
        struct audit_fact fact;

        ASSERT(entry.previous == 0 || entry.previous < entry.index);
        if (audit_fact_of(&entry, &fact)) {
            (void)audit_fact_topic(&fact);
        }
    }
    if (audit_slice_parse(input, &slice) != STATUS_OK) {
        return 0;
    }
    ASSERT(audit_slice_pack(&slice, &packed) == STATUS_OK &&
           view_equal(bytes_view(&packed), input));
    head = (struct audit_head){.size = slice.size, .root = audit_slice_root(&slice, NULL)};
    known = (struct audit_head){.size = slice.first, .root = audit_slice_prefix_root(&slice)};
    ASSERT(audit_head_check_extends(&head, &known, input, NULL) == STATUS_OK);
    verify(&head, input);
    if (slice.count > 0 && audit_entry_parse(slice.entries[0], &entry) == STATUS_OK) {
        head.subject = (struct audit_subject){.vm = entry.vm, .last = entry.index, .releases = 1};
        verify(&head, input);
    }
    return 0;
}

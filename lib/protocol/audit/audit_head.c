#include "lib/protocol/audit/audit_head.h"

#include "lib/base/fields.h"
#include "lib/perimeter/cluster_trust.h"
#include "lib/protocol/audit/audit_slice.h"

#include <inttypes.h>

struct head_parts {
    struct view statement, signature, ca_certificate;
};

enum status audit_head_make(const struct audit_head *head, struct view ca_certificate,
                            const struct signer *tc_sign, struct bytes *ret_bytes)
{
    struct writer writer = writer_new(AUDIT_HEAD_SIZE_MAX);
    OWN(bytes) struct bytes statement = {0};
    OWN(bytes) struct bytes signature = {0};

    writer_u64(&writer, head->time_s);
    writer_u64(&writer, head->era);
    writer_u64(&writer, head->size);
    writer_view(&writer, digest_view(&head->root));
    writer_u64(&writer, head->linked_from);
    writer_view(&writer, digest_view(&head->subject.vm));
    writer_sized16(&writer, view_string(head->subject.name));
    writer_u64(&writer, head->subject.last);
    writer_u64(&writer, head->subject.releases);
    writer_sized32(&writer, ca_certificate);
    TRY(writer_take(&writer, &statement));
    TRY(document_signature_make(SIGNED_AUDIT_HEAD, &head->scope, bytes_view(&statement), tc_sign,
                                &signature));
    writer = writer_new(AUDIT_HEAD_SIZE_MAX);
    writer_view(&writer, bytes_view(&statement));
    writer_sized16(&writer, bytes_view(&signature));
    return writer_take(&writer, ret_bytes);
}

static bool head_read(struct view bytes, struct audit_head *ret_head, struct head_parts *ret_parts)
{
    struct reader reader = reader_of(bytes);

    ret_head->time_s = reader_u64(&reader);
    ret_head->era = reader_u64(&reader);
    ret_head->size = reader_u64(&reader);
    reader_copy(&reader, ret_head->root.bytes, SHA256_SIZE);
    ret_head->linked_from = reader_u64(&reader);
    reader_copy(&reader, ret_head->subject.vm.bytes, SHA256_SIZE);
    reader_text16(&reader, ret_head->subject.name, sizeof ret_head->subject.name);
    ret_head->subject.last = reader_u64(&reader);
    ret_head->subject.releases = reader_u64(&reader);
    ret_parts->ca_certificate = reader_sized32(&reader, AUDIT_HEAD_SIZE_MAX);
    ret_parts->statement = (struct view){bytes.data, bytes.size - reader.left};
    ret_parts->signature = reader_sized16(&reader, SIGNATURE_SIZE_MAX);
    return reader_done(&reader) && ret_head->size >> AUDIT_HEIGHT_MAX == 0 &&
           ret_head->subject.last < ret_head->size && ret_head->linked_from <= ret_head->size;
}

struct view audit_head_certificate(struct view bytes)
{
    struct head_parts parts;
    struct audit_head head;

    return head_read(bytes, &head, &parts) ? parts.ca_certificate : (struct view){0};
}

static enum status head_verify(struct view bytes, const struct digest *perimeter_id,
                               struct audit_head *ret_head, struct refusal *ret_refusal)
{
    struct bundle_expectation expectation = {.perimeter_id = *perimeter_id};
    OWN(public_key) struct public_key *tc_sign = NULL;
    struct cluster_trust trust;
    struct head_parts parts;

    if (!head_read(bytes, ret_head, &parts)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "head");
    }
    expectation.now_s = ret_head->time_s;
    TRY(cluster_trust_check(parts.ca_certificate, &expectation, &trust, ret_refusal));
    TRY(public_key_parse(perimeter_key_view(&trust.endorsement.tc_sign), &tc_sign));
    ret_head->scope = (struct scope){*perimeter_id, trust.endorsement.epoch};
    ret_head->succession = trust.root.succession;
    ret_head->signer = trust.endorsement.tc_sign.id;
    return document_signature_check(SIGNED_AUDIT_HEAD, &ret_head->scope, parts.statement,
                                    parts.signature, tc_sign, ret_refusal);
}

enum status audit_head_check(struct view bytes, const struct digest *perimeter_id,
                             struct audit_head *ret_head, struct refusal *ret_refusal)
{
    struct refusal cause = {.code = REFUSAL_MALFORMED};

    if (head_verify(bytes, perimeter_id, ret_head, &cause) == STATUS_OK) {
        return STATUS_OK;
    }
    if (cause.code == REFUSAL_WRONG_PERIMETER) {
        return refuse(ret_refusal, cause.code, "%s", cause.detail);
    }
    return refuse(ret_refusal, REFUSAL_AUDIT_ALTERED, "the signed head does not verify: %s",
                  refusal_name(cause.code));
}

enum status audit_head_check_extends(const struct audit_head *head, const struct audit_head *known,
                                     struct view proof, struct refusal *ret_refusal)
{
    struct digest root = head->root;
    struct audit_slice slice;

    if (head->era < known->era || head->size < known->size) {
        return refuse(ret_refusal, REFUSAL_AUDIT_ROLLBACK,
                      "it had %" PRIu64 " entries in era %" PRIu64 ", and has %" PRIu64
                      " in era %" PRIu64,
                      known->size, known->era, head->size, head->era);
    }
    if (digest_equal(&head->subject.vm, &known->subject.vm) && !digest_is_zero(&head->subject.vm) &&
        (head->subject.last < known->subject.last ||
         head->subject.releases < known->subject.releases)) {
        return refuse(ret_refusal, REFUSAL_AUDIT_ROLLBACK, "the VM's history has become shorter");
    }
    if (known->linked_from < known->size && head->linked_from != known->linked_from) {
        return refuse(ret_refusal, REFUSAL_AUDIT_FORK, "its links used to begin at entry %" PRIu64,
                      known->linked_from);
    }
    if (head->size > known->size) {
        if (proof.size == 0) {
            return refuse(ret_refusal, REFUSAL_AUDIT_GAP,
                          "nothing proves that the first %" PRIu64 " entries are unchanged",
                          known->size);
        }
        if (audit_slice_parse(proof, &slice) != STATUS_OK || slice.first != known->size ||
            !audit_slice_holds(&slice, head->size, &head->root)) {
            return refuse(ret_refusal, REFUSAL_AUDIT_ALTERED,
                          "the consistency proof does not match the signed head");
        }
        root = audit_slice_prefix_root(&slice);
    }
    return digest_equal(&root, &known->root)
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_AUDIT_FORK, "its first %" PRIu64 " entries differ",
                        known->size);
}

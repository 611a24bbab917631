#include "lib/protocol/audit/audit_verifier.h"

#include <inttypes.h>
#include <stdlib.h>

struct vm_end {
    struct digest vm;
    uint64_t index;
};

struct audit_verifier audit_verifier_new(const struct audit_head *head, uint64_t from)
{
    struct audit_verifier verifier = {.head = *head, .next = from, .unseen_end = from};

    TABLE_INIT(&verifier.vm_ends, struct vm_end, vm);
    return verifier;
}

void audit_verifier_free(struct audit_verifier *verifier)
{
    size_t cursor = 0;
    struct vm_end *end;

    while ((end = table_next(&verifier->vm_ends, &cursor))) {
        free(end);
    }
    table_free(&verifier->vm_ends);
}

static void note_gap(struct audit_verifier *verifier, uint64_t last)
{
    verifier->gap_count++;
    verifier->gaps_end = last + 1;
    if (verifier->on_gap) {
        verifier->on_gap(verifier->argument, verifier->next, last);
    }
}

static enum status refuse_link(uint64_t index, struct refusal *ret_refusal)
{
    return refuse(ret_refusal, REFUSAL_AUDIT_FORK,
                  "the links of a VM's history are inconsistent at entry %" PRIu64, index);
}

/* --- the whole log --- */

static void log_skip_to(struct audit_verifier *verifier, uint64_t index)
{
    if (index <= verifier->next) {
        return;
    }
    if (verifier->entry_count == 0 && index <= verifier->head.linked_from) {
        verifier->begins_late = true;
    } else {
        note_gap(verifier, index - 1);
    }
    verifier->unseen_end = index;
}

/* An owner sees only what the links lead to. Only the whole log shows a link that skips an entry.
 */
static enum status log_follow(struct audit_verifier *verifier, const struct audit_entry *entry,
                              struct refusal *ret_refusal)
{
    struct vm_end *end;

    log_skip_to(verifier, entry->index);
    if (digest_is_zero(&entry->vm) || entry->index < verifier->head.linked_from) {
        return STATUS_OK;
    }
    end = table_find(&verifier->vm_ends, &entry->vm);
    if (!end) {
        end = calloc(1, sizeof *end);
        if (!end) {
            return STATUS_NO_MEMORY;
        }
        end->vm = entry->vm;
        table_insert(&verifier->vm_ends, end);
    }
    if (entry->previous < end->index ||
        (entry->previous > end->index && entry->previous >= verifier->unseen_end)) {
        return refuse_link(entry->index, ret_refusal);
    }
    end->index = entry->index;
    return STATUS_OK;
}

/* --- one VM --- */

/* `link` comes from the next entry or from the head, and has to name the entry seen last. */
static enum status history_link(struct audit_verifier *verifier, uint64_t link,
                                struct refusal *ret_refusal)
{
    if (link != 0 && link >= verifier->next) {
        note_gap(verifier, link);
    } else if (link + 1 != verifier->next && verifier->next > verifier->head.linked_from) {
        return refuse_link(verifier->next - 1, ret_refusal);
    }
    return STATUS_OK;
}

static enum status history_follow(struct audit_verifier *verifier, const struct audit_entry *entry,
                                  struct refusal *ret_refusal)
{
    if (!digest_equal(&entry->vm, &verifier->head.subject.vm)) {
        return refuse(ret_refusal, REFUSAL_AUDIT_ALTERED, "entry %" PRIu64 " is not about this VM",
                      entry->index);
    }
    if (verifier->entry_count == 0) {
        verifier->begins_late = entry->previous == 0 && !audit_entry_is_launch(entry);
    }
    return history_link(verifier, entry->previous, ret_refusal);
}

static enum status history_finish(struct audit_verifier *verifier, struct refusal *ret_refusal)
{
    const struct audit_subject *subject = &verifier->head.subject;

    TRY(history_link(verifier, subject->last, ret_refusal));
    verifier->begins_late |= verifier->entry_count == 0 && subject->last == 0;
    if (verifier->release_count > subject->releases ||
        (verifier->release_count < subject->releases && verifier->gap_count == 0 &&
         !verifier->begins_late)) {
        return refuse(ret_refusal,
                      verifier->release_count > subject->releases ? REFUSAL_AUDIT_FORK
                                                                  : REFUSAL_AUDIT_GAP,
                      "the head counts %" PRIu64 " key releases, but the history has %" PRIu64,
                      subject->releases, verifier->release_count);
    }
    return STATUS_OK;
}

/* --- both --- */

static void note_prune(struct audit_verifier *verifier, const struct audit_entry *entry)
{
    /* The entry of a refused request has the same kind, but not this field. */
    if (view_equal(entry->kind, view_string("audit-pruned")) &&
        audit_entry_number(entry, "before") > verifier->pruned_before) {
        verifier->pruned_before = audit_entry_number(entry, "before");
        verifier->pruned_at_s = entry->time_s;
    }
}

enum status audit_verifier_add_prune(struct audit_verifier *verifier, struct view bytes)
{
    struct audit_slice slice;
    struct audit_entry entry;

    if (audit_slice_parse(bytes, &slice) != STATUS_OK || slice.count != 1 ||
        !audit_slice_holds(&slice, verifier->head.size, &verifier->head.root) ||
        audit_entry_parse(slice.entries[0], &entry) != STATUS_OK) {
        return STATUS_UNTRUSTED;
    }
    note_prune(verifier, &entry);
    return STATUS_OK;
}

enum status audit_verifier_add(struct audit_verifier *verifier, struct view bytes,
                               struct refusal *ret_refusal)
{
    const struct audit_head *head = &verifier->head;
    struct audit_slice slice;
    struct audit_entry entry;

    if (audit_slice_parse(bytes, &slice) != STATUS_OK || slice.count == 0 ||
        slice.first < verifier->next) {
        return refuse(ret_refusal, REFUSAL_AUDIT_ALTERED,
                      "the proof after %" PRIu64 " good entries is malformed or out of order",
                      verifier->entry_count);
    }
    if (!audit_slice_holds(&slice, head->size, &head->root)) {
        return refuse(ret_refusal, REFUSAL_AUDIT_ALTERED,
                      "the proof that begins at entry %" PRIu64 " does not match the signed head",
                      slice.first);
    }
    for (size_t i = 0; i < slice.count; i++) {
        if (audit_entry_parse(slice.entries[i], &entry) != STATUS_OK ||
            entry.index != slice.first + i) {
            return refuse(ret_refusal, REFUSAL_AUDIT_ALTERED, "entry %" PRIu64 " is malformed",
                          slice.first + i);
        }
        /* Otherwise a head could excuse any gap by calling all entries old. */
        if (entry.index < head->linked_from && audit_entry_text(&entry, "blind").size > 0) {
            return refuse(ret_refusal, REFUSAL_AUDIT_FORK,
                          "entry %" PRIu64 " is of a later level than the head says", entry.index);
        }
        TRY(digest_is_zero(&head->subject.vm) ? log_follow(verifier, &entry, ret_refusal)
                                              : history_follow(verifier, &entry, ret_refusal));
        verifier->next = entry.index + 1;
        verifier->entry_count++;
        note_prune(verifier, &entry);
        verifier->release_count += audit_entry_is_release(&entry);
        verifier->backup_release_count += audit_entry_is_backup_release(&entry);
        if (verifier->on_entry) {
            verifier->on_entry(verifier->argument, &entry);
        }
    }
    return STATUS_OK;
}

enum status audit_verifier_finish(struct audit_verifier *verifier, struct refusal *ret_refusal)
{
    if (!digest_is_zero(&verifier->head.subject.vm)) {
        return history_finish(verifier, ret_refusal);
    }
    log_skip_to(verifier, verifier->head.size);
    return STATUS_OK;
}

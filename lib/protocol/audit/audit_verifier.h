/*
 * Verifies slices against a signed head, and finds out what is missing (docs/internals/audit.md).
 * The slices come in ascending order. They hold one VM's history if the head names a VM, and
 * otherwise the whole log.
 *
 * Invariants:
 * - An entry is passed on only after its slice has led to the head's root.
 * - Whatever is left out from `linked_from` on is a gap. Older entries may be absent without that,
 *   because earlier releases did not store them; `begins_late` then says so.
 * - Pruned entries are a gap too. Only a verified "audit-pruned" entry can explain it.
 */
#ifndef TCCP_PROTOCOL_AUDIT_VERIFIER_H
#define TCCP_PROTOCOL_AUDIT_VERIFIER_H

#include "lib/base/table.h"
#include "lib/protocol/audit/audit_head.h"
#include "lib/protocol/audit/audit_slice.h"

/* Callers read the fields, and may set the two callbacks and their argument. */
struct audit_verifier {
    struct audit_head head;
    void (*on_entry)(void *argument, const struct audit_entry *entry);
    /* In a VM's history, only the last entry of the range is known to be about the VM. */
    void (*on_gap)(void *argument, uint64_t first, uint64_t last);
    void *argument;

    uint64_t entry_count, release_count, backup_release_count, gap_count;
    bool begins_late;
    uint64_t gaps_end;                   /* The index after the last gap. */
    uint64_t pruned_before, pruned_at_s; /* From the last "audit-pruned" entry, or 0. */

    uint64_t next;        /* The index after the last entry that was seen. */
    uint64_t unseen_end;  /* In the whole log, everything from here to `next` was seen. */
    struct table vm_ends; /* In the whole log, the last entry of each VM. */
};

/* The head must have been verified. Entries before `from` are not expected. */
struct audit_verifier audit_verifier_new(const struct audit_head *head, uint64_t from);
void audit_verifier_free(struct audit_verifier *verifier);
DEFINE_OWN_VALUE(audit_verifier, audit_verifier_free)

/* REFUSAL_AUDIT_ALTERED, or REFUSAL_AUDIT_FORK if signed data contradict each other. Gaps are no
 * refusal here: the caller decides by `gap_count`. */
WARN_UNUSED enum status audit_verifier_add(struct audit_verifier *verifier, struct view bytes,
                                           struct refusal *ret_refusal);
/* The same. REFUSAL_AUDIT_GAP if a history that seems whole lacks releases that the head counts. */
WARN_UNUSED enum status audit_verifier_finish(struct audit_verifier *verifier,
                                              struct refusal *ret_refusal);
/* Adds the slice of an "audit-pruned" entry, at any time and without passing the entry on.
 * STATUS_UNTRUSTED if the head does not prove it. */
WARN_UNUSED enum status audit_verifier_add_prune(struct audit_verifier *verifier,
                                                 struct view bytes);

#endif

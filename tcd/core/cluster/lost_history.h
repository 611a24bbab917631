/*
 * The decisions that a recovery has lost, and who still has to review that loss
 * (docs/internals/audit.md, "Lost decisions"). The leader verifies each fact before it proposes it,
 * but a fact may be old, and may come more than once. Invariants:
 *
 * - A record holds the position of the last decision about it, and only a later fact changes it.
 *   Whatever is decided after the recovery is later than every lost fact.
 * - No fact changes a VM that was launched in an epoch after the lost one.
 * - A fact never adds a user, admits a node, ends a hold or erases anything.
 * - A fact changes the owners only if it is trusted, and only to what an administrator has signed.
 * - A fact that is not trusted never outdates a removal, a revocation or a hold.
 * - A fact opens a port only if it is trusted, and the owner has not reviewed the recovery yet.
 */
#ifndef TCCP_CORE_LOST_HISTORY_H
#define TCCP_CORE_LOST_HISTORY_H

#include "tcd/core/registry.h"

enum fact_fate {
    FATE_NEW,      /* FACTS_RECALLED would apply it. */
    FATE_IN_FORCE, /* The state has it already. */
    FATE_OUTDATED, /* The state has a later decision. */
    FATE_MANUAL,   /* The state cannot apply it. */
};
enum fact_fate lost_history_fate(const struct registry *registry, const struct audit_fact *fact);

/* Whether the VM has a changed firewall, of which its node should keep a signed record. */
bool firewall_needs_record(const struct registry *registry, const struct vm *vm);

/* Returns the time since which this user has to check for forgotten changes, or 0. Auditors and
 * callers without a key are told until the first operator has acknowledged the recovery. */
uint64_t lost_history_unreviewed_s(const struct registry *registry, const struct digest *key_id);

/* --- internal to the core --- */

/* The last step of RECOVERED. */
void lost_history_begin(struct registry *registry, const struct command *command);
/* These are called before each command, and after each one that was accepted. */
enum refusal_code lost_history_check(struct registry *registry, const struct command *command);
void lost_history_note(struct registry *registry, const struct command *command);
/* The position of a decision that is made now. It is 0 if nothing was ever lost. */
uint64_t lost_history_now(const struct registry *registry);
void lost_history_add_user(const struct registry *registry, struct user *user);

enum refusal_code lost_history_recall(struct registry *registry, const struct command *command);
enum refusal_code lost_history_acknowledge(struct registry *registry,
                                           const struct command *command);

#endif

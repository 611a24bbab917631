/*
 * Finds the decisions in an audit export that a recovery may have lost, and gives them to a member
 * with their proofs (docs/internals/audit.md, "Lost decisions"). Failures are reported.
 */
#ifndef TCCP_CLI_LOST_DECISIONS_H
#define TCCP_CLI_LOST_DECISIONS_H

#include "cli/common/connect.h"
#include "cli/common/value.h"

#include "lib/base/table.h"
#include "lib/client/audit/audit_client.h"

/* It starts as zeroes. */
struct lost_decisions {
    const struct cli *cli;
    struct signed_head signed_head;
    struct table latest;   /* The last decision on each topic, the most urgent first. */
    struct refusal damage; /* Why a part of the export was left out, if any was. */
};
void lost_decisions_free(struct lost_decisions *decisions);
DEFINE_OWN_VALUE(lost_decisions, lost_decisions_free)

/* Keeps the decisions from since_s on, of those parts of the export that verify. */
enum exit_code lost_decisions_read(struct lost_decisions *decisions, const struct cli *cli,
                                   const char *path, const struct digest *perimeter_id,
                                   uint64_t since_s);

/* Gives a member as many as fit into the recovery that it is about to carry out. A damaged export
 * is refused, because another copy can still take its place. */
enum exit_code lost_decisions_deposit(const struct lost_decisions *decisions,
                                      struct client_session *member);

/* Has the leader apply all of them, shows what became of each, and lists that in the object under
 * the key "lost_decisions". */
enum exit_code lost_decisions_restore(const struct lost_decisions *decisions,
                                      struct client_session *session, struct value *object);

/* Reads and restores those that the last recovery has lost, if there was one. */
enum exit_code lost_decisions_import(const struct cli *cli, struct client_session *session,
                                     const char *path, struct value *object);

#endif

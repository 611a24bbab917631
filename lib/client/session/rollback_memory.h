/*
 * Warns a customer of a rollback of the coordinator (docs/guide/suspend.md).
 *
 * Invariants:
 * - Nothing here fails a command, because an owner must be able to stop a VM after a rollback.
 * - The warnings also appear with -q.
 * - The head is kept apart from that of the `audit` commands, which refuse a log that lost entries.
 */
#ifndef TCCP_CLIENT_ROLLBACK_MEMORY_H
#define TCCP_CLIENT_ROLLBACK_MEMORY_H

#include "lib/client/session/session.h"

/* Warns once of each suspicion that the coordinator has recorded. The time 0 means none. */
void rollback_warn_of_suspicion(const struct client_context *client,
                                const struct digest *perimeter_id, uint64_t suspected_at_s);

/* Compares the audit log with the remembered head, and remembers the present one. A head that the
 * log does not continue is kept, and causes a warning until the user removes it. */
void rollback_check_head(const struct digest *perimeter_id, struct client_session *session);

#endif

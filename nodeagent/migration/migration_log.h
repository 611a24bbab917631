/*
 * The source's part in carrying a console's log to the destination, over the agents' session: all
 * of it while the guest's memory is on its way, so that only the last bytes remain at the end.
 * Nothing waits for it, and nothing that goes wrong here concerns the migration.
 */
#ifndef TCCP_NODEAGENT_MIGRATION_LOG_H
#define TCCP_NODEAGENT_MIGRATION_LOG_H

#include "lib/transport/connection.h"
#include "nodeagent/console/console_handover.h"

struct migration_log;

/* NULL where memory runs out. Console and connection outlive it. */
struct migration_log *migration_log_start(struct uv_loop_s *loop, struct console *console,
                                          struct connection *connection);
/* The guest writes no more: sends the rest, and frees it. Both ignore NULL. */
void migration_log_finish(struct migration_log *sender);
void migration_log_free(struct migration_log *sender);

#endif

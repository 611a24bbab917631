/* What a migration needs of a console, to carry its log from the source to the destination. */
#ifndef TCCP_NODEAGENT_CONSOLE_HANDOVER_H
#define TCCP_NODEAGENT_CONSOLE_HANDOVER_H

#include "lib/protocol/console/console_message.h"

struct console;

/* A guest that writes before the source's last piece has come is left unread for so long; then that
 * piece is given up. */
enum { CONSOLE_HANDOVER_PATIENCE_MS = 500 };

/* Source: the log, with all that the guest has written by now. */
const struct console_log *console_drain(struct console *console);

/* Destination, before its guest has run: the source's log is to come. */
void console_await(struct console *console, uint64_t generation);
bool console_is_awaiting(const struct console *console);
/* What is no piece, or does not fit, ends the waiting as console_give_up() does. */
void console_receive(struct console *console, struct view message);
/* Readers are told of a gap, if something was still awaited. */
void console_give_up(struct console *console);

#endif

/* Standard input on its way into a console. At a terminal ^] ends the stream; from a pipe or a file
 * it ends when all has reached the guest, and the guest has been quiet for a while. */
#ifndef TCCP_CLI_VM_CONSOLE_KEYBOARD_H
#define TCCP_CLI_VM_CONSOLE_KEYBOARD_H

#include "lib/client/vm/console_stream.h"

enum { KEYBOARD_QUIET_MS = 2000 };

struct keyboard;

/* NULL where memory runs out. */
struct keyboard *keyboard_open(struct uv_loop_s *loop, struct console_stream *stream);
void keyboard_close(struct keyboard *keyboard);

/* The stream's on_room, which also follows every output. */
void keyboard_go_on(struct keyboard *keyboard);
/* Whether something was read that was not sent. */
bool keyboard_has_unsent(const struct keyboard *keyboard);

#endif

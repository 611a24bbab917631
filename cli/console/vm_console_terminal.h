/* The user's terminal while it is a guest's. It is given back on every exit, and on every signal
 * that can be caught and ends or stops the program. */
#ifndef TCCP_CLI_VM_CONSOLE_TERMINAL_H
#define TCCP_CLI_VM_CONSOLE_TERMINAL_H

#include "lib/base/bytes.h"

/* Every key comes as it is typed, without echo. False, and errno: standard input stays as it is. */
bool terminal_take(void);
/* Nothing where it was not taken. */
void terminal_give_back(void);

/* All of it to standard output, whose terminal changes nothing in it while it is taken. False, and
 * errno. */
bool terminal_write(struct view bytes);

#endif

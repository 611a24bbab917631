/* An owner's end of the relay of consoles. */
#include "tcd/admin/admin_call.h"

void admin_console(struct admin_call *call)
{
    admin_fail(call, STATUS_UNSUPPORTED);
}

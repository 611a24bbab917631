/* `vm log` and `vm console`. */
#include "cli/commands.h"

const struct cli_command vm_console_commands[] = {
    {0},
};

/* `tcd --check`: looks for misconfigurations of this member (lib/checkup/checkup.h). */
#ifndef TCCP_TCD_CHECK_COMMAND_H
#define TCCP_TCD_CHECK_COMMAND_H

#include <stdbool.h>

/* Prints the faults, and returns false if one is an error. The process gives up root. */
bool member_checkup_run(const char *config_path);

#endif

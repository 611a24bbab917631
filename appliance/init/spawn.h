/* Starts the image's programs. arguments[0] is a constant name in /usr/sbin, and NULL ends the
 * list. */
#ifndef TCCP_APPLIANCE_SPAWN_H
#define TCCP_APPLIANCE_SPAWN_H

#include "appliance/init/panel.h"
#include "appliance/init/privilege.h"

#include <sys/types.h>

#define SPAWN_ARGUMENTS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* The program inherits `link` as its link to init, unless that is -1. Returns -1 on failure. */
pid_t spawn_service(struct panel *panel, enum privilege privilege, const char *const *arguments,
                    int link);

/* Runs a program to its end. Its output goes to `output`, or to the log if that is -1. Returns its
 * exit status, or SPAWN_FAILED if it has none. */
enum { SPAWN_FAILED = 127 };
int spawn_tool(struct panel *panel, enum privilege privilege, const char *const *arguments,
               int output);

#endif

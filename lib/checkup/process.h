/* Checks of a daemon's process and user. */
#ifndef TCCP_CHECKUP_PROCESS_H
#define TCCP_CHECKUP_PROCESS_H

#include "lib/checkup/checkup.h"

/* The user of tcd.service and nodeagent.service. */
#define CHECKUP_SERVICE_USER "tccp"

/*
 * Returns whether another process of this name runs. If so, it checks that neither the program nor
 * its configuration file has changed since the start, for which `restart` is the fix.
 */
bool checkup_process(struct checkup *checkup, const char *name, const char *config_path,
                     const char *restart);

/*
 * If the caller is root, it becomes this user for good, so that later checks meet the permissions
 * that the daemon meets, on NFS too. `is_unit` adds the group tss, as the units do. Returns false
 * after reporting a failure.
 */
bool checkup_become(struct checkup *checkup, const char *name, bool is_unit);

/* The name of the current user. */
const char *checkup_user(void);

#endif

/* The progress of a migration and the advice after its failure, for people. Pure. */
#ifndef TCCP_CLIENT_MIGRATION_TEXT_H
#define TCCP_CLIENT_MIGRATION_TEXT_H

#include "lib/client/base/context.h"

#include "proto/admin.pb-c.h"

/* Of the VM's open migration. NULL if it has none, or its source has not reported. */
const Tccp__MigrationProgress *migration_progress_of(const Tccp__VmStatus *vm);
/* One line that fits into 80 columns. */
struct phrase migration_progress_show(const Tccp__MigrationProgress *progress);

/* What to do after a migration has failed for this reason. `vm` names it on a command line. */
struct phrase migration_failure_hint(const char *reason, const char *vm);

#endif

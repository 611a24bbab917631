/* The progress of a migration in JSON and YAML. */
#ifndef TCCP_CLI_VM_MIGRATE_H
#define TCCP_CLI_VM_MIGRATE_H

#include "cli/common/value.h"

#include "proto/admin.pb-c.h"

/* The value is null if `progress` is NULL. */
struct value *migration_progress_value(const Tccp__MigrationProgress *progress);

#endif

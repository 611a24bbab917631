/* Internal to the core: a snapshot is a sequence of records, see proto/command.proto. */
#ifndef TCCP_CORE_SNAPSHOT_H
#define TCCP_CORE_SNAPSHOT_H

#include "tcd/core/state.h"

#include "proto/command.pb-c.h"

enum { SNAPSHOT_FORMAT = 1, SNAPSHOT_RECORD_COUNT_MAX = 1000000 };

/*
 * Adds one record to a registry that holds those before it. STATUS_MALFORMED unless the record is
 * within its bounds and consistent with them; STATUS_UNSUPPORTED for another format. The header
 * comes first, then the perimeter; the others come in the order of their kinds, which the caller
 * checks. The end is the caller's.
 */
enum status record_restore(struct registry *registry, const Tccp__Log__SnapshotRecord *record);
/* After the last record. */
enum status records_finish(struct registry *registry);

/* Like registry_snapshot_parts(), but in little memory: most bytes go to drain() as they are made,
 * and the parts hold only the rest. */
typedef void (*snapshot_drain)(struct view bytes);
WARN_UNUSED enum status registry_snapshot_draining(const struct registry *registry,
                                                   snapshot_drain drain, struct snapshot *ret_rest);

#endif

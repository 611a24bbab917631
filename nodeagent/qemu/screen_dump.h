/*
 * Has QEMU write a guest's screen as a PNG.
 *
 * Invariants:
 * - The picture goes into a file in memory that has no name. Only QEMU and the agent have it, and
 *   it is emptied as soon as it has been read.
 * - At most one command is outstanding, so a QEMU that is stopped collects no backlog.
 */
#ifndef TCCP_NODEAGENT_SCREEN_DUMP_H
#define TCCP_NODEAGENT_SCREEN_DUMP_H

#include "nodeagent/qmp/qmp.h"

struct screen_dump;

/* The picture is valid during the call, and has not been checked. After a failure it is empty, and
 * `error` says why. The callback must not free the object. */
typedef void (*screen_dump_on_done)(void *argument, struct view png, const char *error);

/* A picture of more than `size_max` bytes is a failure. */
WARN_UNUSED enum status screen_dump_new(struct qmp *qmp, size_t size_max,
                                        screen_dump_on_done on_done, void *argument,
                                        struct screen_dump **ret_dump);
/* Call it before the QMP connection is closed. NULL is ignored. */
void screen_dump_free(struct screen_dump *dump);

/* Does nothing while a dump is under way. The callback never runs inside this call. */
void screen_dump_start(struct screen_dump *dump);

#endif

/*
 * Tests regularly whether the node can still write to its own drives. Without that, an idle node
 * with a dead drive would look healthy, and be the first choice for every new VM.
 */
#ifndef TCCP_NODEAGENT_DRIVE_WATCH_H
#define TCCP_NODEAGENT_DRIVE_WATCH_H

#include "lib/base/status.h"
#include "lib/protocol/disk/drive_condition.h"

struct uv_loop_s;
struct drive_watch;

struct drive_watch_config {
    struct uv_loop_s *loop;
    const char *directories[2]; /* They outlive the watch. The second may be NULL. */
    void (*on_change)(void *argument);
    void *argument;
};

WARN_UNUSED enum status drive_watch_open(const struct drive_watch_config *config,
                                         struct drive_watch **ret_watch);
/* Waits for a test that is under way. NULL is fine. */
void drive_watch_close(struct drive_watch *watch);

/* DRIVE_WORKS for NULL. */
enum drive_condition drive_watch_condition(const struct drive_watch *watch);

#endif

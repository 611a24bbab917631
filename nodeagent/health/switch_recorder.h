/*
 * When threads of this host get and leave its CPUs, from the events of perf that the launcher holds
 * (ADR 111). They record the whole host, but only while somebody watches; an agent has one recorder
 * for all its VMs.
 */
#ifndef TCCP_NODEAGENT_SWITCH_RECORDER_H
#define TCCP_NODEAGENT_SWITCH_RECORDER_H

#include "lib/health/run_intervals.h"
#include "nodeagent/health/host_threads.h"
#include "nodeagent/qemu/launcher_client.h"

struct switch_recorder;

/* It does nothing before switch_recorder_prepare(). */
WARN_UNUSED enum status switch_recorder_new(struct uv_loop_s *loop,
                                            struct launcher_client *launcher,
                                            struct switch_recorder **ret_recorder);
/* Before the launcher's client is closed. NULL is fine. */
void switch_recorder_free(struct switch_recorder *recorder);

/* Gets the events of a launcher of health version 2. STATUS_BUSY: ask again. STATUS_UNSUPPORTED:
 * the kernel has refused them, or their rings; the next call tries anew. */
WARN_UNUSED enum status switch_recorder_prepare(struct switch_recorder *recorder);

/* Of a prepared recorder. The switches of each of these CPUs' threads go to its place in
 * `intervals`, until switch_recorder_unwatch(). */
void switch_recorder_watch(struct switch_recorder *recorder, const struct host_threads *threads,
                           struct run_intervals *intervals);
/* They get all that has happened up to now, and no more. */
void switch_recorder_unwatch(struct switch_recorder *recorder,
                             const struct run_intervals *intervals);

#endif

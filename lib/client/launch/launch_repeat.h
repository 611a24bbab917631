/*
 * Handles a launch record that exists already.
 *
 * Invariant: a record is never overwritten. With the image's key it verifies the proof of its VM,
 * and opens copies of that VM's disk.
 */
#ifndef TCCP_CLIENT_LAUNCH_REPEAT_H
#define TCCP_CLIENT_LAUNCH_REPEAT_H

#include "lib/client/launch/launch_job.h"

/* Replaces the job's specification by that of its record, apart from named unsigned settings. */
enum exit_code launch_repeat_load(struct launch_job *launch);
/* Renames the record and its proof to make room for a new launch. Fails unless its VM is gone. */
enum exit_code launch_record_retire(const struct launch_job *launch, const char *path);

#endif

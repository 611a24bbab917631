/*
 * Launches on a perimeter with members or nodes of earlier releases.
 *
 * Invariants:
 * - No setting is sent to members that would silently ignore it.
 * - A VM gets the first format only if the perimeter says that it needs it, if the request has
 *   nothing that this format lacks, and if the image is not reserved for closed hosts.
 */
#ifndef TCCP_CLIENT_LAUNCH_COMPAT_H
#define TCCP_CLIENT_LAUNCH_COMPAT_H

#include "lib/client/launch/launch_job.h"

/* Fails if the perimeter's command level is too low for the job's specification. */
enum exit_code launch_compat_check(const struct launch_job *launch);
/* Handles the refusal of a launch: changes the job to the first format, or reports the refusal. */
enum exit_code launch_compat_fall_back(struct launch_job *launch, struct refusal refusal);
/* Warns of what a launched VM lacks in the format that the coordinator has given it. */
void launch_compat_warn(const struct launch_job *launch, unsigned format);

#endif

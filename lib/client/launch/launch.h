/*
 * Launches a VM: the customer's side of docs/internals/protocol.md, section 4.
 *
 * Invariants:
 * - The perimeter is verified against the pinned id before a ticket is sealed or sent.
 * - The record is stored before its request is sent, and is removed only after a definite refusal.
 */
#ifndef TCCP_CLIENT_LAUNCH_H
#define TCCP_CLIENT_LAUNCH_H

#include "lib/client/launch/launch_job.h"
#include "lib/client/vm/vm_proof.h"

/* Carries out a prepared job. Nothing is proved yet. */
enum exit_code launch_perform(struct client_session *session, struct launch_job *launch);
/* Then waits until the VM runs, verifies its proof, and saves that beside the record. */
enum exit_code launch_prove(struct launch_job *launch, struct verified_proof *ret_proof);
/* A dry run of a prepared job, which keeps and uploads nothing. The response has launch_places. */
enum exit_code launch_try(struct client_session *session, struct launch_job *launch,
                          Tccp__AdminResponse **ret_response);
/* Reports what would stand against the launch from a backup or image that does not exist yet.
 * The job is not prepared. Its source is pending, or has only a specification and a disk size. */
enum exit_code launch_foresee(struct client_session *session, struct launch_job *launch);

#endif

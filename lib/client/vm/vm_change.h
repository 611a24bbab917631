/*
 * Starts, stops and otherwise changes an existing VM. vm_goal.h has the target and the result.
 *
 * Invariants:
 * - Nothing here asks a question. The caller gets consent before it stops or deletes a VM.
 * - A start is refused if the coordinator lacks a policy change that this identity knows of.
 */
#ifndef TCCP_CLIENT_VM_CHANGE_H
#define TCCP_CLIENT_VM_CHANGE_H

#include "lib/client/vm/vm_goal.h"

/* A guest that is paused for its disk cannot use a grace period, so a stop or reboot would cut its
 * power. That is refused if the target says so, and otherwise gets a warning. */
enum exit_code vm_shutdown_check(const struct client_context *client,
                                 const struct vm_target *target, const Tccp__VmStatus *vm,
                                 uint64_t grace_ms);
/* The guest has `grace_ms` to shut down. A stop discards saved memory and an ephemeral disk. */
enum exit_code client_vm_stop(struct client_session *session, const struct vm_target *target,
                              uint64_t grace_ms, struct vm_result *result);
enum exit_code client_vm_reboot(struct client_session *session, const struct vm_target *target,
                                uint64_t grace_ms, struct vm_result *result);
/* Saves its memory to its disk. */
enum exit_code client_vm_suspend(struct client_session *session, const struct vm_target *target,
                                 struct vm_result *result);

/* For before and after each start. If this identity knows of a policy change, the coordinator must
 * still have it. Once the VM runs, its node must also prove that the change applies. The
 * session must have had an answer. */
enum exit_code vm_policy_verify(struct client_session *session, const struct digest *vm,
                                bool is_running);

/* The checks before any start, and the wait for a stop that is in progress. The result has its VM
 * and its subject. */
enum exit_code vm_start_prepare(struct client_session *session, const struct vm_target *target,
                                const struct vm_result *result);

struct start_options {
    const char *node;    /* NULL: the coordinator chooses */
    bool accepts_replay; /* of memory that was saved before a recovery */
    bool accepts_rollback;
};
/* First waits for a stop or a suspension that is in progress. It resumes from saved memory. */
enum exit_code client_vm_start(struct client_session *session, const struct vm_target *target,
                               const struct start_options *options, struct vm_result *result);
/* `options` apply to a VM that is suspended to disk. `grace_s` applies to one that its health
 * policy has paused: the policy does not respond for that long. */
enum exit_code client_vm_resume(struct client_session *session, const struct vm_target *target,
                                const struct start_options *options, uint32_t grace_s,
                                struct vm_result *result);

/* The version of a team's document from which rules were derived. */
struct firewall_basis {
    ProtobufCBinaryData team, version;
};
/* Replaces all inbound rules, unless their basis is outdated. The basis may be NULL. */
enum exit_code client_vm_allow(struct client_session *session, const struct vm_target *target,
                               const struct firewall *firewall, const struct firewall_basis *basis,
                               struct vm_result *result);
/* The VM must be stopped. A value of 0 stays unchanged. */
enum exit_code client_vm_resize(struct client_session *session, const struct vm_target *target,
                                uint32_t vcpu_count, uint64_t memory_size,
                                struct vm_result *result);

struct delete_options {
    bool erases_now; /* The files of the boot disk are not kept for a rescue. */
    bool was_warned; /* The caller has already shown the warning about the vTPM. */
};
/* With if_needed, result->vm may stay NULL. */
enum exit_code client_vm_delete(struct client_session *session, const struct vm_target *target,
                                const struct delete_options *options, struct vm_result *result);

#endif

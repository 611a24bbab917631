/*
 * Changes a stopped VM's policy, networks, name, SSH keys and user data (ADR 169).
 *
 * Invariants:
 * - An update starts from the latest change that the coordinator or this machine has, and gets a
 *   higher number than either has seen.
 * - Once a change has boot data, so has every later one.
 * - A change that the coordinator has accepted is remembered, or the caller is warned.
 */
#ifndef TCCP_CLIENT_POLICY_UPDATE_H
#define TCCP_CLIENT_POLICY_UPDATE_H

#include "lib/client/vm/vm_owner.h"

struct policy_update {
    bool may_rerun_user_data; /* New networks and new user data make cloud-init do that, and on an
                                 older node install all SSH keys again. */
    bool accepts_lost_change; /* Starts from earlier settings if nobody has the latest. */

    /* The caller edits these two after policy_update_begin(). The host name cannot change. */
    struct vm_settings settings;
    struct boot_data boot;
    uint64_t number;   /* the highest so far */
    bool is_forgotten; /* The coordinator needs a new change, even if no setting differs. */
    bool is_lost;      /* Nobody has that change, which may have removed some of these SSH keys. */
    struct secret network_key; /* The calls below choose it, and put it into `boot`. */

    struct {
        struct bytes plaintext;
        struct boot_data data; /* points into the plaintext */
        uint64_t user_data_number;
        bool is_changed;
    } former_boot; /* as the latest change left it */
};
void policy_update_free(struct policy_update *update);
DEFINE_OWN_VALUE(policy_update, policy_update_free)

/* Whether the caller is not the VM's first owner. */
bool owned_vm_is_shared(const struct owned_vm *vm);
/* Fails if the member that answered is too old to report the policy. */
enum exit_code owned_vm_require_policy(const struct client_context *client,
                                       const struct owned_vm *vm);

/* Fills in all but the first part of *update, which must be freed in either case. */
enum exit_code policy_update_begin(const struct client_session *session, const struct owned_vm *vm,
                                   struct policy_update *update);
/* Reports why the caller cannot make the change even once the VM is stopped, and warns of settings
 * that would have no effect. */
enum exit_code policy_update_check(struct client_session *session, const struct owned_vm *vm,
                                   struct policy_update *update);
/* Signs and sends the change. *change starts as zeroes, and must be freed in either case. */
enum exit_code policy_update_send(struct client_session *session, const struct owned_vm *vm,
                                  struct policy_update *update, struct policy_change *change);

#endif

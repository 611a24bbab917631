/* A VM as its owners have it: the coordinator keeps its launch request and its owner list, and in
 * them K_VM, sealed to each administrator. So a name and an identity are all that an owner needs,
 * on any machine. */
#ifndef TCCP_CLIENT_VM_OWNER_H
#define TCCP_CLIENT_VM_OWNER_H

#include "lib/client/vm/vm_find.h"
#include "lib/protocol/vm/boot_data.h"
#include "lib/protocol/vm/policy_change.h"

struct owned_vm {
    struct digest id;
    const char *name;              /* as its customer signed it */
    struct launch_request request; /* authenticated; has a GuestSetup */
    struct policy_change change;   /* the latest, authenticated; all zeroes if there is none */
    struct vm_settings settings;   /* Without a change, the policy is the coordinator's word. */
    bool has_policy;               /* Members of earlier releases do not report it. */
    bool accepts_outdated;         /* Set beforehand by a caller that replaces a missing change. */
    bool is_change_void;       /* Then: the owner list does not back the coordinator's change. */
    struct owner_list owners;  /* verified; it points into `request` and `status` */
    bool accepts_other_owners; /* Set beforehand by a caller that signs a new list. */
    bool has_other_owners;     /* Then: the list contradicts what this machine has seen. */
    const struct client_context *client; /* has the state directory; may be NULL */
    struct vm_secret secret;             /* .key is K_VM */
    struct bytes last_words;             /* opened; empty where there are none */
    struct scope scope;                  /* the current one */
    uint64_t epoch;                      /* of the request; 0: the current one */
    const struct private_key *owner;     /* the caller's, as long as the session lasts */
    const Tccp__VmStatus *status;
    Tccp__AdminResponse *response; /* of vm_owner_open(): what `status` points into */
};
void owned_vm_free(struct owned_vm *owned);
DEFINE_OWN_VALUE(owned_vm, owned_vm_free)

/* Of the VM that the word names, or why not is reported. *owned: zeroes, and to be freed in either
 * case. */
enum exit_code vm_owner_open(struct client_session *session, const char *word,
                             struct owned_vm *owned);
/* The same by its id, whoever its first owner is. */
enum exit_code vm_owner_open_by_id(struct client_session *session, const struct digest *id,
                                   struct owned_vm *owned);
/* The same of a VM that was listed whole. Reports nothing. */
WARN_UNUSED enum status owned_vm_take(const struct client_session *session,
                                      const Tccp__VmStatus *vm, struct owned_vm *owned,
                                      struct refusal *refusal);
/* Of one that has only its id and its request, not yet authenticated, and perhaps its status.
 * Reports nothing. */
WARN_UNUSED enum status owned_vm_unlock(const struct client_session *session,
                                        struct owned_vm *owned, struct refusal *refusal);

/* Verifies the owner list, which may be empty, opens the secret of owned->owner, and authenticates
 * the request. */
WARN_UNUSED enum status owned_vm_open_secret(struct owned_vm *owned, const struct scope *of_launch,
                                             struct view owner_list, struct refusal *refusal);

/* Whether a listed VM may be shown with its key share. If the coordinator says that the first owner
 * has replaced the key that launched it, this machine has to know of that replacement, because the
 * key could be the coordinator's own. */
bool vm_launch_key_is_confirmed(const struct client_context *client, const Tccp__VmStatus *vm);
static inline bool owned_vm_shows_share(const struct client_context *client,
                                        const struct owned_vm *owned)
{
    return guest_setup_has_share(owned->request.guest) &&
           vm_launch_key_is_confirmed(client, owned->status);
}

/* Its present boot data, as boot_data_open() gives it. */
WARN_UNUSED enum status owned_vm_open_boot_data(const struct owned_vm *owned,
                                                struct bytes *ret_plaintext,
                                                struct boot_data *ret_data);

/* The folder that an image's location names; NULL where that is a server. */
const char *location_folder(const char *location);

#endif

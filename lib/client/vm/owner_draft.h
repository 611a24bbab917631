/*
 * The next owners of a VM or a data disk, from the first edit to the signed list.
 *
 * Invariants:
 * - A draft starts from a verified list. The coordinator's word can only lower a role in it.
 * - An administrator's envelope holds the secret of this VM or disk alone, and no image's key.
 * - A list that the coordinator has accepted is remembered, or the caller is warned.
 */
#ifndef TCCP_CLIENT_OWNER_DRAFT_H
#define TCCP_CLIENT_OWNER_DRAFT_H

#include "lib/client/vm/vm_owner.h"

/* Its views point into memory that the caller keeps. */
struct owner_draft {
    const struct owner_list *base;
    struct owner_table
        shown; /* The coordinator's. It is ahead of `base` if that has lost a list. */
    uint64_t number_floor;
    struct view secret;
    bool replaces_memory; /* This machine knows a list that `base` contradicts. */
    bool has_rival;       /* The VM's node has such a list. */

    struct owner_table table;
    unsigned key_count;
    struct view keys[2 * OWNER_COUNT_MAX]; /* that may belong to administrators */
};

/* shown and number_floor are the coordinator's fields owner_table and owner_number_floor. */
struct owner_draft owner_draft_begin(const struct owner_list *base, struct view shown,
                                     uint64_t number_floor, struct view secret);
struct owner_draft owner_draft_of_vm(const struct owned_vm *vm);

/* Gives a public key a role. Returns false if there would be too many owners. */
bool owner_draft_set(struct owner_draft *draft, struct view key, enum owner_role role);
/* Puts a new key in the place of an owner, who may be the first owner too. */
void owner_draft_replace(struct owner_draft *draft, const struct digest *old_key, struct view key);
/* Takes the other draft's owners. */
void owner_draft_copy(struct owner_draft *draft, const struct owner_draft *other);
bool owner_draft_is_change(const struct owner_draft *draft);

WARN_UNUSED enum status owner_draft_sign(const struct owner_draft *draft,
                                         const struct digest *perimeter_id,
                                         const struct private_key *signer, struct bytes *ret_list);
/* Signs and sends it, if it is a change. `title` names the VM or disk in messages. */
enum exit_code owner_draft_send(struct client_session *session, const struct owner_draft *draft,
                                const char *title);

#endif

#include "lib/client/disk/disk_key.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/client/vm/owner_draft.h"
#include "lib/client/vm/owner_memory.h"
#include "lib/crypto/entropy.h"

#include <stdio.h>

void disk_key_free(struct disk_key *key)
{
    secret_free(&key->key);
    bytes_free(&key->deed);
    bytes_free(&key->origin);
    bytes_free(&key->owner_list);
}

static enum status owner_list_copy(const struct owned_vm *vm, struct disk_key *key)
{
    const struct owner_list initial =
        owner_list_initial(&key->id, private_key_spki(vm->owner), (struct view){0});
    const struct owner_draft of_vm = owner_draft_of_vm(vm);
    struct owner_draft draft =
        owner_draft_begin(&initial, (struct view){0}, 0, secret_view(&key->key));

    owner_draft_copy(&draft, &of_vm);
    return owner_draft_sign(&draft, &vm->scope.perimeter_id, vm->owner, &key->owner_list);
}

enum status disk_key_make(const struct owned_vm *vm, const char *name, struct disk_key *key)
{
    const struct private_key *maker = vm->owner;
    const struct guest_setup *setup = vm->request.guest;
    OWN(public_key) struct public_key *other = NULL;
    const bool is_listed = vm->status && vm->status->owner_table.len > 0;
    struct disk_deed_entropy entropy;
    enum status status;

    for (unsigned i = 0; !is_listed && !other && i < setup->owner_count; i++) {
        if (!view_equal(bytes_view(&setup->owners[i].key), private_key_spki(maker))) {
            TRY(public_key_parse(bytes_view(&setup->owners[i].key), &other));
        }
    }
    (void)snprintf(key->name, sizeof key->name, "%s", name);
    TRY(secret_new(VM_KEY_SIZE, &key->key));
    entropy_fill(key->key.data, key->key.size);
    entropy_fill(&entropy, sizeof entropy);
    key->needs_share = guest_setup_has_share(setup);
    status = disk_deed_make(
        &(struct disk_deed_content){name, secret_view(&key->key), maker, other, key->needs_share},
        &vm->scope, &entropy, &key->deed, &key->id);
    secret_wipe(&entropy, sizeof entropy);
    return status == STATUS_OK && is_listed ? owner_list_copy(vm, key) : status;
}

enum status disk_key_set_origin(struct disk_key *key, const struct disk_origin *origin)
{
    uint8_t nonce[AEAD_NONCE_SIZE];

    entropy_fill(nonce, sizeof nonce);
    return disk_origin_seal(origin, secret_view(&key->key), &key->id, nonce, &key->origin);
}

static enum status unlock(const struct client_context *client, const struct scope *current,
                          const struct private_key *identity, const Tccp__LastingDisk *disk,
                          struct disk_key *key, struct refusal *refusal)
{
    const struct scope scope =
        disk_deed_scope(protobuf_view(disk->deed), protobuf_view(disk->id), current);
    const struct digest caller = sha256(private_key_spki(identity));
    struct owner_list initial;
    struct disk_deed deed;
    enum status status;

    if (disk->deed.len == 0) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED, "only the owners of the disk %s may do this",
                      disk->name);
    }
    TRY(disk_deed_check(protobuf_view(disk->deed), &scope, &deed, &key->id, refusal));
    if (strcmp(deed.name, disk->name) != 0 ||
        !view_equal(protobuf_view(disk->id), digest_view(&key->id))) {
        return refuse(refusal, REFUSAL_PROOF, "the disk was created under another name or id");
    }
    initial = owner_list_of_deed(&key->id, &deed);
    key->maker = initial.table.first;
    key->needs_share = deed.needs_share;
    TRY(owner_list_verify(protobuf_view(disk->owner_list), &initial, &scope.perimeter_id,
                          &key->owners, refusal));
    status = client ? owner_memory_check(client, &key->owners, refusal) : STATUS_OK;
    key->has_other_owners = status != STATUS_OK;
    TRY(key->accepts_other_owners ? STATUS_OK : status);
    memcpy(key->name, deed.name, sizeof key->name);
    TRY(bytes_copy(protobuf_view(disk->origin), &key->origin));
    return disk->owner_list.len == 0 || owner_list_key(&initial, &caller).size > 0
               ? disk_deed_open(&deed, &scope, identity, &key->key, refusal)
               : owner_list_open(&key->owners, &scope.perimeter_id, identity, &key->key, refusal);
}

enum status disk_key_unlock(const struct client_session *session, const Tccp__LastingDisk *disk,
                            struct disk_key *key, struct refusal *refusal)
{
    const struct cluster_trust *trust = session_trust(session);

    return unlock(session_context(session),
                  &(struct scope){trust->root.id, trust->endorsement.epoch},
                  session_identity(session)->key, disk, key, refusal);
}

static bool is_admin(const struct owner_table *table, const struct digest *key_id)
{
    return owner_table_find(table, key_id).role == OWNER_ADMIN;
}

static struct digest stranger_of(const struct disk_key *key, const struct owner_table *of_vm)
{
    const struct owner_table *of_disk = &key->owners.table;

    for (unsigned i = 0; i < of_disk->count; i++) {
        if (of_disk->owners[i].role == OWNER_ADMIN &&
            !is_admin(of_vm, &of_disk->owners[i].key_id)) {
            return of_disk->owners[i].key_id;
        }
    }
    /* The maker has chosen the key, and may have left the list since. */
    return is_admin(of_vm, &key->maker) ? (struct digest){{0}} : key->maker;
}

enum status disk_key_open(const struct owned_vm *vm, const Tccp__LastingDisk *disk,
                          struct disk_key *key, struct refusal *refusal)
{
    const struct owner_table *of_vm = &vm->owners.table, *of_disk = &key->owners.table;

    TRY(unlock(vm->client, &vm->scope, vm->owner, disk, key, refusal));
    key->stranger = stranger_of(key, of_vm);
    /* Whoever made either may have left since. Both have then been made in one account. */
    if (of_vm->number > 0 || of_disk->number > 0) {
        return key->accepts_other_first_owner || view_equal(protobuf_view(disk->customer),
                                                            protobuf_view(vm->status->customer))
                   ? STATUS_OK
                   : refuse(refusal, REFUSAL_NOT_AUTHORIZED,
                            "the disk %s and %s have different first owners", key->name, vm->name);
    }
    if (!is_admin(of_vm, &of_disk->first)) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED,
                      "the disk %s was added by the key %s, which is not an owner of %s", key->name,
                      hex_short(digest_view(&of_disk->first)).text, vm->name);
    }
    /* Anybody can launch a VM with the caller as its second key, and knows that K_VM. */
    if (!is_admin(of_disk, &of_vm->first)) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED,
                      "%s was launched by a key that is not an owner of the disk %s", vm->name,
                      key->name);
    }
    return STATUS_OK;
}

enum status disk_key_check_launcher(const struct disk_key *key, const struct owned_vm *vm,
                                    struct refusal *ret_refusal)
{
    const struct digest launcher = sha256(bytes_view(&vm->request.guest->owners[0].key));

    if (!key->needs_share || is_admin(&key->owners.table, &launcher) ||
        digest_equal(&key->maker, &launcher)) {
        return STATUS_OK;
    }
    return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED,
                  "%s was launched by the key %s, which is not an administrator of the disk %s",
                  vm->name, hex_short(digest_view(&launcher)).text, key->name);
}

bool disk_key_may_follow_owners(const struct disk_key *key, const struct owned_vm *vm)
{
    return disk_key_check_launcher(key, vm, NULL) == STATUS_OK ||
           !owner_table_has_admin_not_in(&vm->owners.table, &key->owners.table);
}

enum status disk_key_check_share(const struct disk_key *key, const struct owned_vm *vm,
                                 struct refusal *ret_refusal)
{
    const struct owner_list launchers = owner_list_of_launch(&vm->id, vm->request.guest);

    if (key->needs_share != guest_setup_has_share(vm->request.guest)) {
        return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED,
                      key->needs_share ? "the disk %s is for VMs with a key share, and %s has none"
                                       : "the coordinator has had the key of the disk %s, and %s "
                                         "has a key share",
                      key->name, vm->name);
    }
    /* The coordinator can sign a deed too, and its word on the first owner does not count here. */
    if (key->needs_share && !is_admin(&vm->owners.table, &key->maker) &&
        !is_admin(&launchers.table, &key->maker) &&
        !owner_list_has_had_first(&vm->owners, &key->maker)) {
        return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED,
                      "the disk %s was added by the key %s, which is not an administrator of %s",
                      key->name, hex_short(digest_view(&key->maker)).text, vm->name);
    }
    return STATUS_OK;
}

enum status disk_key_box(const struct disk_key *key, const struct owned_vm *vm,
                         struct bytes *ret_box)
{
    OWN(secret) struct secret box_key = {0};
    uint8_t nonce[AEAD_NONCE_SIZE];

    entropy_fill(nonce, sizeof nonce);
    TRY(vm_box_key(vm->secret.key, BOX_DISK_KEY, &vm->id, &box_key));
    return disk_key_box_seal(secret_view(&box_key), &key->id, key->name, bytes_view(&key->origin),
                             secret_view(&key->key), nonce, ret_box);
}

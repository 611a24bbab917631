#include "lib/client/disk/disk_key.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"

#include <stdio.h>

void disk_key_free(struct disk_key *key)
{
    secret_free(&key->key);
    bytes_free(&key->deed);
    bytes_free(&key->origin);
}

enum status disk_key_make(const struct owned_vm *vm, const char *name, struct disk_key *key)
{
    const struct private_key *maker = vm->owner;
    const struct guest_setup *setup = vm->request.guest;
    OWN(public_key) struct public_key *other = NULL;
    struct disk_deed_entropy entropy;
    enum status status;

    for (unsigned i = 0; !other && i < setup->owner_count; i++) {
        if (!view_equal(bytes_view(&setup->owners[i].key), private_key_spki(maker))) {
            TRY(public_key_parse(bytes_view(&setup->owners[i].key), &other));
        }
    }
    (void)snprintf(key->name, sizeof key->name, "%s", name);
    TRY(secret_new(VM_KEY_SIZE, &key->key));
    entropy_fill(key->key.data, key->key.size);
    entropy_fill(&entropy, sizeof entropy);
    status = disk_deed_make(&(struct disk_deed_content){name, secret_view(&key->key), maker, other},
                            &vm->scope, &entropy, &key->deed, &key->id);
    secret_wipe(&entropy, sizeof entropy);
    return status;
}

enum status disk_key_set_origin(struct disk_key *key, const struct disk_origin *origin)
{
    uint8_t nonce[AEAD_NONCE_SIZE];

    entropy_fill(nonce, sizeof nonce);
    return disk_origin_seal(origin, secret_view(&key->key), &key->id, nonce, &key->origin);
}

static bool owns(const struct owned_vm *vm, struct view key)
{
    const struct guest_setup *setup = vm->request.guest;

    for (unsigned i = 0; i < setup->owner_count; i++) {
        if (view_equal(bytes_view(&setup->owners[i].key), key)) {
            return true;
        }
    }
    return false;
}

static bool names(const struct disk_deed *deed, struct view key)
{
    for (unsigned i = 0; i < deed->owner_count; i++) {
        if (view_equal(deed->owners[i].key, key)) {
            return true;
        }
    }
    return false;
}

enum status disk_key_open(const struct owned_vm *vm, const Tccp__LastingDisk *disk,
                          struct disk_key *key, struct refusal *refusal)
{
    const struct scope scope =
        disk_deed_scope(protobuf_view(disk->deed), protobuf_view(disk->id), &vm->scope);
    struct disk_deed deed;

    if (disk->deed.len == 0) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED, "only the owners of the disk %s may do this",
                      disk->name);
    }
    TRY(disk_deed_check(protobuf_view(disk->deed), &scope, &deed, &key->id, refusal));
    if (strcmp(deed.name, disk->name) != 0 ||
        !view_equal(protobuf_view(disk->id), digest_view(&key->id))) {
        return refuse(refusal, REFUSAL_PROOF, "the disk was created under another name or id");
    }
    if (!owns(vm, deed.owners[0].key)) {
        const struct digest maker = sha256(deed.owners[0].key);

        return refuse(refusal, REFUSAL_NOT_AUTHORIZED,
                      "the disk %s was added by the key %s, which is not an owner of %s", deed.name,
                      hex_short(digest_view(&maker)).text, vm->name);
    }
    /* Anybody can launch a VM with the caller as its second key, and knows that K_VM. */
    if (!names(&deed, bytes_view(&vm->request.guest->owners[0].key))) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED,
                      "%s was launched by a key that is not an owner of the disk %s", vm->name,
                      deed.name);
    }
    if (deed.owner_count > 1 && !owns(vm, deed.owners[1].key)) {
        key->stranger = sha256(deed.owners[1].key);
    }
    memcpy(key->name, deed.name, sizeof key->name);
    TRY(bytes_copy(protobuf_view(disk->origin), &key->origin));
    return disk_deed_open(&deed, &scope, vm->owner, &key->key, refusal);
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

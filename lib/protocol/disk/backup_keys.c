#include "lib/protocol/disk/backup_keys.h"

#include "lib/base/message.h"
#include "lib/protocol/disk/disk_layer_key.h"
#include "lib/protocol/share/share_keys.h"

#include <stdio.h>

void backup_keys_free(struct backup_keys *keys)
{
    launch_request_free(&keys->request);
    vm_secret_free(&keys->secret);
    *keys = (struct backup_keys){0};
}

enum status backup_keys_read(const Tccp__VmBackupOrder *order, const struct digest *perimeter_id,
                             struct secret *plaintext, struct backup_keys *keys)
{
    const struct scope of_launch = {*perimeter_id, order->epoch};
    struct refusal refusal;

    TRY(vm_secret_parse(plaintext, &keys->secret));
    TRY(digest_of_view(protobuf_view(order->vm), &keys->vm));
    TRY(launch_request_parse(protobuf_view(order->request), &keys->request, &refusal));
    if (!guest_setup_has_share(keys->request.guest)) {
        return STATUS_MALFORMED;
    }
    return launch_request_authenticate(&keys->request, &of_launch, &keys->vm, keys->secret.nonce,
                                       &refusal);
}

enum status backup_keys_join(struct backup_keys *keys, struct view share)
{
    OWN(secret) struct secret key = {0};

    TRY(share_join(keys->secret.key, share, &keys->vm, &key));
    TRY(guest_setup_check_key(keys->request.guest, &keys->vm, secret_view(&key)));
    memcpy(keys->secret.plaintext.data + VM_SECRET_HEADER_SIZE - VM_KEY_SIZE, key.data, key.size);
    return STATUS_OK;
}

enum status backup_keys_derive(const struct backup_keys *keys, const Tccp__VmBackupOrder *order,
                               struct secret *ret_layer_keys,
                               struct disk_origin ret_origins[DISK_SLOT_COUNT])
{
    OWN(secret) struct secret layer_keys = {0};

    TRY(order->n_disks > 0 ? secret_new(order->n_disks * SHA256_SIZE, &layer_keys)
                           : STATUS_MALFORMED);
    for (size_t i = 0; i < order->n_disks; i++) {
        const Tccp__VmBackupSource *source = order->disks[i];
        struct disk_keys disk = {.vm = keys->vm,
                                 .key_box = protobuf_view(source->key_box),
                                 .origin = protobuf_view(source->origin)};
        OWN(secret) struct secret disk_key = {0}, layer_key = {0};

        TRY(digest_of_view(protobuf_view(source->id), &disk.disk));
        (void)snprintf(disk.name, sizeof disk.name, "%s", source->name);
        TRY(disk_keys_open(&disk, keys->secret.key, &disk_key, &ret_origins[i]));
        TRY(disk_layer_key(secret_view(&disk_key), &layer_key));
        memcpy(layer_keys.data + i * SHA256_SIZE, layer_key.data, layer_key.size);
    }
    *ret_layer_keys = TAKE(layer_keys);
    return STATUS_OK;
}

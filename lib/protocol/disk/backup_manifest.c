/* The sealed documents of backup_layout.h, which a node only passes on. */
#include "lib/protocol/disk/backup_layout.h"

#include "lib/base/message.h"
#include "lib/base/time_text.h"
#include "lib/protocol/disk/disk_message.h"

#define MANIFEST_MAGIC "tccp-bm1"

void backup_destination_free(struct backup_destination *destination)
{
    image_store_wipe(&destination->store);
    bytes_free(&destination->ca);
}

static enum status message_seal(const ProtobufCMessage *message, size_t size_max, struct view key,
                                enum vm_box kind, const struct digest *vm,
                                const uint8_t nonce[AEAD_NONCE_SIZE], struct bytes *ret_box)
{
    OWN(wiped_bytes) struct bytes plaintext = {0};
    OWN(secret) struct secret box_key = {0};

    TRY(protobuf_pack(message, size_max - VM_BOX_OVERHEAD, &plaintext));
    TRY(vm_box_key(key, kind, vm, &box_key));
    return vm_box_seal(secret_view(&box_key), nonce, bytes_view(&plaintext), ret_box);
}

enum status backup_destination_seal(const struct backup_destination *destination, struct view key,
                                    const struct digest *vm, const uint8_t nonce[AEAD_NONCE_SIZE],
                                    struct bytes *ret_box)
{
    Tccp__ImageStore message;

    image_store_to_message(&destination->store, &message)->ca =
        protobuf_data(bytes_view(&destination->ca));
    return message_seal(&message.base, BACKUP_DESTINATION_SIZE_MAX, key, BOX_BACKUP_DESTINATION, vm,
                        nonce, ret_box);
}

enum status backup_destination_open(struct view box, struct view key, const struct digest *vm,
                                    struct backup_destination *ret_destination)
{
    OWN(wiped_bytes) struct bytes plaintext = {0};
    OWN(message) Tccp__ImageStore *message = NULL;
    bool is_valid;

    TRY(vm_box_open(key, BOX_BACKUP_DESTINATION, vm, box, &plaintext));
    message = (Tccp__ImageStore *)protobuf_unpack(
        &tccp__image_store__descriptor, bytes_view(&plaintext), BACKUP_DESTINATION_SIZE_MAX);
    if (!message) {
        return STATUS_MALFORMED;
    }
    is_valid = *message->url && message->ca.len <= BACKUP_CA_SIZE_MAX &&
               image_store_of_message(message, &ret_destination->store);
    if (*message->login) {
        secret_wipe(message->login, strlen(message->login));
    }
    ret_destination->ca = protobuf_take(&message->ca);
    return is_valid ? STATUS_OK : STATUS_MALFORMED;
}

enum status backup_manifest_seal(const Tccp__VmBackupManifest *manifest,
                                 const struct disk_keys *keys, struct view key,
                                 const uint8_t nonce[AEAD_NONCE_SIZE], struct bytes *ret_file)
{
    OWN(writer) struct writer writer = writer_new(BACKUP_MANIFEST_SIZE_MAX);
    OWN(bytes) struct bytes keys_file = {0};
    OWN(bytes) struct bytes box = {0};

    TRY(disk_keys_build(keys, &keys_file));
    TRY(message_seal(&manifest->base, BACKUP_MANIFEST_SIZE_MAX, key, BOX_BACKUP_MANIFEST, &keys->vm,
                     nonce, &box));
    writer_view(&writer, view_string(MANIFEST_MAGIC));
    writer_sized32(&writer, bytes_view(&keys_file));
    writer_view(&writer, bytes_view(&box));
    return writer_take(&writer, ret_file);
}

enum status backup_manifest_split(struct view file, struct disk_keys *ret_keys,
                                  struct view *ret_box)
{
    struct reader reader = reader_of(file);
    const struct view magic = reader_view(&reader, strlen(MANIFEST_MAGIC));
    const struct view keys = reader_sized32(&reader, DISK_KEYS_SIZE_MAX);

    *ret_box = reader_rest(&reader);
    return reader_done(&reader) && view_equal(magic, view_string(MANIFEST_MAGIC))
               ? disk_keys_parse(keys, ret_keys)
               : STATUS_MALFORMED;
}

static bool disk_is_valid(const Tccp__VmBackupManifest *manifest, size_t index,
                          const struct digest *vm)
{
    const Tccp__VmBackupDisk *disk = manifest->disks[index];
    struct disk_state state;

    for (size_t i = 0; i < index; i++) {
        if (strcmp(manifest->disks[i]->name, disk->name) == 0) {
            return false;
        }
    }
    return disk->id.len == SHA256_SIZE && disk_size_is_good(disk->size) &&
           disk_state_of_message(disk->state, &state) && disk->archive &&
           disk->archive->digest.len == SHA256_SIZE && (disk->is_full || manifest->base_s != 0) &&
           (index == 0 ? !*disk->name && view_equal(protobuf_view(disk->id), digest_view(vm))
                       : second_disk_name_is_valid(disk->name));
}

Tccp__VmBackupManifest *backup_manifest_parse(struct view bytes, const struct digest *vm)
{
    OWN(message)
    Tccp__VmBackupManifest *manifest = (Tccp__VmBackupManifest *)protobuf_unpack(
        &tccp__vm_backup_manifest__descriptor, bytes, BACKUP_MANIFEST_SIZE_MAX);
    bool is_valid = manifest && manifest->base_s < manifest->time_s &&
                    manifest->time_s <= TIME_TEXT_MAX_S && manifest->n_disks > 0 &&
                    manifest->n_disks <= DISK_SLOT_COUNT &&
                    manifest->n_networks <= GUEST_CARD_COUNT_MAX &&
                    protocol_text_good(manifest->name, REQUEST_NAME_LENGTH_MAX) &&
                    message_read_optional_digest(manifest->kernel_profile, &(struct digest){{0}});

    for (size_t i = 0; is_valid && i < manifest->n_networks; i++) {
        is_valid = protocol_text_good(manifest->networks[i], NAME_LENGTH_MAX);
    }
    for (size_t i = 0; is_valid && i < manifest->n_disks; i++) {
        is_valid = disk_is_valid(manifest, i, vm);
    }
    return is_valid ? TAKE(manifest) : NULL;
}

enum status backup_manifest_open(struct view file, struct view key, const struct digest *vm,
                                 uint64_t time_s, Tccp__VmBackupManifest **ret_manifest)
{
    OWN(message) Tccp__VmBackupManifest *manifest = NULL;
    OWN(bytes) struct bytes plaintext = {0};
    struct disk_keys keys;
    struct view box;

    if (backup_manifest_split(file, &keys, &box) != STATUS_OK ||
        vm_box_open(key, BOX_BACKUP_MANIFEST, vm, box, &plaintext) != STATUS_OK) {
        return STATUS_UNTRUSTED;
    }
    manifest = backup_manifest_parse(bytes_view(&plaintext), vm);
    if (!manifest || manifest->time_s != time_s) {
        return STATUS_UNTRUSTED;
    }
    *ret_manifest = TAKE(manifest);
    return STATUS_OK;
}

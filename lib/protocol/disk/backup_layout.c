#include "lib/protocol/disk/backup_layout.h"

#include "lib/base/character.h"
#include "lib/base/message.h"
#include "lib/base/time_text.h"
#include "lib/protocol/disk/disk_message.h"

#include <inttypes.h>
#include <stdio.h>

#define MANIFEST_MAGIC "tccp-bm1"

enum { ID_DIGITS = 16, SALT_DIGITS = 20, NAME_IN_PATH_MAX = 63 };

/* --- names --- */

struct backup_name backup_name_of(uint64_t time_s)
{
    const struct time_shown time = time_show(time_s);
    struct backup_name name = {""};
    size_t length = 0;

    for (const char *at = time.text; *at; at++) {
        if (character_is_alphanumeric((uint8_t)*at)) {
            name.text[length++] = *at;
        }
    }
    return name;
}

bool backup_name_parse(const char *text, uint64_t *ret_time_s)
{
    char long_form[TIME_TEXT_SIZE];

    if (strlen(text) == strlen("20260102T030405Z")) {
        (void)snprintf(long_form, sizeof long_form, "%.4s-%.2s-%.5s:%.2s:%.3s", text, text + 4,
                       text + 6, text + 11, text + 13);
        text = long_form;
    }
    return time_parse(view_string(text), ret_time_s) == STATUS_OK && *ret_time_s != 0;
}

struct backup_name backup_archive_name(uint64_t time_s, const struct digest *disk)
{
    struct backup_name name;

    (void)snprintf(name.text, sizeof name.text, "%.24s/%s", backup_name_of(time_s).text,
                   hex_short(digest_view(disk)).text);
    return name;
}

struct backup_name backup_part_name(const char *archive, uint32_t index)
{
    struct backup_name name;

    (void)snprintf(name.text, sizeof name.text, "%.48s.%" PRIu32, archive, index);
    return name;
}

struct object_path backup_store_root(const struct digest *customer)
{
    struct object_path path;

    (void)snprintf(path.text, sizeof path.text, "%s/" BACKUP_STORE_DIRECTORY,
                   hex_digest(customer).text);
    return path;
}

/* Listings skip names that begin with a dot. */
static struct backup_name name_for_path(const char *name)
{
    struct backup_name result = {""};

    for (size_t i = 0; name[i] && i < NAME_IN_PATH_MAX; i++) {
        const bool is_allowed = character_is_alphanumeric((uint8_t)name[i]) || name[i] == '-' ||
                                (name[i] == '.' && i > 0);

        result.text[i] = (char)(is_allowed ? name[i] : '_');
    }
    return result;
}

struct object_path backup_vm_directory(const char *root, const char *name, const struct digest *vm)
{
    struct object_path path;

    (void)snprintf(path.text, sizeof path.text, "%.112s%s%s.%s", root, *root ? "/" : "",
                   name_for_path(name).text, hex_short(digest_view(vm)).text);
    return path;
}

struct object_path backup_salted_root(const char *root, const struct digest *vm,
                                      const struct digest *salt)
{
    struct object_path path;

    if (digest_is_zero(salt)) {
        (void)snprintf(path.text, sizeof path.text, "%.80s", root);
    } else {
        (void)snprintf(path.text, sizeof path.text, "%.80s%s%s-%.*s", root, *root ? "/" : "",
                       hex_short(digest_view(vm)).text, SALT_DIGITS, hex_digest(salt).text);
    }
    return path;
}

bool backup_name_is_salted(const char *name, const struct digest *vm)
{
    return strlen(name) == ID_DIGITS + 1 + SALT_DIGITS && name[ID_DIGITS] == '-' &&
           name[strspn(name, "0123456789abcdef-")] == '\0' &&
           (!vm || strncmp(name, hex_short(digest_view(vm)).text, ID_DIGITS) == 0);
}

bool backup_directory_is_of(const char *directory, const struct digest *vm)
{
    const char *dot = strrchr(directory, '.');

    return dot && strcmp(dot + 1, hex_short(digest_view(vm)).text) == 0;
}

bool backup_directory_matches(const char *directory_name, const char *word)
{
    enum { ID_PREFIX_MIN = 8 };
    const char *dot = strrchr(directory_name, '.');
    const size_t length = strlen(word);
    uint8_t id[ID_DIGITS / 2];

    if (!dot || hex_decode(dot + 1, id, sizeof id) != STATUS_OK) {
        return false;
    }
    return !*word ||
           view_equal(
               (struct view){(const uint8_t *)directory_name, (size_t)(dot - directory_name)},
               view_string(name_for_path(word).text)) ||
           (length >= ID_PREFIX_MIN &&
            strncmp(dot + 1, word, length < ID_DIGITS ? length : ID_DIGITS) == 0);
}

bool backup_directory_is_valid(const char *directory)
{
    const size_t length = strlen(directory);

    for (size_t i = 0; i < length; i++) {
        const bool begins_name = i == 0 || directory[i - 1] == '/';

        if (!character_is_alphanumeric((uint8_t)directory[i]) &&
            !strchr(begins_name ? "-_" : "-_./", directory[i])) {
            return false;
        }
    }
    return length > 0 && length < sizeof(struct object_path) && directory[length - 1] != '/';
}

/* --- an owner's own bucket --- */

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

/* --- manifests --- */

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

/* --- orders --- */

bool restored_chain_is_valid(const Tccp__VmBackupChain *chain)
{
    bool is_valid = chain && chain->n_disks > 0 && chain->n_disks <= DISK_SLOT_COUNT;

    for (size_t i = 0; is_valid && i < chain->n_disks; i++) {
        const Tccp__VmBackupChainDisk *disk = chain->disks[i];

        is_valid = disk->id.len == SHA256_SIZE && disk->digest.len == SHA256_SIZE &&
                   disk_state_of_message(disk->state, &(struct disk_state){0}) &&
                   disk->n_times_s > 0 && disk->n_part_counts == disk->n_times_s;
        for (size_t k = 0; is_valid && k < disk->n_times_s; k++) {
            is_valid = disk->times_s[k] <= TIME_TEXT_MAX_S;
        }
    }
    return is_valid;
}

bool backup_order_is_valid(const Tccp__VmBackupOrder *order)
{
    OWN(image_store) struct image_store store = {.url = ""};
    bool is_valid = order->time_s <= TIME_TEXT_MAX_S && order->store &&
                    image_store_of_message(order->image_store, &store) &&
                    image_store_of_message(order->store, &store) && *store.url &&
                    order->store->ca.len <= BACKUP_CA_SIZE_MAX &&
                    backup_directory_is_valid(order->directory) &&
                    order->n_disks <= DISK_SLOT_COUNT && order->n_bases <= 2 &&
                    order->n_blobs <= BACKUP_BLOB_COUNT_MAX;

    for (size_t i = 0; is_valid && i < order->n_disks; i++) {
        is_valid = order->disks[i]->id.len == SHA256_SIZE && order->disks[i]->number != 0 &&
                   order->disks[i]->since <= INT64_MAX;
    }
    for (size_t i = 0; is_valid && i < order->n_blobs; i++) {
        is_valid = order->blobs[i]->digest.len == SHA256_SIZE &&
                   order->blobs[i]->size <= INT64_MAX &&
                   protocol_text_good(order->blobs[i]->location, REQUEST_LOCATION_LENGTH_MAX);
    }
    return is_valid && (order->step != TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_RESTORE ||
                        restored_chain_is_valid(order->restored));
}

#include "lib/client/backup/rescue_keys.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/image/image_folder.h"
#include "lib/client/vm/owner_memory.h"

#include <stdlib.h>

enum { ROTATION_COUNT_MAX = 4096 }; /* in the life of one VM */

void rescued_disk_free(struct rescued_disk *disk)
{
    bytes_free(&disk->file);
    bytes_free(&disk->remembered_owners);
    launch_record_free(&disk->record);
    owned_vm_free(&disk->vm);
}

static enum exit_code disk_refuse(const struct client_context *client,
                                  const struct rescued_disk *disk, struct refusal refusal,
                                  const char *hint)
{
    return client_refuse_with(client, phrase_of("rescue %s", disk->directory).text, &refusal, hint);
}

enum exit_code rescued_disk_report_changed(const struct client_context *client,
                                           const struct rescued_disk *disk)
{
    if (disk->file.size == 0 && disk->record.request.size > 0) {
        return disk_refuse(client, disk,
                           refusal_make(REFUSAL_DISK_CHANGED, "its VM's launch record was changed"),
                           "use another copy of the image's directory");
    }
    return disk_refuse(
        client, disk,
        refusal_make(REFUSAL_DISK_CHANGED, "the file `" DISK_KEYS_FILE "` was changed"),
        "ask the operator for another copy; a boot disk also opens without that file, if --image "
        "holds the VM's NAME.launch");
}

/* --- reading --- */

/* A record is renamed when another VM takes its name, so this goes by the id. */
static bool record_find(struct rescued_disk *disk)
{
    DIR *image = disk->request->image ? opendir(disk->request->image) : NULL;
    const struct dirent *entry;
    bool is_found = false;

    if (!image) {
        return false;
    }
    while (!is_found && (entry = readdir(image))) {
        const char *suffix = strrchr(entry->d_name, '.');
        OWN(launch_record) struct launch_record record = {.name = ""};
        OWN(bytes) struct bytes file = {0};

        is_found =
            suffix && strcmp(suffix, LAUNCH_RECORD_SUFFIX) == 0 &&
            file_read_at(dirfd(image), entry->d_name, LAUNCH_RECORD_SIZE_MAX, &file) == STATUS_OK &&
            launch_record_parse(bytes_view(&file), &record) == STATUS_OK &&
            digest_equal(&record.vm, &disk->keys.vm);
        if (is_found) {
            disk->record = TAKE(record);
        }
    }
    (void)closedir(image);
    return is_found;
}

/* The old perimeter need not be pinned, because the VM's id covers the perimeter's. */
static enum status record_scope(const struct launch_record *record, struct scope *ret_scope)
{
    struct bundle_expectation at_launch = {.now_s = record->sealed_at_s};
    OWN(bundle) struct bundle *bundle = NULL;
    OWN(launch_request) struct launch_request request = {0};
    Tccp__PerimeterBundle *message;
    struct refusal refusal;

    TRY(bundle_read(bytes_view(&record->bundle), &message, &refusal));
    at_launch.perimeter_id = sha256(protobuf_view(message->root));
    tccp__perimeter_bundle__free_unpacked(message, NULL);
    TRY(bundle_check(bytes_view(&record->bundle), &at_launch, &bundle, &refusal));
    *ret_scope = bundle_scope(bundle);
    TRY(launch_request_parse(bytes_view(&record->request), &request, &refusal));
    /* After a rotation, the record's bundle may be of a later epoch than its request. */
    for (unsigned i = 0; request.guest && ret_scope->epoch > 0 && i < ROTATION_COUNT_MAX; i++) {
        if (launch_request_authenticate(&request, ret_scope, &record->vm,
                                        VIEW_OF_ARRAY(record->nonce), &refusal) == STATUS_OK) {
            return STATUS_OK;
        }
        ret_scope->epoch--;
    }
    return STATUS_UNTRUSTED;
}

/* Agents of earlier releases write no keys, but they name a boot disk's directory after its VM. */
static enum exit_code keys_of_record(const struct client_context *client, struct rescued_disk *disk)
{
    struct disk_keys *keys = &disk->keys;
    char path[PATH_MAX];

    if (!realpath(disk->directory, path) ||
        hex_decode(strrchr(path, '/') + 1, keys->vm.bytes, SHA256_SIZE) != STATUS_OK ||
        !record_find(disk)) {
        char hint[PATH_MAX];

        (void)snprintf(hint, sizeof hint,
                       "if it holds the disks' directories, name those: %s/*. Without that file "
                       "only a boot disk can be rescued: its directory must have its original "
                       "name, and --image must hold the VM's NAME.launch",
                       disk->directory);
        return client_fail(client, EXIT_NOT_FOUND, hint, "%s has no file `" DISK_KEYS_FILE "`",
                           disk->directory);
    }
    keys->disk = keys->vm;
    keys->request = bytes_view(&disk->record.request);
    return record_scope(&disk->record, &keys->scope) == STATUS_OK
               ? EXIT_DONE
               : rescued_disk_report_changed(client, disk);
}

static enum exit_code keys_load(const struct client_context *client, struct rescued_disk *disk)
{
    OWN(fd) int directory = open(disk->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    enum status status;

    if (directory < 0) {
        return client_fail_errno(client, "open", disk->directory);
    }
    status = file_read_at(directory, DISK_KEYS_FILE, DISK_KEYS_SIZE_MAX, &disk->file);
    if (status == STATUS_NOT_FOUND) {
        return keys_of_record(client, disk);
    }
    if (status == STATUS_IO && errno != EINVAL) {
        return client_fail_errno(client, "read the file `" DISK_KEYS_FILE "` in", disk->directory);
    }
    if (status != STATUS_OK || disk_keys_parse(bytes_view(&disk->file), &disk->keys) != STATUS_OK) {
        return rescued_disk_report_changed(client, disk);
    }
    /* The record is needed only if the identity is lost. */
    (void)record_find(disk);
    return EXIT_DONE;
}

/* --- unlocking --- */

/* Authenticates the request. Without an owner, the VM already has its secret. */
static enum exit_code request_open(const struct client_context *client,
                                   const struct private_key *owner, struct rescued_disk *disk)
{
    struct owned_vm *vm = &disk->vm;
    const struct scope *scope = &disk->keys.scope;
    struct refusal refusal;
    enum status status;

    vm->owner = owner;
    status = owner ? owned_vm_open_secret(vm, scope, disk->keys.owner_list, &refusal)
                   : launch_request_authenticate(&vm->request, scope, &vm->id, vm->secret.nonce,
                                                 &refusal);
    return status == STATUS_OK ? EXIT_DONE : rescued_disk_report_changed(client, disk);
}

/* The image's passphrase is sealed for the VM's id, so opening it shows that both are right. */
static enum status secret_derive(struct view image_key, struct rescued_disk *disk)
{
    struct owned_vm *vm = &disk->vm;
    OWN(secret) struct secret key = {0}, passphrase = {0};

    TRY(vm_key_derive(image_key, bytes_view(&disk->record.key_salt), &key));
    TRY(vm_box_open_secret(secret_view(&key), BOX_IMAGE_KEY, &vm->id,
                           bytes_view(&vm->request.guest->image_key), &passphrase));
    return vm_secret_make(VIEW_OF_ARRAY(disk->record.nonce), secret_view(&key), (struct view){0},
                          &vm->secret);
}

static enum exit_code unlock_by_image(const struct client_context *client,
                                      struct rescued_disk *disk)
{
    OWN(secret) struct secret image_key = {0};

    if (disk->record.request.size == 0) {
        return disk_refuse(
            client, disk,
            refusal_make(REFUSAL_NOT_AUTHORIZED, "your identity did not launch its VM"),
            "use the --identity that did, or another administrator's with --launched-by, or an "
            "--image that holds vm.key and the VM's NAME.launch");
    }
    CLIENT_TRY(vm_key_load(client, disk->request->image, disk->request->image_key, &image_key));
    if (secret_derive(secret_view(&image_key), disk) != STATUS_OK) {
        return disk_refuse(client, disk,
                           refusal_make(REFUSAL_NOT_AUTHORIZED, "the image's key does not open it"),
                           "name the key of the VM's image with --image-key");
    }
    return request_open(client, NULL, disk);
}

static bool is_owner(const struct guest_setup *setup, unsigned index, struct view key)
{
    return index < setup->owner_count && view_equal(bytes_view(&setup->owners[index].key), key);
}

/* The node writes the VM's list when it opens and closes the disk, so this machine may know a later
 * one. */
static bool is_listed(const struct client_context *client, struct rescued_disk *disk,
                      struct view key)
{
    const struct digest key_id = sha256(key);
    struct owner_list stored = {.bytes = {0}}, remembered;

    (void)!owner_list_parse(disk->keys.owner_list, &stored);
    if (owner_memory_load(client, &disk->keys.vm, &disk->remembered_owners, &remembered, NULL) ==
            STATUS_OK &&
        remembered.table.number > stored.table.number &&
        owner_list_key(&remembered, &key_id).size > 0) {
        stored = remembered;
        disk->keys.owner_list = remembered.bytes;
    }
    return owner_list_key(&stored, &key_id).size > 0;
}

enum exit_code rescued_disk_unlock(const struct client_context *client, struct rescued_disk *disk)
{
    const struct private_key *identity = disk->request->identity;
    const struct public_key *first = disk->request->launched_by;
    struct launch_request *request = &disk->vm.request;
    const struct view own = private_key_spki(identity);
    struct refusal refusal;
    bool is_admin;

    CLIENT_TRY(keys_load(client, disk));
    if (launch_request_parse(disk->keys.request, request, &refusal) != STATUS_OK ||
        !request->guest) {
        return rescued_disk_report_changed(client, disk);
    }
    disk->vm.id = disk->keys.vm;
    disk->vm.name = request->name;
    disk->vm.scope = disk->keys.scope;
    is_admin = is_listed(client, disk, own);
    if (is_owner(request->guest, 0, own) ||
        (first && is_owner(request->guest, 0, public_key_spki(first)) &&
         (is_owner(request->guest, 1, own) || is_admin))) {
        return request_open(client, identity, disk);
    }
    return unlock_by_image(client, disk);
}

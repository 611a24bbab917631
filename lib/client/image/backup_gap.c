#include "lib/client/image/backup_gap.h"

#include "lib/client/base/files.h"
#include "lib/client/base/name_list.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/vm/vm_box.h"

#include <string.h>

static const char file_name[] = "left-out";

void backup_gap_warn(const struct client_context *client, const char *name, const char *why)
{
    client_alert(client, "disk-left-out", "the data disk %s is NOT in the backup: %s", name, why);
}

static enum status names_seal(const struct image_work *work, const char *names,
                              struct bytes *ret_box)
{
    OWN(secret) struct secret key = {0};
    uint8_t nonce[AEAD_NONCE_SIZE];

    entropy_fill(nonce, sizeof nonce);
    TRY(vm_box_key(secret_view(&work->key), BOX_BACKUP_GAP, &work->image, &key));
    return vm_box_seal(secret_view(&key), nonce, view_string(names), ret_box);
}

enum exit_code backup_gap_store(const struct client_context *client, const Tccp__VmStatus *vm,
                                const struct image_work *work)
{
    OWN(bytes) struct bytes box = {0};
    struct name_list names = {""};
    enum status status;

    for (size_t i = 0; i < vm->n_second_disks; i++) {
        if (!image_manifest_disk(&work->manifest, vm->second_disks[i]->name)) {
            name_list_add(&names, vm->second_disks[i]->name);
        }
    }
    if (!names.text[0]) {
        return EXIT_DONE;
    }
    status = names_seal(work, names.text, &box);
    return status == STATUS_OK
               ? image_work_store(client, work, file_name, bytes_view(&box))
               : client_fail_status(client, "seal the names of the data disks", status);
}

static bool names_open(const struct image_folder *backup, struct view image_key, struct view box,
                       struct name_list *ret_names)
{
    OWN(bytes) struct bytes text = {0};

    if (vm_box_open(image_key, BOX_BACKUP_GAP, &backup->image, box, &text) != STATUS_OK ||
        text.size == 0 || text.size >= sizeof ret_names->text) {
        return false;
    }
    memcpy(ret_names->text, text.data, text.size);
    ret_names->text[text.size] = '\0';
    return typed_is_valid(TYPED_ASCII, ret_names->text, NULL);
}

enum exit_code backup_gap_tell(const struct client_context *client,
                               const struct image_folder *backup, struct view image_key)
{
    OWN(bytes) struct bytes box = {0};
    char path[IMAGE_PATH_SIZE];
    struct name_list names;

    CLIENT_TRY(path_in(client, backup->path, file_name, path));
    if (!file_exists(path)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(file_load(client, path, sizeof names + VM_BOX_OVERHEAD, &box));
    if (!names_open(backup, image_key, bytes_view(&box), &names)) {
        return client_fail(
            client, EXIT_UNTRUSTED,
            "the file only lists the data disks that the backup lacks: remove it to continue",
            "cannot trust the backup: %s was changed", path);
    }
    client_alert(client, "disk-left-out", "the backup lacks these data disks of its VM: %s",
                 names.text);
    return EXIT_DONE;
}

#include "cli/backup/backup_gap.h"

#include "lib/client/base/files.h"
#include "lib/client/base/name_list.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/vm/vm_box.h"

#include <string.h>

static const char file_name[] = "left-out";

static struct cli loud(const struct cli *cli)
{
    struct cli telling = *cli;

    telling.client.quiet = false;
    return telling;
}

void backup_gap_warn(const struct cli *cli, const char *name, const char *why)
{
    const struct cli telling = loud(cli);

    note(&telling, "warning: the data disk %s is NOT in the backup: %s", name, why);
}

struct value *backup_gap_value(const Tccp__VmStatus *vm, const struct image_work *work)
{
    struct value *list = value_list();

    for (size_t i = 0; i < vm->n_second_disks; i++) {
        if (!image_manifest_disk(&work->manifest, vm->second_disks[i]->name)) {
            value_add(list, value_string(vm->second_disks[i]->name));
        }
    }
    return list;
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

enum exit_code backup_gap_store(const struct cli *cli, const Tccp__VmStatus *vm,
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
    return status == STATUS_OK ? image_work_store(cli, work, file_name, bytes_view(&box))
                               : report_status(cli, "seal the names of the data disks", status);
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

enum exit_code backup_gap_tell(const struct cli *cli, const struct image_folder *backup,
                               struct view image_key)
{
    OWN(bytes) struct bytes box = {0};
    char path[IMAGE_PATH_SIZE];
    struct name_list names;
    const struct cli telling = loud(cli);

    CLI_TRY(path_in(cli, backup->path, file_name, path));
    if (!file_exists(path)) {
        return EXIT_DONE;
    }
    CLI_TRY(file_load(&cli->client, path, sizeof names + VM_BOX_OVERHEAD, &box));
    if (!names_open(backup, image_key, bytes_view(&box), &names)) {
        return report(
            cli, EXIT_UNTRUSTED,
            "the file only lists the data disks that the backup lacks: remove it to continue",
            "cannot trust the backup: %s was changed", path);
    }
    note(&telling, "warning: the backup lacks these data disks of its VM: %s", names.text);
    return EXIT_DONE;
}

void backup_gap_warn_of_profile(const struct cli *cli)
{
    const struct cli telling = loud(cli);

    note(&telling, "warning: the image's kernel profile is missing or damaged, and is left out; "
                   "run `tccpctl vm profile add` after an import");
}

/* `vm export`, `vm import` and `vm copy` (docs/guide/backups.md). A backup is a sealed image. */
#include "cli/backup/backup_disk.h"
#include "cli/backup/vm_rescue.h"
#include "cli/commands.h"
#include "cli/common/output.h"
#include "cli/disk/disk_options.h"
#include "cli/vm/vm_launch.h"

#include "lib/client/disk/disk_find.h"
#include "lib/client/image/backup_gap.h"
#include "lib/client/image/image_protection.h"

#include <string.h>

static const char what[] = "export the VM";

struct vm_backup {
    struct client_session *session;
    struct owned_vm vm;
    struct backup_sources sources;
    struct backup_settings settings;
    struct digest perimeter_id; /* for which it is signed */
    struct value *made;         /* once it is */
};

static void vm_backup_free(struct vm_backup *backup)
{
    value_free(backup->made);
    backup_sources_free(&backup->sources);
    owned_vm_free(&backup->vm);
    if (backup->session) {
        client_session_close(backup->session);
    }
}
DEFINE_OWN_VALUE(vm_backup, vm_backup_free)

/* --- making one --- */

/* Members of earlier releases report the policy only later, with the files. */
static enum exit_code settings_take(const struct cli *cli, struct vm_backup *backup)
{
    const struct vm_settings *current = &backup->vm.settings;
    struct backup_settings *settings = &backup->settings;
    struct refusal refusal;

    if (backup->vm.has_policy) {
        settings->policy = current->policy;
    }
    settings->had_vtpm = backup->vm.status->vtpm;
    settings->network_count = current->network_count;
    memcpy(settings->networks, current->networks, sizeof settings->networks);
    return current->network_count == 0 || firewall_parse(backup->vm.status->allow,
                                                         &settings->firewall, &refusal) == STATUS_OK
               ? EXIT_DONE
               : report_refusal(cli, "read the VM's firewall", &refusal);
}

static enum exit_code backup_open(const struct cli *cli, struct vm_backup *backup)
{
    const char *snapshot = option_value(cli, "snapshot");
    const char *other = option_value(cli, "for-perimeter");

    if (other && perimeter_id_parse(other, &backup->perimeter_id) != STATUS_OK) {
        return report_usage(cli, "--for-perimeter needs an id: tccp1- and 52 letters and digits");
    }
    if (snapshot) {
        CLI_TRY(typed_check(cli, "--snapshot", TYPED_NAME, snapshot));
    }
    CLI_TRY(cli_session_open(cli, false, &backup->session));
    CLI_TRY(vm_owner_open(backup->session, argument_at(cli, 0), &backup->vm));
    if (!other) {
        backup->perimeter_id = session_trust(backup->session)->root.id;
    }
    CLI_TRY(vm_lasting_check(&cli->client, what, backup->vm.status));
    CLI_TRY(backup_sources_open(cli, backup->session, &backup->vm, &backup->sources));
    return settings_take(cli, backup);
}

static struct value *backup_gap_value(const Tccp__VmStatus *vm, const struct image_work *work)
{
    struct value *list = value_list();

    for (size_t i = 0; i < vm->n_second_disks; i++) {
        if (!image_manifest_disk(&work->manifest, vm->second_disks[i]->name)) {
            value_add(list, value_string(vm->second_disks[i]->name));
        }
    }
    return list;
}

static struct value *backup_value(const struct cli *cli, const struct vm_backup *backup,
                                  const struct export_copy *copy, const struct image_work *work)
{
    struct value *object = value_object(), *second_disks = value_list();
    uint64_t file_size = work->manifest.disk.size;

    for (unsigned i = 0; i < work->manifest.second_disk_count; i++) {
        value_add(second_disks, value_string(work->manifest.second_disks[i].name));
        file_size += work->manifest.second_disks[i].blob.size;
    }
    value_set_string(object, "folder", work->out);
    value_set_hex(object, "image", digest_view(&work->image));
    value_set_string(object, "name", backup->vm.name);
    value_set_hex(object, "vm", digest_view(&backup->vm.id));
    value_set_string(object, "snapshot", option_value(cli, "snapshot"));
    value_set_time(object, "taken_at", copy->taken_at_s);
    value_set_number(object, "file_size", file_size);
    value_set_string(object, "key_file", work->key_path);
    value_set(object, "second_disks", second_disks);
    value_set(object, "left_out", backup_gap_value(backup->vm.status, work));
    value_set_bool(object, "vtpm_left_out", backup->settings.had_vtpm);
    return object;
}

static enum exit_code disks_write(struct cli *cli, struct vm_backup *backup,
                                  struct export_copies *copies, struct image_work *work)
{
    CLI_TRY(backup_sources_fetch(cli, &backup->vm, &backup->sources, work));
    CLI_TRY(export_copies_begin(cli, backup->session, copies));
    for (unsigned i = 0; i < copies->count; i++) {
        CLI_TRY(export_copy_get(cli, backup->session, copies, &copies->at[i]));
        CLI_TRY(backup_seal_disk(cli, &backup->sources.at[i], &copies->at[i], work));
    }
    if (!backup->vm.has_policy) {
        backup->settings.policy = copies->at[0].policy;
    }
    return EXIT_DONE;
}

static enum exit_code backup_write(struct cli *cli, struct vm_backup *backup, const char *folder,
                                   struct export_copies *copies)
{
    OWN(image_work)
    struct image_work work = {.key_file = option_value(cli, "key-file"),
                              .manifest = backup->vm.request.manifest};

    CLI_TRY(image_work_begin(&cli->client, what, folder, &work));
    if (launch_policy_needs_closed_hosts(&backup->settings.policy)) {
        image_key_protect(&work.key);
    }
    work.manifest.vcpu_count = backup->vm.status->vcpu_count;
    work.manifest.memory_size = backup->vm.status->memory_size;
    work.manifest.second_disk_count = 0;
    CLI_TRY(disks_write(cli, backup, copies, &work));
    CLI_TRY(image_work_sign(&cli->client, &work, session_identity(backup->session)->key,
                            &backup->perimeter_id));
    CLI_TRY(backup_seal_settings(cli, &backup->settings, &work));
    CLI_TRY(backup_gap_store(&cli->client, backup->vm.status, &work));
    CLI_TRY(image_work_end(&cli->client, &work));
    backup->made = backup_value(cli, backup, &copies->at[0], &work);
    return EXIT_DONE;
}

static enum exit_code backup_make(struct cli *cli, struct vm_backup *backup, const char *folder)
{
    struct export_copies copies = {.count = backup->sources.count};
    const sigset_t before = interruptions_hold();
    enum exit_code exit_code;

    for (unsigned i = 0; i < copies.count; i++) {
        copies.at[i].disk = &backup->sources.at[i].disk;
    }
    exit_code = backup_write(cli, backup, folder, &copies);
    export_copies_end(cli, backup->session, &copies);
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    return exit_code;
}

/* --- the commands --- */

static enum exit_code vm_export(struct cli *cli)
{
    static const struct column columns[] = {
        {"DIRECTORY", "folder", 0},
        {"IMAGE", "image", 0},
        {"NAME", "name", 0},
        {"VM", "vm", COLUMN_WIDE},
        {"SNAPSHOT", "snapshot", 0},
        {"TAKEN", "taken_at", 0},
        {"FILE SIZE", "file_size", COLUMN_BYTES},
        {"KEY", "key_file", 0},
        {"DATA DISKS", "second_disks", 0},
        {"LEFT OUT", "left_out", 0},
        {NULL, NULL, 0},
    };
    OWN(vm_backup) struct vm_backup backup = {0};
    const char *folder = argument_at(cli, 1);

    if (!*folder) {
        return report_usage(cli, "DIR is empty: is a shell variable unset?");
    }
    CLI_TRY(backup_open(cli, &backup));
    CLI_TRY(backup_make(cli, &backup, folder));
    return output_object(cli, backup.made, columns);
}

static enum exit_code vm_import(struct cli *cli)
{
    return vm_launch_backup(cli, NULL, argument_at(cli, 0), NULL);
}

static enum exit_code vm_copy(struct cli *cli)
{
    /* The options are tried on this if a member of an earlier release reports no policy. */
    static const struct launch_policy lenient = {.may_migrate = true};
    OWN(vm_backup) struct vm_backup backup = {.settings.policy = lenient};
    const char *name = argument_at(cli, 1), *folder = option_value(cli, "out") ?: name;

    struct vm_spec former = {0};

    CLI_TRY(typed_check(cli, "NEW-NAME", TYPED_NAME, name));
    CLI_TRY(backup_open(cli, &backup));
    former.settings = backup.vm.settings;
    former.settings.policy = backup.settings.policy;
    former.machine.options = backup.settings.had_vtpm ? MACHINE_VTPM : 0;
    /* A snapshot may be smaller than the disk is now, and never than its image. */
    CLI_TRY(vm_launch_foresee(cli, backup.session, name, &former,
                              option_is_set(cli, "snapshot") ? DISK_SECTOR_SIZE
                                                             : backup.vm.status->disk_size));
    CLI_TRY(backup_make(cli, &backup, folder));
    note(cli,
         "%s is the image of %s, so keep it; if the launch fails, `tccpctl vm import` can continue "
         "from it",
         folder, name);

    session_restart_timeout(backup.session);
    return vm_launch_backup(cli, backup.session, folder, name);
}

OPTIONS(vm_export_options) = {
    EXPORT_OPTIONS,
    LEAVE_OUT_OPTION,
    {"for-perimeter", 0, "ID", "sign the backup for an import into this other perimeter"},
    OPTIONS_END,
};
OPTIONS(vm_rescue_options) = {
    {"image", 0, "DIR", "the directory with the VM's image (required)"},
    {"out", 0, "DIR", "the directory to create for the backup (required)"},
    {"image-key", 0, "FILE",
     "the image's key, if your identity is not an owner's (default: vm.key in --image)"},
    {"launched-by", 0, "FILE",
     "the public key that launched the VM, if your identity is its second key"},
    {"needs-host-profile", 0, NULL,
     "reserve the backup for closed hosts (default: if the VM may have required them)"},
    {"accept-older", 0, NULL,
     "accept files that end before the last write that their node recorded"},
    {"key-file", 0, "FILE",
     "write the backup's key to this file (default: vm.key in the backup's directory)"},
    OPTIONS_END,
};

const struct cli_command vm_backup_commands[] = {
    {"vm", "export", "NAME|ID DIR", 2, 2, "back up a VM's disks as a sealed image",
     "The VM keeps running. The backup is crash-consistent: it holds what a power failure "
     "would leave, and all disks are captured at the same instant. Only the VM's owners can "
     "export it.\n"
     "The command fetches the snapshot files and the VM's image through the image store, or "
     "else from directories that this machine shares with the nodes. It verifies them and "
     "seals them under a new key into the new directory DIR. No plaintext is written. The "
     "backup depends on neither the VM nor its image afterwards.\n"
     "If the VM requires the host profile, the backup is reserved for closed hosts.\n"
     "A data disk that cannot be exported is skipped with a warning, even with -q. A vTPM is never "
     "exported.\n"
     "The command exits with status 3 if the files are older or newer than expected, or were "
     "changed. It exits with status 6 if a snapshot or its files do not arrive within "
     "--timeout (default: 10m after the last progress).\n"
     "Example:\n"
     "  tccpctl vm export web backup",
     vm_export_options, vm_export},
    {"vm", "import", "DIR", 1, 1, "launch a new VM from a backup",
     "This command works like `vm launch`, but the new VM inherits the policy, networks and "
     "firewall rules of the exported VM. The options --policy, --network and --allow replace "
     "them, and the other policy options modify the inherited policy.\n"
     "The new VM has its own key, addresses and SSH host key. It inherits neither the user "
     "data nor the second key. It gets new data disks with the names and contents of those in "
     "the backup.\n"
     "DIR becomes the VM's image and is uploaded to the image store. If there is no image "
     "store, DIR must remain accessible to the nodes for as long as any of the VM's disks "
     "exists.\n"
     "Example:\n"
     "  tccpctl vm import backup --name web2 --wait",
     vm_import_options, vm_import},
    {"vm", "copy", "NAME|ID NEW-NAME", 2, 2, "launch a copy of a VM and its disks",
     "This command runs `vm export` into the directory NEW-NAME and then `vm import` from it, "
     "and accepts options of both. The directory is the image of the copy, so keep it.\n"
     "Example:\n"
     "  tccpctl vm copy web web3 --wait",
     vm_copy_options, vm_copy},
    {"vm", "rescue", "DIR...", 1, DISK_SLOT_COUNT,
     "make a backup from a disk's files, without a coordinator",
     "Each DIR is a copy of a disk's directory, which the operator takes from a node: at most one "
     "boot disk, and any data disks. Without a boot disk, the backup boots the unchanged image.\n"
     "The disks open with an owner's identity. If that is lost, they open with vm.key and "
     "NAME.launch in the image's directory. The backup is signed by --identity for --perimeter, so "
     "give the ones with which you will run `vm import`.\n"
     "Every block is verified, but nothing proves that the files are the latest. The command exits "
     "with status 3 if they were changed. The backup does not have the VM's policy, networks or "
     "firewall rules.\n"
     "Local disks of closed nodes cannot be copied. For those, the operator has to recover the "
     "coordinator first.\n"
     "Example:\n"
     "  tccpctl vm rescue disks/* --image web --out backup",
     vm_rescue_options, vm_rescue},
    {0},
};

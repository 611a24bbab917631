/* `vm export`, `vm import`, `vm copy` and `vm rescue` (docs/guide/backups.md and rescue.md). */
#include "cli/common/connect.h"
#include "cli/common/output.h"
#include "cli/common/passphrase.h"
#include "cli/common/settings.h"
#include "cli/disk/disk_options.h"
#include "cli/vm/vm_launch.h"

#include "lib/client/backup/backup.h"
#include "lib/client/backup/rescue_download.h"
#include "lib/protocol/disk/stored_copy.h"

struct export_command {
    struct client_session *session;
    struct export_request request;
    const char *left_out[OPTION_COUNT_MAX];
    struct digest perimeter_id;
    struct backup_export *backup;
    struct backup_result result;
};

static void export_command_cleanup(struct export_command *command)
{
    backup_export_cleanup(&command->backup);
    client_session_cleanup(&command->session);
}

static enum exit_code export_open(const struct cli *cli, struct export_command *command)
{
    struct export_request *request = &command->request;
    const char *other = option_value(cli, "for-perimeter");

    request->word = argument_at(cli, 0);
    request->key_file = option_value(cli, "key-file");
    request->snapshot = option_value(cli, "snapshot");
    request->from = option_value(cli, "from");
    request->image = option_value(cli, "image");
    request->perimeter_id = other ? &command->perimeter_id : NULL;
    request->must_be_complete =
        option_is_set(cli, "complete") ||
        (setting_has_join_defaults(cli) && !option_is_set(cli, "allow-incomplete"));
    request->left_out = command->left_out;
    request->left_out_count = option_values(cli, "leave-out", command->left_out);
    if (other && perimeter_id_parse(other, &command->perimeter_id) != STATUS_OK) {
        return report_usage(cli, "--for-perimeter needs an id: tccp1- and 52 letters and digits");
    }
    if (request->snapshot) {
        CLI_TRY(typed_check(cli, "--snapshot", TYPED_NAME, request->snapshot));
    }
    CLI_TRY(cli_session_open(cli, false, &command->session));
    return backup_export_open(command->session, request, &command->backup);
}

static enum exit_code export_write(const struct cli *cli, struct export_command *command)
{
    OWN(interruptions) const struct interruptions held = interruptions_hold(cli);

    return backup_export_write(command->backup, &command->result);
}

static struct value *result_value(const struct backup_result *result)
{
    struct value *object = value_object(), *data_disks = value_list();

    for (unsigned i = 0; i < result->manifest.second_disk_count; i++) {
        value_add(data_disks, value_string(result->manifest.second_disks[i].name));
    }
    value_set_string(object, "folder", result->directory);
    value_set_hex(object, "image", digest_view(&result->image));
    value_set_string(object, "name", result->name);
    value_set_hex(object, "vm", digest_view(&result->vm));
    value_set_string(object, "key_file", result->key_path);
    value_set(object, "second_disks", data_disks);
    return object;
}

static struct value *export_value(const struct export_command *command)
{
    const struct backup_result *result = &command->result;
    const struct vm_spec *spec = backup_export_spec(command->backup);
    struct value *object = result_value(result), *left_out = value_list();
    uint64_t file_size = result->manifest.disk.size;

    for (unsigned i = 0; i < spec->disk_count; i++) {
        const struct image_disk *disk = image_manifest_disk(&result->manifest, spec->disks[i].name);

        if (disk) {
            file_size += disk->blob.size;
        } else {
            value_add(left_out, value_string(spec->disks[i].name));
        }
    }
    value_set_string(object, "snapshot", command->request.snapshot);
    value_set_time(object, "taken_at", result->taken_at_s);
    value_set_number(object, "file_size", file_size);
    value_set(object, "left_out", left_out);
    value_set_bool(object, "vtpm_left_out", result->lacks_vtpm_state);
    return object;
}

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
    OWN(export_command) struct export_command command = {.request.out = argument_at(cli, 1)};
    OWN(value) struct value *object = NULL;

    if (!*command.request.out) {
        return report_usage(cli, "DIR is empty: is a shell variable unset?");
    }
    CLI_TRY(export_open(cli, &command));
    CLI_TRY(export_write(cli, &command));
    object = export_value(&command);
    return output_object(cli, object, columns);
}

static enum exit_code vm_import(struct cli *cli)
{
    return vm_launch_backup(cli, NULL, argument_at(cli, 0), NULL);
}

static enum exit_code vm_copy(struct cli *cli)
{
    const char *name = argument_at(cli, 1), *out = option_value(cli, "out") ?: name;
    OWN(export_command) struct export_command command = {.request = {.out = out, .is_copy = true}};
    const struct vm_spec *spec;

    CLI_TRY(typed_check(cli, "NEW-NAME", TYPED_NAME, name));
    command.request.copy_is_ephemeral = option_is_set(cli, "ephemeral");
    for (size_t i = 0; vm_fields[i].key; i++) {
        command.request.copy_sets[i] = option_is_set(cli, vm_fields[i].key);
    }
    CLI_TRY(export_open(cli, &command));
    spec = backup_export_spec(command.backup);
    /* A snapshot may be smaller than the disk is now, and never than its image. */
    CLI_TRY(vm_launch_foresee(cli, command.session, name, spec,
                              command.request.snapshot ? DISK_SECTOR_SIZE : spec->disk_size));
    CLI_TRY(export_write(cli, &command));
    note(cli,
         "%s is the image of %s, so keep it; if the launch fails, `tccpctl vm import` can continue "
         "from it, if you repeat the VM's options",
         out, name);
    session_restart_timeout(command.session);
    return vm_launch_backup(cli, command.session, out, name);
}

static enum exit_code rescue_and_show(const struct cli *cli, const struct rescue_request *request)
{
    static const struct column columns[] = {
        {"DIRECTORY", "folder", 0},
        {"IMAGE", "image", 0},
        {"NAME", "name", 0},
        {"VM", "vm", 0},
        {"KEY", "key_file", 0},
        {"BOOT DISK", "boot_disk", 0},
        {"DATA DISKS", "second_disks", 0},
        {NULL, NULL, 0},
    };
    OWN(interruptions) const struct interruptions held = interruptions_hold(cli);
    OWN(value) struct value *object = NULL;
    struct backup_result result;

    CLI_TRY(request->session ? backup_rescue_from_nodes(request, &result)
                             : backup_rescue(&cli->client, request, &result));
    if (result.lacks_boot_disk) {
        client_warn(&cli->client, "no-boot-disk",
                    "the VM's own boot disk was not among the files, so the backup has its image's "
                    "disk instead");
    }
    object = result_value(&result);
    value_set_string(object, "boot_disk", result.lacks_boot_disk ? "from-image" : "rescued");
    return output_object(cli, object, columns);
}

static enum exit_code vm_rescue(struct cli *cli)
{
    const bool from_nodes = option_is_set(cli, "from-nodes");
    OWN(client_session) struct client_session *session = NULL;
    OWN(private_key) struct private_key *identity = NULL;
    OWN(public_key) struct public_key *launched_by = NULL;
    struct rescue_request request = {
        .disks = cli->arguments,
        .disk_count = cli->argument_count,
        .image = option_value(cli, "image"),
        .out = option_value(cli, "out") ?: "",
        .image_key = option_value(cli, "image-key"),
        .key_file = option_value(cli, "key-file"),
        .accepts_older = option_is_set(cli, "accept-older"),
        .needs_host_profile = option_is_set(cli, "needs-host-profile"),
    };

    CLI_TRY(option_count(cli, "nth-snapshot", STORED_COPY_SNAPSHOT_MAX, &request.snapshot));
    if (request.snapshot != 0 && !from_nodes) {
        return report_usage(cli, "--nth-snapshot needs --from-nodes");
    }
    if (request.image ? !*request.image : !from_nodes) {
        return report_usage(cli, "--image is missing: the directory of the VM's image; to name a "
                                 "VM or a copy instead of directories, add --from-nodes");
    }
    if (!*request.out) {
        return report_usage(cli, "--out is missing: the directory to create for the backup");
    }
    if (!setting_identity(cli)) {
        return report_usage(cli, "--identity is missing: the key that will import the backup");
    }
    CLI_TRY(setting_perimeter_id(cli, &request.perimeter_id));
    CLI_TRY(from_nodes ? cli_session_open(cli, false, &session)
                       : key_load(cli, setting_identity(cli), &identity));
    if (option_is_set(cli, "launched-by")) {
        CLI_TRY(public_key_load(&cli->client, option_value(cli, "launched-by"), &launched_by));
    }
    request.session = session;
    request.identity = session ? session_identity(session)->key : identity;
    request.launched_by = launched_by;
    return rescue_and_show(cli, &request);
}

OPTIONS(vm_export_options) = {
    EXPORT_OPTIONS,
    LEAVE_OUT_OPTION,
    {"for-perimeter", 0, "ID", "sign the backup for an import into this other perimeter"},
    OPTIONS_END,
};
OPTIONS(vm_rescue_options) = {
    {"from-nodes", 0, NULL, "download the disks from their nodes, through the coordinator"},
    {"nth-snapshot", 0, "N", "with --from-nodes: read a snapshot of the disk, 1 being the newest"},
    {"image", 0, "DIR", "the directory with the VM's image (required without --from-nodes)"},
    {"out", 0, "DIR", "the directory to create for the backup (required)"},
    {"image-key", 0, "FILE",
     "the image's key, if your identity is not an owner's (default: vm.key in --image)"},
    {"launched-by", 0, "FILE",
     "the public key that launched the VM, if your identity is another of its administrators"},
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
     "Your exports of one VM on one machine take turns. The next one deletes the temporary "
     "snapshots of one that was killed there. Those from another machine are deleted once they are "
     "a day old.\n"
     "If the VM requires the host profile, the backup is reserved for closed hosts.\n"
     "A data disk that cannot be exported is skipped with a warning, even with -q, unless you pass "
     "--complete. A vTPM is never "
     "exported.\n"
     "The command exits with status 3 if the files are older or newer than expected, or were "
     "changed. It exits with status 6 if a snapshot or its files do not arrive within "
     "--timeout (default: 10m after the last progress).\n"
     "Example:\n"
     "  tccpctl vm export web backup --complete",
     vm_export_options, vm_export},
    {"vm", "import", "DIR", 1, 1, "launch a new VM from a backup",
     "This command works like `vm launch`, but the new VM inherits the policy, networks and "
     "firewall rules of the exported VM. The options --policy, --network and --allow replace "
     "them, and the other policy options modify the inherited policy.\n"
     "The new VM has its own key, addresses and SSH host key. It does not inherit the user "
     "data, and --carry decides about labels, other owners and scheduled backups. It gets new data "
     "disks with the names and contents of those in "
     "the backup.\n"
     "Unless you are the exported VM's first owner, name the backup's signer with --signed-by.\n"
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
    {"vm", "rescue", "DIR|NAME|ID...", 1, DISK_SLOT_COUNT, "make a backup from a disk's files",
     "With --from-nodes, name a VM, a data disk or a copy that `vm disk copies` lists. That also "
     "works for deleted disks and on closed nodes. Otherwise each DIR is a disk's directory, which "
     "the operator copies from a node, and no coordinator is needed. For a disk in a Ceph pool, "
     "DIR "
     "holds the output of `rbd export` as the file `image`.\n"
     "A backup has at most one boot disk. Without one, it boots the unchanged image.\n"
     "The disks open with an owner's identity. If that is lost, they open with vm.key and "
     "NAME.launch in the image's directory. The backup is signed by --identity for --perimeter, so "
     "give the ones with which you will run `vm import`.\n"
     "Every block is verified, but nothing proves that the files are the latest. The command exits "
     "with status 3 if they were changed. The backup does not have the VM's snapshots, policy, "
     "networks, firewall rules or added kernel profiles.\n"
     "Example:\n"
     "  tccpctl vm rescue --from-nodes web --out backup\n"
     "  tccpctl vm rescue disks/* --image web --out backup",
     vm_rescue_options, vm_rescue},
    {0},
};

/* `vm disk add`, `attach`, `detach` and `remove`: the life of a second disk. */
#include "cli/commands.h"
#include "cli/common/output.h"
#include "cli/common/vm_command.h"
#include "cli/disk/disk_deletion.h"
#include "cli/disk/disk_options.h"
#include "cli/disk/vm_snapshot.h"
#include "cli/vm/vm_goal.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/client/base/size_text.h"
#include "lib/client/disk/disk_find.h"
#include "lib/client/disk/disk_key.h"

#include <stdio.h>

/* --- add and attach --- */

struct attachment {
    struct cli *cli;
    const char *what;
    struct client_session *session;
    struct owned_vm vm;
    struct disk_key key;
    struct bytes box;
    uint64_t size;
    bool has_ended, is_seen; /* the VM, at the last look; by its guest */
};

static void attachment_free(struct attachment *attachment)
{
    bytes_free(&attachment->box);
    disk_key_free(&attachment->key);
    owned_vm_free(&attachment->vm);
    if (attachment->session) {
        client_session_close(attachment->session);
    }
}
DEFINE_OWN_VALUE(attachment, attachment_free)

static enum exit_code attachment_begin(struct attachment *attachment)
{
    const struct cli *cli = attachment->cli;

    CLI_TRY(cli_session_open(cli, false, &attachment->session));
    CLI_TRY(vm_owner_open(attachment->session, argument_at(cli, 0), &attachment->vm));
    return vm_lasting_check(&cli->client, attachment->what, attachment->vm.status);
}

/* A disk that its node could not give to the guest is detached again, and says why. */
static enum exit_code report_detached(const struct attachment *attachment)
{
    const struct cli *cli = attachment->cli;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__LastingDisk *disk;

    CLI_TRY(disk_look_up(attachment->session, hex_digest(&attachment->key.id).text,
                         attachment->vm.status, &response, &disk));
    return report(cli, EXIT_FAILED,
                  "the disk is not damaged: `tccpctl vm disk attach` tries again. If its files "
                  "were refused, attach it while the VM is stopped, and then start the VM",
                  "%s did not get the disk %s: %s", attachment->vm.name, disk->name,
                  *disk->detail ? disk->detail : "it was detached meanwhile");
}

static enum exit_code look_for_disk(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    struct attachment *attachment = argument;
    struct listed_disk disk;

    if (!listed_disk_named(vm, attachment->key.name, &disk) ||
        !view_equal(protobuf_view(disk.status->id), digest_view(&attachment->key.id))) {
        return report_detached(attachment);
    }
    attachment->has_ended = vm_has_ended(vm);
    attachment->is_seen = disk.status->guest_size != 0;
    *ret_is_over = attachment->has_ended || attachment->is_seen;
    return EXIT_DONE;
}

static enum exit_code attachment_show(const struct attachment *attachment, const Tccp__Done *done)
{
    static const struct column columns[] = {
        {"DISK", "disk", 0},
        {"SIZE", "size", COLUMN_BYTES},
        {"VM", "name", 0},
        {"DEVICE", "device", 0},
        {"ID", "disk_id", COLUMN_WIDE},
        {"AUDIT LEAF", "audit_leaf", 0},
        {"REVISION", "revision", COLUMN_WIDE},
        {NULL, NULL, 0},
    };
    OWN(value) struct value *object = value_object();
    char device[sizeof "/dev/disk/by-id/virtio-" + SECOND_DISK_NAME_LENGTH_MAX];

    (void)snprintf(device, sizeof device, "/dev/disk/by-id/virtio-%s", attachment->key.name);
    value_set_string(object, "disk", attachment->key.name);
    value_set_hex(object, "disk_id", digest_view(&attachment->key.id));
    value_set_number(object, "size", attachment->size);
    value_set_string(object, "name", attachment->vm.name);
    value_set_string(object, "device", device);
    value_set_number(object, "audit_leaf", done->leaf_index);
    value_set_number(object, "revision", done->revision);
    value_set_bool(object, "changed", true);
    if (attachment->has_ended) {
        note(attachment->cli, "%s gets the disk at its next start", attachment->vm.name);
    } else if (!attachment->is_seen) {
        note(attachment->cli, "the node is attaching the disk to the guest: `tccpctl vm disk list` "
                              "shows the progress");
    }
    return output_object(attachment->cli, object, columns);
}

static bool is_attached(const Tccp__VmStatus *vm, const void *id)
{
    for (size_t i = LISTED_BOOT_DISK + 1; vm && i < listed_disk_count(vm); i++) {
        if (view_equal(protobuf_view(listed_disk_at(vm, i).status->id), digest_view(id))) {
            return true;
        }
    }
    return false;
}

/* `request` is whole but for the VM's id and the box, which go to these two fields of it. */
static enum exit_code attachment_ask(struct attachment *attachment, Tccp__AdminRequest *request,
                                     ProtobufCBinaryData *vm_id, ProtobufCBinaryData *box)
{
    struct cli *cli = attachment->cli;
    const Tccp__VmStatus *vm = attachment->vm.status;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const enum status status = disk_key_box(&attachment->key, &attachment->vm, &attachment->box);
    struct vm_subject subject;

    if (status != STATUS_OK) {
        return report_status(cli, "seal the disk's key", status);
    }
    *box = protobuf_data(bytes_view(&attachment->box));
    CLI_TRY(vm_wait_for_rest(attachment->session, attachment->what, vm, &attachment->has_ended));
    CLI_TRY(vm_goal_reach(
        cli, attachment->session, vm,
        &(struct vm_goal){attachment->what, request, vm_id, is_attached, &attachment->key.id},
        &subject, &response));
    if (option_is_set(cli, "wait") && !attachment->has_ended) {
        vm_wait_patiently(attachment->session);
        CLI_TRY(vm_wait(
            attachment->session,
            &(struct vm_wait){
                .subject = &subject,
                .until = "has the disk",
                .hint = "the operation continues: `tccpctl vm disk list` shows its progress",
                .look = look_for_disk,
                .argument = attachment,
                .takes_end = true,
            }));
    }
    return response ? attachment_show(attachment, response->done)
                    : unchanged_show(cli, "%s has the disk %s", vm->name, attachment->key.name);
}

enum exit_code vm_disk_add(struct cli *cli)
{
    OWN(attachment) struct attachment attachment = {.cli = cli, .what = "add the disk"};
    Tccp__VmDiskAdd add = TCCP__VM_DISK_ADD__INIT;
    const char *name = argument_at(cli, 1);
    enum status status;

    CLI_TRY(disk_name_check(&cli->client, "DISK", name));
    CLI_TRY(disk_size_read(cli, "SIZE", argument_at(cli, 2), &attachment.size));
    CLI_TRY(attachment_begin(&attachment));
    status = disk_key_make(&attachment.vm, name, &attachment.key);
    if (status != STATUS_OK) {
        return report_status(cli, "create the disk's key", status);
    }
    add.deed = protobuf_data(bytes_view(&attachment.key.deed));
    add.size = attachment.size;
    return attachment_ask(&attachment, ADMIN_REQUEST(vm_disk_add, &add), &add.vm, &add.key_box);
}

enum exit_code vm_disk_attach(struct cli *cli)
{
    OWN(attachment) struct attachment attachment = {.cli = cli, .what = "attach the disk"};
    OWN(admin_response) Tccp__AdminResponse *disks = NULL;
    Tccp__VmDiskAttach attach = TCCP__VM_DISK_ATTACH__INIT;
    const Tccp__LastingDisk *disk;
    struct refusal refusal = {0};
    enum status status;

    CLI_TRY(attachment_begin(&attachment));
    CLI_TRY(
        disk_look_up(attachment.session, argument_at(cli, 1), attachment.vm.status, &disks, &disk));
    if (option_is_set(cli, "if-needed") &&
        view_equal(protobuf_view(disk->vm), digest_view(&attachment.vm.id))) {
        return unchanged_show(cli, "%s has the disk %s", attachment.vm.name, disk->name);
    }
    status = disk_key_open(&attachment.vm, disk, &attachment.key, &refusal);
    if (status != STATUS_OK) {
        return report_either(cli, attachment.what, status, &refusal);
    }
    if (!digest_is_zero(&attachment.key.stranger)) {
        note(cli,
             "warning: the key %s, which is not an owner of %s, also has access to the disk's key",
             hex_short(digest_view(&attachment.key.stranger)).text, attachment.vm.name);
    }
    attachment.size = disk->size;
    attach.disk = disk->id;
    attach.knows_origins = true;
    return attachment_ask(&attachment, ADMIN_REQUEST(vm_disk_attach, &attach), &attach.vm,
                          &attach.key_box);
}

/* --- detach --- */

static bool is_detached(const Tccp__VmStatus *vm, const void *name)
{
    struct listed_disk disk;

    return vm && !listed_disk_named(vm, name, &disk);
}

enum exit_code vm_disk_detach(struct cli *cli)
{
    static const char what[] = "detach the disk";
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmDiskDetach detach = TCCP__VM_DISK_DETACH__INIT;
    const struct vm_goal goal = {what, ADMIN_REQUEST(vm_disk_detach, &detach), &detach.vm,
                                 is_detached, argument_at(cli, 1)};
    struct vm_subject subject;
    struct listed_disk disk;
    const Tccp__VmStatus *vm;
    bool has_ended;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_look_up(session, argument_at(cli, 0), false, &vms, &vm));
    if (option_is_set(cli, "if-needed") && is_detached(vm, goal.argument)) {
        return unchanged_show(cli, "%s has no such disk", vm->name);
    }
    CLI_TRY(vm_disk_named(&cli->client, vm, argument_at(cli, 1), &disk));
    detach.disk = disk.status->id;
    CLI_TRY(vm_wait_for_rest(session, what, vm, &has_ended));
    CLI_TRY(vm_goal_reach(cli, session, vm, &goal, &subject, &response));
    if (!response) {
        return unchanged_show(cli, "%s has no such disk", vm->name);
    }
    note(cli,
         "%s keeps its contents, and counts against the quota until it is removed: `tccpctl vm "
         "disk attach VM %s` attaches it to a VM",
         disk.name, scoped_name_of(&cli->client, disk.name).text);
    return done_show(cli, response->done);
}

/* --- remove --- */

/* On a connection of its own, since a question follows. */
static enum exit_code look_up_once(const struct cli *cli, Tccp__AdminResponse **ret_response,
                                   const Tccp__LastingDisk **ret_disk)
{
    OWN(client_session) struct client_session *session = NULL;

    CLI_TRY(cli_session_open(cli, false, &session));
    return disk_look_up(session, argument_at(cli, 0), NULL, ret_response, ret_disk);
}

static enum exit_code remove_confirm(const struct cli *cli, const char *what,
                                     const Tccp__LastingDisk *disk)
{
    char text[sizeof(struct name_list) + sizeof(struct scoped_name) + 256];
    struct refusal refusal;

    if (disk->vm.len > 0) {
        refusal =
            refusal_make(REFUSAL_WRONG_STATE, "%s is attached to %s", disk->name, disk->vm_name);
        (void)snprintf(text, sizeof text,
                       "only its owners can detach it: they stop that VM, then run `tccpctl vm "
                       "disk detach %s %s`",
                       disk->vm_name, scoped_name_of(&cli->client, disk->name).text);
        return report_refusal_with(cli, what, &refusal, text);
    }
    disk_deletion_announce(cli, disk);
    (void)snprintf(text, sizeof text,
                   "Remove the disk %s of %s? It is deleted with all its contents%s%s. Continue",
                   disk->name, size_show(disk->size).text,
                   disk->n_snapshots ? ", and with its snapshots: " : "",
                   snapshot_names_of(disk).text);
    return confirm(cli, text);
}

enum exit_code vm_disk_remove(struct cli *cli)
{
    static const char what[] = "remove the disk";
    OWN(admin_response) Tccp__AdminResponse *disks = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__DiskRemove message = TCCP__DISK_REMOVE__INIT;
    const Tccp__LastingDisk *disk;

    CLI_TRY(look_up_once(cli, &disks, &disk));
    CLI_TRY(remove_confirm(cli, what, disk));
    /* This disk, whichever has got the name while its owner thought about it. */
    message.disk = disk->id;
    message.keep_files = disk_deletion_keeps(cli, disk);
    CLI_TRY(ask_once(cli, SESSION_CHANGE, what, ADMIN_REQUEST(disk_remove, &message), &response));
    if (message.keep_files) {
        disk_deletion_note_kept(cli, disk->id);
    } else {
        note(cli,
             "%s is erased as soon as a node reaches its files; until then, `tccpctl vm disk list "
             "--all` lists it",
             disk->name);
    }
    return done_show(cli, response->done);
}

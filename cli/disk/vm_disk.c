/* `vm disk`: its verbs, and the two that serve any disk of a VM. */
#include "cli/common/output.h"
#include "cli/common/vm_command.h"
#include "cli/disk/disk_commands.h"
#include "cli/disk/disk_deletion.h"
#include "cli/disk/disk_options.h"

#include "lib/base/time_text.h"
#include "lib/client/base/name_list.h"
#include "lib/client/base/size_text.h"
#include "lib/client/disk/disk_change.h"
#include "lib/client/disk/disk_find.h"
#include "lib/client/disk/pool_move.h"
#include "lib/client/launch/fence_defaults.h"
#include "lib/client/vm/vm_disk_text.h"
#include "lib/client/vm/vm_owner.h"
#include "lib/client/vm/vm_tpm.h"

/* --- resize --- */

static enum exit_code vm_disk_resize(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result result = {0};
    const struct vm_target target = vm_target_of(cli);
    const char *name = option_value(cli, "disk");
    uint64_t size;

    CLI_TRY(disk_size_read(cli, "SIZE", argument_at(cli, 1), &size));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_disk_resize(session, &target, name, size, &result));
    note(cli, "%s grows to %s%s; the guest must enlarge its partition and file system%s",
         listed_disk_title(&(struct listed_disk){.vm = result.vm, .name = name ?: ""}).text,
         size_show(size).text, vm_has_ended(result.vm) ? " at its next start" : "",
         name ? "" : ", as cloud-init does at each boot");
    return done_show(cli, result.response->done);
}

/* --- accept --- */

static enum exit_code accept_confirm(const struct cli *cli, const struct listed_disk *disk)
{
    static const char left_behind[] =
        "This is the copy that the last migration left behind. If the guest ran on the new node "
        "without the coordinator's knowledge, everything that it wrote there is lost.";
    struct disk_state remembered, found;
    const struct client_context telling = question_context(cli);

    CLI_TRY(disk_accept_review(&cli->client, argument_at(cli, 0), disk, &remembered, &found));
    client_note(
        &telling, "remembered: %s\nfound:      %s\n%s", disk_state_show(&remembered).text,
        disk_state_show(&found).text,
        disk->status->found_left_behind
            ? left_behind
            : disk_accept_price(&remembered, &found, refusal_of_name(disk->condition)).text);
    /* Even a state with more writes can be on another branch, such as one from before a restore. */
    if (disk->vm->vtpm && !*disk->name) {
        vm_tpm_warn(&cli->client, VTPM_ACCEPTED);
    }
    if (disk->status->found_left_behind && disk->vm->n_second_disks) {
        client_note(&telling, "Its data disks revert with it: %s.",
                    second_disk_names_of(disk->vm).text);
    }
    return confirm(cli, "Continue %s from the state that was found", listed_disk_holder(disk).text);
}

static enum exit_code vm_disk_accept(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct listed_disk disk;
    const Tccp__VmStatus *vm;

    CLI_TRY(vm_look_up_once(cli, &vms, &vm));
    CLI_TRY(vm_disk_choose(&cli->client, "accept the disk", vm, option_value(cli, "disk"), &disk));
    CLI_TRY(accept_confirm(cli, &disk));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_disk_accept(session, &disk, &response));
    note(cli, "accepted: `tccpctl vm start %s` continues from this state", vm_argument(cli).text);
    return done_show(cli, response->done);
}

/* --- move --- */

/* The move is safe with any --after, but an owner expects a quick restart from shared storage. */
static enum exit_code long_fence_warn(struct client_session *session, const char *word)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(owned_vm) struct owned_vm owned = {0};
    const Tccp__VmStatus *vm;

    CLI_TRY(vm_look_up(session, word, true, &response, &vm));
    if (owned_vm_take(session, vm, &owned, NULL) == STATUS_OK &&
        owned.settings.policy.after_ms >= POLICY_AFTER_MS_LOCAL) {
        client_warn(
            session_context(session), "slow-restart",
            "%s keeps its --after of %s, and waits that long to restart if its node dies; a "
            "copy from `tccpctl vm copy` with --after 5m would not",
            vm->name, duration_show(owned.settings.policy.after_ms / 1000).text);
    }
    return EXIT_DONE;
}

/* A local disk cannot be attached to a VM in a pool, and the move cannot be undone. */
static enum exit_code left_behind_confirm(const struct cli *cli, struct client_session *session,
                                          const Tccp__VmStatus *vm)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct name_list names = {""};

    if (!vm->disk || vm->disk->shared) {
        return EXIT_DONE;
    }
    CLI_TRY(disks_ask(session, "", &response));
    for (size_t i = 0; i < response->disks->n_disks; i++) {
        const Tccp__LastingDisk *disk = response->disks->disks[i];

        if (disk->vm.len == 0 && !disk->shared && !disk->removed &&
            strcmp(disk->last_vm_name, vm->name) == 0) {
            name_list_add(&names, disk->name);
        }
    }
    if (!*names.text) {
        return EXIT_DONE;
    }
    client_alert(&cli->client, "disks-left-behind",
                 "the detached disks of %s (%s) stay local, and it cannot attach them afterwards; "
                 "they move too if you attach them first",
                 vm->name, names.text);
    CLI_TRY(confirm(cli, "Move the VM without them"));
    session_begin_anew(session);
    return EXIT_DONE;
}

static enum exit_code vm_disk_move(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    OWN(value) struct value *object = value_object();
    const Tccp__VmStatus *vm;
    bool has_moved;

    CLI_TRY(vm_look_up_once(cli, &vms, &vm));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(left_behind_confirm(cli, session, vm));
    CLI_TRY(client_pool_move(session, vm, &has_moved));
    note(cli,
         has_moved ? "the disks of %s are in the Ceph pool now"
                   : "the disks of %s are in shared storage already",
         vm->name);
    CLI_TRY(long_fence_warn(session, argument_at(cli, 0)));
    value_set(object, "name", value_string(vm->name));
    value_set(object, "moved", value_bool(has_moved));
    return output_object(cli, object,
                         (const struct column[]){{"NAME", "name", 0}, {"MOVED", "moved", 0}, {0}});
}

/* --- the commands --- */

OPTIONS(vm_disk_options) = {DISK_OPTION, OPTIONS_END};
OPTIONS(vm_disk_list_options) = {
    {"all", 'a', NULL, "include removed disks that are not yet erased"},
    OPTIONS_END,
};

OPTIONS(vm_attach_options) = {
    {"accept-rollback", 0, NULL,
     "in strict mode, attach the disk although the coordinator may have forgotten its last writes"},
    IF_NEEDED_OPTION,
    OPTIONS_END,
};
OPTIONS(vm_detach_options) = {
    {"grace", 0, "DURATION",
     "how long a running guest has to release the disk, up to 5m (default: 30s)"},
    IF_NEEDED_OPTION,
    OPTIONS_END,
};
OPTIONS(vm_remove_options) = {ERASE_NOW_OPTION, OPTIONS_END};

const struct cli_command vm_disk_commands[] = {
    {"vm", "disk list", "[NAME|ID]", 0, 1, "list a VM's disks, or all data disks",
     "WRITES is the number of writes to the disk, as of the last renewal of its node's lease. "
     "With -o wide, CLOSED says whether a clean stop closed the disk. If a start refused the "
     "disk's "
     "files, FOUND shows the state that the files had.",
     vm_disk_list_options, vm_disk_list},
    {"vm", "disk add", "NAME|ID DISK SIZE", 3, 3, "add a new, empty data disk to a VM",
     "DISK is the new disk's name. It must be unique among your disks, and can have up to 20 "
     "letters, digits, hyphens, underscores and dots. The guest sees the disk as "
     "/dev/disk/by-id/virtio-DISK, immediately if it is running and otherwise from its next "
     "start.\n"
     "A data disk has its own key, is stored in the same place as the VM's boot disk, and is "
     "kept when the VM is deleted. A VM can have up to 7 data disks. Only the VM's owners can "
     "add one.\n"
     "With --wait, the command waits until a running guest has the disk.\n"
     "Example:\n"
     "  tccpctl vm disk add web data 100G --wait",
     NULL, vm_disk_add},
    {"vm", "disk attach", "NAME|ID DISK", 2, 2, "attach a detached data disk to a VM",
     "DISK is the disk's name or id. A local disk that is on another node first moves to the "
     "VM's node, and the command waits for that. A shared disk must be in the same directory or "
     "pool as the VM's boot disk. You must own both the VM and the disk. Afterwards all "
     "administrators of the VM can read the disk.\n"
     "With --wait, the command waits until a running guest has the disk.\n"
     "Example:\n"
     "  tccpctl vm disk attach web2 data --wait",
     vm_attach_options, vm_disk_attach},
    {"vm", "disk detach", "NAME|ID DISK", 2, 2, "detach a data disk from a VM",
     "The disk keeps its contents and its snapshots. If the VM is stopping, the command waits "
     "until it has stopped. Only owners can detach a disk.\n"
     "A running guest is asked to release the disk, and the command waits for that. Unmount the "
     "disk first: Linux releases even a mounted disk, and what it has not written by then is "
     "lost. If the guest does not release it in time, the disk stays attached, and the command "
     "exits with status 1.\n"
     "Example:\n"
     "  tccpctl vm ssh debian@web -- sudo umount /data\n"
     "  tccpctl vm disk detach web data",
     vm_detach_options, vm_disk_detach},
    {"vm", "disk remove", "DISK", 1, 1, "delete a detached data disk",
     "DISK is the disk's name or id. Its snapshots are deleted too. Where possible, the files are "
     "kept for up to 7 days, for `vm rescue`. The command shows what will "
     "be lost and asks for confirmation, unless you pass --yes.\n"
     "The disk's owners can remove it. Operators can remove it after all its owners have been "
     "removed.",
     vm_remove_options, vm_disk_remove},
    {"vm", "disk resize", "NAME|ID SIZE", 2, 2, "enlarge a persistent disk",
     "SIZE is the new total size. A running guest sees the new size immediately, and a stopped "
     "guest at its next start. Only the VM's owners can resize a disk.\n"
     "With --wait, the command waits until a running guest sees the new size.\n"
     "Example:\n"
     "  tccpctl vm disk resize web 40G --wait",
     vm_disk_options, vm_disk_resize},
    {"vm", "disk move", "NAME|ID", 1, 1, "move a VM's local disks into a Ceph pool",
     "Afterwards the VM can start on any node with that pool. It must be stopped or suspended, "
     "its policy must allow migration, and its node needs a pool. Data disks, snapshots, saved "
     "memory and a vTPM move too. Only the VM's owners can move its disks. If disks were detached "
     "from it, the command asks before it leaves them behind, unless you pass --yes.\n"
     "The command waits for the copy, and then discards the local files, which are kept for up to "
     "7 days. If it is interrupted, repeat it. Disks cannot move back.\n"
     "Example:\n"
     "  tccpctl vm stop web --wait\n"
     "  tccpctl vm disk move web\n"
     "  tccpctl vm start web",
     NULL, vm_disk_move},
    {"vm", "disk accept", "NAME|ID", 1, 1, "accept a disk refused as older or newer",
     "A start refuses a disk whose files are not in the state that the coordinator recorded. "
     "This command shows the recorded state, the state that the last start found, and what you "
     "lose by accepting it. It then asks for confirmation, unless you pass --yes. The next "
     "`vm start` uses the files that were found.\n"
     "Only the VM's owners can accept a disk, and the audit log records it.",
     vm_disk_options, vm_disk_accept},
    {"vm", "disk copies", "[NAME|ID]", 0, 1, "list the copies of disks that nodes store",
     "The command asks all nodes, and warns if one does not answer. Customers see only their own "
     "disks. NAME|ID selects a VM, a data disk or a copy.\n"
     "STATUS is `current` for the files that the coordinator uses, and `stale` for other files of "
     "a disk that it knows. Files that it has lost sight of, for example in a recovery, are "
     "`forgotten`, and may hold data that no other copy has. A `deleted` copy is kept for up to 7 "
     "days. A `set-aside` copy is one that its "
     "node was to overwrite or erase, and could not prove to be obsolete.\n"
     "WRITES is as of the VM's last start or stop, so a copy can hold data although it shows 0.\n"
     "Owners can read a copy with `vm rescue --from-nodes`. Only that verifies it.",
     NULL, vm_disk_copies},
    {"vm", "disk discard", "COPY", 1, 1, "delete a forgotten, stale or set-aside copy",
     "COPY is an id from `vm disk copies`. The files are kept for up to 7 more days, under a new "
     "id. The command asks for confirmation, unless you pass --yes.\n"
     "Only the disk's owners can discard a copy, or an operator once they have all been removed as "
     "users. The audit log records it.",
     NULL, vm_disk_discard},
    {0},
};

/* `vm disk`: a VM's disk as the coordinator remembers it, and what its owners decide about it. */
#include "cli/commands.h"
#include "cli/disk_options.h"
#include "cli/output.h"
#include "cli/perimeter.h"
#include "cli/size_text.h"
#include "cli/vm.h"
#include "cli/vm_disk_text.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/disk_message.h"

#include <stdio.h>

enum exit_code vm_lasting_check(const struct cli *cli, const char *what, const Tccp__VmStatus *vm)
{
    struct refusal refusal;

    if (vm->disk_lasts && vm->disk) {
        return EXIT_DONE;
    }
    refusal = refusal_make(REFUSAL_WRONG_STATE,
                           "%s has no disk that lasts: it was launched with --ephemeral, or the "
                           "client, members or nodes were of an earlier release",
                           vm->name);
    return report_refusal_with(cli, what, &refusal,
                               "a VM that is launched once all are upgraded has one");
}

/* --- list --- */

/* Keys `prefix`writer and so on; null where there is no such state. */
static void state_set(struct value *object, const char *prefix, const Tccp__DiskState *message)
{
    static const char *const names[] = {"writer", "sequence", "chain", "closed"};
    struct disk_state state = {0};
    const bool is_there = disk_state_of_message(message, &state);
    struct value *const values[] = {
        is_there ? value_number(state.writer) : value_null(),
        is_there ? value_number(state.sequence) : value_null(),
        is_there ? value_hex(digest_view(&state.chain)) : value_null(),
        is_there ? value_bool(state.closed) : value_null(),
    };

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        char key[32];

        (void)snprintf(key, sizeof key, "%s%s", prefix, names[i]);
        value_set(object, key, values[i]);
    }
}

static struct value *size_value(uint64_t size)
{
    return size ? value_number(size) : value_null();
}

static struct value *disk_value(const Tccp__VmStatus *vm)
{
    static const Tccp__LastingDisk none = TCCP__LASTING_DISK__INIT;
    const Tccp__LastingDisk *disk = vm->disk ? vm->disk : &none;
    struct value *object = value_object();
    struct disk_text remark;

    value_set_string(object, "name", vm->name);
    value_set(object, "size", size_value(vm->disk_size));
    value_set(object, "guest_size", size_value(disk->guest_size));
    value_set_bool(object, "lasts", vm->disk_lasts);
    value_set_string(object, "place", !vm->disk ? NULL : disk->shared ? "shared" : "local");
    value_set_string(object, "storage", *disk->storage ? disk->storage : NULL);
    value_set_string(object, "node", *disk->node ? disk->node : NULL);
    state_set(object, "", disk->state);
    state_set(object, "found_", disk->found);
    value_set_number(object, "snapshot_count", disk->n_snapshots);
    value_set_string(object, "restore", *disk->restore ? disk->restore : NULL);
    value_set_string(object, "condition", *vm->disk_condition ? vm->disk_condition : NULL);
    value_set_string(object, "detail", vm_disk_remark(vm, &remark) ? remark.text : NULL);
    return object;
}

static enum exit_code vm_disk_list(struct cli *cli)
{
    static const struct column columns[] = {
        {"NAME", "name", 0},
        {"SIZE", "size", COLUMN_BYTES},
        {"LASTS", "lasts", 0},
        {"PLACE", "place", 0},
        {"WRITES", "sequence", 0},
        {"CLOSED", "closed", 0},
        {"FOUND", "found_sequence", 0},
        {"SNAPSHOTS", "snapshot_count", 0},
        {"DETAIL", "detail", 0},
        {"GUEST SEES", "guest_size", COLUMN_WIDE | COLUMN_BYTES},
        {"STORAGE", "storage", COLUMN_WIDE},
        {"NODE", "node", COLUMN_WIDE},
        {"WRITER", "writer", COLUMN_WIDE},
        {"CHAIN", "chain", COLUMN_WIDE},
        {NULL, NULL, 0},
    };
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *list = value_list();
    const Tccp__VmStatus *vm;
    const enum exit_code exit_code = vm_look_up_once(cli, &response, &vm);

    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    if (!vm->disk_lasts) {
        note(cli, "the disk of %s does not last: each start begins from its image", vm->name);
    }
    value_add(list, disk_value(vm));
    return output_list(cli, list, columns);
}

/* --- resize --- */

static enum exit_code look_for_size(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    const uint64_t *size = argument;

    *ret_is_over = vm_has_ended(vm) || (vm->disk && vm->disk->guest_size >= *size);
    return EXIT_DONE;
}

static enum exit_code vm_disk_resize(struct cli *cli)
{
    static const char what[] = "resize the disk";
    OWN(cli_session) struct cli_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmDiskResize resize = TCCP__VM_DISK_RESIZE__INIT;
    struct vm_subject subject;
    const Tccp__VmStatus *vm;
    enum exit_code exit_code = disk_size_read(cli, "SIZE", argument_at(cli, 1), &resize.size);

    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VM_DISK_RESIZE;
    request.vm_disk_resize = &resize;
    if (exit_code == EXIT_DONE) {
        exit_code = cli_session_open(cli, false, &session);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = vm_look_up(cli, session, argument_at(cli, 0), false, &vms, &vm);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = vm_lasting_check(cli, what, vm);
    }
    if (exit_code == EXIT_DONE && resize.size < vm->disk_size) {
        exit_code = report(cli, EXIT_FAILED, "SIZE is the whole new size, not what is added",
                           "cannot %s: it has %s, and never gets smaller", what,
                           size_show(vm->disk_size).text);
    }
    if (exit_code == EXIT_DONE) {
        exit_code =
            vm_change_listed(cli, session, what, vm, &request, &resize.vm, &subject, &response);
    }
    if (exit_code == EXIT_DONE && option_is_set(cli, "wait") && !vm_has_ended(vm)) {
        vm_wait_patiently(cli, session);
        exit_code =
            vm_wait(cli, session,
                    &(struct vm_wait){
                        .subject = &subject,
                        .until = "sees the new size",
                        .hint = "it goes on: `tccpctl vm disk list` shows what becomes of it",
                        .look = look_for_size,
                        .argument = &resize.size,
                        .takes_end = true,
                    });
    }
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    note(cli,
         "the disk of %s grows to %s%s; partition and file system are the guest's to grow, as "
         "cloud-init does at each boot",
         subject.name, size_show(resize.size).text, vm_has_ended(vm) ? " at its next start" : "");
    return done_show(cli, response->done);
}

/* --- accept --- */

static enum exit_code accept_confirm(const struct cli *cli, const char *what,
                                     const Tccp__VmStatus *vm)
{
    static const char left_behind[] = "This is the copy that its last migration left behind. If "
                                      "the guest has run on the new node "
                                      "unheard, all that it wrote there is lost.";
    struct disk_state remembered, found;
    struct refusal refusal;
    char question[REQUEST_NAME_LENGTH_MAX + 128];
    struct cli telling = *cli;

    if (!disk_state_of_message(vm->disk->state, &remembered) ||
        !disk_state_of_message(vm->disk->found, &found)) {
        if (vm_disk_refusal(vm, &refusal)) {
            return report_refusal(cli, what, &refusal);
        }
        refusal =
            refusal_make(REFUSAL_WRONG_STATE, "no start of %s has found another state", vm->name);
        return report_refusal_with(cli, what, &refusal,
                                   "`tccpctl vm start` has its node look at the files");
    }
    /* Nobody is asked without being told what about. */
    telling.quiet &= cli->assume_yes;
    note(&telling, "remembered: %s\nfound:      %s\n%s", disk_state_show(&remembered).text,
         disk_state_show(&found).text,
         vm->disk->found_left_behind
             ? left_behind
             : disk_accept_price(&remembered, &found, refusal_of_name(vm->disk_condition)).text);
    (void)snprintf(question, sizeof question, "Have %s go on from the found state", vm->name);
    return confirm(cli, question);
}

static enum exit_code vm_disk_accept(struct cli *cli)
{
    static const char what[] = "accept the disk";
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmDiskAccept accept = TCCP__VM_DISK_ACCEPT__INIT;
    const Tccp__VmStatus *vm;
    enum exit_code exit_code = vm_look_up_once(cli, &vms, &vm);

    if (exit_code == EXIT_DONE) {
        exit_code = vm_lasting_check(cli, what, vm);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = accept_confirm(cli, what, vm);
    }
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    /* This VM and this state, whatever has happened while its owner thought about it. */
    accept.vm = vm->vm;
    accept.found = vm->disk->found;
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VM_DISK_ACCEPT;
    request.vm_disk_accept = &accept;
    exit_code =
        ask_once(cli, SESSION_CHANGE, what, &request, TCCP__ADMIN_RESPONSE__KIND_DONE, &response);
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    note(cli, "accepted: `tccpctl vm start %s` goes on from it", argument_at(cli, 0));
    return done_show(cli, response->done);
}

/* --- the commands --- */

const struct cli_command vm_disk_commands[] = {
    {"vm", "disk list", "NAME|ID", 1, 1,
     "show a VM's disk, and what the coordinator remembers of it",
     "WRITES counts all writes to it, as of the last renewal of its node's lease; it is CLOSED "
     "after\n"
     "a clean stop. FOUND is what the files had instead, where a start refused them.",
     NULL, vm_disk_list},
    {"vm", "disk resize", "NAME|ID SIZE", 2, 2, "make a VM's lasting disk larger",
     "SIZE is the new size, as in 20G. A running guest sees it at once, a stopped one at its next\n"
     "start. Only its owners may ask. With --wait until a running guest has it.",
     NULL, vm_disk_resize},
    {"vm", "disk accept", "NAME|ID", 1, 1, "go on from a disk that was refused as older or newer",
     "Shows the state that the coordinator remembers, the one that the last start found, and what\n"
     "is lost. Asks, unless --yes. Only its owners may ask, and the audit log keeps it. Then\n"
     "`vm start` takes these files.",
     NULL, vm_disk_accept},
    {0},
};

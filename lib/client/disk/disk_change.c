#include "lib/client/disk/disk_change.h"

#include "lib/client/base/size_text.h"
#include "lib/client/vm/vm_disk_text.h"
#include "lib/protocol/disk/disk_message.h"

#include <stdio.h>

struct growth {
    const struct client_context *client;
    struct listed_disk disk;
    uint64_t size;
};

static enum exit_code look_for_size(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    const struct growth *growth = argument;
    struct listed_disk disk;

    CLIENT_TRY(vm_disk_again(growth->client, &growth->disk, vm, &disk));
    *ret_is_over = vm_has_ended(vm) || disk.status->guest_size >= growth->size;
    return EXIT_DONE;
}

enum exit_code client_disk_resize(struct client_session *session, const struct vm_target *target,
                                  const char *name, uint64_t size, struct vm_result *result)
{
    const struct client_context *client = session_context(session);
    Tccp__VmDiskResize resize = TCCP__VM_DISK_RESIZE__INIT;
    const struct vm_goal goal = {"resize the disk", ADMIN_REQUEST(vm_disk_resize, &resize),
                                 &resize.vm, NULL, NULL};
    struct growth growth = {.client = client, .size = size};
    const struct vm_wait wait = {
        .until = "sees the new size",
        .hint = "the operation continues: `tccpctl vm disk list` shows its progress",
        .look = look_for_size,
        .argument = &growth,
        .takes_end = true,
    };

    CLIENT_TRY(vm_target_find(session, target, result));
    CLIENT_TRY(vm_disk_choose(client, goal.what, result->vm, name, &growth.disk));
    if (size < growth.disk.size) {
        return client_fail(client, EXIT_FAILED, "SIZE is the new total size, not the amount to add",
                           "cannot %s: it has %s, and a disk cannot shrink", goal.what,
                           size_show(growth.disk.size).text);
    }
    resize.size = size;
    resize.disk = growth.disk.status->id;
    CLIENT_TRY(vm_goal_reach(session, target, &goal, result));
    return vm_has_ended(result->vm) ? EXIT_DONE : vm_target_await(session, target, result, wait);
}

enum exit_code disk_accept_review(const struct client_context *client, const char *word,
                                  const struct listed_disk *disk, struct disk_state *ret_remembered,
                                  struct disk_state *ret_found)
{
    static const char what[] = "accept the disk";
    const struct listed_disk other = listed_disk_remarked(disk->vm);
    char hint[3 * sizeof(struct phrase) + sizeof(struct scoped_name)];
    struct refusal refusal;

    if (disk_state_of_message(disk->status->state, ret_remembered) &&
        disk_state_of_message(disk->status->found, ret_found)) {
        return EXIT_DONE;
    }
    if (disk_refusal(disk, &refusal)) {
        return client_refuse_with(client, what, &refusal,
                                  disk_refusal_hint(disk, refusal.code).text);
    }
    refusal = refusal_make(REFUSAL_WRONG_STATE, "no start of %s has found another state%s",
                           disk->vm->name, disk->vm->n_second_disks ? " of this disk" : "");
    if (!other.status->found) {
        return client_refuse_with(
            client, what, &refusal,
            vm_has_ended(disk->vm) ? "`tccpctl vm start` makes the node check the files" : "");
    }
    (void)snprintf(hint, sizeof hint, "%s was refused: `tccpctl vm disk accept %s%s`",
                   listed_disk_title(&other).text, scoped_name_of(client, word).text,
                   listed_disk_option(&other).text);
    return client_refuse_with(client, what, &refusal, hint);
}

enum exit_code client_disk_accept(struct client_session *session, const struct listed_disk *disk,
                                  Tccp__AdminResponse **ret_response)
{
    Tccp__VmDiskAccept accept = TCCP__VM_DISK_ACCEPT__INIT;

    accept.vm = disk->vm->vm;
    accept.disk = disk->status->id;
    accept.found = disk->status->found;
    return session_ask(session, SESSION_CHANGE, "accept the disk",
                       ADMIN_REQUEST(vm_disk_accept, &accept), ret_response);
}

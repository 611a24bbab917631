#include "lib/client/disk/disk_move.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/client/session/progress.h"
#include "lib/client/vm/vm_wait.h"

#include <uv.h>

enum { PAUSE_MS = 200 };

static const char hint[] = "the move continues: repeat the command to attach the disk";

/* The VM's node may first have to erase the stale copy that an earlier move left there. */
static enum exit_code move_request(struct client_session *session, const Tccp__LastingDisk *disk,
                                   const Tccp__VmStatus *vm, bool *ret_is_moving)
{
    Tccp__VmDiskMove move = TCCP__VM_DISK_MOVE__INIT;

    move.vm = vm->vm;
    move.disk = disk->id;
    for (;;) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;
        const enum exit_code exit_code = session_ask(session, SESSION_CHANGE, "attach the disk",
                                                     ADMIN_REQUEST(vm_disk_move, &move), &response);

        if (exit_code == EXIT_DONE || session_refusal(session) != REFUSAL_NOT_READY) {
            *ret_is_moving = exit_code == EXIT_DONE && !response->done->disk_in_place;
            return exit_code;
        }
        uv_sleep(PAUSE_MS);
    }
}

static enum exit_code move_follow(struct client_session *session, const struct digest *id,
                                  const Tccp__VmStatus *vm, struct progress *progress)
{
    for (;;) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;
        const Tccp__LastingDisk *disk;

        CLIENT_TRY(disk_look_up(session, hex_digest(id).text, vm, &response, &disk));
        if (!disk->moving && !disk->detail[0]) {
            return EXIT_DONE;
        }
        if (!disk->moving) {
            progress_hide(progress);
            return client_fail(session_context(session), EXIT_FAILED,
                               "the disk has not moved: repeat the command, or look for its files "
                               "with `tccpctl vm disk copies`",
                               "cannot move the disk %s to the node of %s: %s", disk->name,
                               vm->name, disk->detail);
        }
        progress_update(progress, session, disk->copied_size, disk->copy_size);
        uv_sleep(PAUSE_MS);
    }
}

enum exit_code disk_move_to_vm(struct client_session *session, const Tccp__LastingDisk *disk,
                               const Tccp__VmStatus *vm)
{
    const struct client_context *client = session_context(session);
    struct progress progress = {0};
    enum exit_code exit_code;
    struct digest id;
    bool is_moving;

    CLIENT_TRY(
        client_check(client, "read the disk's id", digest_of_view(protobuf_view(disk->id), &id)));
    session_set_waiting(session, "the disk has not reached the VM's node yet", hint);
    exit_code = move_request(session, disk, vm, &is_moving);
    if (is_moving) {
        vm_wait_patiently(session);
        session_wait_for_members(session);
        client_note(client, "moving the disk %s to the node of %s ...", disk->name, vm->name);
        client_waiting(client, hint);
        exit_code = move_follow(session, &id, vm, &progress);
        session_begin_anew(session);
    }
    progress_hide(&progress);
    client_waiting(client, NULL);
    session_set_waiting(session, NULL, NULL);
    return exit_code;
}

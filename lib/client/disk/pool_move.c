#include "lib/client/disk/pool_move.h"

#include "lib/base/protobuf.h"
#include "lib/client/session/progress.h"
#include "lib/client/vm/disk_copies.h"
#include "lib/client/vm/vm_wait.h"

#include <uv.h>

enum { PAUSE_MS = 200 };

static const char hint[] = "the disks are still where they were: repeat the command to finish";

/* The last request finds the disks in place, and has the leader label them there. */
static enum exit_code move_drive(struct client_session *session, const Tccp__VmStatus *vm,
                                 struct progress *progress, bool *ret_has_moved)
{
    Tccp__VmPoolMove move = TCCP__VM_POOL_MOVE__INIT;

    move.vm = vm->vm;
    for (*ret_has_moved = false;; *ret_has_moved = true) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;

        CLIENT_TRY(session_ask(session, SESSION_CHANGE, "move the disks",
                               ADMIN_REQUEST(vm_pool_move, &move), &response));
        if (response->done->disk_in_place) {
            return EXIT_DONE;
        }
        progress_update(progress, session, response->done->copied_size, response->done->copy_size);
        progress_note_stall(progress, session);
        uv_sleep(PAUSE_MS);
    }
}

static bool is_disk_of(const Tccp__VmStatus *vm, const struct digest *disk)
{
    bool is_found = view_equal(protobuf_view(vm->vm), digest_view(disk));

    for (size_t i = 0; i < vm->n_second_disks; i++) {
        is_found |= view_equal(protobuf_view(vm->second_disks[i]->id), digest_view(disk));
    }
    return is_found;
}

static enum exit_code local_files_discard(struct client_session *session, const Tccp__VmStatus *vm)
{
    OWN(disk_copies) struct disk_copies copies = {0};

    CLIENT_TRY(disk_copies_list_quietly(session, &copies));
    for (size_t i = 0; i < copies.count; i++) {
        const struct known_copy *copy = &copies.items[i];

        if (!copy->is_shared && copy->stored.area == COPY_AREA_LIVE &&
            is_disk_of(vm, &copy->stored.disk) && known_copy_is_in_pool(copy, &copies)) {
            CLIENT_TRY(known_copy_discard(session, copy));
        }
    }
    return EXIT_DONE;
}

enum exit_code client_pool_move(struct client_session *session, const Tccp__VmStatus *vm,
                                bool *ret_has_moved)
{
    const struct client_context *client = session_context(session);
    struct progress progress = {0};
    enum exit_code exit_code;

    session_set_waiting(session, "the node has not finished copying the disks", hint);
    vm_wait_patiently(session);
    session_wait_for_members(session);
    client_waiting(client, hint);
    exit_code = move_drive(session, vm, &progress, ret_has_moved);
    progress_hide(&progress);
    client_waiting(client, NULL);
    session_set_waiting(session, NULL, NULL);
    CLIENT_TRY(exit_code);
    session_begin_anew(session);
    return local_files_discard(session, vm);
}

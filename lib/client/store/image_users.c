#include "lib/client/store/image_users.h"

#include "lib/client/disk/disk_find.h"
#include "lib/client/disk/disk_key.h"
#include "lib/protocol/disk/disk_origin.h"
#include "lib/protocol/disk/second_disk.h"

#include <stdio.h>
#include <stdlib.h>

static const char what[] = "find out which images are in use";

void image_users_free(struct image_users *users)
{
    free(users->items);
}

static enum exit_code user_add(const struct client_session *session, struct image_users *users,
                               const char *kind, const char *name, const char *location)
{
    struct image_user *user = reallocarray(users->items, users->count + 1, sizeof *user);

    if (!user) {
        return client_fail_status(session_context(session), what, STATUS_NO_MEMORY);
    }
    users->items = user;
    user += users->count++;
    (void)snprintf(user->title, sizeof user->title, "%s %s", kind, name);
    (void)snprintf(user->location, sizeof user->location, "%s", location);
    return EXIT_DONE;
}

/* Only a VM that is asked for by its id comes with its request. */
static enum exit_code vm_add(struct client_session *session, const struct digest *id,
                             struct image_users *users)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLIENT_TRY(vms_ask_about(session, hex_digest(id).text, true, &response));
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = response->vms->vms[i];
        OWN(launch_request) struct launch_request request = {0};
        struct refusal refusal;

        /* A VM that was deleted meanwhile has none. */
        if (vm->request.len > 0) {
            const enum status status =
                launch_request_parse(protobuf_view(vm->request), &request, &refusal);

            CLIENT_TRY(client_check_either(session_context(session), what, status, &refusal));
            CLIENT_TRY(user_add(session, users, "VM", vm->name, request.image_location));
        }
    }
    return EXIT_DONE;
}

static enum status origin_open(const struct client_session *session, const Tccp__LastingDisk *disk,
                               struct disk_origin *ret_origin, struct refusal *ret_refusal)
{
    OWN(disk_key) struct disk_key key = {0};

    TRY(disk_key_unlock(session, disk, &key, ret_refusal));
    return disk_origin_open(protobuf_view(disk->origin), secret_view(&key.key), &key.id,
                            ret_origin);
}

static enum exit_code disk_add(struct client_session *session, const struct digest *id,
                               struct image_users *users)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLIENT_TRY(disks_ask(session, hex_digest(id).text, &response));
    for (size_t i = 0; i < response->disks->n_disks; i++) {
        const Tccp__LastingDisk *disk = response->disks->disks[i];
        OWN(disk_origin) struct disk_origin origin = {0};
        struct refusal refusal = {0};
        const enum status status = origin_open(session, disk, &origin, &refusal);

        CLIENT_TRY(client_check_either(session_context(session), what, status, &refusal));
        CLIENT_TRY(user_add(session, users, "disk", disk->name, origin.location));
    }
    return EXIT_DONE;
}

static enum exit_code disks_add(struct client_session *session, struct image_users *users)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const struct digest caller = session_caller(session);
    struct digest id;

    CLIENT_TRY(disks_ask(session, "", &response));
    for (size_t i = 0; i < response->disks->n_disks; i++) {
        const Tccp__LastingDisk *disk = response->disks->disks[i];
        const struct owner_table owners = listed_disk_owners(disk);

        if (disk->has_origin && !disk->removed &&
            owner_table_find(&owners, &caller).role == OWNER_ADMIN &&
            digest_of_view(protobuf_view(disk->id), &id) == STATUS_OK) {
            CLIENT_TRY(disk_add(session, &id, users));
        }
    }
    return EXIT_DONE;
}

enum exit_code image_users_find(struct client_session *session, struct image_users *users)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct digest id;

    CLIENT_TRY(vms_ask(session, &response));
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = response->vms->vms[i];

        if (!vm_is_in(vm, WIRE_VM_DELETED) &&
            digest_of_view(protobuf_view(vm->vm), &id) == STATUS_OK) {
            session_restart_timeout(session);
            CLIENT_TRY(vm_add(session, &id, users));
        }
    }
    return disks_add(session, users);
}

bool image_user_needs(const struct image_user *user, const char *location)
{
    /* A launch may have added a slash or a query. */
    return view_begins_with(view_string(user->location), location);
}

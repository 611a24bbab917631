#include "cli/image/image_users.h"

#include "lib/client/disk/disk_find.h"
#include "lib/protocol/disk/disk_origin.h"
#include "lib/protocol/disk/second_disk.h"

#include <stdio.h>

static const char what[] = "find out which images are in use";

static void user_add(struct value *users, const char *kind, const char *name, const char *location)
{
    struct value *user = value_object();

    value_set_string(user, "kind", kind);
    value_set_string(user, "name", name);
    value_set_string(user, "location", location);
    value_add(users, user);
}

/* Only a VM that is asked for by its id comes with its request. */
static enum exit_code vm_add(const struct cli *cli, struct client_session *session,
                             const struct digest *id, struct value *users)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLI_TRY(vms_ask_about(session, hex_digest(id).text, true, &response));
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = response->vms->vms[i];
        OWN(launch_request) struct launch_request request = {0};
        struct refusal refusal;

        /* A VM that was deleted meanwhile has none. */
        if (vm->request.len > 0) {
            const enum status status =
                launch_request_parse(protobuf_view(vm->request), &request, &refusal);

            if (status != STATUS_OK) {
                return report_either(cli, what, status, &refusal);
            }
            user_add(users, "VM", vm->name, request.image_location);
        }
    }
    return EXIT_DONE;
}

static enum status origin_open(const struct client_session *session, const Tccp__LastingDisk *disk,
                               struct disk_origin *ret_origin, struct refusal *ret_refusal)
{
    const struct cluster_trust *trust = session_trust(session);
    const struct scope current = {trust->root.id, trust->endorsement.epoch};
    const struct scope scope =
        disk_deed_scope(protobuf_view(disk->deed), protobuf_view(disk->id), &current);
    OWN(secret) struct secret key = {0};
    struct disk_deed deed;
    struct digest id;

    TRY(disk_deed_check(protobuf_view(disk->deed), &scope, &deed, &id, ret_refusal));
    TRY(disk_deed_open(&deed, &scope, session_identity(session)->key, &key, ret_refusal));
    return disk_origin_open(protobuf_view(disk->origin), secret_view(&key), &id, ret_origin);
}

static enum exit_code disk_add(const struct cli *cli, struct client_session *session,
                               const struct digest *id, struct value *users)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLI_TRY(disks_ask(session, hex_digest(id).text, &response));
    for (size_t i = 0; i < response->disks->n_disks; i++) {
        const Tccp__LastingDisk *disk = response->disks->disks[i];
        OWN(disk_origin) struct disk_origin origin = {0};
        struct refusal refusal = {0};
        const enum status status = origin_open(session, disk, &origin, &refusal);

        if (status != STATUS_OK) {
            return report_either(cli, what, status, &refusal);
        }
        user_add(users, "disk", disk->name, origin.location);
    }
    return EXIT_DONE;
}

static enum exit_code disks_add(const struct cli *cli, struct client_session *session,
                                struct value *users)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct digest id;

    CLI_TRY(disks_ask(session, "", &response));
    for (size_t i = 0; i < response->disks->n_disks; i++) {
        const Tccp__LastingDisk *disk = response->disks->disks[i];

        if (disk->has_origin && !disk->removed &&
            digest_of_view(protobuf_view(disk->id), &id) == STATUS_OK) {
            CLI_TRY(disk_add(cli, session, &id, users));
        }
    }
    return EXIT_DONE;
}

enum exit_code image_users_find(const struct cli *cli, struct client_session *session,
                                struct value *users)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct digest id;

    CLI_TRY(vms_ask(session, &response));
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = response->vms->vms[i];

        if (!vm_is_in(vm, WIRE_VM_DELETED) &&
            digest_of_view(protobuf_view(vm->vm), &id) == STATUS_OK) {
            session_restart_timeout(session);
            CLI_TRY(vm_add(cli, session, &id, users));
        }
    }
    return disks_add(cli, session, users);
}

struct value *image_users_at(const struct value *users, const char *location)
{
    const size_t length = strlen(location);
    struct value *names = value_list();

    for (size_t i = 0; i < value_count(users); i++) {
        const struct value *user = value_at(users, i);
        const char *own = value_string_at(user, "location");
        char text[sizeof "disk " + REQUEST_NAME_LENGTH_MAX];

        /* --location may have added a slash or a query. */
        if (strncmp(own, location, length) == 0) {
            (void)snprintf(text, sizeof text, "%s %s", value_string_at(user, "kind"),
                           value_string_at(user, "name"));
            value_add(names, value_string(text));
        }
    }
    return names;
}

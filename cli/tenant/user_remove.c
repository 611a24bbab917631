#include "cli/tenant/user_remove.h"

#include "cli/common/connect.h"
#include "cli/common/output.h"
#include "cli/common/result.h"

#include "lib/client/base/size_text.h"
#include "lib/client/disk/disk_find.h"

#include <stdio.h>

enum { LISTED_COUNT_MAX = 20 };

/* What one user owns, as an administrator. */
struct holdings {
    const struct cli *cli;
    const Tccp__UsersReply *users;
    const Tccp__UserStatus *user;
    struct value *list;
    size_t abandoned_count; /* of those that no other customer owns */
};

struct holding {
    const char *kind, *name, *state;
    ProtobufCBinaryData id;
    struct owner_table owners;
    uint64_t disk_size;
};

static bool is_same(ProtobufCBinaryData one, ProtobufCBinaryData other)
{
    return view_equal(protobuf_view(one), protobuf_view(other));
}

static const char *customer_name(const Tccp__UsersReply *users, ProtobufCBinaryData key_id)
{
    for (size_t i = 0; i < users->n_users; i++) {
        if (is_same(users->users[i]->key_id, key_id) &&
            wire_user_role_of(users->users[i]->role) == ROLE_CUSTOMER) {
            return users->users[i]->name;
        }
    }
    return NULL;
}

static void holding_add(struct holdings *holdings, const struct holding *holding)
{
    const char *other = NULL;
    bool is_held = false;
    struct value *object;

    for (unsigned i = 0; i < holding->owners.count; i++) {
        const struct owner_entry *owner = &holding->owners.owners[i];
        const ProtobufCBinaryData key_id = protobuf_data(digest_view(&owner->key_id));

        if (owner->role == OWNER_ADMIN && is_same(key_id, holdings->user->key_id)) {
            is_held = true;
        } else if (owner->role == OWNER_ADMIN && !other) {
            other = customer_name(holdings->users, key_id);
        }
    }
    if (!is_held) {
        return;
    }
    object = value_object();
    value_set_string(object, "kind", holding->kind);
    value_set_string(object, "name", holding->name);
    value_set_hex(object, "id", protobuf_view(holding->id));
    value_set_string(object, "state", holding->state);
    value_set_number(object, "disk_size", holding->disk_size);
    value_set_string(object, "other_owner", other);
    value_add(holdings->list, object);
    holdings->abandoned_count += !other;
    if (value_count(holdings->list) == 1) {
        note(holdings->cli, "%s owns:", holdings->user->name);
    }
    if (value_count(holdings->list) <= LISTED_COUNT_MAX) {
        note(holdings->cli, "  %s %s (%s, %s%s%s)%s%s", holding->kind, holding->name,
             hex_short(protobuf_view(holding->id)).text, holding->state,
             holding->disk_size ? ", " : "",
             holding->disk_size ? size_show(holding->disk_size).text : "",
             other ? ", together with " : "", other ?: "");
    }
}

static enum exit_code vms_add(struct holdings *holdings, struct client_session *session)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLI_TRY(vms_ask(session, &response));
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = response->vms->vms[i];

        if (!vm_is_in(vm, WIRE_VM_DELETED)) {
            holding_add(holdings, &(struct holding){"vm", vm->name, vm->state, vm->vm,
                                                    listed_vm_owners(vm), vm->disk_size});
        }
    }
    return EXIT_DONE;
}

static enum exit_code disks_add(struct holdings *holdings, struct client_session *session)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    enum exit_code exit_code;

    /* A coordinator that is too old to list data disks has none. */
    session_keep_refusals(session, true);
    exit_code = disks_ask(session, "", &response);
    session_keep_refusals(session, false);
    if (session_refusal(session) == REFUSAL_VERSION || session_refusal(session) == REFUSAL_LEVEL) {
        return EXIT_DONE;
    }
    if (session_refusal(session) != REFUSAL_NONE) {
        return report_refusal(holdings->cli, "list the data disks", session_refusal_said(session));
    }
    for (size_t i = 0; exit_code == EXIT_DONE && i < response->disks->n_disks; i++) {
        const Tccp__LastingDisk *disk = response->disks->disks[i];

        if (!disk->removed) {
            holding_add(holdings, &(struct holding){
                                      "disk", disk->name, disk->vm.len ? "attached" : "detached",
                                      disk->id, listed_disk_owners(disk), disk->size});
        }
    }
    return exit_code;
}

/* It uses a connection of its own, because the question that follows may outlast one. */
static enum exit_code holdings_find(struct holdings *holdings, const char *name)
{
    const struct cli *cli = holdings->cli;
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(
        session_ask(session, SESSION_READ, "remove the user", ADMIN_EMPTY(users_list), &response));
    holdings->users = response->users;
    for (size_t i = 0; i < response->users->n_users; i++) {
        if (strcmp(response->users->users[i]->name, name) == 0) {
            holdings->user = response->users->users[i];
        }
    }
    if (!holdings->user) {
        const struct refusal refusal = refusal_make(REFUSAL_NOT_FOUND, "no user %s", name);

        return report_refusal_with(cli, "remove the user", &refusal,
                                   "`tccpctl user list` shows the users");
    }
    CLI_TRY(vms_add(holdings, session));
    return disks_add(holdings, session);
}

static void consequences_tell(const struct holdings *holdings, const char *name)
{
    const size_t count = value_count(holdings->list);

    if (count == 0) {
        note(holdings->cli, "%s owns no VM and no disk", name);
        return;
    }
    if (count > LISTED_COUNT_MAX) {
        note(holdings->cli, "  and %zu more; -o json lists all", count - LISTED_COUNT_MAX);
    }
    note(holdings->cli,
         "Removing %s deletes nothing, and VMs keep running. Adding the same key again with "
         "`tccpctl user add` restores access.",
         name);
    if (holdings->abandoned_count > 0) {
        note(holdings->cli,
             "It leaves %zu of these without an owner, and any operator can then delete them.",
             holdings->abandoned_count);
    }
}

static enum exit_code remove_ask(const struct cli *cli, const char *name, struct value *result)
{
    Tccp__UserRemove removal = TCCP__USER_REMOVE__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    removal.name = protobuf_string(name);
    CLI_TRY(ask_once(cli, SESSION_CHANGE, "remove the user", ADMIN_REQUEST(user_remove, &removal),
                     &response));
    value_set_number(result, "revision", response->done->revision);
    value_set_number(result, "audit_leaf", response->done->leaf_index);
    return EXIT_DONE;
}

enum exit_code user_remove_run(struct cli *cli)
{
    static const struct column columns[] = {{"REVISION", "revision", COLUMN_WIDE},
                                            {"AUDIT LEAF", "audit_leaf", COLUMN_WIDE},
                                            {NULL, NULL, 0}};
    OWN(value) struct value *result = value_object();
    OWN(value) struct value *list = value_list();
    struct holdings holdings = {.cli = cli, .list = list};
    const char *name = argument_at(cli, 0);
    const bool is_dry = option_is_set(cli, "dry-run");
    char question[NAME_LENGTH_MAX + 16];

    CLI_TRY(holdings_find(&holdings, name));
    consequences_tell(&holdings, name);
    (void)snprintf(question, sizeof question, "Remove %s", name);
    if (!is_dry && value_count(list) > 0 && can_ask(cli)) {
        CLI_TRY(confirm(cli, "%s", question));
    }
    if (!is_dry) {
        CLI_TRY(remove_ask(cli, name, result));
        result_print_usual(cli);
    }
    if (is_dry && cli->format != FORMAT_JSON && cli->format != FORMAT_YAML) {
        return EXIT_DONE;
    }
    value_set(result, "owns", TAKE(list));
    return output_object(cli, result, columns);
}

/* `vm`: list, get, stop, start, delete. */
#include "cli/vm.h"

#include "cli/answer.h"
#include "cli/commands.h"
#include "cli/output.h"
#include "cli/perimeter.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ID_PREFIX_LENGTH_MIN = 8 };

static const struct column columns[] = {
    {"NAME", "name", 0},
    {"STATE", "state", 0},
    {"GENERATION", "generation", 0},
    {"VCPU", "vcpu_count", 0},
    {"MEMORY", "memory_size", COLUMN_BYTES},
    {"SINCE", "changed_at", 0},
    {"DETAIL", "detail", 0},
    {"NODE", "node", COLUMN_WIDE},
    {"PSEUDONYM", "pseudonym", COLUMN_WIDE},
    {"CUSTOMER", "customer", COLUMN_WIDE},
    {"VM", "vm", COLUMN_WIDE},
    {"MIGRATION", "migration", COLUMN_WIDE},
    {"LAST MIGRATION", "last_migration", COLUMN_WIDE},
    {"MOVED", "last_migration_done", COLUMN_WIDE},
    {NULL, NULL, 0},
};

static const struct answer_rule vm_rules[] = {
    {"node", .show = SHOW_OR_NULL},
    {"detail", .show = SHOW_OR_NULL},
    {"migration", .show = SHOW_OR_NULL},
    {"last_migration", .show = SHOW_OR_NULL},
    {"last_migration_done", .show = SHOW_OR_NULL, .set_with = "last_migration"},
    {0},
};

static bool is_deleted(const Tccp__VmStatus *vm)
{
    return strcmp(vm->state, "deleted") == 0;
}

/* --- which one is meant --- */

static bool id_matches(const Tccp__VmStatus *vm, const char *word)
{
    char id[HEX_SIZE(SHA256_SIZE)];
    size_t length = strlen(word);

    if (vm->vm.len != SHA256_SIZE || length < ID_PREFIX_LENGTH_MIN) {
        return false;
    }
    hex_encode(protobuf_view(vm->vm), id);
    return strncmp(id, word, length) == 0;
}

static const Tccp__VmStatus *find_among(const Tccp__VmsReply *vms, const char *word, bool deleted,
                                        size_t *ret_matches)
{
    const Tccp__VmStatus *found = NULL;

    *ret_matches = 0;
    for (size_t i = 0; i < vms->n_vms; i++) {
        const Tccp__VmStatus *vm = vms->vms[i];

        if (is_deleted(vm) == deleted && (strcmp(vm->name, word) == 0 || id_matches(vm, word))) {
            found = vm;
            ++*ret_matches;
        }
    }
    return *ret_matches == 1 ? found : NULL;
}

const Tccp__VmStatus *vm_find(const Tccp__VmsReply *vms, const char *word, size_t *ret_matches)
{
    const Tccp__VmStatus *found = find_among(vms, word, false, ret_matches);

    return *ret_matches ? found : find_among(vms, word, true, ret_matches);
}

static enum exit_code vm_get_one(const struct cli *cli, const Tccp__VmsReply *vms,
                                 const Tccp__VmStatus **ret_vm)
{
    const char *word = argument_at(cli, 0);
    size_t matches;

    *ret_vm = vm_find(vms, word, &matches);
    if (*ret_vm) {
        return EXIT_DONE;
    }
    return matches ? report(cli, EXIT_USAGE, "`tccpctl vm list -o wide` shows ids",
                            "%zu VMs are named %s: give the id of one", matches, word)
                   : report(cli, EXIT_NOT_FOUND, "`tccpctl vm list` lists the VMs",
                            "there is no VM %s", word);
}

/* --- the verbs --- */

/* Those that come after a VM, or all: as many as one answer has. */
static enum exit_code vms_ask_after(const struct cli *cli, struct cli_session *session,
                                    ProtobufCBinaryData after, Tccp__AdminResponse **ret_response)
{
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmsList list = TCCP__VMS_LIST__INIT;
    enum exit_code exit_code;

    list.after = after;
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VMS_LIST;
    request.vms_list = &list;
    exit_code = session_ask(session, SESSION_READ, "list the VMs", &request, ret_response);
    if (exit_code == EXIT_DONE && (*ret_response)->kind_case != TCCP__ADMIN_RESPONSE__KIND_VMS) {
        exit_code = report(cli, EXIT_FAILED, "",
                           "cannot list the VMs: the answer is of another "
                           "kind");
    }
    return exit_code;
}

/* Moves the VMs of `more` to the end of `vms`. */
static enum exit_code vms_append(const struct cli *cli, Tccp__VmsReply *vms, Tccp__VmsReply *more)
{
    Tccp__VmStatus **all =
        reallocarray(vms->vms, vms->n_vms + more->n_vms, sizeof(Tccp__VmStatus *));

    if (!all) {
        return report_status(cli, "list the VMs", STATUS_NO_MEMORY);
    }
    memcpy(all + vms->n_vms, more->vms, more->n_vms * sizeof(Tccp__VmStatus *));
    vms->vms = all;
    vms->n_vms += more->n_vms;
    vms->has_more = more->has_more;
    more->n_vms = 0;
    return EXIT_DONE;
}

enum exit_code vms_ask(const struct cli *cli, struct cli_session *session,
                       Tccp__AdminResponse **ret_response)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    enum exit_code exit_code = vms_ask_after(cli, session, (ProtobufCBinaryData){0}, &response);

    while (exit_code == EXIT_DONE && response->vms->has_more && response->vms->n_vms > 0) {
        OWN(admin_response) Tccp__AdminResponse *more = NULL;

        exit_code =
            vms_ask_after(cli, session, response->vms->vms[response->vms->n_vms - 1]->vm, &more);
        if (exit_code == EXIT_DONE) {
            exit_code = vms_append(cli, response->vms, more->vms);
        }
    }
    *ret_response = TAKE(response);
    return exit_code;
}

enum exit_code vm_list(struct cli *cli)
{
    OWN(cli_session) struct cli_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *list = value_list();
    enum exit_code exit_code = cli_session_open(cli, false, &session);

    if (exit_code == EXIT_DONE) {
        exit_code = vms_ask(cli, session, &response);
    }
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        if (option_is_set(cli, "all") || !is_deleted(response->vms->vms[i])) {
            value_add(list, answer_value(&response->vms->vms[i]->base, vm_rules));
        }
    }
    return output_list(cli, list, columns);
}

enum exit_code vm_get(struct cli *cli)
{
    OWN(cli_session) struct cli_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *object = NULL;
    const Tccp__VmStatus *vm;
    enum exit_code exit_code = cli_session_open(cli, false, &session);

    if (exit_code == EXIT_DONE) {
        exit_code = vms_ask(cli, session, &response);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = vm_get_one(cli, response->vms, &vm);
    }
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    object = answer_value(&vm->base, vm_rules);
    return output_object(cli, object, columns);
}

enum exit_code vm_change(const struct cli *cli, struct cli_session *session, const char *what,
                         Tccp__AdminRequest *request, ProtobufCBinaryData *id,
                         struct vm_subject *ret_subject, Tccp__AdminResponse **ret_response)
{
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    const Tccp__VmStatus *vm;
    enum exit_code exit_code = vms_ask(cli, session, &vms);

    if (exit_code == EXIT_DONE) {
        exit_code = vm_get_one(cli, vms->vms, &vm);
    }
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    if (digest_of_view(protobuf_view(vm->vm), &ret_subject->vm) != STATUS_OK) {
        return report(cli, EXIT_FAILED, "", "cannot %s: the coordinator gives it no id", what);
    }
    (void)snprintf(ret_subject->name, sizeof ret_subject->name, "%s", vm->name);
    *id = protobuf_data(digest_view(&ret_subject->vm));
    exit_code = session_ask(session, SESSION_CHANGE, what, request, ret_response);
    if (exit_code == EXIT_DONE && (*ret_response)->kind_case != TCCP__ADMIN_RESPONSE__KIND_DONE) {
        exit_code = report(cli, EXIT_FAILED, "", "cannot %s: the answer is of another kind", what);
    }
    return exit_code;
}

static enum exit_code change(const struct cli *cli, const char *what, Tccp__AdminRequest *request,
                             ProtobufCBinaryData *id)
{
    OWN(cli_session) struct cli_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct vm_subject subject;
    enum exit_code exit_code = cli_session_open(cli, false, &session);

    if (exit_code == EXIT_DONE) {
        exit_code = vm_change(cli, session, what, request, id, &subject, &response);
    }
    return exit_code == EXIT_DONE ? done_show(cli, response->done) : exit_code;
}

/* Does it lose what it wrote when it ends? Its disk does not outlive it. */
static bool has_written(const Tccp__VmStatus *vm)
{
    static const char *const ended[] = {"launching", "stopped", "lost", "deleted"};

    for (size_t i = 0; i < sizeof ended / sizeof ended[0]; i++) {
        if (strcmp(vm->state, ended[i]) == 0) {
            return false;
        }
    }
    return true;
}

/* On a connection of its own: whoever is asked may take longer than one lasts. */
static enum exit_code stop_confirm(const struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__VmStatus *vm;
    char question[REQUEST_NAME_LENGTH_MAX + 160];
    enum exit_code exit_code;

    {
        OWN(cli_session) struct cli_session *session = NULL;

        exit_code = cli_session_open(cli, false, &session);
        if (exit_code == EXIT_DONE) {
            exit_code = vms_ask(cli, session, &response);
        }
    }
    if (exit_code == EXIT_DONE) {
        exit_code = vm_get_one(cli, response->vms, &vm);
    }
    if (exit_code != EXIT_DONE || !has_written(vm)) {
        return exit_code;
    }
    (void)snprintf(question, sizeof question,
                   "Stop %s? All that it wrote since its start is lost: its disk ends with it; "
                   "go on",
                   vm->name);
    return confirm(cli, question);
}

static enum exit_code vm_stop(struct cli *cli)
{
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmStop stop = TCCP__VM_STOP__INIT;
    const bool asks = can_ask(cli);
    enum exit_code exit_code = asks ? stop_confirm(cli) : EXIT_DONE;

    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VM_STOP;
    request.vm_stop = &stop;
    exit_code = change(cli, "stop the VM", &request, &stop.vm);
    if (exit_code == EXIT_DONE && !asks) {
        note(cli, "%s ends: all that it wrote since its start is lost", argument_at(cli, 0));
    }
    return exit_code;
}

static enum exit_code vm_start(struct cli *cli)
{
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmStart start = TCCP__VM_START__INIT;
    const char *node = option_value(cli, "node");
    enum exit_code exit_code;

    start.node = protobuf_string(node ? node : "");
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VM_START;
    request.vm_start = &start;
    exit_code = change(cli, "start the VM", &request, &start.vm);
    if (exit_code == EXIT_DONE) {
        note(cli, "%s starts anew from its image: `tccpctl vm get %s` shows what becomes of it",
             argument_at(cli, 0), argument_at(cli, 0));
    }
    return exit_code;
}

static enum exit_code vm_delete(struct cli *cli)
{
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmDelete delete_request = TCCP__VM_DELETE__INIT;
    char question[160];
    enum exit_code exit_code;

    (void)snprintf(question, sizeof question, "Delete %s? It can never be started again; go on",
                   argument_at(cli, 0));
    exit_code = confirm(cli, question);
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VM_DELETE;
    request.vm_delete = &delete_request;
    return change(cli, "delete the VM", &request, &delete_request.vm);
}

/* --- the commands --- */

#define KEY_FILE_OPTION                                                                            \
    {                                                                                              \
        "key-file", 0, "FILE", "the VM's key (vm.key beside the image)"                            \
    }
OPTIONS(vm_launch_options) = {
    {"name", 0, "NAME", "the VM's name among the customer's own: letters, digits, - _ . @"},
    {"node", 0, "NODE", "on this node; without it the coordinator picks one"},
    {"policy", 0, "FILE", "the policy, as a file with the words of the options that follow"},
    {"require", 0, "KEY=VALUE,...", "nodes with one of these values only; may be repeated"},
    {"on-lost-lease", 0, "ACTION", "pause or stop, when the node lost its lease (pause)"},
    {"on-quarantine", 0, "ACTION",
     "fence, pause, stop or migrate, when the node is found bad (fence: on-lost-lease, then)"},
    {"after", 0, "DURATION", "so long after it lost it, up to 7d (5m)"},
    {"may-migrate", 0, NULL, "the VM may be moved to another node"},
    {"may-restart", 0, NULL,
     "it is started anew from its image, by itself, when it is lost with its node"},
    {"may-revert", 0, NULL,
     "a migration that got lost may go back to the copy that was left, above a disk that may be "
     "newer"},
    {"needs-host-profile", 0, NULL,
     "nodes of the hardened host profile only; this version can tell of none"},
    {"location", 0, "URL", "where the node finds the image's files (file://DIR)"},
    {"validity", 0, "DURATION", "how long the ticket can be used (1d)"},
    {"again", 0, NULL, "ask for the same launch again, as DIR/NAME.launch has it"},
    KEY_FILE_OPTION,
    OPTIONS_END,
};
OPTIONS(vm_proof_options) = {KEY_FILE_OPTION, OPTIONS_END};
OPTIONS(vm_migrate_options) = {
    {"node", 0, "NODE", "to this node; without it the coordinator picks one"},
    OPTIONS_END,
};
OPTIONS(vm_start_options) = {
    {"node", 0, "NODE", "on this node; without it the coordinator picks one"},
    OPTIONS_END,
};
OPTIONS(vm_list_options) = {{"all", 'a', NULL, "deleted ones too"}, OPTIONS_END};

const struct cli_command vm_commands[] = {
    {"vm", "launch", "DIR", 1, 1, "launch a VM from a sealed image",
     "Verifies the perimeter against the pinned id, seals the VM's key and policy to its endorsed\n"
     "coordinator, and asks for the launch. With --wait until the VM runs and that was proved;\n"
     "writes DIR/NAME.launch and DIR/NAME.proof.",
     vm_launch_options, vm_launch_run},
    {"vm", "proof", "get|verify FILE...", 2, ARGUMENT_COUNT_MAX,
     "get the proof of the node where a VM runs, or verify offline",
     "FILE is the NAME.launch or NAME.proof that `vm launch` wrote. `verify` asks nobody, and "
     "ends\n"
     "with 3 where anything does not hold.",
     vm_proof_options, vm_proof},
    {"vm", "list", "", 0, 0, "list the VMs; a customer sees its own", NULL, vm_list_options,
     vm_list},
    {"vm", "get", "NAME|ID", 1, 1, "show one VM", NULL, NULL, vm_get},
    {"vm", "migrate", "NAME|ID", 1, 1, "move a running VM to another node",
     "Its policy must allow it; its owner and operators may ask. With --wait until it runs there;\n"
     "ends with 1 where it was not moved, with 6 where that is not decided within --timeout.",
     vm_migrate_options, vm_migrate},
    {"vm", "stop", "NAME|ID", 1, 1, "stop a VM, and lose what it wrote",
     "Its disk ends with it: what it wrote since its start is lost. Asks at a terminal, unless "
     "--yes.",
     NULL, vm_stop},
    {"vm", "start", "NAME|ID", 1, 1, "start a VM anew that is stopped or lost",
     "From its image: its disk is as it was when it was sealed. Its owner may always ask, "
     "operators\n"
     "too, but for a VM that was lost only where its policy has --may-restart.",
     vm_start_options, vm_start},
    {"vm", "delete", "NAME|ID", 1, 1, "delete a VM that is stopped or lost, for good",
     "Operators may also have a VM destroyed that the coordinator does not know (`unknown`).", NULL,
     vm_delete},
    {0},
};

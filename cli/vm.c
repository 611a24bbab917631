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
static enum exit_code vms_ask_after(const struct cli *cli, struct session *session,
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

enum exit_code vms_ask(const struct cli *cli, struct session *session,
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
    OWN(session) struct session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *list = value_list();
    enum exit_code exit_code = session_open(cli, false, &session);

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
    OWN(session) struct session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *object = NULL;
    const Tccp__VmStatus *vm;
    enum exit_code exit_code = session_open(cli, false, &session);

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

enum exit_code vm_change(const struct cli *cli, struct session *session, const char *what,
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
    OWN(session) struct session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct vm_subject subject;
    enum exit_code exit_code = session_open(cli, false, &session);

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
        OWN(session) struct session *session = NULL;

        exit_code = session_open(cli, false, &session);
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

enum exit_code vm_stop(struct cli *cli)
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

enum exit_code vm_start(struct cli *cli)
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

enum exit_code vm_delete(struct cli *cli)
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

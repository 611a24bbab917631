#include "lib/client/vm/vm_find.h"

#include "lib/base/text.h"
#include "lib/client/vm/name_memory.h"
#include "lib/client/vm/unfinished_launch.h"
#include "lib/protocol/vm/rekey.h"

#include <stdio.h>
#include <stdlib.h>

/* --- asking --- */

/* Those that come after a VM, or all: as many as one answer has. */
static enum exit_code vms_ask_after(struct client_session *session, Tccp__VmsList list,
                                    ProtobufCBinaryData after, Tccp__AdminResponse **ret_response)
{
    list.after = after;
    list.knows_launch_keys = true;
    return session_ask(session, SESSION_READ, "list the VMs", ADMIN_REQUEST(vms_list, &list),
                       ret_response);
}

/* Moves the VMs of `more` to the end of `vms`. */
static enum exit_code vms_append(const struct client_context *client, Tccp__VmsReply *vms,
                                 Tccp__VmsReply *more)
{
    Tccp__VmStatus **all =
        reallocarray(vms->vms, vms->n_vms + more->n_vms, sizeof(Tccp__VmStatus *));

    if (!all) {
        return client_fail_status(client, "list the VMs", STATUS_NO_MEMORY);
    }
    memcpy(all + vms->n_vms, more->vms, more->n_vms * sizeof(Tccp__VmStatus *));
    vms->vms = all;
    vms->n_vms += more->n_vms;
    vms->has_more = more->has_more;
    more->n_vms = 0;
    return EXIT_DONE;
}

enum exit_code vms_ask_pages(struct client_session *session, Tccp__VmsList list,
                             Tccp__AdminResponse **ret_response)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLIENT_TRY(vms_ask_after(session, list, (ProtobufCBinaryData){0}, &response));
    while (response->vms->has_more && response->vms->n_vms > 0) {
        OWN(admin_response) Tccp__AdminResponse *more = NULL;

        CLIENT_TRY(
            vms_ask_after(session, list, response->vms->vms[response->vms->n_vms - 1]->vm, &more));
        CLIENT_TRY(vms_append(session_context(session), response->vms, more->vms));
    }
    *ret_response = TAKE(response);
    return EXIT_DONE;
}

enum exit_code vms_ask_about(struct client_session *session, const char *word, bool whole,
                             Tccp__AdminResponse **ret_response)
{
    const Tccp__VmsList list = {.base = PROTOBUF_C_MESSAGE_INIT(&tccp__vms_list__descriptor),
                                .word = protobuf_string(word),
                                .whole = whole,
                                .knows_owners = true};

    return vms_ask_pages(session, list, ret_response);
}

enum exit_code vms_ask(struct client_session *session, Tccp__AdminResponse **ret_response)
{
    return vms_ask_about(session, "", false, ret_response);
}

struct vm_page {
    const struct vm_list_request *request;
    const struct name_scope *scope;
    const Tccp__VmsReply *vms;
};

static bool is_listed(const struct vm_list_request *request, const struct name_scope *scope,
                      const Tccp__VmStatus *vm)
{
    return (request->includes_deleted || !vm_is_in(vm, WIRE_VM_DELETED)) &&
           name_scope_lists(scope, vm_listed_owner(vm));
}

static void page_visit(void *argument)
{
    const struct vm_page *page = argument;

    for (size_t i = 0; i < page->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = page->vms->vms[i];

        if (is_listed(page->request, page->scope, vm)) {
            page->request->visit(page->request->argument, page->scope, vm);
        }
    }
}

static enum exit_code page_prepare(struct client_session *session, const struct vm_page *page)
{
    const Tccp__VmStatus **listed = calloc(page->vms->n_vms + 1, sizeof(Tccp__VmStatus *));
    enum exit_code exit_code;
    size_t count = 0;

    if (!listed) {
        return client_fail_status(session_context(session), "list the VMs", STATUS_NO_MEMORY);
    }
    for (size_t i = 0; i < page->vms->n_vms; i++) {
        if (is_listed(page->request, page->scope, page->vms->vms[i])) {
            listed[count++] = page->vms->vms[i];
        }
    }
    exit_code = page->request->prepare(page->request->argument, session, listed, count);
    free((void *)listed);
    return exit_code;
}

enum exit_code client_vm_list(struct client_session *session, const struct vm_list_request *request)
{
    OWN(admin_response) Tccp__AdminResponse *page = NULL;
    Tccp__VmsList list = TCCP__VMS_LIST__INIT;
    struct name_scope scope;

    list.knows_owners = true;
    CLIENT_TRY(request->is_atomic || request->prepare
                   ? vms_ask_pages(session, list, &page)
                   : vms_ask_after(session, list, (ProtobufCBinaryData){0}, &page));
    CLIENT_TRY(name_scope_read(session, &scope));
    if (request->prepare) {
        CLIENT_TRY(page_prepare(session, &(struct vm_page){request, &scope, page->vms}));
    }
    while (page->vms->has_more && page->vms->n_vms > 0) {
        OWN(admin_response) Tccp__AdminResponse *last = TAKE(page);

        session_overlap(session, page_visit, &(struct vm_page){request, &scope, last->vms});
        CLIENT_TRY(vms_ask_after(session, list, last->vms->vms[last->vms->n_vms - 1]->vm, &page));
    }
    page_visit(&(struct vm_page){request, &scope, page->vms});
    return EXIT_DONE;
}

/* --- which one is meant --- */

bool word_may_name(const char *word)
{
    return typed_is_valid(TYPED_ASCII, word, NULL) && *word && strlen(word) < HEX_SIZE(SHA256_SIZE);
}

/* The lower, the sooner it is meant. Among a customer's matches its own VM comes first even if it
 * was deleted, so that no other VM can take its place. */
static unsigned rank_of(const Tccp__VmStatus *vm, const struct name_scope *scope)
{
    const unsigned is_deleted = vm_is_in(vm, WIRE_VM_DELETED);
    const unsigned is_foreign = !name_scope_prefers(scope, vm_listed_owner(vm));
    const unsigned rank =
        scope->reach == REACH_ALL ? 2 * is_deleted + is_foreign : 2 * is_foreign + is_deleted;

    /* Of the two VMs of a rekey, the name means the one that has the addresses. */
    return 2 * rank +
           (vm->rekey_phase == REKEY_NEW_WAITING || vm->rekey_phase == REKEY_OLD_REPLACED);
}

/* Of the deleted VMs that a customer had under one name, the name means the last. */
static bool are_one_history(const Tccp__VmStatus *one, const Tccp__VmStatus *other)
{
    return vm_is_in(one, WIRE_VM_DELETED) && strcmp(one->name, other->name) == 0 &&
           view_equal(protobuf_view(one->customer), protobuf_view(other->customer));
}

const Tccp__VmStatus *vm_find(const Tccp__VmsReply *vms, const char *word,
                              const struct name_scope *scope, size_t *ret_matches)
{
    const Tccp__VmStatus *found = NULL;

    *ret_matches = 0;
    for (size_t i = 0; i < vms->n_vms; i++) {
        const Tccp__VmStatus *vm = vms->vms[i];

        if (!name_scope_matches(scope, word, vm->name, protobuf_view(vm->vm),
                                vm_listed_owner(vm))) {
            continue;
        }
        if (!found || rank_of(vm, scope) < rank_of(found, scope)) {
            found = vm;
            *ret_matches = 1;
        } else if (rank_of(vm, scope) == rank_of(found, scope) && are_one_history(vm, found)) {
            found = vm->changed_at_s >= found->changed_at_s ? vm : found;
        } else if (rank_of(vm, scope) == rank_of(found, scope)) {
            ++*ret_matches;
        }
    }
    return *ret_matches == 1 ? found : NULL;
}

static enum exit_code report_not_found(const struct client_context *client,
                                       const Tccp__VmsReply *vms, const char *word)
{
    for (size_t i = 0; vms && i < vms->n_vms; i++) {
        if (strcmp(vms->vms[i]->name, word) == 0 && !vm_is_in(vms->vms[i], WIRE_VM_DELETED)) {
            return name_scope_report_other(client, "VM", word, vm_listed_owner(vms->vms[i]));
        }
    }
    (void)client_fail(client, EXIT_NOT_FOUND,
                      "`tccpctl vm list` lists the VMs; if a recovery has forgotten this one, "
                      "`tccpctl vm disk copies` lists its disks",
                      "there is no VM %s", word);
    return EXIT_NOT_FOUND;
}

struct owner_table listed_owners(ProtobufCBinaryData table, ProtobufCBinaryData first,
                                 ProtobufCBinaryData second)
{
    struct digest keys[2] = {{{0}}, {{0}}};
    struct owner_table parsed;

    if (owner_table_parse(protobuf_view(table), &parsed) == STATUS_OK) {
        return parsed;
    }
    (void)!digest_of_view(protobuf_view(first), &keys[0]);
    (void)!digest_of_view(protobuf_view(second), &keys[1]);
    return owner_table_initial(&(struct digest){{0}}, &keys[0], &keys[1]);
}

bool vm_is_anothers(const struct client_session *session, const Tccp__VmStatus *vm)
{
    const struct digest caller = session_caller(session);

    return !session_is_staff(session) &&
           !view_equal(protobuf_view(vm->customer), digest_view(&caller));
}

/* For this caller, the VM's name alone means another VM or none. */
static void note_second_owner(const struct client_session *session, const Tccp__VmStatus *vm)
{
    const struct listed_owner owner = vm_listed_owner(vm);

    if (vm_is_anothers(session, vm) && !session_context(session)->owner) {
        client_note(session_context(session),
                    "%s belongs to %s, who shares it with you: commands find it by name only with "
                    "--owner %s",
                    vm->name, listed_owner_text(owner).text, hex_short(owner.key_id).text);
    }
}

enum exit_code vm_look_up_if_any(struct client_session *session, const char *word, bool whole,
                                 Tccp__AdminResponse **ret_response, const Tccp__VmStatus **ret_vm)
{
    struct name_scope scope;
    size_t matches = 0;

    *ret_vm = NULL;
    if (!word_may_name(word)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(vms_ask_about(session, word, whole, ret_response));
    CLIENT_TRY(name_scope_read(session, &scope));
    *ret_vm = vm_find((*ret_response)->vms, word, &scope, &matches);
    /* A deleted VM cannot be authenticated, and so cannot take the place of a remembered one. */
    if (*ret_vm && vm_is_in(*ret_vm, WIRE_VM_DELETED) &&
        !name_memory_expects(session, word, *ret_vm)) {
        *ret_vm = NULL;
        return EXIT_DONE;
    }
    if (*ret_vm) {
        struct digest id;

        CLIENT_TRY(name_memory_check(session, word, *ret_vm));
        if (digest_of_view(protobuf_view((*ret_vm)->vm), &id) == STATUS_OK) {
            unfinished_launch_warn(session_context(session), &id, (*ret_vm)->name);
        }
        if (strlen(word) < HEX_SIZE(SHA256_SIZE) - 1) {
            note_second_owner(session, *ret_vm);
        }
        return EXIT_DONE;
    }
    if (matches > 0) {
        (void)client_fail(session_context(session), EXIT_USAGE,
                          "`tccpctl vm list --all -o wide` shows ids and owners",
                          "%zu VMs are named %s: give the id of one", matches, word);
        return EXIT_USAGE;
    }
    return EXIT_DONE;
}

enum exit_code vm_look_up(struct client_session *session, const char *word, bool whole,
                          Tccp__AdminResponse **ret_response, const Tccp__VmStatus **ret_vm)
{
    CLIENT_TRY(vm_look_up_if_any(session, word, whole, ret_response, ret_vm));
    return *ret_vm ? EXIT_DONE
                   : report_not_found(session_context(session),
                                      word_may_name(word) ? (*ret_response)->vms : NULL, word);
}

enum exit_code vm_subject_of(const struct client_context *client, const char *what,
                             const Tccp__VmStatus *vm, struct vm_subject *ret_subject)
{
    (void)snprintf(ret_subject->name, sizeof ret_subject->name, "%s", vm->name);
    return digest_of_view(protobuf_view(vm->vm), &ret_subject->vm) == STATUS_OK
               ? EXIT_DONE
               : client_fail(client, EXIT_FAILED, "",
                             "cannot %s: the coordinator listed the VM without an id", what);
}

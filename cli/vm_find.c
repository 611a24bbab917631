/* Asking for VMs, and which one a word means. */
#include "cli/vm.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ID_PREFIX_LENGTH_MIN = 8 };

/* --- asking --- */

/* Those that come after a VM, or all: as many as one answer has. */
static enum exit_code vms_ask_after(const struct cli *cli, struct cli_session *session,
                                    Tccp__VmsList list, ProtobufCBinaryData after,
                                    Tccp__AdminResponse **ret_response)
{
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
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

enum exit_code vms_ask_about(const struct cli *cli, struct cli_session *session, const char *word,
                             bool whole, Tccp__AdminResponse **ret_response)
{
    const Tccp__VmsList list = {.base = PROTOBUF_C_MESSAGE_INIT(&tccp__vms_list__descriptor),
                                .word = protobuf_string(word),
                                .whole = whole};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    enum exit_code exit_code =
        vms_ask_after(cli, session, list, (ProtobufCBinaryData){0}, &response);

    while (exit_code == EXIT_DONE && response->vms->has_more && response->vms->n_vms > 0) {
        OWN(admin_response) Tccp__AdminResponse *more = NULL;

        exit_code = vms_ask_after(cli, session, list,
                                  response->vms->vms[response->vms->n_vms - 1]->vm, &more);
        if (exit_code == EXIT_DONE) {
            exit_code = vms_append(cli, response->vms, more->vms);
        }
    }
    *ret_response = TAKE(response);
    return exit_code;
}

enum exit_code vms_ask(const struct cli *cli, struct cli_session *session,
                       Tccp__AdminResponse **ret_response)
{
    return vms_ask_about(cli, session, "", false, ret_response);
}

/* --- which one is meant --- */

bool word_may_name(const char *word)
{
    return typed_is_valid(TYPED_ASCII, word, NULL) && *word && strlen(word) < HEX_SIZE(SHA256_SIZE);
}

bool id_begins_with(struct view id, const char *word)
{
    char text[HEX_SIZE(SHA256_SIZE)];
    size_t length = strlen(word);

    if (id.size != SHA256_SIZE || length < ID_PREFIX_LENGTH_MIN) {
        return false;
    }
    hex_encode(id, text);
    return strncmp(text, word, length) == 0;
}

/* The lower, the sooner it is meant. Anybody can name the caller's key as a VM's second one, and
 * must not be able to put that VM in the place of the caller's own. */
static unsigned rank_of(const Tccp__VmStatus *vm, struct view caller)
{
    return 2U * vm_is_in(vm, "deleted") + !view_equal(protobuf_view(vm->customer), caller);
}

const Tccp__VmStatus *vm_find(const Tccp__VmsReply *vms, const char *word, struct view caller,
                              size_t *ret_matches)
{
    const Tccp__VmStatus *found = NULL;

    *ret_matches = 0;
    for (size_t i = 0; i < vms->n_vms; i++) {
        const Tccp__VmStatus *vm = vms->vms[i];

        if (strcmp(vm->name, word) != 0 && !id_begins_with(protobuf_view(vm->vm), word)) {
            continue;
        }
        if (!found || rank_of(vm, caller) < rank_of(found, caller)) {
            found = vm;
            *ret_matches = 1;
        } else if (rank_of(vm, caller) == rank_of(found, caller)) {
            ++*ret_matches;
        }
    }
    return *ret_matches == 1 ? found : NULL;
}

struct digest vm_caller(const struct cli_session *session)
{
    const struct private_key *key = session_identity(session)->key;

    return key ? sha256(private_key_spki(key)) : (struct digest){{0}};
}

enum exit_code vm_look_up(const struct cli *cli, struct cli_session *session, const char *word,
                          bool whole, Tccp__AdminResponse **ret_response,
                          const Tccp__VmStatus **ret_vm)
{
    const struct digest caller = vm_caller(session);
    size_t matches = 0;

    *ret_vm = NULL;
    if (word_may_name(word)) {
        enum exit_code exit_code = vms_ask_about(cli, session, word, whole, ret_response);

        if (exit_code != EXIT_DONE) {
            return exit_code;
        }
        *ret_vm = vm_find((*ret_response)->vms, word, digest_view(&caller), &matches);
    }
    if (*ret_vm) {
        return EXIT_DONE;
    }
    if (matches > 0) {
        (void)report(cli, EXIT_USAGE, "`tccpctl vm list -o wide` shows ids",
                     "%zu VMs are named %s: give the id of one", matches, word);
        return EXIT_USAGE;
    }
    (void)report(cli, EXIT_NOT_FOUND, "`tccpctl vm list` lists the VMs", "there is no VM %s", word);
    return EXIT_NOT_FOUND;
}

enum exit_code vm_look_up_once(const struct cli *cli, Tccp__AdminResponse **ret_response,
                               const Tccp__VmStatus **ret_vm)
{
    OWN(cli_session) struct cli_session *session = NULL;
    const enum exit_code exit_code = cli_session_open(cli, false, &session);

    return exit_code == EXIT_DONE
               ? vm_look_up(cli, session, argument_at(cli, 0), false, ret_response, ret_vm)
               : exit_code;
}

/* A customer's VMs, as the coordinator lists them, and proofs of their launches. */
#ifndef TCCP_CLI_VM_H
#define TCCP_CLI_VM_H

#include "cli/common/connect.h"
#include "cli/common/name_scope.h"
#include "cli/common/value.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/launch_record.h"
#include "lib/client/base/wire.h"
#include "lib/protocol/vm/launch_request.h"

#include "proto/admin.pb-c.h"

#include <string.h>

enum { VM_GRACE_MAX_S = 3600 }; /* for a guest to shut down */

static inline bool vm_is_in(const Tccp__VmStatus *vm, enum wire_vm_state state)
{
    return wire_vm_state_of(vm->state) == state;
}

/* In a state that nothing but somebody's wish leads out of. */
static inline bool vm_has_ended(const Tccp__VmStatus *vm)
{
    return vm_is_in(vm, WIRE_VM_STOPPED) || vm_is_in(vm, WIRE_VM_LOST) ||
           vm_is_in(vm, WIRE_VM_DELETED);
}

/* Could it be a name or an id at all? Pure. */
bool word_may_name(const char *word);

static inline struct listed_owner vm_listed_owner(const Tccp__VmStatus *vm)
{
    return (struct listed_owner){protobuf_view(vm->customer), vm->customer_name};
}

/* The VM that a word means within the scope: by its name, its id in hexadecimal, or the beginning
 * of that. Live ones go before deleted ones. NULL where there is none, or more than one. Pure. */
const Tccp__VmStatus *vm_find(const Tccp__VmsReply *vms, const char *word,
                              const struct name_scope *scope, size_t *ret_matches);

/* Sends the request for each page of the list, and joins the answers. */
enum exit_code vms_ask_pages(const struct cli *cli, struct client_session *session,
                             Tccp__VmsList list, Tccp__AdminResponse **ret_response);
/* One page of all VMs. `after` is the last id of the previous page, or empty. */
enum exit_code vms_ask_page(struct client_session *session, ProtobufCBinaryData after,
                            Tccp__AdminResponse **ret_page);
/* All that the caller may see. */
enum exit_code vms_ask(const struct cli *cli, struct client_session *session,
                       Tccp__AdminResponse **ret_response);
/* At least those that the word may name. whole: with what only their owners get. */
enum exit_code vms_ask_about(const struct cli *cli, struct client_session *session,
                             const char *word, bool whole, Tccp__AdminResponse **ret_response);
/* The one that it names, or why not is reported. *ret_vm points into *ret_response, which the
 * caller frees in either case. */
enum exit_code vm_look_up(const struct cli *cli, struct client_session *session, const char *word,
                          bool whole, Tccp__AdminResponse **ret_response,
                          const Tccp__VmStatus **ret_vm);

/* The same, but if the word means no VM, that is no failure and *ret_vm is NULL. */
enum exit_code vm_look_up_if_any(const struct cli *cli, struct client_session *session,
                                 const char *word, bool whole, Tccp__AdminResponse **ret_response,
                                 const Tccp__VmStatus **ret_vm);

/* That of the first argument, on a connection of its own: who is asked a question afterwards may
 * take longer than one lasts. */
enum exit_code vm_look_up_once(const struct cli *cli, Tccp__AdminResponse **ret_response,
                               const Tccp__VmStatus **ret_vm);

/* Reports a VM whose disk does not last. Members of earlier releases list none that does, so they
 * are never asked what they do not know. */
enum exit_code vm_lasting_check(const struct cli *cli, const char *what, const Tccp__VmStatus *vm);

/* The VM of the first argument, as a suggested command has to name it. */
static inline struct scoped_name vm_argument(const struct cli *cli)
{
    return scoped_name_of(cli, argument_at(cli, 0));
}

/* Which VM it is about, for the coordinator and for people. */
struct vm_subject {
    struct digest vm;
    char name[REQUEST_NAME_LENGTH_MAX + 1];
    bool disk_lasts;
};

/* Reports a VM without an id. */
enum exit_code vm_subject_of(const struct cli *cli, const char *what, const Tccp__VmStatus *vm,
                             struct vm_subject *ret_subject);

/* Changes a VM that has been looked up. `request` is whole but for the VM's id, which goes
 * to `id`, a field of it. The response is Done. */
enum exit_code vm_change_listed(const struct cli *cli, struct client_session *session,
                                const char *what, const Tccp__VmStatus *vm,
                                Tccp__AdminRequest *request, ProtobufCBinaryData *id,
                                struct vm_subject *ret_subject, Tccp__AdminResponse **ret_response);

/* clang-format off */
#define IF_NEEDED_OPTION                                                                           \
    {"if-needed", 0, NULL, "succeed without a change if there is nothing to do"}
/* clang-format on */
/* The result of a command with --if-needed that found its goal reached: a note, or in JSON and YAML
 * `changed: false`. */
PRINTF_LIKE(2, 3) enum exit_code unchanged_show(const struct cli *cli, const char *format, ...);

/* --- waiting --- */

struct vm_wait {
    const struct vm_subject *subject;
    const char *until; /* "runs" */
    const char *hint;  /* for a timeout or an interrupt; NULL suggests `vm get` */
    /* Whether it has come to what is waited for. `vm` is gone afterwards. May ask more itself;
     * whatever is not EXIT_DONE ends the waiting. */
    enum exit_code (*look)(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over);
    void *argument;
    bool takes_end;        /* a VM that has ended is looked at like any other */
    bool outlasts_restart; /* it can still happen after an automatic restart */
    bool takes_suspension; /* it can happen while the VM is suspended for its health */
};

/* For what was begun, and may take minutes: without --timeout there are ten from now on,
 * and ten again whenever more of the VM's disk was copied. */
void vm_wait_patiently(struct cli *cli, struct client_session *session);

/*
 * Looks at a VM until that is over, through changes of leader, for as long as --timeout says. A VM
 * that is not there any more is a failure, and as a rule one that has ended: by the name
 * of the refusal, where its disk was refused. Says
 * on a terminal what becomes of it.
 */
enum exit_code vm_wait(const struct cli *cli, struct client_session *session,
                       const struct vm_wait *wait);

/* Patiently, until a stop that was asked for is over. hint: as in struct vm_wait. */
enum exit_code vm_wait_for_stop(struct cli *cli, struct client_session *session,
                                const struct vm_subject *subject, const char *hint);
/* Likewise until a start is. */
enum exit_code vm_wait_for_start(struct cli *cli, struct client_session *session,
                                 const struct vm_subject *subject, const char *hint);
/* For a change that only a VM which runs or has ended takes: waits, likewise, until a stop or a
 * start that is under way is over. */
enum exit_code vm_wait_for_rest(struct cli *cli, struct client_session *session, const char *what,
                                const Tccp__VmStatus *vm, bool *ret_has_ended);

/* --- proofs --- */

/* Waits until the VM runs and its proof is there, for as long as --timeout says; without `wait`,
 * only if it runs already. */
enum exit_code proof_ask(const struct cli *cli, struct client_session *session,
                         const struct launch_record *record, bool wait, struct bytes *ret_proof);
/* Verifies the proof by the record in `record_path`; keeps it, and what generation it proved;
 * prints what was proved. key: K_VM. */
enum exit_code proof_accept(const struct cli *cli, struct client_session *session,
                            const char *record_path, struct launch_record *record, struct view key,
                            struct view proof);

/* "FOLDER/x.launch" of "FOLDER/x.proof", and back: whatever suffix of the two it has. Reports where
 * it has none. */
enum exit_code proof_path(const struct cli *cli, const char *path, const char *suffix, size_t size,
                          char *ret_path);

#endif

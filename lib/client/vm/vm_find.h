/*
 * Lists VMs, and finds the one that a name or an id refers to.
 *
 * Invariant: a word that could mean several VMs is refused, and never resolved by chance.
 */
#ifndef TCCP_CLIENT_VM_FIND_H
#define TCCP_CLIENT_VM_FIND_H

#include "lib/base/protobuf.h"
#include "lib/client/vm/name_scope.h"
#include "lib/client/vm/vm_state.h"
#include "lib/owners/owner_table.h"
#include "lib/protocol/vm/launch_request.h"

#include <string.h>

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
enum exit_code vms_ask_pages(struct client_session *session, Tccp__VmsList list,
                             Tccp__AdminResponse **ret_response);

struct vm_list_request {
    bool includes_deleted;
    bool is_atomic; /* Nothing is visited until all pages have arrived. That takes more memory. */
    /* The VM is valid during the call, which must not use the session. */
    void (*visit)(void *argument, const struct name_scope *scope, const Tccp__VmStatus *vm);
    void *argument;
    /* If set, the list is atomic, and this is called with all VMs before the first visit. It may
     * use the session, and overwrite the array. The visits follow in the original order. */
    enum exit_code (*prepare)(void *argument, struct client_session *session,
                              const Tccp__VmStatus **vms, size_t count);
};
/* Visits the VMs within the caller's name scope. */
enum exit_code client_vm_list(struct client_session *session,
                              const struct vm_list_request *request);

/* All that the caller may see. */
enum exit_code vms_ask(struct client_session *session, Tccp__AdminResponse **ret_response);
/* At least those that the word may name. whole: with what only their owners get. */
enum exit_code vms_ask_about(struct client_session *session, const char *word, bool whole,
                             Tccp__AdminResponse **ret_response);
/* The one that it names, or why not is reported. *ret_vm points into *ret_response, which the
 * caller frees in either case. */
enum exit_code vm_look_up(struct client_session *session, const char *word, bool whole,
                          Tccp__AdminResponse **ret_response, const Tccp__VmStatus **ret_vm);

/* The same, but if the word means no VM, that is no failure and *ret_vm is NULL. */
enum exit_code vm_look_up_if_any(struct client_session *session, const char *word, bool whole,
                                 Tccp__AdminResponse **ret_response, const Tccp__VmStatus **ret_vm);

/* Whether the caller is a customer who is not its first owner. */
bool vm_is_anothers(const struct client_session *session, const Tccp__VmStatus *vm);

/* Which VM it is about, for the coordinator and for people. */
struct vm_subject {
    struct digest vm;
    char name[REQUEST_NAME_LENGTH_MAX + 1];
};

/* Reports a VM without an id. */
enum exit_code vm_subject_of(const struct client_context *client, const char *what,
                             const Tccp__VmStatus *vm, struct vm_subject *ret_subject);

/* The owners as the coordinator reports them: those of the table, or else these two key ids. */
struct owner_table listed_owners(ProtobufCBinaryData table, ProtobufCBinaryData first,
                                 ProtobufCBinaryData second);
static inline struct owner_table listed_vm_owners(const Tccp__VmStatus *vm)
{
    return listed_owners(vm->owner_table, vm->customer, vm->second_key);
}
static inline struct owner_table listed_disk_owners(const Tccp__LastingDisk *disk)
{
    return listed_owners(disk->owner_table, disk->customer, disk->second_key);
}

#endif

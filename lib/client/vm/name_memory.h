/*
 * Which VM with a key share is behind a name. The state directory's names/PERIMETER/ has a file for
 * each such VM that an identity has launched or authenticated. A new key inherits its former keys'.
 *
 * Invariants:
 * - A remembered name means the remembered VM, or one with a share that the caller or the
 *   remembered launcher has signed under that name. A remembered id means only its VM.
 * - Only the user's own commands make a name forgotten, and never an answer of the coordinator.
 */
#ifndef TCCP_CLIENT_NAME_MEMORY_H
#define TCCP_CLIENT_NAME_MEMORY_H

#include "lib/client/vm/vm_owner.h"

/* Whether the word may mean the listed VM without further proof. */
bool name_memory_expects(const struct client_session *session, const char *word,
                         const Tccp__VmStatus *vm);
/* Otherwise this asks for that proof, and reports its lack. */
enum exit_code name_memory_check(struct client_session *session, const char *word,
                                 const Tccp__VmStatus *vm);
/* Remembers an authenticated VM with a share, unless that contradicts the memory. */
void name_memory_learn(const struct client_session *session, const struct owned_vm *vm);

/* The user has given a name to a VM. During a rekey, it may also mean the predecessor. */
void name_memory_launched(const struct client_session *session, const char *name,
                          const struct digest *vm, const struct digest *predecessor,
                          bool has_share);
void name_memory_assign(const struct client_session *session, const char *name,
                        const struct owned_vm *vm);
void name_memory_forget(const struct client_session *session, const struct digest *vm);

#endif

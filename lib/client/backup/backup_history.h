/* Keeps a VM's backups reachable, and from a former administrator, when its owners or its key
 * change. */
#ifndef TCCP_CLIENT_BACKUP_HISTORY_H
#define TCCP_CLIENT_BACKUP_HISTORY_H

#include "lib/client/vm/owner_draft.h"

/* Asks for the backups before the owners change, because the caller may be among those who leave.
 * It reports no refusal, and *ret_response then stays NULL. */
enum exit_code backup_history_ask(struct client_session *session, const struct owned_vm *vm,
                                  Tccp__AdminResponse **ret_response);
/* Call it after the draft was accepted. It says what becomes of the backups, and writes the new
 * administrators' keys to each bucket that gets no further backup. */
void backup_history_follow_owners(struct client_session *session, const struct owned_vm *vm,
                                  const Tccp__VmBackups *before, const struct owner_draft *draft,
                                  bool replaces_key);

/* Call it before a VM that has a plan gets a new destination or login. It fails if a former
 * administrator may know that login, and warns of backups that the coordinator will forget. */
enum exit_code backup_history_check_move(struct client_session *session, const struct owned_vm *vm,
                                         const Tccp__VmBackups *status,
                                         const Tccp__VmBackupPlan *plan);

/* Makes what backup_places_inherit() needs to move the old VM's backups to its successor. It
 * changes nothing, and the result is empty if the old VM has no plan. Failures are reported. */
enum exit_code backup_heritage_make(struct client_session *session, const struct owned_vm *old,
                                    const struct owned_vm *successor, struct bytes *ret_heritage);

#endif

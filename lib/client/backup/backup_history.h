/* Keeps a VM's backups reachable, and from a former administrator, when its owners or its key
 * change. */
#ifndef TCCP_CLIENT_BACKUP_HISTORY_H
#define TCCP_CLIENT_BACKUP_HISTORY_H

#include "lib/client/disk/owner_change.h"

/* For `send_to_vm` in an owner_job. It also says what becomes of the backups, and writes the new
 * administrators' keys to each bucket that gets no further backup. */
enum exit_code backup_history_send_owners(const struct owner_job *job, const struct owned_vm *vm,
                                          const struct owner_draft *draft);

/* Call it before a VM that has a plan gets a new destination or login. It fails if a former
 * administrator may know that login, and warns of backups that the coordinator will forget. */
enum exit_code backup_history_check_move(struct client_session *session, const struct owned_vm *vm,
                                         const Tccp__VmBackups *status,
                                         const Tccp__VmBackupPlan *plan);

/* Writes the present administrators' keys beside the backups that a newly chosen bucket already has
 * of this VM. The coordinator may have forgotten those, so that later administrators have none. */
enum exit_code backup_history_share_keys(const struct owned_vm *vm, const Tccp__VmBackups *status,
                                         struct view box);

/* Makes what backup_places_inherit() needs to move the old VM's backups to its successor. It
 * changes nothing, and the result is empty if the old VM has no plan. Failures are reported. */
enum exit_code backup_heritage_make(struct client_session *session, const struct owned_vm *old,
                                    const struct owned_vm *successor, struct bytes *ret_heritage);

#endif

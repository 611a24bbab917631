/* Sets and reads the schedule of a VM's incremental backups, and asks for one more. Failures are
 * reported. */
#ifndef TCCP_CLIENT_BACKUP_SCHEDULE_H
#define TCCP_CLIENT_BACKUP_SCHEDULE_H

#include "lib/client/backup/backup_location.h"
#include "lib/client/vm/vm_owner.h"

enum { BACKUP_KEEP_DEFAULT = 14, BACKUP_FULL_EVERY_DEFAULT = 14 };

/* The answer is in (*ret_response)->vm_backups, which the caller frees in either case. */
enum exit_code backup_status_ask(struct client_session *session, const struct digest *vm,
                                 Tccp__AdminResponse **ret_response);
/* Opens the image store, and fails if there is none. */
enum exit_code backup_store_open(struct client_session *session, struct backup_location *location);
/* Opens the destination of a VM that has a plan. */
enum exit_code backup_plan_open(struct client_session *session, const struct owned_vm *vm,
                                const Tccp__VmBackups *status, struct backup_location *location);

/* What is zero stays as it is, or gets its default in a new plan. */
struct schedule_change {
    uint32_t interval_s, keep, full_every;
    bool turns_off;
    bool has_time_of_day;
    uint32_t time_of_day_s; /* UTC */
    bool to_image_store;
    const struct bucket_options *bucket;
};
enum exit_code backup_schedule_set(struct client_session *session, const struct owned_vm *vm,
                                   const struct schedule_change *change);
/* The coordinator forgets the plan and the list of backups, or only an earlier place if one is
 * named. Their files stay. */
enum exit_code backup_schedule_forget(struct client_session *session, const struct digest *vm,
                                      struct view earlier_place);

/* A VM without a plan gets one for the image store, which makes backups only on request. After a
 * wait, the new backup is the last one in *ret_response. */
enum exit_code backup_create(struct client_session *session, const struct owned_vm *vm,
                             bool is_full, bool waits, Tccp__AdminResponse **ret_response);

#endif

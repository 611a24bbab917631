/* Sets and reads the schedule of a VM's incremental backups, and asks for one more. Failures are
 * reported. */
#ifndef TCCP_CLIENT_BACKUP_SCHEDULE_H
#define TCCP_CLIENT_BACKUP_SCHEDULE_H

#include "lib/client/backup/backup_location.h"
#include "lib/client/vm/vm_owner.h"
#include "lib/protocol/disk/backup_lineage.h"

enum { BACKUP_KEEP_DEFAULT = 14, BACKUP_FULL_EVERY_DEFAULT = 14 };

/* The answer is in (*ret_response)->vm_backups, which the caller frees in either case. */
enum exit_code backup_status_ask(struct client_session *session, const struct digest *vm,
                                 Tccp__AdminResponse **ret_response);
/* Opens a sealed destination, or the image store if the box is empty. */
enum exit_code backup_sealed_open(struct client_session *session,
                                  const struct backup_lineage *lineage, struct view box,
                                  struct backup_location *location);
/* Opens the destination of a VM that has a plan. */
enum exit_code backup_plan_open(struct client_session *session, const struct owned_vm *vm,
                                const Tccp__VmBackups *status, struct backup_location *location);

/* A coordinator of an earlier release gives only the backup's name. */
static inline uint64_t backup_taken_at_s(const Tccp__VmBackupEntry *entry)
{
    return entry->taken_at_s ?: entry->time_s;
}

/* What to do about an enum backup_problem of the VM of that name. */
struct phrase backup_problem_hint(const struct client_context *client, const char *name,
                                  uint32_t problem);

/* What is zero stays as it is, or gets its default in a new plan. */
struct schedule_change {
    uint32_t interval_s, keep, full_every;
    uint32_t keep_periods[BACKUP_PERIOD_COUNT];
    bool has_periods[BACKUP_PERIOD_COUNT]; /* Then zero is a value too. */
    bool turns_off;
    bool has_time_of_day;
    uint32_t time_of_day_s; /* UTC */
    bool to_image_store;
    const struct bucket_options *bucket;
    /* Asks whether the backups that the change drops are to be deleted at once, and fails if the
     * change is not wanted. Without it, they are deleted after a day. */
    enum exit_code (*confirm)(const void *argument);
    const void *argument;
    bool is_dry_run; /* Only those backups are named. */
};
/* Applies the times and the retention to a plan, and sends nothing. */
enum exit_code backup_plan_change(const struct client_context *client,
                                  const struct schedule_change *change, Tccp__VmBackupPlan *plan);
enum exit_code backup_schedule_set(struct client_session *session, const struct owned_vm *vm,
                                   const struct schedule_change *change);
/* The coordinator forgets the plan and the list of backups, or only those at the destination with
 * the id `place`. Their files stay. */
enum exit_code backup_schedule_forget(struct client_session *session, const struct digest *vm,
                                      struct view place);

/* A VM without a plan gets one for the image store, which makes backups only on request. After a
 * wait, the new backup is the last one in *ret_response. */
enum exit_code backup_create(struct client_session *session, const struct owned_vm *vm,
                             bool is_full, bool waits, Tccp__AdminResponse **ret_response);

#endif

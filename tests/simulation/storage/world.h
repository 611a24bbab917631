/* The parts of the storage simulation, as they see each other. README.md says which code is real.
 */
#ifndef TCCP_TESTS_SIMULATION_STORAGE_WORLD_H
#define TCCP_TESTS_SIMULATION_STORAGE_WORLD_H

#include "lib/protocol/disk/second_disk_order.h"
#include "nodeagent/disk/disk_service.h"
#include "nodeagent/storage/storage.h"
#include "tcd/core/disk/disks.h"
#include "tests/simulation/storage/scheduler.h"
#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/vm/guest_fixture.h"

#define MESSAGE(name) TCCP__NODE_MESSAGE_KIND__##name
#define ACTION(name) TCCP__VM_ACTION__VM_ACTION_##name
#define EVENT(name) TCCP__VM_EVENT__VM_EVENT_##name
#define POOL_NAME "pool"

/* The boot disks have the numbers of their VMs, and the data disks follow. The drives have the
 * numbers of their nodes, and the pool that all nodes share follows. */
enum { NODE_COUNT = 3, VM_COUNT = 4, DISK_COUNT = 12, POOL = NODE_COUNT, DRIVE_COUNT };

/* --- main.c --- */

/* What has happened, so that a run can show that its seeds reach every job and every fault. */
#define TALLY_LIST(X)                                                                              \
    X(WRITE, "writes")                                                                             \
    X(SNAPSHOT, "snapshots")                                                                       \
    X(RESTORE, "restores")                                                                         \
    X(COLLECTION, "garbage collections")                                                           \
    X(ERASURE, "erasures")                                                                         \
    X(EXPORT, "exports")                                                                           \
    X(POOL_MOVE, "moves into the pool")                                                            \
    X(MOVE, "moves of detached disks")                                                             \
    X(FAILED_MOVE, "failed moves")                                                                 \
    X(BACKUP, "backups")                                                                           \
    X(DAMAGED_DISK, "backups of damaged disks")                                                    \
    X(DAMAGED_CHAIN, "chains that were found damaged")                                             \
    X(LISTING, "listings")                                                                         \
    X(RESCUE, "rescues")                                                                           \
    X(SET_ASIDE, "copies set aside")                                                               \
    X(RESTART, "restarts of agents")                                                               \
    X(ELECTION, "changes of leader")                                                               \
    X(DATE, "changes of the date")                                                                 \
    X(ROLLBACK, "rollbacks")                                                                       \
    X(RECOVERY, "recoveries")

enum tally {
#define X(name, words) TALLY_##name,
    TALLY_LIST(X)
#undef X
        TALLY_COUNT
};

void tally(enum tally what);
/* Prints a line if the run is verbose. */
PRINTF_LIKE(1, 2) void trace(const char *format, ...);
/* Fails the seed. The first reason counts. */
PRINTF_LIKE(1, 2) void violation(const char *format, ...);

const struct digest *disk_id(unsigned disk);
unsigned disk_number(const struct digest *id);
/* A signed launch request. All VMs share it, because only its form matters. */
struct view launch_request(void);

/* --- faults.c --- */

/* Draws the seed's kinds of fault, and strikes until faults_end(), which repairs everything. */
void faults_begin(void);
void faults_end(void);

/* --- dates.c --- */

void dates_begin(void);
/* Sets the date, which stays so when the faults end. */
void dates_strike(void);
void dates_committed(const struct command *command);
void dates_history_lost(void);
bool dates_were_set(void);
/* Whether the date was set, and a VM that runs has a schedule. */
bool dates_need_check(void);
/* Each such VM has had a backup since then, or its problem is reported. */
void dates_check(uint64_t since_ms);

/* --- coordinator.c --- */

enum history_loss { LOSS_UNNOTICED_ROLLBACK, LOSS_SUSPECTED_ROLLBACK, LOSS_RECOVERY };

void coordinator_begin(void);
void coordinator_end(void);
struct leader *coordinator(void);
const struct registry *state(void);
/* Returns NULL if the state does not know the disk. */
const struct disk *recorded_disk(unsigned disk);
unsigned node_number(uint64_t node_id);
/* Applies a command at once, ahead of the proposals that wait. */
const struct outcome *coordinator_commit(struct command command);
/* Accepts the node's connection. Returns its registration, which is new unless the given one still
 * holds, or 0 while there is no leader. */
uint64_t coordinator_admit(unsigned node, uint64_t registration);
void coordinator_receive(unsigned node, Tccp__NodeMessageKind kind, struct view payload);
void coordinator_elect(void);
void coordinator_save(void);
/* Goes back to the state of the last coordinator_save(). */
void coordinator_lose_history(enum history_loss loss);

/* What a launch order says about disks. Keys are not simulated, so it is neither sealed nor
 * signed. */
struct start_order {
    struct digest vm;
    enum order_purpose purpose;
    uint64_t generation;
    struct disk_order boot;
    struct second_disk_orders data;
};

/* --- network.c --- */

void network_begin(void);
/* That many in a hundred messages are repeated, and a quarter as many break their connection. */
void network_set_losses(unsigned percent);
void network_open(unsigned node, uint64_t registration);
/* Loses the messages under way. The node cannot connect again for that long. */
void network_break(unsigned node, uint64_t outage_ms);
bool network_is_open(unsigned node);
bool network_may_open(unsigned node);
struct node_link network_link(void);
enum status network_send_up(unsigned node, Tccp__NodeMessageKind kind, struct view payload);

/* --- agents.c --- */

struct agent {
    unsigned node;
    struct process *process; /* NULL while the agent does not run */
    uint64_t registration, down_until_ms;
    struct uplink uplink;
    struct worker *worker;
    struct disk_service *disks;
    struct disk_transfers *transfers;
};

enum agent_end { AGENT_STOPS, AGENT_IS_KILLED, AGENT_LOSES_POWER };

void agents_begin(void);
void agent_end(unsigned node, enum agent_end how, uint64_t outage_ms);
/* The agent registers again when it next connects. */
void agent_lose_registration(unsigned node);
void agent_receive(unsigned node, Tccp__NodeMessageKind kind, struct view payload);

/* --- guests.c --- */

void guests_begin(void);
void guests_order(struct agent *agent, const struct start_order *order);
void guests_grant(struct agent *agent, struct view payload);
/* Returns false if the command is not about a running guest, but for the disk service. */
bool guests_command(struct agent *agent, const struct digest *vm, const Tccp__VmCommand *command);
/* Returns NULL if the node has no record of the VM. */
const struct vm_record *guests_record(const struct agent *agent, const struct digest *vm);
void guests_destroy(struct agent *agent, const struct digest *vm);
void guests_tick(struct agent *agent);
void guests_adopt(struct agent *agent);
void guests_abandon(struct agent *agent, bool loses_power);
void guests_registered(struct agent *agent);
void guests_report_all(struct agent *agent);

/* --- drives.c --- */

/* The content of each of a disk's files. Empty files have zeroes. */
struct stamp {
    uint64_t version; /* of the oracle */
    uint64_t writer;  /* that has last taken the files */
};

enum drive_state { DRIVE_IS_HEALTHY, DRIVE_IS_FULL, DRIVE_IS_FAILING, DRIVE_IS_AWAY };

/* The disk's own files, or a snapshot's, in one stored copy. */
struct found_files {
    unsigned drive, disk;
    enum copy_area area;
    uint64_t snapshot; /* 0 for the disk's own files */
    struct stamp stamp;
};

void drives_begin(void);
void drives_end(void);
const struct storage *drive_storage(unsigned drive);
void drive_set_state(unsigned drive, enum drive_state condition);
enum drive_state drive_state(unsigned drive);
/* Returns false if the files do not agree, as after an interrupted copy. */
bool stamp_read(const struct disk_handle *files, struct stamp *ret_stamp);
void stamp_write(const struct disk_handle *files, struct stamp stamp);

/* These are for the oracle, and work whatever the drive's state is. `snapshot` is 0 for the disk's
 * own files. Reading returns false if they are missing or not whole. */
bool drive_read(unsigned drive, unsigned disk, uint64_t snapshot, struct stamp *ret_stamp);
/* The result is valid until the next call. */
const struct found_files *drives_search(size_t *ret_count);

/* --- bucket.c --- */

void bucket_begin(void);
void bucket_set_outage(uint64_t outage_ms);
/* Loses parts of backups. Only a node's check misses them, and bucket_find() does not. */
void bucket_lose_parts(void);
/* Whether this directory had lost a part before that time. */
bool bucket_had_lost(const char *directory, uint64_t before_ms);
/* Returns NULL if there is no such object. */
const struct stamp *bucket_find(const char *name);

/* --- owner.c --- */

void owner_begin(void);
/* The owner makes no new requests, but still waits for the jobs that it has begun. */
void owner_rest(void);
/* Returns what the owner waits for, or NULL. */
const char *owner_awaits(void);
/* Lists all copies, and gives the reply to the oracle. */
void owner_audit(void);

/* --- oracle.c --- */

void oracle_begin(void);
/* Records a guest's flushed write, and returns the new version. */
uint64_t oracle_write(unsigned disk, struct stamp before);
struct disk_state stamp_state(struct stamp stamp, bool is_closed);
/* Decides as the disk engine does whether the files may be opened. */
enum refusal_code stamp_judge(struct stamp stamp, const struct disk_state *remembered);
void oracle_committed(const struct command *command);
void oracle_history_lost(enum history_loss loss);
void oracle_drive_filled(unsigned drive);
/* A restore is about to overwrite these files. */
void oracle_restoring(unsigned drive, unsigned disk, uint64_t snapshot);
void oracle_opened(unsigned disk, struct stamp stamp);
/* `stamp` is NULL if the export is not where the coordinator says. */
void oracle_exported(unsigned disk, uint64_t snapshot, const struct stamp *stamp);
/* A final listing was begun after all jobs had ended. */
void oracle_listed(const Tccp__DiskCopiesReply *reply, bool is_final);
void oracle_rescued(unsigned disk, struct stamp stamp);
void oracle_check_data(void);
/* Returns a job that has not ended, or NULL. */
const char *oracle_unfinished_job(void);
/* Compares the state with the drives, once all jobs have ended. */
void oracle_check_rest(void);

#endif

/*
 * What has to hold. The oracle knows every write as a version in a tree, and compares the
 * coordinator's claims with what is really on the drives.
 *
 * - Data is needed from its write until the owner gives it up, by a deletion or a restore. Needed
 *   data exists on some drive, be it in a later version or in a copy that was set aside.
 * - A job's success is recorded only if its result exists.
 * - Once the faults have ended, every job ends.
 * - Then the state describes the drives, and nothing else is left on them. After a rollback or a
 *   recovery this no longer holds, and the next start has to find out.
 *
 * What docs/known-problems.md lists as the effects of a rollback is not counted: a snapshot that
 * the returning state was still taking is lost. Other forgotten snapshots can be lost, or pass for
 * later ones, only if the date has been wrong.
 */
#include "lib/base/message.h"
#include "lib/protocol/disk/backup_layout.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/reconcile/disk/backup_orders.h"
#include "tests/simulation/storage/world.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { VERSION_COUNT_MAX = 8192, SNAPSHOT_COUNT_MAX = 1024, BACKUP_COUNT_MAX = 256 };

/* Version 0 is the empty disk. */
struct version {
    uint64_t parent, sequence, writer;
    unsigned disk;
    bool is_needed;
};

struct taken_snapshot {
    uint64_t number, version;
    struct disk_state state;
    unsigned disk;
    bool is_needed, is_listed;
};

struct made_backup {
    uint64_t time_s;
    unsigned vm;
    bool is_needed, is_listed;
    struct object_path directory;
};

static struct oracle {
    uint64_t version_count;
    unsigned snapshot_count, backup_count;
    struct disk_history {
        bool is_doubted;     /* The state may have forgotten what happened to it. */
        bool is_rolled_back; /* Likewise, and nothing looks for it as after a recovery. */
        bool is_kept;        /* It is deleted, but can still be rescued. */
        bool may_be_overwritten, was_restored;
        /* While a restore is unfinished, one of these two versions has to exist. */
        uint64_t restored, overwritten;
        uint64_t repeated_snapshot; /* It was being taken in the state that has come back. */
        uint64_t backup_begun_ms;
    } disks[DISK_COUNT];
    bool has_lost_history, was_full[DRIVE_COUNT];
} oracle;

static struct version versions[VERSION_COUNT_MAX];
static struct taken_snapshot snapshots[SNAPSHOT_COUNT_MAX];
static struct made_backup backups[BACKUP_COUNT_MAX];

void oracle_begin(void)
{
    oracle = (struct oracle){.version_count = 1};
}

/* --- versions --- */

uint64_t oracle_write(unsigned disk, struct stamp before)
{
    const uint64_t version = oracle.version_count++;

    ASSERT(version < VERSION_COUNT_MAX);
    versions[version] = (struct version){before.version, versions[before.version].sequence + 1,
                                         before.writer, disk, true};
    versions[before.version].is_needed = false;
    tally(TALLY_WRITE);
    trace("writer %" PRIu64 " takes disk %u from version %" PRIu64 " to %" PRIu64, before.writer,
          disk, before.version, version);
    return version;
}

struct disk_state stamp_state(struct stamp stamp, bool is_closed)
{
    struct disk_state described = {
        stamp.writer, versions[stamp.version].sequence, {{0}}, is_closed};

    memcpy(described.chain.bytes, &stamp.version, sizeof stamp.version);
    return described;
}

static uint64_t version_of(const struct disk_state *described)
{
    uint64_t version;

    memcpy(&version, described->chain.bytes, sizeof version);
    return version;
}

static bool version_continues(uint64_t version, uint64_t earlier)
{
    while (version > earlier) {
        version = versions[version].parent;
    }
    return version == earlier;
}

enum refusal_code stamp_judge(struct stamp stamp, const struct disk_state *remembered)
{
    const uint64_t earlier = version_of(remembered);

    if (stamp.writer > remembered->writer) {
        return REFUSAL_DISK_NEWER;
    }
    if (!version_continues(stamp.version, earlier)) {
        return REFUSAL_DISK_OLDER;
    }
    for (uint64_t at = stamp.version; at != earlier; at = versions[at].parent) {
        if (remembered->closed || versions[at].writer != remembered->writer) {
            return REFUSAL_DISK_NEWER;
        }
    }
    return REFUSAL_NONE;
}

/* --- no data is lost --- */

static bool is_found(const struct found_files *found, size_t count, unsigned disk, uint64_t version)
{
    for (size_t i = 0; i < count; i++) {
        if (found[i].disk == disk && found[i].stamp.version == version &&
            (found[i].area != COPY_AREA_DELETED || oracle.disks[disk].is_kept)) {
            return true;
        }
    }
    return version == 0;
}

static const struct stamp *backup_object(const struct made_backup *backup, const char *name)
{
    char path[2 * sizeof(struct object_path)];

    (void)snprintf(path, sizeof path, "%s/%s", backup->directory.text, name);
    return bucket_find(path);
}

static void backup_exists_check(const struct made_backup *backup)
{
    char name[sizeof(struct backup_name) + sizeof BACKUP_MANIFEST_FILE];

    (void)snprintf(name, sizeof name, "%s/" BACKUP_MANIFEST_FILE,
                   backup_name_of(backup->time_s).text);
    if (backup->is_needed && !backup_object(backup, name)) {
        violation("a backup of VM %u is lost", backup->vm);
    }
}

void oracle_check_data(void)
{
    size_t count;
    const struct found_files *found = drives_search(&count);

    for (unsigned i = 0; i < oracle.backup_count; i++) {
        backup_exists_check(&backups[i]);
    }
    for (unsigned i = 0; i < DISK_COUNT; i++) {
        if (!is_found(found, count, i, oracle.disks[i].restored) &&
            !is_found(found, count, i, oracle.disks[i].overwritten)) {
            violation("an interrupted restore has left nothing of disk %u", i);
        }
    }
    for (uint64_t i = 1; i < oracle.version_count; i++) {
        if (versions[i].is_needed && !is_found(found, count, versions[i].disk, i)) {
            violation("version %" PRIu64 " of disk %u is lost", i, versions[i].disk);
        }
    }
    for (const struct taken_snapshot *at = snapshots; at < snapshots + oracle.snapshot_count;
         at++) {
        const bool may_be_confused =
            !at->is_listed && oracle.disks[at->disk].is_rolled_back && dates_were_set();

        if (at->is_needed && !may_be_confused && !is_found(found, count, at->disk, at->version)) {
            violation("snapshot %" PRIu64 " of disk %u is lost", at->number, at->disk);
        }
    }
}

static void disk_give_up(unsigned disk)
{
    for (uint64_t i = 1; i < oracle.version_count; i++) {
        versions[i].is_needed &= versions[i].disk != disk;
    }
    for (unsigned i = 0; i < oracle.snapshot_count; i++) {
        snapshots[i].is_needed &= snapshots[i].disk != disk;
    }
    oracle.disks[disk].is_kept = false;
    oracle.disks[disk].restored = 0;
}

static unsigned home_of(const struct disk *disk)
{
    return disk_is_local(disk) ? node_number(disk->node) : POOL;
}

/* Full storage erases deleted disks to make room. */
static void kept_disks_displace(void)
{
    for (unsigned i = 0; i < DISK_COUNT; i++) {
        if (oracle.disks[i].is_kept && oracle.was_full[home_of(recorded_disk(i))]) {
            disk_give_up(i);
        }
    }
}

void oracle_drive_filled(unsigned drive)
{
    oracle.was_full[drive] = true;
    kept_disks_displace();
}

static void deletion_note(const struct disk *disk)
{
    const unsigned number = disk_number(&disk->id);

    oracle.disks[number].is_kept = true;
    if (!disk->keeps_files || oracle.has_lost_history) {
        disk_give_up(number);
    }
    kept_disks_displace();
}

/* A rollback repeats a restore that was pending, and the owner sees it listed as that. */
void oracle_restoring(unsigned drive, unsigned disk, uint64_t snapshot)
{
    struct disk_history *history = &oracle.disks[disk];
    struct stamp stamp;

    if (!history->may_be_overwritten && !history->is_rolled_back) {
        violation("a restore that nobody has asked for overwrites disk %u", disk);
    }
    history->was_restored = true;
    if (drive_read(drive, disk, 0, &stamp) && stamp.version != 0) {
        versions[stamp.version].is_needed = false;
        history->overwritten = stamp.version;
    }
    if (!oracle.has_lost_history && drive_read(drive, disk, snapshot, &stamp)) {
        history->restored = stamp.version;
    }
}

void oracle_opened(unsigned disk, struct stamp stamp)
{
    const struct disk_history *history = &oracle.disks[disk];

    for (uint64_t i = 1; i < oracle.version_count; i++) {
        if (versions[i].disk != disk || !versions[i].is_needed) {
            continue;
        }
        if (!history->is_rolled_back && stamp.version == 0) {
            violation("disk %u starts blank, although it has version %" PRIu64, disk, i);
        }
    }
}

static const struct vm_snapshot *recorded_snapshot(unsigned disk, uint64_t number)
{
    const struct disk *record = recorded_disk(disk);

    for (unsigned i = 0; record && i < record->snapshots.count; i++) {
        const struct vm_snapshot *snapshot = &record->snapshots.items[i];

        if (snapshot->number == number && snapshot->status == SNAPSHOT_READY) {
            return snapshot;
        }
    }
    return NULL;
}

static bool backup_is_listed(const struct made_backup *backup)
{
    const struct vm_backups *listed = &recorded_disk(backup->vm)->vm->backups;

    for (unsigned i = 0; i < listed->kept_count; i++) {
        if (listed->kept[i].time_s == backup->time_s) {
            return true;
        }
    }
    return false;
}

void oracle_history_lost(enum history_loss loss)
{
    trace("the state goes back, by %s", loss == LOSS_RECOVERY ? "a recovery" : "a rollback");
    oracle.has_lost_history = true;
    for (unsigned i = 0; i < DISK_COUNT; i++) {
        const struct vm_snapshot *wanted =
            recorded_disk(i) ? snapshot_wanted(recorded_disk(i)) : NULL;

        oracle.disks[i].repeated_snapshot = wanted ? wanted->number : 0;
        oracle.disks[i].is_doubted = true;
        oracle.disks[i].restored = 0;
        oracle.disks[i].is_rolled_back |= loss != LOSS_RECOVERY;
        if (oracle.disks[i].is_kept || (recorded_disk(i) && disk_is_deleted(recorded_disk(i)))) {
            disk_give_up(i);
        }
    }
    for (unsigned i = 0; i < oracle.snapshot_count; i++) {
        struct taken_snapshot *at = &snapshots[i];

        at->is_listed = recorded_snapshot(at->disk, at->number) != NULL;
        at->is_needed &= at->is_listed || loss == LOSS_RECOVERY ||
                         at->number != oracle.disks[at->disk].repeated_snapshot;
    }
    for (struct made_backup *at = backups; at < backups + oracle.backup_count; at++) {
        at->is_listed = backup_is_listed(at);
        at->is_needed &= at->is_listed || loss != LOSS_UNNOTICED_ROLLBACK;
    }
}

/* --- success is recorded only if the result exists --- */

/* Returns NULL if no such snapshot was ever ready. */
static const struct taken_snapshot *taken_snapshot(unsigned disk, uint64_t number)
{
    for (unsigned i = oracle.snapshot_count; i-- > 0;) {
        if (snapshots[i].disk == disk && snapshots[i].number == number) {
            return &snapshots[i];
        }
    }
    return NULL;
}

/* A backup or a snapshot that leaves the state by a command has expired, or was deleted. */
static void lists_follow(void)
{
    for (struct made_backup *at = backups; at < backups + oracle.backup_count; at++) {
        const bool was_listed = at->is_listed;

        at->is_listed = backup_is_listed(at);
        at->is_needed &= at->is_listed || !was_listed;
    }
    for (struct taken_snapshot *at = snapshots; at < snapshots + oracle.snapshot_count; at++) {
        const bool is_listed = at->is_needed && recorded_snapshot(at->disk, at->number);

        if (at->is_listed && !is_listed && !oracle.disks[at->disk].is_kept) {
            at->is_needed = false;
        }
        at->is_listed = is_listed;
    }
}

static void snapshot_check(const struct disk *disk, uint64_t number)
{
    const unsigned index = disk_number(&disk->id);
    const struct disk_state *claimed = &recorded_snapshot(index, number)->state;
    struct stamp stamp = {0}, own;

    if (!drive_read(home_of(disk), index, number, &stamp)) {
        violation("snapshot %" PRIu64 " of disk %u is ready without its files", number, index);
    } else if (!oracle.disks[index].is_doubted && stamp_judge(stamp, claimed) != REFUSAL_NONE) {
        violation("snapshot %" PRIu64 " of disk %u is ready, but would not open", number, index);
    } else if (!(oracle.disks[index].is_rolled_back && dates_were_set()) &&
               vm_has_ended(disk->vm) && number != oracle.disks[index].repeated_snapshot &&
               drive_read(home_of(disk), index, 0, &own) && own.version != stamp.version) {
        violation("snapshot %" PRIu64 " is not a copy of disk %u", number, index);
    }
    ASSERT(oracle.snapshot_count < SNAPSHOT_COUNT_MAX);
    snapshots[oracle.snapshot_count++] =
        (struct taken_snapshot){number, stamp.version, *claimed, index, true, true};
}

/* The disk and its snapshots are where the state says. */
static void place_check(const struct disk *disk, const char *when)
{
    const unsigned index = disk_number(&disk->id), drive = home_of(disk);
    struct stamp stamp = {0};

    if (oracle.disks[index].is_doubted) {
        return;
    }
    if (!oracle.disks[index].may_be_overwritten &&
        ((!drive_read(drive, index, 0, &stamp) && disk->state.sequence != 0) ||
         stamp_judge(stamp, &disk->state) != REFUSAL_NONE)) {
        violation("%s, drive %u does not have disk %u as it is recorded", when, drive, index);
    }
    for (const struct taken_snapshot *at = snapshots; at < snapshots + oracle.snapshot_count;
         at++) {
        if (at->disk == index && at->is_listed &&
            (!drive_read(drive, index, at->number, &stamp) || stamp.version != at->version)) {
            violation("%s, drive %u lacks snapshot %" PRIu64 " of disk %u", when, drive, at->number,
                      index);
        }
    }
}

static void chain_check(const struct vm *vm, const struct made_backup *made)
{
    for (unsigned i = vm->backups.kept_count; i-- > 0;) {
        char path[2 * sizeof(struct object_path)];

        (void)snprintf(path, sizeof path, "%s/%s", made->directory.text,
                       backup_name_of(vm->backups.kept[i].time_s).text);
        if (!vm->backups.kept[i].is_authenticated ||
            bucket_had_lost(path, oracle.disks[made->vm].backup_begun_ms)) {
            violation("an authenticated backup of VM %u has a bad chain", made->vm);
        }
        if (vm->backups.kept[i].is_full) {
            break;
        }
    }
}

/* The manifest names the state of each disk's latest snapshot, and a restore insists on it. */
static void backup_check(const struct vm *vm, const struct command *command)
{
    const uint64_t time_s = command->backup.time_s;
    struct made_backup *backup = &backups[oracle.backup_count++];

    ASSERT(oracle.backup_count <= BACKUP_COUNT_MAX);
    *backup =
        (struct made_backup){time_s, disk_number(&vm->id), true, true, backup_orders_directory(vm)};
    backup_exists_check(backup);
    if (command->backup.is_authenticated) {
        chain_check(vm, backup);
    }
    for (unsigned i = 0; i < command->backup.base_count; i++) {
        const struct backup_base *base = &command->backup.bases[i];
        const unsigned disk = disk_number(&base->disk);
        const struct stamp *stamp =
            backup_object(backup, backup_archive_name(time_s, &base->disk).text);
        bool opens = stamp && oracle.disks[disk].is_doubted;

        for (unsigned k = 0; stamp && k < oracle.snapshot_count; k++) {
            opens |= snapshots[k].disk == disk && snapshots[k].state.sequence == base->sequence &&
                     stamp_judge(*stamp, &snapshots[k].state) == REFUSAL_NONE;
        }
        if (!opens) {
            violation("the backup of disk %u cannot be restored", disk);
        }
    }
}

void oracle_exported(unsigned disk, uint64_t snapshot, const struct stamp *stamp)
{
    const struct taken_snapshot *taken = taken_snapshot(disk, snapshot);

    tally(TALLY_EXPORT);
    if (!stamp || !taken || stamp->version != taken->version) {
        violation("the export of disk %u is not its snapshot %" PRIu64, disk, snapshot);
    }
}

static void erasure_check(const struct disk *disk, const struct command *command)
{
    const struct node *node = registry_node_by_registration(state(), command->rests.registration);
    const unsigned drive = disk_is_local(disk) ? node_number(node->id) : POOL;
    struct stamp stamp;

    if (drive_read(drive, disk_number(&disk->id), 0, &stamp) && stamp.version != 0) {
        violation("disk %u counts as erased on drive %u", disk_number(&disk->id), drive);
    }
}

static void opening_note(const struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        struct disk_history *history = &oracle.disks[disk_number(&vm->disks[i]->id)];

        history->may_be_overwritten = false;
        history->restored = history->overwritten = 0;
    }
}

/* A backup is named after the date. If that was wrong, a new one can replace a forgotten one. */
static void namesakes_give_up(const struct vm *vm)
{
    for (struct made_backup *at = backups; at < backups + oracle.backup_count; at++) {
        if (dates_were_set() && !at->is_listed && at->vm == disk_number(&vm->id) &&
            at->time_s == vm->backups.attempt.time_s) {
            at->is_needed = false;
        }
    }
}

static void job_check(const struct command *command, const struct disk *disk)
{
    const enum command_kind kind = command->kind;

    if (kind == COMMAND_SNAPSHOT_TAKEN) {
        tally(TALLY_SNAPSHOT);
        snapshot_check(disk, command->vm.snapshot_number);
    } else if (kind == COMMAND_DISK_MOVE_ENDED) {
        tally(disk->detail[0] ? TALLY_FAILED_MOVE : TALLY_MOVE);
        place_check(disk, "after a move");
    } else if (kind == COMMAND_DISKS_MOVED_TO_POOL) {
        tally(TALLY_POOL_MOVE);
        for (unsigned i = 0; i < disk->vm->disk_count; i++) {
            place_check(disk->vm->disks[i], "after a move into the pool");
        }
    } else if (kind == COMMAND_DISK_ERASED || kind == COMMAND_SECOND_DISK_ERASED) {
        tally(TALLY_ERASURE);
        erasure_check(disk, command);
    } else if (kind == COMMAND_DISK_TIDIED) {
        tally(TALLY_COLLECTION);
    } else if (kind == COMMAND_VM_BACKUP_BEGUN) {
        oracle.disks[disk_number(&disk->id)].backup_begun_ms = now_ms();
        namesakes_give_up(disk->vm);
    } else if (kind == COMMAND_VM_BACKUP_FAILED && command->backup.damaged_s != 0) {
        tally(TALLY_DAMAGED_CHAIN);
    } else if (kind == COMMAND_VM_BACKUP_MADE) {
        tally(TALLY_BACKUP);
        backup_check(disk->vm, command);
    } else if (kind == COMMAND_VM_DELETED || kind == COMMAND_DISK_REMOVED) {
        deletion_note(disk);
    } else if (kind == COMMAND_SNAPSHOT_RESTORED) {
        oracle.disks[disk_number(&disk->id)].may_be_overwritten = true;
        oracle.disks[disk_number(&disk->id)].restored = 0;
    } else if (kind == COMMAND_DISK_ACCEPTED) {
        oracle.disks[disk_number(&disk->id)].restored = 0;
    } else if (kind == COMMAND_DISKS_OPENED) {
        opening_note(disk->vm);
    }
}

void oracle_committed(const struct command *command)
{
    /* Other commands have something else in this place, which is no disk's id. */
    const struct disk *disk = registry_disk(state(), &command->vm.disk_id);

    if (!disk) {
        disk = registry_disk(state(), &command->vm.vm);
    }
    if (disk) {
        trace("%s of disk %u: drive %u, generation %" PRIu64 ", writer %" PRIu64
              ", version %" PRIu64 " %s",
              command_kind_name(command->kind), disk_number(&disk->id), home_of(disk),
              disk_generation(disk), disk->state.writer, version_of(&disk->state), disk->detail);
        job_check(command, disk);
    } else {
        trace("%s", command_kind_name(command->kind));
    }
    lists_follow();
}

/* --- what is listed is true --- */

static bool is_own_files(const struct found_files *files)
{
    return files->snapshot == 0 && files->stamp.writer != 0;
}

void oracle_listed(const Tccp__DiskCopiesReply *reply, bool is_final)
{
    int surplus[DISK_COUNT][COPY_AREA_SET_ASIDE + 1] = {{0}};
    size_t count = 0;
    const struct found_files *found = is_final ? drives_search(&count) : NULL;

    tally(TALLY_LISTING);
    for (size_t i = 0; is_final && i < reply->n_copies; i++) {
        struct stored_copy copy;

        if (stored_copy_decode(reply->copies[i]->stored, &copy)) {
            surplus[disk_number(&copy.disk)][copy.area]++;
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (is_own_files(&found[i]) && recorded_disk(found[i].disk) &&
            --surplus[found[i].disk][found[i].area] < 0) {
            violation("a copy of disk %u on drive %u is not listed", found[i].disk, found[i].drive);
        }
    }
}

void oracle_rescued(unsigned disk, struct stamp stamp)
{
    tally(TALLY_RESCUE);
    if (stamp.version >= oracle.version_count ||
        (stamp.version != 0 && versions[stamp.version].disk != disk)) {
        violation("a rescue of disk %u reads something else", disk);
    }
}

/* --- every job ends --- */

static const char *unfinished_job_of(const struct disk *disk)
{
    const struct vm *vm = disk->vm;

    if (disk->destination != 0) {
        return "a move";
    }
    if (disk->is_to_erase || disk->leftover_count > 0) {
        return "an erasure";
    }
    if (!vm || vm->state == VM_DELETED) {
        return NULL;
    }
    if (vm->state == VM_LAUNCHING || vm->state == VM_RESUMING || vm->stop_requested) {
        return "a start or a stop";
    }
    if (snapshot_wanted(disk)) {
        return "a snapshot";
    }
    if (snapshots_are_untidy(disk)) {
        return "a garbage collection";
    }
    if (vm->backups.attempt.time_s != 0 ||
        (vm->backups.expired_count > 0 && !vm->backups.removal_has_failed)) {
        return "a backup";
    }
    return NULL;
}

const char *oracle_unfinished_job(void)
{
    static char text[64];

    for (unsigned i = 0; i < DISK_COUNT; i++) {
        const char *job = recorded_disk(i) ? unfinished_job_of(recorded_disk(i)) : NULL;

        if (job) {
            (void)snprintf(text, sizeof text, "%s of disk %u", job, i);
            return text;
        }
    }
    return threads_oldest_ms() > 1000 ? "a thread's work" : NULL;
}

/* A move into the pool leaves the local files for the owner to discard, and an abandoned one leaves
 * its copy in the pool. There, a slow node can also finish a snapshot after another node has
 * collected the garbage, and then it stays until the next collection. */
static bool is_garbage(const struct found_files *files)
{
    const struct disk *disk = recorded_disk(files->disk);

    /* A stale copy is set aside if a failed restore has left nothing to list, or if a stalled
     * thread has written its file `keys` only after the move. */
    if (files->area == COPY_AREA_SET_ASIDE && files->drive != POOL &&
        (oracle.disks[files->disk].was_restored || scheduler_has_stalled())) {
        return false;
    }
    if (files->area == COPY_AREA_DELETED || (files->drive == POOL) != !disk_is_local(disk)) {
        return false;
    }
    /* The snapshots of a detached disk are collected when it is attached again. */
    return files->area == COPY_AREA_SET_ASIDE || disk_is_deleted(disk) ||
           files->drive != home_of(disk) ||
           (disk->vm && files->drive != POOL && files->snapshot != 0 &&
            !recorded_snapshot(files->disk, files->snapshot));
}

void oracle_check_rest(void)
{
    size_t count;
    const struct found_files *found = drives_search(&count);

    for (size_t i = 0; i < count; i++) {
        if (found[i].area == COPY_AREA_SET_ASIDE && found[i].snapshot == 0) {
            tally(TALLY_SET_ASIDE);
        }
        if (!oracle.has_lost_history && found[i].stamp.version != 0 && is_garbage(&found[i])) {
            violation("drive %u keeps version %" PRIu64 " of disk %u for nothing", found[i].drive,
                      found[i].stamp.version, found[i].disk);
        }
    }
    for (unsigned i = 0; i < DISK_COUNT; i++) {
        if (recorded_disk(i) && !disk_is_deleted(recorded_disk(i))) {
            place_check(recorded_disk(i), "in the end");
        }
    }
}

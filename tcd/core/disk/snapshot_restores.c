#include "tcd/core/disk/snapshot_restores.h"

#include "tcd/core/audit.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/thin_backups.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/vm/vms.h"

/* No memory fits the disk that is to come: no copy goes on, wherever one may turn up. */
static void remember(struct registry *registry, struct disk *disk, struct disk_state state,
                     const char *detail)
{
    const uint64_t former_sequence = disk->state.sequence;

    disk->state = state;
    vm_backups_end_chain(disk->vm);
    disk->found = (struct disk_state){0};
    disk->vm->missed_generation = 0;
    vm_explain(disk->vm, detail);
    vm_decide_stopped(registry, disk->vm);
    disk_offer_spare(disk->vm);
    disk_audit_id(registry, disk);
    disk_audit_state(registry, &disk->state);
    audit_number(registry, "former-sequence", former_sequence);
}

static enum refusal_code check_restore(struct registry *registry, struct disk *disk)
{
    const struct vm_snapshot *snapshot =
        snapshot_by_name(disk, registry->command->vm.snapshot.text);

    if (!snapshot) {
        return snapshot_refuse_unnamed(registry);
    }
    if (snapshot->is_thin) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, THIN_SNAPSHOT_REFUSAL);
    }
    if (snapshot->status != SNAPSHOT_READY) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "the snapshot %s",
                            snapshot->status == SNAPSHOT_WANTED ? "is not taken yet"
                                                                : "has failed");
    }
    /* That one is meant to keep what this would overwrite. */
    return snapshot_wanted(disk) ? snapshot_refuse_meanwhile(registry, disk) : REFUSAL_NONE;
}

enum refusal_code snapshot_restore(struct registry *registry, const struct command *command)
{
    struct disk_group group;

    TRY_VERDICT(disk_group_check(registry, command, check_restore, &group));
    for (unsigned i = 0; i < group.count; i++) {
        restore_schedule(registry, group.disks[i],
                         snapshot_by_name(group.disks[i], command->vm.snapshot.text));
    }
    return REFUSAL_NONE;
}

void restore_schedule(struct registry *registry, struct disk *disk,
                      const struct vm_snapshot *snapshot)
{
    ASSERT(snapshot);
    if (disk->snapshots.restore == 0) {
        disk->snapshots.before_restore = disk->state;
    }
    disk->snapshots.restore = snapshot->number;
    remember(registry, disk, snapshot->state, "its disk becomes a snapshot's at its next start");
    audit_text(registry, "snapshot", snapshot->name.text);
    audit_number(registry, "number", snapshot->number);
    digest_touch_vm(registry, disk->vm);
}

void restore_supersede(struct registry *registry, struct disk *disk, struct disk_state state)
{
    struct vm_snapshots *all = &disk->snapshots;
    /* The backup then has the present vTPM, which helps if the replaced files are damaged. */
    const bool is_same = disk->state.closed && digest_equal(&disk->state.chain, &state.chain);
    const bool moves_tpm = !disk->is_data && disk->vm->guest.traits.vtpm && !is_same;

    all->tpm_snapshot = moves_tpm ? all->restore : 0;
    all->tpm_sequence = moves_tpm ? state.sequence : 0;
    all->unconfirmed_below = 0;
    restore_end(disk);
    remember(registry, disk, state, "a backup was restored into its disks");
}

void restore_begin(const struct registry *registry, struct disk *disk)
{
    if (disk->snapshots.restore != 0 && registry_level(registry) >= LEVEL_BEGUN_RESTORES) {
        disk->snapshots.begun_restore = disk->snapshots.restore;
    }
}

void restore_end(struct disk *disk)
{
    disk->snapshots.restore = disk->snapshots.begun_restore = 0;
    disk->snapshots.before_restore = (struct disk_state){0};
}

/* A start may have replaced the files, or not. Only an opening after `writer` shows what they are.
 */
static void restore_drop(const struct registry *registry, struct disk *disk, uint64_t writer)
{
    const uint64_t needed = disk->snapshots.begun_restore != 0 ? disk->snapshots.restore : 0;

    restore_end(disk);
    disk->snapshots.begun_restore = needed;
    if (registry_level(registry) >= LEVEL_VM_BACKUPS) {
        disk->snapshots.unconfirmed_below = writer + 1;
    }
}

static enum refusal_code check_cancellation(struct registry *registry, struct disk *disk)
{
    return disk->snapshots.restore != 0
               ? REFUSAL_NONE
               : state_refuse(registry, REFUSAL_WRONG_STATE, "no snapshot is to be restored");
}

/* Else a snapshot whose files are gone would keep the VM from a disk that is whole. */
enum refusal_code restore_cancel(struct registry *registry, const struct command *command)
{
    struct disk_group group;

    TRY_VERDICT(disk_group_check(registry, command, check_cancellation, &group));
    for (unsigned i = 0; i < group.count; i++) {
        struct disk *disk = group.disks[i];
        const struct disk_state former = disk->snapshots.before_restore;

        restore_drop(registry, disk, former.writer);
        remember(registry, disk, former, "the restore of a snapshot was cancelled");
        digest_touch_vm(registry, disk->vm);
    }
    return REFUSAL_NONE;
}

/* Either may have been carried out long ago. A disk that is not the snapshot's is then refused, and
 * its owner decides. */
void snapshots_doubt(struct registry *registry, struct disk *disk)
{
    snapshot_give_up_in_doubt(registry, disk, "the coordinator was recovered");
    if (disk->snapshots.restore != 0) {
        disk->state.closed = disk->state.writer != 0;
        restore_drop(registry, disk, disk->state.writer);
    }
}

bool restore_is_consistent(const struct disk *disk)
{
    const struct vm_snapshot *snapshot = snapshot_to_restore(disk);
    const struct disk_state *former = &disk->snapshots.before_restore;

    if (!disk_state_is_possible(former) || former->writer > disk_generation(disk)) {
        return false;
    }
    if (disk->snapshots.restore == 0) {
        return former->writer == 0 && !former->closed;
    }
    return snapshot && snapshot->status == SNAPSHOT_READY && !snapshot->is_thin &&
           !snapshot_wanted(disk) &&
           (!disk->vm ||
            ((vm_has_ended(disk->vm) || disk->vm->disk.is_opening) && !disk->vm->peer_complete));
}

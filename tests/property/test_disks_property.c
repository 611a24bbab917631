/*
 * Every state of a VM whose disk lasts, times every command: from owners, operators and nodes that
 * say whatever they like, across recoveries. After each, what is remembered has gone back by
 * nothing but an owner's word, and the state is one that can be restored. Nodes do at once whatever
 * is pending for their files, and the disk and its ready snapshots stay where the VM is. At the end
 * of a run the VM is started once more, deleted and erased. In half of the runs the disk that is
 * watched is a second one, which goes from one VM to another, and has come with a launch or was
 * added. Run one seed alone with `test_disks_property SEED`.
 */
#include "lib/perimeter/era.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/disk/disk_erasure.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/vm/pending.h"
#include "tests/property/repetitions.h"
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

#include <stdio.h>
#include <string.h>

enum { SEED_COUNT = 80, LONG_SEED_COUNT = 4000, COMMAND_COUNT = 250, NODES = 3, DATA = 1 };
enum { LOCAL_NODE = NODES - 1 }; /* the others share a folder */

enum { SHARED = NODES, FILES_MAX = 64 };

/* What lies on a node, or in the shared folder. */
struct folder {
    unsigned disk; /* the grant under which it was written last, from 1; 0: there is none */
    unsigned count;
    uint64_t snapshots[FILES_MAX];
};

struct run {
    struct fixture fixture;
    uint64_t random;
    unsigned vm;     /* that the commands are about; the disk is attached to no other */
    bool is_second;  /* the disk that is watched */
    bool has_opened; /* since its last start, as far as the state can know */
    uint64_t writers[COMMAND_COUNT + 8];
    unsigned writer_count;
    struct folder folders[SHARED + 1];
    unsigned grants, newest; /* how many there were; the `disk` that has all writes */
    uint64_t last_number;    /* that a snapshot had */
    bool was_recovered;
};

static unsigned accepted[2][COMMAND_KIND_COUNT]; /* by is_second */

static uint32_t draw(struct run *run, uint32_t bound)
{
    run->random ^= run->random << 13;
    run->random ^= run->random >> 7;
    run->random ^= run->random << 17;
    return (uint32_t)((run->random >> 16) % bound);
}

static const struct vm *vm_of(const struct run *run)
{
    return fixture_vm(&run->fixture, run->vm);
}

static const struct disk *disk_of(const struct run *run)
{
    return run->is_second ? fixture_second_disk(&run->fixture, DATA) : &vm_of(run)->disk;
}

static unsigned number_of(const struct run *run, uint64_t node_id)
{
    unsigned node = 0;

    while (node < NODES - 1 && fixture_node(&run->fixture, node)->id != node_id) {
        node++;
    }
    return node;
}

/* --- what is said --- */

/* Near the remembered one. */
static struct disk_state any_state(struct run *run, bool is_mostly_closed)
{
    const struct disk_state *known = &disk_of(run)->state;
    const uint64_t writers[] = {known->writer + 1, known->writer / 2,
                                disk_generation(disk_of(run))};
    const uint64_t sequence = known->sequence + (draw(run, 2) == 0 ? 0 : draw(run, 3));
    struct disk_state state = fixture_disk_state(
        draw(run, 5) == 0 ? writers[draw(run, ARRAY_SIZE(writers))] : known->writer,
        draw(run, 6) == 0 ? sequence / 2 : sequence, is_mostly_closed == (draw(run, 8) != 0));

    if (state.sequence == known->sequence) {
        state.chain = known->chain;
    }
    state.chain.bytes[0] ^= draw(run, 12) == 0;
    return state;
}

static const enum command_kind kinds[] = {
    COMMAND_NODE_REGISTERED,    COMMAND_NODE_REGISTERED,    COMMAND_LEASE_EXPIRED,
    COMMAND_NODE_QUARANTINED,   COMMAND_RECOVERED,          COMMAND_RESTART_AUTHORIZED,
    COMMAND_DISKS_OPENED,       COMMAND_GRANT_ISSUED,       COMMAND_LAUNCHED,
    COMMAND_DISKS_NOTED,        COMMAND_DISKS_NOTED,        COMMAND_VM_STOP_REQUESTED,
    COMMAND_VM_STOPPED,         COMMAND_VM_STOPPED,         COMMAND_VM_FENCED,
    COMMAND_VM_READOPTED,       COMMAND_GRANT_WITHDRAWN,    COMMAND_VM_LOCATED,
    COMMAND_COPY_DESTROYED,     COMMAND_MIGRATION_REPORTED, COMMAND_MIGRATION_AUTHORIZED,
    COMMAND_MIGRATION_DONE,     COMMAND_MIGRATION_ABORTED,  COMMAND_RESUMED,
    COMMAND_OWNERSHIP_REVERTED, COMMAND_DISK_ACCEPTED,      COMMAND_DISK_RESIZED,
    COMMAND_DISK_ERASED,        COMMAND_SNAPSHOT_REQUESTED, COMMAND_SNAPSHOT_REQUESTED,
    COMMAND_SNAPSHOT_ASSIGNED,  COMMAND_SNAPSHOT_TAKEN,     COMMAND_SNAPSHOT_FAILED,
    COMMAND_SNAPSHOT_DELETED,   COMMAND_SNAPSHOT_RESTORED,  COMMAND_RESTORE_CANCELLED,
    COMMAND_DISK_TIDIED,        COMMAND_DISK_ATTACHED,      COMMAND_ATTACH_FAILED,
    COMMAND_DISK_DETACHED,      COMMAND_SECOND_DISK_ERASED, COMMAND_SNAPSHOTS_REQUESTED,
};

/* Mostly one that may bring the VM further. */
static enum command_kind any_kind(struct run *run)
{
    static const enum command_kind next[VM_STATE_COUNT][4] = {
        [VM_LAUNCHING] = {COMMAND_DISKS_OPENED, COMMAND_GRANT_ISSUED, COMMAND_LAUNCHED,
                          COMMAND_VM_READOPTED},
        [VM_RUNNING] = {COMMAND_MIGRATION_AUTHORIZED, COMMAND_MIGRATION_AUTHORIZED,
                        COMMAND_COPY_DESTROYED, COMMAND_DISKS_NOTED},
        [VM_MIGRATING] = {COMMAND_MIGRATION_REPORTED, COMMAND_MIGRATION_REPORTED,
                          COMMAND_MIGRATION_REPORTED, COMMAND_MIGRATION_DONE},
        [VM_PAUSED] = {COMMAND_NODE_REGISTERED, COMMAND_VM_READOPTED, COMMAND_VM_READOPTED,
                       COMMAND_VM_STOPPED},
        [VM_RESUMING] = {COMMAND_GRANT_ISSUED, COMMAND_RESUMED, COMMAND_VM_STOPPED,
                         COMMAND_VM_READOPTED},
        [VM_STOPPED] = {COMMAND_RESTART_AUTHORIZED, COMMAND_RESTART_AUTHORIZED,
                        COMMAND_COPY_DESTROYED, COMMAND_NODE_REGISTERED},
        [VM_LOST] = {COMMAND_OWNERSHIP_REVERTED, COMMAND_DISK_ACCEPTED, COMMAND_RESTART_AUTHORIZED,
                     COMMAND_COPY_DESTROYED},
    };
    const enum command_kind kind = kinds[draw(run, ARRAY_SIZE(kinds))];
    const struct vm *vm = vm_of(run);
    const struct disk *disk = disk_of(run);
    const struct node *owner = registry_node(run->fixture.registry, vm->owner.node);

    if (draw(run, 3) == 0 && (kind != COMMAND_RECOVERED || draw(run, 4) == 0)) {
        return kind;
    }
    if (vm_has_ended(vm) && !owner->registration.live && draw(run, 4) != 0) {
        return snapshot_wanted(disk) ? COMMAND_SNAPSHOT_ASSIGNED : COMMAND_SNAPSHOT_REQUESTED;
    }
    if (snapshot_wanted(disk) && draw(run, 3) == 0) {
        return draw(run, 4) == 0 ? COMMAND_SNAPSHOT_FAILED : COMMAND_SNAPSHOT_TAKEN;
    }
    if (vm_has_ended(vm) && disk->snapshots.count > 0 && draw(run, 6) == 0) {
        return disk->snapshots.restore == 0 ? COMMAND_SNAPSHOT_RESTORED : COMMAND_RESTORE_CANCELLED;
    }
    if (snapshots_are_untidy(disk) && draw(run, 10) == 0) {
        return COMMAND_DISK_TIDIED;
    }
    if (run->is_second && draw(run, 3) == 0) {
        if (disk->leftover_count > 0 && draw(run, 2) == 0) {
            return COMMAND_SECOND_DISK_ERASED;
        }
        if (!disk->vm || vm->state == VM_STOPPED) {
            return disk->vm ? COMMAND_DISK_DETACHED : COMMAND_DISK_ATTACHED;
        }
        if (disk_is_being_attached(disk)) {
            return draw(run, 4) == 0 ? COMMAND_ATTACH_FAILED : COMMAND_DISKS_OPENED;
        }
    }
    if (vm->disk.leftover_count > 0 && draw(run, 6) == 0) {
        return COMMAND_DISK_ERASED;
    }
    if (!owner->registration.live && draw(run, 2) == 0) {
        return draw(run, 3) == 0 ? COMMAND_VM_FENCED : COMMAND_NODE_REGISTERED;
    }
    if (vm->state == VM_RUNNING && vm->granted_generation != vm->generation) {
        return COMMAND_GRANT_ISSUED;
    }
    if (owner->standing != NODE_GOOD && vm->state == VM_RUNNING) {
        return COMMAND_GRANT_WITHDRAWN;
    }
    if (vm->peer_complete && draw(run, 2) == 0) {
        return vm->state == VM_LOST ? COMMAND_OWNERSHIP_REVERTED : COMMAND_VM_STOPPED;
    }
    return recovery_doubts(run->fixture.registry, vm) ? COMMAND_VM_LOCATED
                                                      : next[vm->state][draw(run, 4)];
}

/* What was said of the first disk is said of the second, and the truth of the first. */
static void say_of_second(const struct run *run, struct disk_state *first,
                          struct second_disk_states *seconds)
{
    *seconds = fixture_second_states(vm_of(run), false);
    seconds->at[0].state = *first;
    *first = vm_of(run)->disk.state;
    first->closed = true;
}

static void turn_to_second(const struct run *run, struct command *command)
{
    const struct disk *first = &vm_of(run)->disk;
    const bool is_start = command->kind == COMMAND_DISKS_OPENED && first->is_opening;

    if (is_start || command->kind == COMMAND_VM_STOPPED) {
        say_of_second(run, &command->vm.disk, &command->vm.seconds);
    }
    if (command->kind == COMMAND_DISK_ACCEPTED && first->spare != 0) {
        command->vm.found = first->found;
    } else if (!is_start) {
        command->vm.disk_id = disk_of(run)->id;
    }
}

static struct command any_of_vm(struct run *run, enum command_kind kind, unsigned node)
{
    static const uint64_t actors[] = {FIXTURE_ALICE, FIXTURE_ALICE, FIXTURE_BOB, FIXTURE_OPERATOR};
    const struct vm *vm = vm_of(run);
    struct command command;

    if (kind == COMMAND_COPY_DESTROYED) {
        node = number_of(run, vm->peer.node);
    } else if (kind == COMMAND_DISK_ERASED || kind == COMMAND_SECOND_DISK_ERASED ||
               kind == COMMAND_SNAPSHOT_ASSIGNED) {
        node = draw(run, NODES);
    }
    command = fixture_disk_command(&run->fixture, kind, run->vm, node, DATA);
    command.actor = command.vm.disk_id = (struct digest){{0}};
    command.vm.snapshot = (struct core_name){{(char)('a' + draw(run, 2))}};
    command.vm.snapshot_number = snapshots_bound(disk_of(run)) - (draw(run, 6) == 0);
    if (command_kind_roles(kind) != 0 && draw(run, 5) != 0) {
        command.actor = fixture_key_id(actors[draw(run, ARRAY_SIZE(actors))]);
    }
    command.vm.cause = (enum stop_cause)draw(run, STOP_FAILED + 1);
    command.vm.measurement = fixture_digest("measurement", run->vm);
    command.vm.disk = any_state(run, kind != COMMAND_DISKS_OPENED);
    command.vm.found = kind == COMMAND_DISK_ACCEPTED && draw(run, 4) != 0 ? disk_of(run)->found
                                                                          : any_state(run, true);
    command.vm.disk_size = disk_of(run)->size + draw(run, 4) * 512 - 512;
    command.vm.node = draw(run, 3) == 0 ? 0 : fixture_node(&run->fixture, node)->id;
    if (run->is_second) {
        turn_to_second(run, &command);
    }
    return command;
}

static struct command any_command(struct run *run, struct disk_note *note)
{
    struct fixture *fixture = &run->fixture;
    const enum command_kind kind = any_kind(run);
    const unsigned node =
        draw(run, 4) == 0 ? draw(run, NODES) : number_of(run, vm_of(run)->owner.node);
    struct command command = fixture_node_command(fixture, kind, node);

    switch ((int)kind) {
    case COMMAND_NODE_REGISTERED:
        return fixture_registration(fixture, draw(run, 2) == 0 ? node : draw(run, NODES));
    case COMMAND_LEASE_EXPIRED:
    case COMMAND_NODE_QUARANTINED:
        return command;
    case COMMAND_RECOVERED:
        return fixture_recovery(fixture);
    case COMMAND_DISKS_NOTED:
        *note =
            (struct disk_note){disk_of(run)->id, command.rests.registration, any_state(run, false)};
        command.disks_noted.count = 1;
        command.disks_noted.items = note;
        return command;
    case COMMAND_MIGRATION_AUTHORIZED:
        return fixture_migration(fixture, run->vm, draw(run, 4) == 0 ? LOCAL_NODE : node == 0);
    case COMMAND_MIGRATION_REPORTED:
    case COMMAND_MIGRATION_DONE:
    case COMMAND_MIGRATION_ABORTED:
        command = fixture_migration_command(
            fixture, kind, run->vm,
            vm_of(run)->reported[SIDE_SOURCE] ? SIDE_DESTINATION : draw(run, SIDE_COUNT));
        command.migration.disk = any_state(run, true);
        if (run->is_second) {
            say_of_second(run, &command.migration.disk, &command.migration.seconds);
        }
        return command;
    default:
        return any_of_vm(run, kind, node);
    }
}

/* --- files --- */

static struct folder *folder_of(struct run *run, uint64_t node_id)
{
    return &run->folders[disk_is_local(disk_of(run)) ? number_of(run, node_id) : SHARED];
}

static size_t pending_of(const struct run *run, struct pending pending[PENDING_COUNT_MAX])
{
    return disk_of(run)->vm ? pending_of_vm(run->fixture.registry, vm_of(run), pending)
                            : pending_of_detached(run->fixture.registry, disk_of(run), pending);
}

static bool folder_has(const struct folder *folder, uint64_t number)
{
    for (unsigned i = 0; i < folder->count; i++) {
        if (folder->snapshots[i] == number) {
            return true;
        }
    }
    return false;
}

/* Without those below the bound that are not ready. */
static struct folder folder_tidied(const struct folder *folder, const struct disk *disk,
                                   uint64_t bound)
{
    const struct disk_order order = disk_order_of(disk);
    struct folder tidied = {.disk = folder->disk};

    for (unsigned i = 0; i < folder->count; i++) {
        if (folder->snapshots[i] >= bound ||
            disk_order_has_snapshot(&order, folder->snapshots[i])) {
            tidied.snapshots[tidied.count++] = folder->snapshots[i];
        }
    }
    return tidied;
}

static void do_pending(struct run *run)
{
    const struct disk *disk = disk_of(run);
    struct pending pending[PENDING_COUNT_MAX];
    const size_t count = pending_of(run, pending);

    for (size_t i = 0; i < count; i++) {
        struct folder *folder = folder_of(run, pending[i].node->id);

        if (pending[i].disk != disk) {
            continue;
        }
        if (pending[i].kind == PENDING_ERASE) {
            *folder = (struct folder){0};
        } else if (pending[i].kind == PENDING_TIDY) {
            *folder = folder_tidied(folder, disk, snapshots_bound(disk));
        } else if (pending[i].kind == PENDING_SNAPSHOT &&
                   !folder_has(folder, snapshot_wanted(disk)->number)) {
            assert_true(folder->count < FILES_MAX &&
                        snapshot_wanted(disk)->number > run->last_number);
            run->last_number = folder->snapshots[folder->count++] = snapshot_wanted(disk)->number;
        }
    }
}

/* What has happened to the files where that command is true, or happens after it. */
static void follow_files(struct run *run, const struct command *command, const struct disk *before)
{
    const struct disk *disk = disk_of(run);
    const struct vm *vm = disk->vm;
    struct folder *own = folder_of(run, disk->node);

    run->was_recovered |= command->kind == COMMAND_RECOVERED;
    if (!vm) {
        return;
    }
    if (command->kind == COMMAND_GRANT_ISSUED ||
        (command->kind == COMMAND_DISKS_OPENED && vm->state == VM_RUNNING)) {
        own->disk = run->newest = ++run->grants + 1;
    } else if (!disk_is_local(disk)) {
        return;
    } else if (command->kind == COMMAND_MIGRATION_AUTHORIZED) {
        folder_of(run, vm->peer.node)->disk = 1;
    } else if (command->kind == COMMAND_MIGRATION_REPORTED &&
               command->migration.side == SIDE_SOURCE) {
        *folder_of(run, vm->peer.node) = folder_tidied(own, disk, UINT64_MAX);
    } else if (command->kind == COMMAND_VM_LOCATED) {
        *own = *folder_of(run, before->node);
    } else if (command->kind == COMMAND_DISK_ACCEPTED) {
        assert_true(own->disk > 0);
        run->newest = own->disk;
    }
}

static uint64_t taken_by(const struct disk *disk, const struct node *node)
{
    const struct disk_leftover *leftover = leftover_on(disk, node->id);

    return node->id == disk->node ? disk_footprint(disk) : leftover ? leftover->size : 0;
}

static void check_counts(const struct run *run)
{
    const struct disk *disks[3] = {&fixture_vm(&run->fixture, 1)->disk};
    const unsigned count = run->is_second ? 3 : 1;
    uint64_t used = 0;

    if (run->is_second) {
        disks[1] = &fixture_vm(&run->fixture, 2)->disk;
        disks[2] = disk_of(run);
    }
    for (unsigned i = 0; i < NODES; i++) {
        const struct node *node = fixture_node(&run->fixture, i);
        uint64_t taken = 0;

        for (unsigned k = 0; k < count; k++) {
            taken += taken_by(disks[k], node);
        }
        assert_int_equal(node->disk_taken, taken);
        assert_true(run->folders[i].disk == 0 || taken_by(disk_of(run), node) > 0 ||
                    run->was_recovered);
    }
    for (unsigned k = 0; k < count; k++) {
        used += disk_footprint(disks[k]);
    }
    assert_int_equal(
        registry_account(run->fixture.registry, &vm_of(run)->customer).used[BOUND_DISK], used);
}

static void check_files(struct run *run)
{
    const struct disk *disk = disk_of(run);
    const struct disk_order order = disk_order_of(disk);
    const struct folder *own = folder_of(run, disk->node);

    assert_true(!disk->vm || !disk_is_local(disk) || disk->node == disk->vm->owner.node);
    assert_int_equal(own->disk, run->newest);
    for (unsigned i = 0; i < order.snapshot_count; i++) {
        assert_true(folder_has(own, order.snapshots[i]));
    }
    if (disk->snapshots.tidy_below >= disk->snapshots.untidy_below && !run->was_recovered) {
        assert_int_equal(folder_tidied(own, disk, snapshots_bound(disk)).count, own->count);
    }
}

/* --- what holds --- */

static bool is_owners_word(enum command_kind kind)
{
    return kind == COMMAND_DISK_ACCEPTED || kind == COMMAND_SNAPSHOT_RESTORED ||
           kind == COMMAND_RESTORE_CANCELLED;
}

static void check_memory(const struct run *run, const struct command *command,
                         const struct disk *before)
{
    const struct disk_state *was = &before->state, *is = &disk_of(run)->state;
    const bool is_lost_writer = is->writer > was->writer &&
                                era_of(is->writer) < registry_perimeter(run->fixture.registry)->era;

    if (is_owners_word(command->kind) || command->kind == COMMAND_SNAPSHOT_REQUESTED ||
        command->kind == COMMAND_SNAPSHOTS_REQUESTED || command->kind == COMMAND_SNAPSHOT_DELETED ||
        command->kind == COMMAND_DISK_ATTACHED || command->kind == COMMAND_DISK_DETACHED) {
        assert_true(vm_is_owned_by(vm_of(run), &command->actor));
    }
    if (command->kind == COMMAND_SNAPSHOT_RESTORED) {
        const struct vm_snapshot *snapshot =
            snapshot_by_name(disk_of(run), command->vm.snapshot.text);

        assert_true(is->sequence == snapshot->state.sequence &&
                    is->closed == snapshot->state.closed &&
                    digest_equal(&is->chain, &snapshot->state.chain));
        assert_int_equal(disk_order_of(disk_of(run)).restore, snapshot->number);
    }
    if (is_owners_word(command->kind)) {
        return;
    }
    assert_true(is->writer >= was->writer);
    if (!is_lost_writer && !digest_equal(&is->chain, &was->chain)) {
        assert_true(is->sequence > was->sequence && !was->closed);
    }
    assert_true(is_lost_writer || is->sequence >= was->sequence);
}

/* Each taking has a writer of its own, above all before. */
static void check_writer(struct run *run)
{
    const uint64_t writer = disk_of(run)->state.writer;

    for (unsigned i = 0; i < run->writer_count; i++) {
        assert_true(writer > run->writers[i]);
    }
    run->writers[run->writer_count++] = writer;
}

static void check_accepted(struct run *run, enum command_kind kind, const struct vm *before)
{
    const struct vm *vm = vm_of(run);

    accepted[run->is_second][kind]++;
    if (!disk_of(run)->vm) {
        return;
    }
    if (kind == COMMAND_DISKS_OPENED || kind == COMMAND_MIGRATION_DONE ||
        kind == COMMAND_OWNERSHIP_REVERTED) {
        check_writer(run);
    }
    if (kind == COMMAND_OWNERSHIP_REVERTED) {
        assert_true(before->granted_generation <= before->generation - 2);
    }
    if (kind == COMMAND_RESTART_AUTHORIZED || kind == COMMAND_SNAPSHOT_RESTORED) {
        run->has_opened = false;
    } else if (kind == COMMAND_DISKS_OPENED ||
               (kind == COMMAND_VM_LOCATED && vm->state == VM_RESUMING)) {
        run->has_opened = true;
    } else if (kind == COMMAND_GRANT_ISSUED) {
        assert_true((run->has_opened || run->is_second) && !vm->peer_complete);
        assert_true(!disk_of(run)->state.closed || disk_is_being_attached(disk_of(run)));
    }
}

static void check_record(const struct run *run)
{
    const struct registry *registry = run->fixture.registry;
    const struct disk *disk = disk_of(run);
    const struct vm *vm = vm_of(run);

    assert_int_equal(disk_waits_for(registry, vm, false).text[0] != '\0', vm_has_ended(vm));
    assert_null(disk_eraser(registry, disk));
    assert_true(disk_is_consistent(registry, disk, vm->owner.node));
    assert_true(leftovers_are_consistent(registry, disk, vm->peer.node));
    assert_true(disk->snapshots.last_number == 0 || snapshots_are_consistent(registry, disk));
}

static void step(struct run *run)
{
    struct disk_note note;
    const struct command command = any_command(run, &note);
    const struct vm before = *vm_of(run);
    const uint64_t size = disk_of(run)->size;
    struct disk disk;

    memcpy(&disk, disk_of(run), sizeof disk);
    if (fixture_do(&run->fixture, &command) != REFUSAL_NONE) {
        assert_memory_equal(&disk, disk_of(run), sizeof disk);
        return;
    }
    assert_true(disk_of(run)->size >= size);
    /* It leaves no VM that may still write it. */
    assert_true(!disk.vm || disk_of(run)->vm || before.state == VM_STOPPED ||
                (disk.is_opening && !before.disk.is_opening));
    check_memory(run, &command, &disk);
    check_accepted(run, command.kind, &before);
    follow_files(run, &command, &disk);
    do_pending(run);
    check_files(run);
    check_counts(run);
    check_record(run);
    if (draw(run, 16) == 0) {
        fixture_restore(&run->fixture);
    }
    if (!disk_of(run)->vm && draw(run, 4) == 0) {
        run->vm = 1 + draw(run, 2);
    }
}

/* Of the VM's first disk, and of the second, which has outlived it. */
static void erase_all(struct run *run)
{
    struct fixture *fixture = &run->fixture;
    struct pending pending[PENDING_COUNT_MAX];

    if (run->is_second) {
        fixture_must(fixture,
                     fixture_disk_command(fixture, COMMAND_DISK_REMOVED, run->vm, 0, DATA));
    }
    fixture_restore(fixture);
    do_pending(run);
    while (pending_of_vm(fixture->registry, vm_of(run), pending) > 0) {
        assert_false(registry_vm_is_purgeable(fixture->registry, vm_of(run), UINT64_MAX));
        fixture_must(fixture, fixture_vm_command_at(fixture, COMMAND_DISK_ERASED, run->vm,
                                                    number_of(run, pending[0].node->id)));
    }
    while (pending_of(run, pending) > 0) {
        fixture_must(fixture, fixture_disk_command(fixture, COMMAND_SECOND_DISK_ERASED, run->vm,
                                                   number_of(run, pending[0].node->id), DATA));
    }
    for (unsigned place = 0; place <= SHARED && !run->was_recovered; place++) {
        assert_true(run->folders[place].disk == 0 && run->folders[place].count == 0);
    }
    assert_true(registry_vm_is_purgeable(fixture->registry, vm_of(run), UINT64_MAX));
    assert_false(disk_awaits_erasure(fixture->registry, disk_of(run)));
}

/* From wherever it has come to, once all nodes are back without it. */
static void start_delete_and_erase(struct run *run)
{
    struct fixture *fixture = &run->fixture;
    struct command start;

    for (unsigned node = 0; node < NODES; node++) {
        fixture_register(fixture, node);
    }
    if (recovery_doubts(fixture->registry, vm_of(run))) {
        fixture_must(fixture, fixture_vm_command(fixture, COMMAND_VM_LOCATED, run->vm));
    }
    if (!vm_has_ended(vm_of(run))) {
        struct command lost = fixture_vm_command(fixture, COMMAND_VM_STOPPED, run->vm);

        lost.vm.cause = STOP_LOST;
        fixture_must(fixture, lost);
    }
    if (vm_of(run)->peer.node != 0) {
        fixture_must(fixture, fixture_vm_command_at(fixture, COMMAND_COPY_DESTROYED, run->vm,
                                                    number_of(run, vm_of(run)->peer.node)));
    }
    start = fixture_vm_command_at(
        fixture, COMMAND_RESTART_AUTHORIZED, run->vm,
        vm_disk_is_local(vm_of(run)) ? number_of(run, vm_of(run)->disk.node) : 0);
    start.time_s = vm_of(run)->guest.cards_held_until_s;
    assert_string_equal(fixture_try_as(fixture, FIXTURE_ALICE, start), "none");
    fixture_bring_up(fixture, run->vm);
    fixture_delete(fixture, run->vm);
    erase_all(run);
}

static uint64_t failing_seed;

static void run_seed(uint64_t seed)
{
    struct run run = {.random = seed * 0x9e3779b97f4a7c15U + 1, .is_second = seed % 4 >= 2};
    const unsigned home = seed % 2 == 0 ? LOCAL_NODE : 0;
    const bool is_imported = run.is_second && seed % 8 >= 4;

    failing_seed = seed;
    fixture_start_guests(&run.fixture, NODES);
    for (unsigned node = 0; node < LOCAL_NODE; node++) {
        fixture_must(&run.fixture, fixture_storage(&run.fixture, node, "nas", 0));
    }
    while (run.vm < (run.is_second ? 2 : 1)) {
        struct command launch = fixture_lasting_launch(&run.fixture, ++run.vm, home);

        launch.launch_authorized.policy.may_restart = draw(&run, 4) != 0;
        launch.launch_authorized.policy.on_quarantine = draw(&run, ON_QUARANTINE_MIGRATE + 1);
        if (is_imported && run.vm == 2) {
            (void)fixture_add_to_launch(&launch, DATA);
        }
        fixture_must(&run.fixture, launch);
    }
    if (run.is_second && !is_imported) {
        fixture_bring_up(&run.fixture, run.vm);
        fixture_must(&run.fixture,
                     fixture_disk_command(&run.fixture, COMMAND_DISK_ADDED, run.vm, home, DATA));
    }
    folder_of(&run, disk_of(&run)->node)->disk = run.newest = 1;
    for (unsigned i = 0; i < COMMAND_COUNT; i++) {
        step(&run);
    }
    start_delete_and_erase(&run);
    fixture_stop(&run.fixture);
    failing_seed = 0;
}

static int say_seed(void **state)
{
    (void)state;
    if (failing_seed != 0) {
        printf("# the last seed was %llu\n", (unsigned long long)failing_seed);
    }
    return 0;
}

TEST_WITH(no_word_turns_a_disk_back_and_every_state_can_be_left, NULL, say_seed)
{
    if (test_program.only_seed != 0) {
        run_seed(test_program.only_seed);
        return;
    }
    for (uint64_t seed = 1; seed <= repetitions(SEED_COUNT, LONG_SEED_COUNT); seed++) {
        run_seed(seed);
    }
    /* What is never accepted was never checked. */
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        if (accepted[true][kinds[i]] == 0 ||
            (accepted[false][kinds[i]] == 0 && kinds[i] < COMMAND_DISK_ADDED)) {
            fail_msg("%s was never accepted", command_kind_name(kinds[i]));
        }
    }
}

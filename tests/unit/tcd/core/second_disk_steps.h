/* What the tests of second disks share, on top of disk_steps.h. */
#ifndef TCCP_TESTS_UNIT_TCD_CORE_SECOND_DISK_STEPS_H
#define TCCP_TESTS_UNIT_TCD_CORE_SECOND_DISK_STEPS_H

#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/second_disks.h"
#include "tests/unit/tcd/core/disk_steps.h"

enum { DATA = 1, LOGS = 2 };

#define OF_DISK(kind, disk) of_disk_on(kind, VM, disk)

static inline const struct disk *data(void)
{
    return fixture_second_disk(&fixture, DATA);
}

static inline unsigned home_of(unsigned of_vm)
{
    const uint64_t id = fixture_vm(&fixture, of_vm)->owner.node;
    unsigned node = 0;

    while (id != 0 && fixture_node(&fixture, node)->id != id) {
        node++;
    }
    return node;
}

static inline struct command of_disk_on(enum command_kind kind, unsigned of_vm, unsigned disk)
{
    return fixture_disk_command(&fixture, kind, of_vm, home_of(of_vm), disk);
}

static inline struct command erased_on(unsigned node)
{
    return fixture_disk_command(&fixture, COMMAND_SECOND_DISK_ERASED, VM, node, DATA);
}

static inline struct command snapshot_of_data(enum command_kind kind)
{
    struct command command = OF_DISK(kind, DATA);

    command.vm.snapshot = (struct core_name){"a"};
    command.vm.disk.closed = true;
    return command;
}

static inline struct disk_state data_at(uint64_t sequence, bool closed)
{
    return fixture_disk_state(data()->state.writer, sequence, closed);
}

static inline const char *note_data(struct disk_state state)
{
    note_all(&(struct disk_note){data()->id, vm()->owner.registration, state}, 1);
    return refusal_name(fixture.outcome.items[0]);
}

/* The VM runs with it, and has written to both disks. */
static inline void run_with_data_on(unsigned node)
{
    run_on(node);
    assert_done(OF_DISK(COMMAND_DISK_ADDED, DATA));
    assert_done(OF_DISK(COMMAND_DISKS_OPENED, DATA));
    assert_string_equal(note_data(data_at(WRITTEN, false)), "none");
}

static inline void run_other_on(unsigned node)
{
    assert_done(fixture_lasting_launch(&fixture, OTHER_VM, node));
    fixture_bring_up(&fixture, OTHER_VM);
}

static inline void stop_with_all_disks(void)
{
    struct command command = end_of(STOP_ENDED, closed_at(WRITTEN));

    command.vm.seconds = fixture_second_states(vm(), true);
    assert_done(command);
}

static inline void detach_data(void)
{
    stop_with_all_disks();
    assert_done(OF_DISK(COMMAND_DISK_DETACHED, DATA));
}

static inline struct command all_released(void)
{
    struct command command = released(closed_at(WRITTEN));

    command.migration.seconds = fixture_second_states(vm(), true);
    return command;
}

/* Up to the decision. */
static inline void move_to(unsigned node)
{
    assert_done(fixture_migration(&fixture, VM, node));
    assert_done(all_released());
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_REPORTED));
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_DONE));
}

static inline void report_old_release(unsigned node, const char *storage)
{
    struct command command = fixture_storage(&fixture, node, storage, 0);

    command.host_reported.capabilities &= ~CAPABILITY_DATA_DISKS;
    assert_done(command);
}

static inline uint64_t disk_used(void)
{
    const struct digest alice = fixture_key_id(FIXTURE_ALICE);

    return registry_account(fixture.registry, &alice).used[BOUND_DISK];
}

#define assert_refusal(command, name, part)                                                        \
    do {                                                                                           \
        assert_verdict(command, name);                                                             \
        assert_says(fixture.outcome.detail, part);                                                 \
    } while (0)

#endif

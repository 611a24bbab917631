/* What the tests of disks, of their snapshots and of their moves share: one VM among four nodes.
 * After each test the state is saved and restored. */
#ifndef TCCP_TESTS_UNIT_TCD_CORE_DISK_STEPS_H
#define TCCP_TESTS_UNIT_TCD_CORE_DISK_STEPS_H

#include "tcd/core/cluster/recovery.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/state.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/vm/pending.h"
#include "tcd/core/vm/placement.h"
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

#include <stdio.h>
#include <string.h>

/* Nodes 0 and 1 share a folder, node 3 has another; node 2 has none, and space for three disks. */
enum { SHARING = 0, ALSO_SHARING = 1, ALONE = 2, ELSEWHERE = 3 };
enum { VM = 1, OTHER_VM = 2, WRITTEN = 10 };
#define TICKET_EXPIRED_S UINT64_C(1800000000)

static struct fixture fixture;

static inline int start(void **state)
{
    (void)state;
    fixture_start_guests(&fixture, 4);
    fixture_must(&fixture, fixture_storage(&fixture, SHARING, "nas", 0));
    fixture_must(&fixture, fixture_storage(&fixture, ALSO_SHARING, "nas", 0));
    fixture_must(&fixture, fixture_storage(&fixture, ALONE, "", 3 * FIXTURE_DISK_SIZE));
    fixture_must(&fixture, fixture_storage(&fixture, ELSEWHERE, "san", 0));
    return 0;
}

static inline int stop(void **state)
{
    (void)state;
    fixture_restore(&fixture);
    fixture_stop(&fixture);
    return 0;
}

#define assert_verdict(command, name) assert_string_equal(fixture_try(&fixture, command), name)
#define assert_verdict_as(actor, command, name)                                                    \
    assert_string_equal(fixture_try_as(&fixture, actor, command), name)
#define assert_done(command) assert_verdict(command, "none")
#define assert_state(name) assert_string_equal(vm_state_name(vm()->state), name)
#define assert_says(text, part)                                                                    \
    do {                                                                                           \
        if (!strstr(text, part)) {                                                                 \
            fail_msg("\"%s\" lacks \"%s\"", text, part);                                           \
        }                                                                                          \
    } while (0)
#define OF_VM(kind) fixture_vm_command(&fixture, kind, VM)
#define OF_VM_AT(kind, node) fixture_vm_command_at(&fixture, kind, VM, node)
#define OF_NODE(kind, node) fixture_node_command(&fixture, kind, node)
#define OF_MIGRATION(kind) fixture_migration_command(&fixture, kind, VM, SIDE_DESTINATION)

static inline const struct vm *vm(void)
{
    return fixture_vm(&fixture, VM);
}

/* By the remembered writer. */
static inline struct disk_state at(uint64_t sequence)
{
    return fixture_disk_state(vm()->disk.state.writer, sequence, false);
}

static inline struct disk_state closed_at(uint64_t sequence)
{
    return fixture_disk_state(vm()->disk.state.writer, sequence, true);
}

static inline struct disk_state forked(struct disk_state state)
{
    state.chain.bytes[0] ^= 1;
    return state;
}

static inline struct disk_state by(uint64_t writer, struct disk_state state)
{
    state.writer = writer;
    return state;
}

static inline void assert_remembered(struct disk_state expected)
{
    const struct disk_state state = disk_order_of(&vm()->disk).state;

    assert_int_equal(state.writer, expected.writer);
    assert_int_equal(state.sequence, expected.sequence);
    assert_true(digest_equal(&state.chain, &expected.chain));
    assert_int_equal(state.closed, expected.closed);
}

static inline const char *pending_names(void)
{
    static char names[80];
    struct pending pending[PENDING_COUNT_MAX];
    const size_t count = pending_of_vm(fixture.registry, vm(), pending);

    names[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(names + strlen(names), sizeof names - strlen(names), "%s%s@%s", i ? " " : "",
                       pending_kind_name(pending[i].kind), pending[i].node->name.text + 5);
    }
    return names;
}

static inline const char *waits_for(bool names_nodes)
{
    static struct disk_wait wait;

    wait = disk_waits_for(fixture.registry, vm(), names_nodes);
    return wait.text;
}

static inline struct command opened(struct disk_state state)
{
    struct command command = OF_VM(COMMAND_DISKS_OPENED);

    command.vm.disk = state;
    return command;
}

static inline void note_all(struct disk_note *notes, unsigned count)
{
    struct command command = fixture_command(&fixture, COMMAND_DISKS_NOTED);

    command.disks_noted.count = count;
    command.disks_noted.items = notes;
    assert_done(command);
    assert_int_equal(fixture.outcome.item_count, count);
}

static inline const char *note_from(uint64_t registration, struct disk_state state)
{
    note_all(&(struct disk_note){vm()->id, registration, state}, 1);
    return refusal_name(fixture.outcome.items[0]);
}

static inline const char *note(struct disk_state state)
{
    return note_from(vm()->owner.registration, state);
}

static inline struct command end_of(enum stop_cause cause, struct disk_state last)
{
    struct command command = OF_VM(COMMAND_VM_STOPPED);

    command.vm.cause = cause;
    command.vm.disk = last;
    return command;
}

static inline struct command gone(void)
{
    return end_of(STOP_LOST, (struct disk_state){0});
}

static inline struct command refused(struct disk_state found)
{
    struct command command = end_of(STOP_FAILED, (struct disk_state){0});

    command.vm.found = found;
    return command;
}

static inline struct command acceptance(struct disk_state found)
{
    struct command command = OF_VM(COMMAND_DISK_ACCEPTED);

    command.vm.found = found;
    return command;
}

static inline struct command resizing(uint64_t size)
{
    struct command command = OF_VM(COMMAND_DISK_RESIZED);

    command.vm.disk_size = size;
    return command;
}

static inline struct command released(struct disk_state state)
{
    struct command command =
        fixture_migration_command(&fixture, COMMAND_MIGRATION_REPORTED, VM, SIDE_SOURCE);

    command.migration.disk = state;
    return command;
}

static inline const char *start_on(unsigned node)
{
    return fixture_try_as(&fixture, FIXTURE_ALICE, OF_VM_AT(COMMAND_RESTART_AUTHORIZED, node));
}

static inline void run_by(struct command launch)
{
    assert_done(launch);
    fixture_bring_up(&fixture, VM);
    assert_string_equal(note(at(WRITTEN)), "none");
}

static inline void run_on(unsigned node)
{
    run_by(fixture_lasting_launch(&fixture, VM, node));
}

static inline void stop_cleanly(void)
{
    assert_done(end_of(STOP_ENDED, closed_at(WRITTEN)));
}

static inline void fence(unsigned node)
{
    fixture_expire(&fixture, node);
    assert_done(OF_VM(COMMAND_VM_FENCED));
}

/* Up to both reports. */
static inline void migrate(void)
{
    run_on(SHARING);
    assert_done(fixture_migration(&fixture, VM, ALSO_SHARING));
    assert_done(released(closed_at(WRITTEN + 5)));
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_REPORTED));
}

static inline bool purge_forgets_it(void)
{
    struct command command = fixture_command(&fixture, COMMAND_TOMBSTONES_PURGED);

    command.tombstones_purged.horizon_s = TICKET_EXPIRED_S + registry_revision(fixture.registry);
    assert_done(command);
    return vm() == NULL;
}

static inline struct command located(unsigned node)
{
    struct command command = OF_VM(COMMAND_VM_LOCATED);

    command.vm.node = fixture_node(&fixture, node)->id;
    return command;
}

/* In each of so many ways the VM's record is one that is not restored. */
static inline void assert_malformed(void (*contradict)(struct vm *record, unsigned way),
                                    unsigned ways)
{
    size_t cursor = 0;
    struct vm *record = table_next(&fixture.registry->vms, &cursor);
    const struct vm good = *record;
    struct vm_snapshot items[DISK_SNAPSHOT_COUNT_MAX];

    for (unsigned way = 0; way < ways; way++) {
        OWN(bytes) struct bytes bytes = {0};
        OWN(registry) struct registry *restored = NULL;

        for (unsigned i = 0; i < good.disk.snapshots.count; i++) {
            items[i] = good.disk.snapshots.items[i];
        }
        record->disk.snapshots.items = items;
        contradict(record, way);
        assert_ok(registry_snapshot(fixture.registry, &bytes));
        *record = good;
        if (registry_restore(bytes_view(&bytes), &restored) != STATUS_MALFORMED) {
            fail_msg("contradiction %u is restored", way);
        }
    }
}

#endif

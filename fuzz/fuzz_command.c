/* Commands of the log: parsed, serialised again to the same, and applied. */
#include "tcd/core/registry.h"
#include "tests/support/vm/guest_fixture.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A stopped VM with a snapshot that is ready, and then that command. */
static void add_snapshots(struct fixture *fixture, unsigned vm, enum command_kind last,
                          const char *name)
{
    fixture_must(fixture, fixture_lasting_launch(fixture, vm, 0));
    fixture_must(fixture, fixture_vm_command(fixture, COMMAND_VM_STOPPED, vm));
    fixture_must(fixture,
                 fixture_snapshot_command(fixture, COMMAND_SNAPSHOT_REQUESTED, vm, 0, "a"));
    fixture_must(fixture, fixture_snapshot_command(fixture, COMMAND_SNAPSHOT_TAKEN, vm, 0, "a"));
    fixture_must(fixture, fixture_snapshot_command(fixture, last, vm, 0, name));
}

/* Of a VM that runs: 1 is open, 2 is being attached, 3 is detached, 4 is removed, 5 is of a backup.
 */
static void add_second_disks(struct fixture *fixture, unsigned vm)
{
    struct command launch = fixture_lasting_launch(fixture, vm, 0);

    (void)fixture_add_to_launch(&launch, 5);
    fixture_must(fixture, launch);
    fixture_bring_up(fixture, vm);
    for (unsigned disk = 1; disk <= 4; disk++) {
        fixture_must(fixture, fixture_disk_command(fixture, COMMAND_DISK_ADDED, vm, 0, disk));
    }
    fixture_must(fixture, fixture_disk_command(fixture, COMMAND_DISKS_OPENED, vm, 0, 1));
    fixture_must(fixture, fixture_disk_command(fixture, COMMAND_DISK_DETACHED, vm, 0, 3));
    fixture_must(fixture, fixture_disk_command(fixture, COMMAND_DISK_DETACHED, vm, 0, 4));
    fixture_must(fixture, fixture_disk_command(fixture, COMMAND_DISK_REMOVED, vm, 0, 4));
}

/* A registry with nodes, VMs, guests, disks, a migration and a reference set; its snapshot is made
 * once. */
static struct view start(void)
{
    static struct bytes snapshot;

    if (snapshot.size == 0) {
        struct fixture fixture;

        fixture_start(&fixture, 3);
        for (unsigned i = 0; i < 3; i++) {
            fixture_register(&fixture, i);
        }
        fixture_run(&fixture, 1, 0);
        fixture_run(&fixture, 2, 1);
        fixture_migrate(&fixture, 2, 2);
        fixture_upload(&fixture, 1);
        fixture_add_guests(&fixture);
        fixture_must(&fixture, fixture_guest_launch(&fixture, 9, 0));
        fixture_bring_up(&fixture, 9);
        add_snapshots(&fixture, 10, COMMAND_SNAPSHOT_REQUESTED, "b");
        add_snapshots(&fixture, 11, COMMAND_SNAPSHOT_RESTORED, "a");
        add_snapshots(&fixture, 12, COMMAND_SNAPSHOT_DELETED, "a");
        add_second_disks(&fixture, 13);
        ASSERT(registry_snapshot(fixture.registry, &snapshot) == STATUS_OK);
        fixture_stop(&fixture);
    }
    return bytes_view(&snapshot);
}

static void apply(const struct command *command)
{
    OWN(registry) struct registry *registry = NULL;
    OWN(registry) struct registry *copy = NULL;
    OWN(bytes) struct bytes bytes = {0};
    struct outcome outcome;
    struct digest before, after;

    ASSERT(registry_restore(start(), &registry) == STATUS_OK);
    (void)registry_apply(registry, command, &outcome);
    /* Whatever it did, the state has a snapshot. */
    ASSERT(registry_snapshot(registry, &bytes) == STATUS_OK);
    ASSERT(registry_restore(bytes_view(&bytes), &copy) == STATUS_OK);
    before = registry_digest(registry);
    after = registry_digest(copy);
    ASSERT(digest_equal(&before, &after));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(unpacked_command) struct unpacked_command unpacked = {0};
    OWN(read_command) struct command command = {0};
    OWN(command) struct command *again = NULL;
    OWN(bytes) struct bytes first = {0}, second = {0};

    (void)command_takes_trust((struct view){data, size});
    (void)command_guards_replay((struct view){data, size}, 1);
    if (command_unpack((struct view){data, size}, &unpacked) != STATUS_OK ||
        command_read(&unpacked, &command) != STATUS_OK) {
        return 0;
    }
    ASSERT(command_encode(&command, &first) == STATUS_OK);
    ASSERT(command_decode(bytes_view(&first), &again) == STATUS_OK);
    ASSERT(command_encode(again, &second) == STATUS_OK);
    ASSERT(view_equal(bytes_view(&first), bytes_view(&second)));
    apply(&command);
    return 0;
}

/*
 * The seed changes in the middle of the storm: twice in place or, in a run that loses its members,
 * by a handover. The played leader does what tcd/admin/admin_perimeter.c and tcd/server/handover.c
 * do. Seeds are only names here; tests/system/keys/rotation_faults.bats covers their custody.
 */
#include "tests/simulation/world.h"

#include "tcd/core/cluster/rotation.h"
#include "tests/support/cluster/core_fixture.h"

enum { LAST_EPOCH = 3 };

/* One byte stands for each seed before that epoch. */
static struct view seeds_before(uint64_t epoch)
{
    return (struct view){(const uint8_t *)"12", epoch - 1};
}

void rotation_propose(struct world *world, struct replica *replica)
{
    const struct perimeter *perimeter = registry_perimeter(replica->registry);
    const uint64_t epoch = perimeter->epoch + 1;
    struct command command = {.kind = COMMAND_MANIFEST_APPLIED, .time_s = world_now(world) / 1000};
    OWN(bytes)
    struct bytes endorsement =
        fixture_endorsement_document(epoch, perimeter->endorsed_until_s, (unsigned)epoch);
    OWN(bytes)
    struct bytes manifest = fixture_manifest_document(&(struct fixture_manifest){
        .version = ++world->manifest_version,
        .epoch = epoch,
        .members = 3,
        .nodes = world->manifest_hosts,
        .plain_revision = world->policy_revision,
    });

    command.manifest_applied = (struct perimeter_change){.manifest = bytes_view(&manifest),
                                                         .endorsement = bytes_view(&endorsement),
                                                         .former_seeds = seeds_before(epoch)};
    registry_rest(replica->registry, &command.rests);
    replica_propose(replica, &command, NULL);
}

void rotation_scan(struct world *world, struct replica *replica)
{
    const uint64_t epoch = registry_perimeter(replica->registry)->epoch;
    struct command command = {.kind = COMMAND_HANDED_OVER, .time_s = world_now(world) / 1000};

    if (!world->broken.rotates || epoch == LAST_EPOCH || world_now(world) < epoch * STORM_MS / 4 ||
        rotation_outdated_node(replica->registry) || !world_chance(world, 10)) {
        return;
    }
    if (!world->broken.loses_members) {
        rotation_propose(world, replica);
    } else if (epoch == 1) {
        command.handed_over.epoch = 2;
        command.handed_over.former_seeds = seeds_before(2);
        registry_rest(replica->registry, &command.rests);
        replica_propose(replica, &command, NULL);
    }
}

void rotation_check_release(struct world *world, const struct command *command,
                            uint64_t registration)
{
    const struct registry *registry = oracle_registry(world);
    const struct perimeter *perimeter = registry_perimeter(registry);
    const struct node *node = registry_node_by_registration(registry, registration);
    const struct vm *vm;
    size_t cursor = 0;

    if (node && node->registration.epoch != perimeter->epoch) {
        world_fail(world, "R1: %s for a registration of an earlier epoch",
                   command_kind_name(command->kind));
    }
    if (!view_equal(bytes_view(&perimeter->former_seeds), seeds_before(perimeter->epoch))) {
        world_fail(world, "R2: the state has lost a seed");
    }
    while ((vm = registry_vm_next(registry, &cursor))) {
        uint64_t *launched_in = &world->oracle.launched_in[world_vm_number(&vm->id)];

        *launched_in = *launched_in ?: perimeter->epoch;
        if (registry_vm_epoch(registry, vm) != *launched_in) {
            world_fail(world, "R3: a VM's ticket would be opened with another seed than its own");
        }
        world->oracle.carried_over += command->kind == COMMAND_VM_READOPTED && vm->epoch != 0 &&
                                      digest_equal(&vm->id, &command->vm.vm);
    }
}

/*
 * All members are lost in the middle of the storm, and new ones continue from a backup that is a
 * few seconds old. Hosts keep what they had. The leader's part is played after
 * tcd/backup/catch_up.c and tcd/reconcile/inventory/vm_search.c.
 *
 * These runs have no persistent disks, because the played hosts write no disk labels.
 */
#include "tests/simulation/world.h"

#include "tcd/core/cluster/recovery.h"
#include "tcd/core/cluster/rotation.h"
#include "tests/support/cluster/core_fixture.h"

#include <string.h>

enum { BACKUP_AGE_MAX_MS = 8000 };

static void backup_write(struct world *world)
{
    struct disaster *disaster = &world->disaster;

    ASSERT(registry_snapshot(oracle_registry(world), &disaster->backup) == STATUS_OK);
    disaster->oracle = world->oracle;
    disaster->due_ms = world_now(world) + world_draw(world, BACKUP_AGE_MAX_MS);
}

static void running_copies_note(struct world *world)
{
    for (unsigned number = 0; number < VM_MAX; number++) {
        const struct digest id = world_vm_id(number);
        const struct vm *vm = registry_vm(oracle_registry(world), &id);

        for (unsigned host = 0; vm && host < HOST_COUNT; host++) {
            const struct copy *copy = &world->hosts[host].copies[number];

            world->disaster.was_running[number][host] = vm->state == VM_RUNNING &&
                                                        copy->state == COPY_RUNNING &&
                                                        copy->grant_generation == vm->generation;
        }
    }
}

/* What the lost members had sent to hosts still arrives. Clients begin new sessions. */
static void strike(struct world *world)
{
    running_copies_note(world);
    world_replace_members(world, bytes_view(&world->disaster.backup));
    for (size_t i = 0; i < world->message_end; i++) {
        if (world->messages[i].kind >= MESSAGE_REGISTER) {
            world->messages[i].kind = MESSAGE_NONE;
        }
    }
    memset(world->clients, 0, sizeof world->clients);
    world->oracle = world->disaster.oracle;
    memset(world->oracle.executed, 0, sizeof world->oracle.executed);
    world->disaster.has_struck = true;
}

void disaster_tick(struct world *world)
{
    struct disaster *disaster = &world->disaster;

    if (!world->broken.loses_members || disaster->has_struck ||
        world_now(world) < disaster->due_ms) {
        return;
    }
    if (world->broken.rotates && !registry_is_handed_over(oracle_registry(world))) {
        return;
    }
    if (disaster->due_ms == 0 && !world->broken.rotates) {
        disaster->due_ms = STORM_MS / 4 + world_draw(world, STORM_MS / 2);
    } else if (disaster->backup.size == 0) {
        backup_write(world);
    } else {
        strike(world);
    }
}

bool disaster_holds_up(const struct world *world, const struct replica *replica)
{
    return registry_is_handed_over(replica->registry) ||
           (world->disaster.has_struck && registry_perimeter(replica->registry)->era == 0);
}

void disaster_recover(struct world *world, struct replica *replica)
{
    const struct perimeter *perimeter = registry_perimeter(replica->registry);
    struct command command = {.time_s = world_now(world) / 1000};
    const struct core_name member = {"tc-1"};
    OWN(bytes) struct bytes manifest = {0};

    if (!world->disaster.has_struck) {
        return; /* These members have handed the state over. */
    }
    if (perimeter->successor.epoch > perimeter->epoch) {
        rotation_propose(world, replica);
        return;
    }
    registry_rest(replica->registry, &command.rests);
    if (registry_level(replica->registry) < LEVEL_RESTORE) {
        command.kind = COMMAND_LEVEL_RAISED;
        command.level_raised.level = registry_level(replica->registry) + 1;
    } else if (perimeter->expired || perimeter->manifest_version < world->manifest_version) {
        world->manifest_version += perimeter->manifest_version == world->manifest_version;
        manifest = fixture_manifest_document(&(struct fixture_manifest){
            .version = world->manifest_version,
            .epoch = perimeter->epoch,
            .members = 3,
            .nodes = world->manifest_hosts,
            .plain_revision = world->policy_revision,
        });
        command.kind = COMMAND_MANIFEST_APPLIED;
        command.manifest_applied =
            (struct perimeter_change){.manifest = bytes_view(&manifest), .catches_up = true};
    } else if (!registry_member_by_name(replica->registry, member.text)) {
        command.kind = COMMAND_MEMBER_JOINED;
        command.rests.policy = perimeter->member_policy;
        command.member_joined.name = member;
        command.member_joined.ek_name =
            registry_member_entry(replica->registry, member.text)->ek_name;
        command.member_joined.ak_name =
            registry_member_entry(replica->registry, member.text)->ak_name;
        command.member_joined.key = fixture_digest("order", 1);
    } else {
        command.kind = COMMAND_RECOVERED;
        command.recovered.era = 1;
        command.recovered.member = member;
        command.recovered.manifest_version = perimeter->manifest_version;
    }
    replica_propose(replica, &command, NULL);
}

static bool is_time_to_decide(const struct world *world, struct replica *replica,
                              const struct vm *vm)
{
    struct search *search = &replica->search;
    bool all_have_shown = true;

    if (registry_perimeter(replica->registry)->expired) {
        search->since_ms = 0;
        return false;
    }
    search->since_ms = search->since_ms ?: world_now(world);
    for (unsigned host = 0; host < HOST_COUNT; host++) {
        const struct node *node = world_node(replica->registry, host);

        all_have_shown &=
            !node || (!node->in_manifest && node->vm_count == 0) || search->has_shown[host];
    }
    return all_have_shown || world->broken.no_search ||
           world_now(world) - search->since_ms >
               (LEASE_MS + vm->policy.after_ms) * 21 / 20 + FENCE_MS;
}

/* No copy but the chosen one may still be running under a grant of the lost members. */
static void others_check(struct world *world, unsigned vm, unsigned chosen_host)
{
    for (unsigned host = 0; host < HOST_COUNT; host++) {
        const struct copy *copy = &world->hosts[host].copies[vm];

        if (host != chosen_host && copy->state == COPY_RUNNING &&
            era_of(copy->grant_generation) == 0) {
            world_fail(world, "VM %u is given up on host %u, where it still runs", vm, host);
        }
    }
}

void disaster_search(struct world *world, struct replica *replica, const struct vm *vm)
{
    const unsigned number = world_vm_number(&vm->id);
    struct command command = {.kind = COMMAND_VM_LOCATED, .vm.vm = vm->id};
    const struct sighting *chosen, *survivor = NULL;
    struct sighting sightings[HOST_COUNT];
    size_t count = 0;

    if (!recovery_seeks(replica->registry, vm)) {
        return;
    }
    for (unsigned host = 0; host < HOST_COUNT; host++) {
        const struct inventory_item *item = &replica->search.inventories[host][number];
        const struct node *node = world_node(replica->registry, host);

        if (node && (item->state == COPY_FROZEN || item->state == COPY_RUNNING)) {
            survivor = world->disaster.was_running[number][host] ? &sightings[count] : survivor;
            sightings[count++] = (struct sighting){.node = node->id,
                                                   .generation = item->seen,
                                                   .is_exact = true,
                                                   .grant_generation = item->granted,
                                                   .was_handed_on = item->was_handed_on};
        }
    }
    chosen = recovery_choose(vm, sightings, count);
    if (!is_time_to_decide(world, replica, vm) &&
        !rotation_knows_place(replica->registry, vm, chosen)) {
        return;
    }
    if (survivor && chosen != survivor) {
        world_fail(world, "VM %u was running and is still there, but does not continue", number);
    }
    if (chosen || recovery_doubts(replica->registry, vm)) {
        command.rests.generation = vm->generation;
        command.vm.node = chosen ? chosen->node : 0;
        others_check(world, number, world_host_number(replica->registry, command.vm.node));
        replica_propose(replica, &command, NULL);
    }
}

/* What must never happen (docs/internals/protocol.md, section 8), watched from outside of the core.
 */
#include "tests/simulation/world.h"

#include "lib/perimeter/era.h"
#include "tcd/core/cluster/documents.h"
#include "tcd/core/disk/disk_erasure.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/vm/pending.h"
#include "tests/support/cluster/core_fixture.h"

#include <stdio.h>
#include <string.h>

size_t oracle_slot(uint64_t number)
{
    return era_of(number) * (HISTORY_MAX / 2) + number % ERA_SPAN;
}

static unsigned host_of_registration(const struct oracle *oracle, uint64_t registration)
{
    unsigned host = 0;

    while (host < HOST_COUNT && oracle->registration[host] != registration) {
        host++;
    }
    return host;
}

/* I1 and I7: who gets a key is registered, live, in the manifest, neither revoked nor quarantined.
 */
static void check_release(struct world *world, const struct command *command, uint64_t registration)
{
    struct oracle *oracle = &world->oracle;
    unsigned host = host_of_registration(oracle, registration);
    /* An expired manifest leaves a node the VMs that it already has. */
    const bool continues = command->kind == COMMAND_VM_READOPTED ||
                           (command->kind == COMMAND_KEY_REISSUED && !command->vm.destination);

    oracle->releases++;
    rotation_check_release(world, command, registration);
    if (host == HOST_COUNT || !oracle->lease_live[oracle_slot(registration)] ||
        !oracle->listed[host] || oracle->revoked[host] || oracle->quarantined[host] ||
        (oracle->expired && !continues)) {
        world_fail(world, "I1: %s for registration %llu, which may have no key",
                   command_kind_name(command->kind), (unsigned long long)registration);
    }
}

/* I7, and the customer's word: nothing leaves a revoked node; nor a quarantined one whose VM is to
 * be paused or stopped. */
static void check_departure(struct world *world, unsigned host, unsigned vm)
{
    const struct oracle *oracle = &world->oracle;
    enum on_quarantine response = (enum on_quarantine)(vm % 4);

    if (host < HOST_COUNT && (oracle->revoked[host] ||
                              (oracle->quarantined[host] && (response == ON_QUARANTINE_PAUSE ||
                                                             response == ON_QUARANTINE_STOP)))) {
        world_fail(world, "I7: VM %u leaves host %u, which it may not", vm, host);
    }
}

/* The host says that it is frozen at this generation: then it does not run by an older grant. */
void oracle_copy_paused(struct world *world, unsigned host, unsigned vm, uint64_t generation)
{
    const struct copy *copy = &world->hosts[host].copies[vm];

    if (copy->state == COPY_RUNNING && copy->grant_generation <= generation) {
        world_fail(world, "I7: VM %u runs on host %u by a grant that was withdrawn", vm, host);
    }
}

static void follow_manifest(struct world *world, const struct command *command)
{
    struct oracle *oracle = &world->oracle;
    const struct manifest_facts *facts = command->manifest_applied.manifest_facts;

    if (facts->version <= oracle->manifest_version) {
        world_fail(world, "I5: the manifest's version went back");
    }
    oracle->manifest_version = facts->version;
    oracle->expired = false;
    for (unsigned host = 0; host < HOST_COUNT; host++) {
        struct core_name name = fixture_node_name(host);
        bool listed = false;

        for (unsigned i = 0; i < facts->node_count; i++) {
            listed = listed || strcmp(facts->nodes[i].name.text, name.text) == 0;
        }
        if (!listed) {
            /* Its registration is worth nothing any more, also when it comes back. */
            oracle->revoked[host] = false;
            oracle->registration[host] = 0;
            oracle->was_out[host] = true;
        }
        oracle->listed[host] = listed;
    }
}

static void follow_registration(struct world *world, const struct command *command, uint64_t id)
{
    struct oracle *oracle = &world->oracle;
    unsigned host = 0;
    bool is_returning;

    while (strcmp(fixture_node_name(host).text, command->node_registered.node.text) != 0) {
        host++;
    }
    is_returning = oracle->was_admitted[host] && !oracle->quarantined[host];
    if (oracle->revoked[host] || !oracle->listed[host] || (oracle->expired && !is_returning)) {
        world_fail(world, "I1: host %u was registered", host);
    }
    if (id <= oracle->registration[host] || oracle->lease_live[oracle_slot(id)]) {
        world_fail(world, "I4: registration %llu was given twice", (unsigned long long)id);
    }
    oracle->registration[host] = id;
    oracle->was_admitted[host] = true;
    oracle->lease_live[oracle_slot(id)] = true;
    oracle->quarantined[host] = false;
}

static void follow_renewal(struct world *world, const struct command *command,
                           const struct outcome *outcome)
{
    struct oracle *oracle = &world->oracle;
    uint64_t registration = command->renewal_batch.items[0].registration;
    unsigned host = host_of_registration(oracle, registration);

    if (outcome->items[0] == REFUSAL_NONE &&
        (host == HOST_COUNT || !oracle->lease_live[oracle_slot(registration)] ||
         oracle->revoked[host])) {
        world_fail(world, "rule (d): a renewal revived registration %llu",
                   (unsigned long long)registration);
    }
}

/* I5: every decision raises the generation, nothing lowers it. */
static void check_generation(struct world *world, unsigned vm, const struct outcome *outcome,
                             bool decision)
{
    uint64_t *known = &world->oracle.generations[vm];

    if (vm < VM_MAX) {
        if (outcome->generation < *known || (decision && outcome->generation == *known)) {
            world_fail(world, "I5: the generation of VM %u went from %llu to %llu", vm,
                       (unsigned long long)*known, (unsigned long long)outcome->generation);
        }
        *known = outcome->generation;
    }
}

static void count_execution(struct world *world, const struct command *command)
{
    unsigned client = 0;
    unsigned long long number = command->number;

    if (command->kind == COMMAND_AUDIT_NOTE) {
        if (sscanf(command->audit_note.text, "note %u-%llu", &client, &number) != 2) {
            return;
        }
    } else {
        while (client < CLIENT_COUNT && world->clients[client].session != command->session) {
            client++;
        }
    }
    if (number != 0 && client < CLIENT_COUNT && ++world->oracle.executed[client][number] > 1) {
        world_fail(world, "request %llu of client %u was executed twice", number, client);
    }
}

static void follow(struct world *world, const struct command *command,
                   const struct outcome *outcome)
{
    struct oracle *oracle = &world->oracle;
    unsigned vm = VM_MAX, host;

    count_execution(world, command);
    if (command_kind_rests(command->kind) & RESTS_GENERATION ||
        command->kind == COMMAND_LAUNCH_AUTHORIZED) {
        vm = world_vm_number(&command->vm.vm);
    }
    switch (command->kind) {
    case COMMAND_MANIFEST_APPLIED:
        follow_manifest(world, command);
        break;
    case COMMAND_MANIFEST_EXPIRED:
        oracle->expired = true;
        break;
    case COMMAND_NODE_REVOKED:
        for (host = 0; host < HOST_COUNT; host++) {
            if (strcmp(fixture_node_name(host).text, command->node_revoked.node.text) == 0) {
                oracle->revoked[host] = oracle->was_out[host] = true;
            }
        }
        break;
    case COMMAND_NODE_QUARANTINED:
        host = host_of_registration(oracle, command->rests.registration);
        if (host < HOST_COUNT) {
            oracle->quarantined[host] = true;
        }
        break;
    case COMMAND_NODE_REGISTERED:
        follow_registration(world, command, outcome->id);
        break;
    case COMMAND_RENEWAL_BATCH:
        follow_renewal(world, command, outcome);
        break;
    case COMMAND_LEASE_EXPIRED:
        oracle->lease_live[oracle_slot(command->rests.registration)] = false;
        break;
    case COMMAND_LAUNCH_AUTHORIZED:
    case COMMAND_RESTART_AUTHORIZED:
    case COMMAND_VM_READOPTED:
        oracle->restarts += command->kind == COMMAND_RESTART_AUTHORIZED;
        oracle->readoptions += command->kind == COMMAND_VM_READOPTED;
        check_release(world, command, command->rests.registration);
        check_generation(world, vm, outcome, true);
        policy_follow_release(world, vm, host_of_registration(oracle, command->rests.registration),
                              false);
        break;
    case COMMAND_KEY_REISSUED:
        check_release(world, command, command->rests.registration);
        check_generation(world, vm, outcome, false);
        break;
    case COMMAND_MIGRATION_AUTHORIZED:
        oracle->migration_vm[oracle_slot(outcome->id)] = vm;
        host = host_of_registration(oracle, command->rests.registration);
        oracle->evacuations += host < HOST_COUNT && oracle->quarantined[host];
        check_departure(world, host, vm);
        check_release(world, command, command->rests.peer_registration);
        check_generation(world, vm, outcome, true);
        policy_follow_release(world, vm,
                              host_of_registration(oracle, command->rests.peer_registration), true);
        break;
    case COMMAND_MIGRATION_DONE:
    case COMMAND_MIGRATION_ABORTED:
        if (command->kind == COMMAND_MIGRATION_DONE) {
            oracle->migrations++;
            check_release(world, command, command->rests.peer_registration);
        }
        check_generation(world, oracle->migration_vm[oracle_slot(outcome->id)], outcome, true);
        break;
    case COMMAND_OWNERSHIP_REVERTED:
        oracle->reverts++;
        check_release(world, command, command->rests.peer_registration);
        check_generation(world, vm, outcome, true);
        break;
    case COMMAND_GRANT_WITHDRAWN:
        oracle->withdrawals++;
        check_generation(world, vm, outcome, true);
        break;
    case COMMAND_VM_STOPPED:
    case COMMAND_VM_FENCED:
        oracle->ended_generation[vm] = outcome->generation;
        check_generation(world, vm, outcome, true);
        break;
    case COMMAND_VM_SUSPEND_FAILED:
    case COMMAND_VM_MEMORY_FOUND:
    case COMMAND_VM_DELETED:
    case COMMAND_SNAPSHOT_RESTORED:
    case COMMAND_RESTORE_CANCELLED:
        check_generation(world, vm, outcome, true);
        break;
    case COMMAND_GRANT_ISSUED:
    case COMMAND_LAUNCHED:
    case COMMAND_RESUMED:
    case COMMAND_VM_STOP_REQUESTED:
    case COMMAND_VM_REBOOT_REQUESTED:
    case COMMAND_VM_REBOOTED:
    case COMMAND_VM_CPU_REPORTED:
    case COMMAND_VM_SUSPEND_REQUESTED:
    case COMMAND_VM_ALLOWED:
    case COMMAND_VM_LABELED:
    case COMMAND_VM_BACKUP_SCHEDULED:
    case COMMAND_VM_BACKUP_REQUESTED:
    case COMMAND_VM_BACKUP_BEGUN:
    case COMMAND_VM_BACKUP_KEYS_RELEASED:
    case COMMAND_VM_BACKUP_MADE:
    case COMMAND_VM_BACKUP_FAILED:
    case COMMAND_VM_BACKUP_REMOVED:
    case COMMAND_IN_PLACE_REQUESTED:
    case COMMAND_IN_PLACE_ENDED:
    case COMMAND_SNAPSHOTS_EXPIRED:
    case COMMAND_VM_BACKUPS_REVIEWED:
    case COMMAND_VM_REKEYED:
    case COMMAND_SHUTDOWN_ANNOUNCED:
    case COMMAND_SHUTDOWN_CANCELLED:
    case COMMAND_SHUTDOWN_BEGUN:
    case COMMAND_VM_RESIZED:
    case COMMAND_COPY_DESTROYED:
    case COMMAND_DISKS_OPENED:
    case COMMAND_DISK_ACCEPTED:
    case COMMAND_DISK_RESIZED:
    case COMMAND_DISK_ERASED:
    case COMMAND_SNAPSHOT_REQUESTED:
    case COMMAND_SNAPSHOTS_REQUESTED:
    case COMMAND_SNAPSHOT_ASSIGNED:
    case COMMAND_SNAPSHOT_TAKEN:
    case COMMAND_SNAPSHOT_FAILED:
    case COMMAND_SNAPSHOT_DELETED:
    case COMMAND_DISK_TIDIED:
    case COMMAND_DISK_ADDED:
    case COMMAND_DISK_ATTACHED:
    case COMMAND_ATTACH_FAILED:
    case COMMAND_DISK_DETACHED:
    case COMMAND_DETACH_REQUESTED:
    case COMMAND_DISK_RELEASED:
    case COMMAND_DETACH_FAILED:
    case COMMAND_HEALTH_WATCHED:
    case COMMAND_HEALTH_JUDGED:
    case COMMAND_HEALTH_RESUMED:
    case COMMAND_HEALTH_PROFILED:
        check_generation(world, vm, outcome, false);
        break;
    case COMMAND_POLICY_CHANGED:
        check_generation(world, vm, outcome, false);
        policy_follow_change(world, vm, &command->policy_changed);
        break;
    case COMMAND_RECOVERED:
        memset(oracle->lease_live, 0, sizeof oracle->lease_live);
        break;
    case COMMAND_VM_LOCATED:
        oracle->located += command->vm.node != 0;
        check_generation(world, vm, outcome, true);
        break;
    case COMMAND_OWNERS_CHANGED:
    case COMMAND_KEY_REPLACED:
    case COMMAND_TEAM_DOCUMENT_SET:
    case COMMAND_NETWORK_ADDED:
    case COMMAND_NETWORK_REMOVED:
    case COMMAND_QUOTA_SET:
    case COMMAND_QUOTA_REMOVED:
    case COMMAND_PERIMETER_ADOPTED:
    case COMMAND_ENDORSEMENT_APPLIED:
    case COMMAND_SUCCESSION_APPLIED:
    case COMMAND_MEMBER_JOINED:
    case COMMAND_MEMBER_REMOVED:
    case COMMAND_SESSION_OPENED:
    case COMMAND_AUDIT_NOTE:
    case COMMAND_AUDIT_PRUNED:
    case COMMAND_USER_ADDED:
    case COMMAND_USER_REMOVED:
    case COMMAND_REFERENCE_CHUNK:
    case COMMAND_LEVEL_RAISED:
    case COMMAND_BACKUP_FETCHED:
    case COMMAND_ROLLBACK_SUSPECTED:
    case COMMAND_VM_RUN_RECALLED:
    case COMMAND_VM_NUMBERS_RECALLED:
    case COMMAND_FACTS_RECALLED:
    case COMMAND_RECOVERY_ACKNOWLEDGED:
    case COMMAND_HANDED_OVER:
    case COMMAND_NODE_CORDONED:
    case COMMAND_TOMBSTONES_PURGED:
    case COMMAND_MIGRATION_REPORTED:
    case COMMAND_HOST_REPORTED:
    case COMMAND_DISKS_NOTED:
    case COMMAND_DISK_REMOVED:
    case COMMAND_DISK_MOVE_REQUESTED:
    case COMMAND_DISK_MOVE_ENDED:
    case COMMAND_DISKS_MOVED_TO_POOL:
    case COMMAND_SECOND_DISK_ERASED:
    case COMMAND_DISK_INHERITED:
    case COMMAND_DISK_FOUND:
    case COMMAND_DISK_LOCATED:
    case COMMAND_KIND_COUNT:
        break;
    }
}

/* The remembered state may have gone back. */
static void follow_owners_word(struct world *world, const struct command *command,
                               const struct disk *disk)
{
    const unsigned number = disk_number_of(disk);
    struct oracle *oracle = &world->oracle;

    if (!vm_is_owned_by(disk->vm, &command->actor)) {
        world_fail(world, "%s by somebody who does not own disk %u",
                   command_kind_name(command->kind), number);
    }
    oracle->remembered[number] = disk_stamp_of(&disk->state);
    oracle->has_given_up[number] = true;
    oracle->acceptances++;
    oracle->spares += disk->spare != 0;
}

/* The command is about its VM. No grant before the opening is committed. */
static void follow_attached(struct world *world, const struct command *command,
                            const struct disk *disk)
{
    const unsigned vm = world_vm_number(&disk->vm->id), number = disk_number_of(disk);
    const bool is_named = vm_disk_by_id(disk->vm, &command->vm.disk_id) == disk;
    const bool is_of_all = digest_is_zero(&command->vm.disk_id);
    struct oracle *oracle = &world->oracle;

    if (command->kind == COMMAND_RESTART_AUTHORIZED) {
        oracle->is_opened[vm] = false;
    } else if (command->kind == COMMAND_DISKS_OPENED && (is_named || is_of_all)) {
        oracle->is_opened[vm] = true;
        oracle->openings++;
        oracle->plugs += !is_of_all;
        world->is_turned_back[number] = false;
    } else if (command->kind == COMMAND_GRANT_ISSUED && !oracle->is_opened[vm]) {
        world_fail(world, "VM %u is granted before its disk was opened", vm);
    } else if (command->kind == COMMAND_DISK_ACCEPTED && (is_named || disk->spare != 0)) {
        follow_owners_word(world, command, disk);
    }
    oracle->snapshots += is_named && command->kind == COMMAND_SNAPSHOT_TAKEN;
    oracle->erasures += is_named && command->kind == COMMAND_DISK_ERASED;
    oracle->attachments += is_named && command->kind == COMMAND_DISK_ATTACHED;
}

/* What is remembered goes back by nothing but an owner's word. */
static void follow_disk(struct world *world, const struct registry *registry,
                        const struct command *command, bool is_executed, const struct disk *disk)
{
    const struct stamp now = disk_stamp_of(&disk->state);
    const unsigned number = disk_number_of(disk);
    struct stamp *before = &world->oracle.remembered[number];
    const bool is_handed_over =
        command->kind == COMMAND_MIGRATION_DONE && now.writer != before->writer;

    if (is_executed && disk->vm && (command_kind_rests(command->kind) & RESTS_GENERATION) &&
        digest_equal(&command->vm.vm, &disk->vm->id)) {
        follow_attached(world, command, disk);
    }
    world->oracle.is_local[number] = disk_is_local(disk);
    folders_check(world, registry, disk);
    if (now.sequence < before->sequence || now.writer < before->writer ||
        (now.sequence == before->sequence && now.chain != before->chain)) {
        world_fail(world, "%s turns disk %u back", command_kind_name(command->kind), number);
    }
    world->oracle.handovers += is_handed_over;
    world->oracle.moves += is_handed_over && disk_is_local(disk);
    *before = now;
}

static void follow_disks(struct world *world, const struct registry *registry,
                         const struct command *command, const struct outcome *outcome)
{
    const bool is_executed = outcome->verdict == REFUSAL_NONE && !outcome->repeated;
    const struct disk *second;
    const struct vm *vm;
    size_t vms = 0, seconds = 0;

    while ((vm = registry_vm_next(registry, &vms))) {
        if (vm_disk_lasts(vm)) {
            follow_disk(world, registry, command, is_executed, &vm->disk);
        }
    }
    while ((second = registry_second_disk_next(registry, &seconds))) {
        follow_disk(world, registry, command, is_executed, second);
    }
}

void oracle_applied(struct world *world, const struct replica *replica,
                    const struct command *command, const struct outcome *outcome)
{
    struct oracle *oracle = &world->oracle;
    uint64_t revision = registry_revision(replica->registry);
    struct digest digest = registry_digest(replica->registry);
    struct digest root = merkle_root(registry_audit(replica->registry));
    const unsigned vm = command_kind_rests(command->kind) & RESTS_GENERATION
                            ? world_vm_number(&command->vm.vm)
                            : VM_MAX;

    if (revision >= HISTORY_MAX || revision > oracle->history_count + 1) {
        world_fail(world, "revision %llu is out of bounds", (unsigned long long)revision);
        return;
    }
    if (revision <= oracle->history_count) {
        if (!digest_equal(&digest, &oracle->history[revision])) {
            world_fail(world, "replica %u diverged at %s, %s, revision %llu", replica->index,
                       command_kind_name(command->kind), refusal_name(outcome->verdict),
                       (unsigned long long)revision);
        }
        if (!digest_equal(&root, &oracle->roots[revision])) {
            world_fail(world, "I9: replica %u has another audit log", replica->index);
        }
        return;
    }
    oracle->history_count = revision;
    oracle->history[revision] = digest;
    oracle->roots[revision] = root;
    oracle->repeats += outcome->repeated;
    oracle->disk_steps += vm < VM_MAX && disk_lasts(vm);
    if (world->trace) {
        printf("# %6llu ms replica %u: %s: %s%s, VM %u, generation %llu, id %llu\n",
               (unsigned long long)world_now(world), replica->index,
               command_kind_name(command->kind),
               refusal_name(outcome->item_count > 0 ? outcome->items[0] : outcome->verdict),
               outcome->repeated ? " (repeated)" : "", vm, (unsigned long long)outcome->generation,
               (unsigned long long)outcome->id);
    }
    if (outcome->verdict != REFUSAL_NONE) {
        oracle->refusals++;
    } else if (!outcome->repeated) {
        follow(world, command, outcome);
    }
    follow_disks(world, replica->registry, command, outcome);
    health_follow(world, replica->registry, command,
                  outcome->verdict == REFUSAL_NONE && !outcome->repeated ? vm : VM_MAX);
}

/* I3 */
void oracle_copy_runs(struct world *world, unsigned host, unsigned vm)
{
    if (world->trace) {
        printf("# %6llu ms VM %u runs on host %u\n", (unsigned long long)world_now(world), vm,
               host);
    }
    health_copy_runs(world, host, vm);
    for (unsigned other = 0; other < HOST_COUNT; other++) {
        if (other != host && world->hosts[other].copies[vm].state == COPY_RUNNING) {
            world_fail(world, "I3: VM %u runs on hosts %u and %u", vm, other, host);
        }
    }
}

const struct registry *oracle_registry(const struct world *world)
{
    const struct registry *registry = world->replicas[0].registry;

    for (unsigned i = 1; i < world->replica_count; i++) {
        if (registry_revision(world->replicas[i].registry) > registry_revision(registry)) {
            registry = world->replicas[i].registry;
        }
    }
    return registry;
}

const struct disk *oracle_disk(const struct world *world, unsigned disk)
{
    const struct digest id = disk_id(disk);

    return registry_disk(oracle_registry(world), &id);
}

bool oracle_is_current(const struct world *world, const struct message *message, unsigned part)
{
    return message->generation == world->oracle.generations[message->vm] &&
           message->parts[part].generation ==
               disk_generation(oracle_disk(world, disk_number(message->vm, part)));
}

bool oracle_is_at_rest(const struct world *world, const struct disk *disk)
{
    return disk->vm->generation == world->oracle.generations[world_vm_number(&disk->vm->id)] &&
           disk_generation(disk) == disk_generation(oracle_disk(world, disk_number_of(disk)));
}

static bool is_complete(const struct copy *copy)
{
    return copy->state == COPY_FROZEN || copy->state == COPY_RUNNING;
}

/* Rule (c): while it is undecided who runs it, no command destroys the only copy. One that
 * was given when the VM was lost may arrive after a readoption. */
void oracle_copy_goes(struct world *world, unsigned host, unsigned vm)
{
    const struct digest id = world_vm_id(vm);
    const struct vm *known = registry_vm(oracle_registry(world), &id);

    if (world->trace) {
        printf("# %6llu ms VM %u goes from host %u\n", (unsigned long long)world_now(world), vm,
               host);
    }
    /* The lost members have ordered this, for a reason that the backup may not have. */
    if (world->disaster.has_struck && era_of(world->hosts[host].registration) == 0) {
        return;
    }
    if (!known || (known->state != VM_MIGRATING && known->state != VM_RESUMING) ||
        known->stop_requested ||
        world->hosts[host].copies[vm].seen == world->oracle.stopped_generation[vm] ||
        world->hosts[host].copies[vm].seen == world->oracle.ended_generation[vm] ||
        (world_host_number(oracle_registry(world), known->owner.node) != host &&
         world_host_number(oracle_registry(world), known->peer.node) != host) ||
        !is_complete(&world->hosts[host].copies[vm])) {
        return;
    }
    for (unsigned other = 0; other < HOST_COUNT; other++) {
        if (other != host && is_complete(&world->hosts[other].copies[vm])) {
            return;
        }
    }
    world_fail(world, "rule (c): the only copy of VM %u was destroyed", vm);
}

static bool vm_is_settled(const struct world *world, const struct registry *registry,
                          const struct vm *vm)
{
    unsigned number = world_vm_number(&vm->id), running = 0;
    unsigned owner = world_host_number(registry, vm->owner.node);
    struct pending pending[PENDING_COUNT_MAX];

    for (unsigned host = 0; host < HOST_COUNT; host++) {
        running += world->hosts[host].copies[number].state == COPY_RUNNING;
    }
    /* Its owner has started or deleted it, and then the files go wherever a host can reach them. */
    if (vm_disk_lasts(vm) && !folders_are_tidy(world, registry, &vm->disk)) {
        return false;
    }
    if (vm_disk_lasts(vm) && vm->state != VM_RUNNING) {
        return vm->state == VM_DELETED && running == 0 && !disk_awaits_erasure(registry, &vm->disk);
    }
    switch (vm->state) {
    case VM_RUNNING:
        return running == 1 && !vm->stop_requested && owner < HOST_COUNT &&
               world->hosts[owner].copies[number].state == COPY_RUNNING &&
               health_is_settled(world, vm);
    case VM_STOPPED:
    case VM_DELETED:
        return running == 0;
    case VM_LOST:
        return running == 0 && pending_of_vm(registry, vm, pending) == 0;
    case VM_PAUSED:
    case VM_LAUNCHING:
    case VM_MIGRATING:
    case VM_RESUMING:
    case VM_STATE_COUNT:
        break;
    }
    return false;
}

/* NULL: each is written by its VM, or lies detached, or is erased. */
static const struct disk *find_unsettled_disk(const struct world *world)
{
    const struct registry *registry = oracle_registry(world);
    const struct disk *second;
    size_t cursor = 0;

    while ((second = registry_second_disk_next(registry, &cursor))) {
        const struct disk *disk = second;
        const unsigned host =
            disk->vm ? world_host_number(registry, disk->vm->owner.node) : HOST_COUNT;

        if (!folders_are_tidy(world, registry, disk) || disk_awaits_erasure(registry, disk) ||
            (host < HOST_COUNT && !world->hosts[host]
                                       .copies[world_vm_number(&disk->vm->id)]
                                       .stores[disk_part_of(disk)]
                                       .has_begun)) {
            break;
        }
    }
    return second;
}

bool oracle_is_settled(const struct world *world)
{
    const struct registry *registry = oracle_registry(world);
    const struct vm *vm;
    size_t cursor = 0;

    for (unsigned i = 0; i < world->replica_count; i++) {
        if (registry_revision(world->replicas[i].registry) != registry_revision(registry)) {
            return false;
        }
    }
    for (unsigned i = 0; i < CLIENT_COUNT; i++) {
        const struct client *client = &world->clients[i];

        /* What needs a node that takes it may have to wait for ever. */
        if (client->waiting && client->requests[client->number].kind == COMMAND_AUDIT_NOTE) {
            return false;
        }
    }
    while ((vm = registry_vm_next(registry, &cursor))) {
        if (!vm_is_settled(world, registry, vm)) {
            return false;
        }
    }
    return !find_unsettled_disk(world);
}

static void describe(const struct world *world, const struct registry *registry,
                     const struct vm *vm)
{
    unsigned number = world_vm_number(&vm->id);

    printf("# VM %u is %s, generation %llu, granted %llu, owner node %llu under %llu, "
           "other node %llu%s%s\n",
           number, vm_state_name(vm->state), (unsigned long long)vm->generation,
           (unsigned long long)vm->granted_generation, (unsigned long long)vm->owner.node,
           (unsigned long long)vm->owner.registration, (unsigned long long)vm->peer.node,
           vm->peer_complete ? ", complete" : "", vm->stop_requested ? ", to be stopped" : "");
    for (unsigned host = 0; host < HOST_COUNT; host++) {
        const struct node *node = world_node(registry, host);
        const struct copy *copy = &world->hosts[host].copies[number];

        if (node) {
            printf("#   host %u, node %llu: %s, registration %llu (it says %llu), copy %d, seen "
                   "%llu, grant %llu under %llu, migration %llu\n",
                   host, (unsigned long long)node->id, node_state_name(node_state(node)),
                   (unsigned long long)node->registration.id,
                   (unsigned long long)world->hosts[host].registration, (int)copy->state,
                   (unsigned long long)copy->seen, (unsigned long long)copy->grant_generation,
                   (unsigned long long)copy->grant_registration,
                   (unsigned long long)copy->migration);
        }
    }
}

static void say_what_is_unsettled(struct world *world)
{
    const struct registry *registry = oracle_registry(world);
    const struct vm *vm;
    size_t cursor = 0;

    while ((vm = registry_vm_next(registry, &cursor))) {
        if (!vm_is_settled(world, registry, vm)) {
            describe(world, registry, vm);
            world_fail(world, "VM %u is %s for ever", world_vm_number(&vm->id),
                       vm_state_name(vm->state));
        }
    }
    if (find_unsettled_disk(world)) {
        world_fail(world, "%s never comes to rest", find_unsettled_disk(world)->name.text);
    }
    for (unsigned i = 0; i < world->replica_count; i++) {
        if (registry_revision(world->replicas[i].registry) != registry_revision(registry)) {
            world_fail(world, "replica %u stays at revision %llu of %llu", i,
                       (unsigned long long)registry_revision(world->replicas[i].registry),
                       (unsigned long long)registry_revision(registry));
        }
    }
    for (unsigned i = 0; i < CLIENT_COUNT; i++) {
        const struct client *client = &world->clients[i];

        if (client->waiting) {
            world_fail(world, "client %u waits for ever for %s", i,
                       command_kind_name(client->requests[client->number].kind));
        }
    }
}

/* I10, and that everything comes to rest when the faults are over. */
void oracle_at_the_end(struct world *world)
{
    if (!oracle_is_settled(world)) {
        say_what_is_unsettled(world);
        return;
    }
    for (unsigned i = 0; i < CLIENT_COUNT; i++) {
        const struct client *client = &world->clients[i];

        for (uint64_t k = 0; k < client->answered_count; k++) {
            for (unsigned replica = 0; replica < world->replica_count; replica++) {
                struct outcome outcome;

                if (!world->broken.executes_again &&
                    (!registry_result(world->replicas[replica].registry,
                                      client->answered[k].session, client->answered[k].number,
                                      &outcome) ||
                     outcome.verdict != client->answered[k].verdict)) {
                    world_fail(world, "I10: request %llu was answered and is forgotten",
                               (unsigned long long)client->answered[k].number);
                }
            }
        }
    }
}

#include "tests/support/vm/guest_fixture.h"

#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/tenant/owner_lists.h"

#include <stdio.h>
#include <string.h>

const char *fixture_try(struct fixture *fixture, struct command command)
{
    return refusal_name(fixture_do(fixture, &command));
}

const char *fixture_try_as(struct fixture *fixture, uint64_t actor, struct command command)
{
    command.actor = fixture_key_id(actor);
    return fixture_try(fixture, command);
}

unsigned fixture_replace(struct fixture *fixture, unsigned node)
{
    const unsigned heir = 500 + node;
    struct command command;

    fixture->manifest.version++;
    fixture->manifest.nodes |= 1U << node;
    fixture->manifest.new_nodes |= 1U << node;
    fixture->manifest.declared_nodes |= 1U << node;
    fixture_apply_manifest(fixture);
    command = fixture_registration(fixture, heir);
    command.node_registered.node = fixture_node_name(node);
    fixture_must(fixture, command);
    fixture_must(fixture, fixture_host(fixture, heir));
    return heir;
}

void fixture_must(struct fixture *fixture, struct command command)
{
    if (fixture_do(fixture, &command) != REFUSAL_NONE) {
        (void)printf("# %s: %s (%s)\n", command_kind_name(command.kind),
                     refusal_name(fixture->outcome.verdict), fixture->outcome.detail);
        (void)fflush(stdout);
    }
    ASSERT(fixture->outcome.verdict == REFUSAL_NONE);
}

struct command fixture_host(const struct fixture *fixture, unsigned node)
{
    static struct core_name networks[] = {{"lan"}, {"dmz"}};
    struct command command = fixture_node_command(fixture, COMMAND_HOST_REPORTED, node);

    command.host_reported = (struct host_resources){
        .accelerator = "kvm",
        .cpu_model = "one",
        .guest_version = GUEST_VERSION_SETUP,
        .cpu_level = CPU_V3,
        .firmwares = (1U << FIRMWARE_COUNT) - 1,
        .network_count = ARRAY_SIZE(networks),
        .networks = networks,
        .capabilities = (CAPABILITY_DATA_DISKS | CAPABILITY_DATA_DISK_EXPORTS) &
                        capabilities_at_level(registry_level(fixture->registry))};
    return command;
}

struct command fixture_network(const struct fixture *fixture, const char *name, const char *range,
                               const char *gateway)
{
    struct command command = fixture_command(fixture, COMMAND_NETWORK_ADDED);
    const bool is_ip6 = strchr(range, ':') != NULL;
    struct subnet *subnet = &command.network_added.subnets[is_ip6 ? FAMILY_IP6 : FAMILY_IP4];

    strcpy(command.network_added.name.text, name);
    ASSERT(!*range ||
           !ip_range_parse(view_string(range), is_ip6 ? IP6_SIZE : IP4_SIZE, &subnet->range));
    ASSERT(!*gateway || ip_address_parse(view_string(gateway), &subnet->gateway));
    return command;
}

struct command fixture_quota(const struct fixture *fixture, uint64_t customer,
                             enum quota_bound bound, uint64_t most)
{
    struct command command = fixture_command(fixture, COMMAND_QUOTA_SET);

    if (customer != 0) {
        command.quota.customer = fixture_key_id(customer);
    }
    command.quota.limits[bound] = (struct quota_limit){true, most};
    return command;
}

struct command fixture_guest_launch(const struct fixture *fixture, unsigned vm, unsigned node)
{
    struct command command = fixture_launch(fixture, vm, node);

    command.launch_authorized.customer = fixture_key_id(FIXTURE_ALICE);
    command.launch_authorized.guest =
        (struct guest_launch){.traits = {.disk_size = FIXTURE_DISK_SIZE},
                              .network_count = 1,
                              .networks = {{"lan"}},
                              .allow = {FIREWALL_DEFAULT}};
    return command;
}

struct command fixture_lasting_launch(const struct fixture *fixture, unsigned vm, unsigned node)
{
    struct command command = fixture_guest_launch(fixture, vm, node);

    command.launch_authorized.guest.traits.disk_lasts = true;
    return command;
}

struct command fixture_storage(const struct fixture *fixture, unsigned node, const char *storage,
                               uint64_t disk_space)
{
    struct command command = fixture_host(fixture, node);

    strcpy(command.host_reported.storage, storage);
    command.host_reported.disk_space = disk_space;
    return command;
}

struct command fixture_snapshot_command(const struct fixture *fixture, enum command_kind kind,
                                        unsigned vm, unsigned node, const char *name)
{
    struct command command = fixture_vm_command_at(fixture, kind, vm, node);

    if (command_kind_roles(kind) != 0) {
        command.actor = fixture_key_id(FIXTURE_ALICE);
    }
    strcpy(command.vm.snapshot.text, name);
    command.vm.snapshot_number = snapshots_bound(&fixture_vm(fixture, vm)->disk);
    return command;
}

struct command fixture_backup_command(const struct fixture *fixture, enum command_kind kind,
                                      unsigned vm)
{
    const struct vm_backups *backups = &fixture_vm(fixture, vm)->backups;
    const struct attempt_disks disks = vm_backups_disks(fixture_vm(fixture, vm));
    struct command command = fixture_vm_command(fixture, kind, vm);

    if (command_kind_roles(kind) != 0) {
        command.actor = fixture_key_id(FIXTURE_ALICE);
    }
    command.backup.plan = (struct backup_plan){
        .interval_s = 86400, .keep = 2, .full_every = 2, .place = command.actor};
    command.backup.time_s = kind == COMMAND_VM_BACKUP_REMOVED && backups->expired_count > 0
                                ? backups->expired[backups->expired_count - 1].time_s
                                : backups->attempt.time_s;
    for (unsigned i = 0; i < disks.count; i++) {
        const uint64_t sequence = disks.at[i].snapshot->state.sequence;

        command.backup.bases[command.backup.base_count++] =
            (struct backup_base){disks.at[i].disk->id, sequence, sequence};
    }
    if (registry_level(fixture->registry) >= LEVEL_BACKUP_PLACES) {
        command.backup.salt = fixture_digest("salt", backups->place);
    }
    if (kind == COMMAND_VM_BACKUP_FAILED) {
        strcpy(command.backup.detail, "the bucket is full");
    }
    return command;
}

struct digest fixture_disk_id(unsigned disk)
{
    return fixture_digest("disk", disk);
}

const struct disk *fixture_second_disk(const struct fixture *fixture, unsigned disk)
{
    const struct digest id = fixture_disk_id(disk);

    return registry_second_disk(fixture->registry, &id);
}

struct command fixture_disk_command(const struct fixture *fixture, enum command_kind kind,
                                    unsigned vm, unsigned node, unsigned disk)
{
    static const uint8_t key_box[CORE_KEY_BOX_SIZE] = {1};
    const struct disk *second = fixture_second_disk(fixture, disk);
    struct command command = fixture_vm_command_at(fixture, kind, vm, node);

    if (command_kind_roles(kind) != 0) {
        command.actor = fixture_key_id(FIXTURE_ALICE);
    }
    command.vm.disk_id = command.vm.disk_ids[command.vm.disk_count++] = fixture_disk_id(disk);
    (void)snprintf(command.vm.disk_name.text, sizeof command.vm.disk_name.text, "disk-%u", disk);
    command.vm.disk_size = FIXTURE_DISK_SIZE;
    command.vm.deed = view_string("deed");
    command.vm.key_box = VIEW_OF_ARRAY(key_box);
    if (second) {
        command.vm.disk = second->state;
        command.vm.disk_generation = second->generation;
        command.vm.snapshot_number = snapshots_bound(second);
    }
    return command;
}

struct new_disk *fixture_add_to_launch(struct command *launch, unsigned disk)
{
    static const uint8_t key_box[CORE_KEY_BOX_SIZE] = {1};
    struct new_disk *added =
        &launch->launch_authorized.disks[launch->launch_authorized.disk_count++];

    launch->launch_authorized.guest.traits.image_has_disks = true;
    *added = (struct new_disk){.id = fixture_disk_id(disk),
                               .size = FIXTURE_DISK_SIZE,
                               .deed = view_string("deed"),
                               .key_box = VIEW_OF_ARRAY(key_box),
                               .origin = view_string("origin")};
    (void)snprintf(added->name.text, sizeof added->name.text, "disk-%u", disk);
    return added;
}

struct second_disk_states fixture_second_states(const struct vm *vm, bool closed)
{
    struct second_disk_states states = {.count = vm_data_disk_count(vm)};

    for (unsigned i = 0; i < states.count; i++) {
        states.at[i] = (struct second_disk_state){vm->disks[1 + i]->id, vm->disks[1 + i]->state};
        states.at[i].state.closed = closed;
    }
    return states;
}

struct disk_state fixture_disk_state(uint64_t writer, uint64_t sequence, bool closed)
{
    struct disk_state state = {.writer = writer, .sequence = sequence, .closed = closed};

    if (sequence > 0) {
        state.chain = fixture_digest("chain", sequence);
    }
    return state;
}

void fixture_add_guests(struct fixture *fixture)
{
    static const char *const customers[] = {"alice", "bob", "carol"};
    uint8_t key[CORE_KEY_SIZE_MAX];

    fixture_raise_level(fixture->registry);
    for (unsigned i = 0; i < ARRAY_SIZE(customers); i++) {
        struct command command = fixture_command(fixture, COMMAND_USER_ADDED);

        strcpy(command.user_added.name.text, customers[i]);
        command.user_added.role = USER_CUSTOMER;
        command.user_added.key = fixture_key(FIXTURE_ALICE + i, key);
        fixture_must(fixture, command);
    }
    for (unsigned i = 0; i < FIXTURE_NODE_MAX; i++) {
        if (fixture_node(fixture, i) && fixture_node(fixture, i)->registration.live) {
            fixture_must(fixture, fixture_host(fixture, i));
        }
    }
    fixture_must(fixture, fixture_network(fixture, "lan", "10.9.0.0/29", "10.9.0.1"));
}

void fixture_start_guests(struct fixture *fixture, unsigned nodes)
{
    fixture_start(fixture, nodes);
    for (unsigned i = 0; i < nodes; i++) {
        fixture_register(fixture, i);
    }
    fixture_add_guests(fixture);
}

void fixture_bring_up(struct fixture *fixture, unsigned vm)
{
    struct command launched = fixture_vm_command(fixture, COMMAND_LAUNCHED, vm);

    if (vm_disk_lasts(fixture_vm(fixture, vm))) {
        struct command opened = fixture_vm_command(fixture, COMMAND_DISKS_OPENED, vm);

        opened.vm.disk = fixture_vm(fixture, vm)->disk.state;
        opened.vm.seconds = fixture_second_states(fixture_vm(fixture, vm), false);
        fixture_must(fixture, opened);
        launched.vm.measurement = fixture_digest("measurement", vm);
    }
    fixture_grant(fixture, vm);
    fixture_must(fixture, launched);
}

void fixture_delete(struct fixture *fixture, unsigned vm)
{
    fixture_must(fixture, fixture_vm_command(fixture, COMMAND_VM_STOPPED, vm));
    fixture_must(fixture, fixture_vm_command(fixture, COMMAND_VM_DELETED, vm));
}

void fixture_restore(struct fixture *fixture)
{
    OWN(bytes) struct bytes first = {0};
    OWN(bytes) struct bytes second = {0};

    ASSERT(registry_snapshot(fixture->registry, &first) == STATUS_OK);
    registry_free(TAKE(fixture->registry));
    ASSERT(registry_restore(bytes_view(&first), &fixture->registry) == STATUS_OK);
    ASSERT(registry_snapshot(fixture->registry, &second) == STATUS_OK);
    ASSERT(view_equal(bytes_view(&first), bytes_view(&second)));
}

void fixture_upgrade(struct fixture *fixture, unsigned node)
{
    struct command command = fixture_node_command(fixture, COMMAND_HOST_REPORTED, node);

    command.host_reported = fixture_node(fixture, node)->host;
    command.host_reported.guest_version = GUEST_VERSION_LATEST;
    fixture_must(fixture, command);
}

void fixture_allow_in_place(struct fixture *fixture, unsigned node)
{
    struct command command = fixture_node_command(fixture, COMMAND_HOST_REPORTED, node);

    command.host_reported = fixture_node(fixture, node)->host;
    command.host_reported.guest_version = GUEST_VERSION_LATEST;
    command.host_reported.capabilities |= CAPABILITY_IN_PLACE_RESTORES;
    fixture_must(fixture, command);
}

struct command fixture_in_place_command(const struct fixture *fixture, enum command_kind kind,
                                        unsigned vm)
{
    const struct vm *record = fixture_vm(fixture, vm);
    struct command command = fixture_vm_command(fixture, kind, vm);

    command.actor =
        kind == COMMAND_IN_PLACE_REQUESTED ? fixture_key_id(FIXTURE_ALICE) : (struct digest){{0}};
    command.in_place = (__typeof__(command.in_place)){.vm = record->id,
                                                      .time_s = 1,
                                                      .snapshot = {REPLACED_SNAPSHOT_PREFIX "1"},
                                                      .disk_count = record->disk_count,
                                                      .chain = view_string("chain"),
                                                      .number = record->in_place.number};
    for (unsigned i = 0; i < record->disk_count; i++) {
        command.in_place.disks[i] = (struct restored_disk){
            record->disks[i]->id, fixture_disk_state(record->disks[i]->state.writer, 1, true)};
    }
    if (kind == COMMAND_SNAPSHOTS_EXPIRED) {
        command.time_s += 7 * 86400;
        command.steady_s = command.time_s;
    }
    return command;
}

struct command fixture_owners_change(const struct disk *disk, const enum owner_role roles[3])
{
    static uint8_t list[OWNER_LIST_SIZE_MAX];
    struct owner_table table = {.subject = disk->id, .number = disk_owner_table(disk).number + 1};
    OWN(writer) struct writer writer = writer_new(sizeof list);
    OWN(bytes) struct bytes document = {0};

    for (unsigned i = 0; i < 3; i++) {
        const struct digest key_id = fixture_key_id(FIXTURE_ALICE + i);

        ASSERT(owner_table_set(&table, &key_id, roles[i]));
    }
    ASSERT(owner_table_build(&table, &document) == STATUS_OK);
    writer_u8(&writer, 1);
    writer_sized16(&writer, bytes_view(&document));
    /* The signature is empty, and so are each administrator's key and envelope. */
    for (unsigned i = 0; i < 1 + 2 * owner_table_admin_count(&table); i++) {
        writer_u16(&writer, 0);
    }
    memcpy(list, writer.data, writer.size);
    return (struct command){.kind = COMMAND_OWNERS_CHANGED,
                            .actor = fixture_key_id(FIXTURE_ALICE),
                            .owners_changed = {{list, writer.size}, table.number - 1, false}};
}

struct command fixture_policy_change(const struct vm *vm)
{
    struct command command = {
        .kind = COMMAND_POLICY_CHANGED,
        .actor = vm->customer,
        .rests.generation = vm->generation,
        .policy_changed = {.vm = vm->id,
                           .number = vm->policy_number + 1,
                           .replaces = vm->policy_number,
                           .signed_change = view_string("change"),
                           .digest = fixture_digest("change", vm->policy_number),
                           .name = vm->name,
                           .policy = vm->policy,
                           .network_count = vm->guest.card_count},
    };

    for (unsigned i = 0; i < vm->guest.card_count; i++) {
        command.policy_changed.networks[i] = vm->guest.cards[i].network;
    }
    return command;
}

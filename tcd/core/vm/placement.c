#include "tcd/core/vm/placement.h"

#include "lib/base/cpu_description.h"
#include "lib/base/text.h"
#include "tcd/core/cause.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/tenant/quotas.h"
#include "tcd/core/vm/dedication.h"
#include "tcd/core/vm/spread.h"
#include "tcd/core/vm/suspension.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static uint64_t needs_of(const struct guest_traits *traits, unsigned data_disk_count)
{
    return (data_disk_count > 0 ? CAPABILITY_DATA_DISKS : 0) |
           (traits->image_has_disks ? CAPABILITY_DATA_DISK_EXPORTS : 0) |
           (traits->vtpm ? CAPABILITY_VTPM : 0) |
           (digest_is_zero(&traits->share_service) ? 0 : CAPABILITY_KEY_SHARES);
}

struct placement_demand placement_demand_of(const struct vm *vm, const struct node *runs_on)
{
    struct placement_demand demand = {.policy = &vm->policy,
                                      .customer = vm->customer,
                                      .vm = vm,
                                      .memory_size = vm->memory_size,
                                      .vcpu_count = vm->vcpu_count,
                                      .runs_on = runs_on,
                                      .suspended = suspension_is_saved(vm) ? vm : NULL,
                                      .guest_version = vm->guest_version,
                                      .platform = vm->guest.traits.platform,
                                      .network_count = vm->guest.card_count,
                                      .needs = needs_of(&vm->guest.traits, vm_data_disk_count(vm))};

    demand.needs |= vm->epoch != 0 ? CAPABILITY_EARLIER_EPOCHS : 0;
    demand.needs |= vm->policy_number != 0 ? CAPABILITY_POLICY_CHANGES : 0;
    demand.needs |= vm->has_changed_boot_data ? CAPABILITY_BOOT_CHANGES : 0;
    demand.needs |= snapshot_holding_tpm(&vm->disk) ? CAPABILITY_IN_PLACE_RESTORES : 0;
    if (runs_on || demand.suspended) {
        demand.cpu = vm->cpu;
    }
    for (unsigned i = 0; i < demand.network_count; i++) {
        demand.networks[i] = vm->guest.cards[i].network.text;
    }
    for (unsigned i = 0; i < vm->disk_count; i++) {
        demand.needs |= vm->disks[i]->origin.size > 0 ? CAPABILITY_DATA_DISK_EXPORTS : 0;
        demand.needs |= vm->disks[i]->may_have_discards ? CAPABILITY_READS_DISCARDS : 0;
    }
    if (vm_disk_is_local(vm) && runs_on) {
        demand.moving = vm;
        for (unsigned i = 0; i < vm->disk_count; i++) {
            demand.moving_size += disk_footprint(vm->disks[i]);
        }
    } else if (vm_disk_is_local(vm)) {
        demand.disk_node = vm->disk.node;
        demand.disk_node_until_s = UINT64_MAX;
    } else if (vm_disk_lasts(vm)) {
        demand.storage = vm->disk.storage;
        /* A copy that its node has lost sight of writes for as long as it holds its cards. */
        demand.disk_node = vm->owner.node;
        demand.disk_node_until_s = vm_has_ended(vm) ? vm->guest.cards_held_until_s : 0;
    }
    return demand;
}

struct placement_demand placement_demand_of_launch(const struct command *launch)
{
    const struct guest_launch *guest = &launch->launch_authorized.guest;
    struct placement_demand demand = {
        .policy = &launch->launch_authorized.policy,
        .customer = launch->launch_authorized.customer,
        .predecessor = launch->launch_authorized.predecessor,
        .memory_size = launch->launch_authorized.memory_size,
        .vcpu_count = launch->launch_authorized.vcpu_count,
        .guest_version = guest_launch_version(guest),
        .platform = guest->traits.platform,
        .network_count = guest->network_count,
        .new_disk_size = guest->traits.disk_lasts ? launch_disk_size(launch) : 0,
        .needs = needs_of(&guest->traits, launch->launch_authorized.disk_count)};

    demand.wants_local_disk = launch->launch_authorized.has_local_disk;
    for (unsigned i = 0; i < demand.network_count; i++) {
        demand.networks[i] = guest->networks[i].text;
    }
    return demand;
}

static bool rule_holds(const struct node *node, const struct policy_rule *rule)
{
    for (unsigned i = 0; i < node->attribute_count; i++) {
        if (strcmp(node->attributes[i].key, rule->key) != 0) {
            continue;
        }
        for (unsigned k = 0; k < rule->value_count; k++) {
            if (strcmp(node->attributes[i].value, rule->values[k]) == 0) {
                return true;
            }
        }
    }
    return false;
}

uint32_t node_traits(const struct node *node)
{
    const struct registration *registration = &node->registration;

    return (registration->traits & ~(1U << TRAIT_ISOLATION)) |
           (registration->failed_isolation ? 0 : 1U << TRAIT_ISOLATION);
}

enum refusal_code placement_allows(const struct node *node, const struct launch_policy *policy)
{
    if ((policy->needs_host_profile && !node->host_profile) ||
        (policy->health.host_traits & ~node_traits(node)) != 0) {
        return REFUSAL_NO_PLACEMENT;
    }
    for (unsigned i = 0; i < policy->rule_count; i++) {
        if (!rule_holds(node, &policy->rules[i])) {
            return REFUSAL_NO_PLACEMENT;
        }
    }
    return REFUSAL_NONE;
}

static bool differ(const char *one, const char *other)
{
    return *one && *other && strcmp(one, other) != 0;
}

/* Under KVM a guest without a level sees the host's own CPU. That includes what no feature
 * describes, such as its address width and its performance counters. */
static bool cpu_differs(enum cpu_level level, const struct host_resources *from,
                        const struct host_resources *to)
{
    return differ(from->accelerator, to->accelerator) ||
           (level == CPU_HOST && strcmp(from->accelerator, "kvm") == 0 &&
            differ(from->cpu_model, to->cpu_model));
}

static bool lacks_cpu_features(const struct cpu_reference *offered,
                               const struct cpu_reference *needed)
{
    return offered->description.size > 0 && needed->description.size > 0 &&
           !digest_equal(&offered->id, &needed->id) &&
           !cpu_description_covers(offered->description, needed->description);
}

bool placement_has_network(const struct host_resources *host, const char *name)
{
    for (unsigned i = 0; i < host->network_count; i++) {
        if (strcmp(host->networks[i].text, name) == 0) {
            return true;
        }
    }
    return false;
}

/* The first one; NULL where it has all. */
static const char *lacking_network(const struct host_resources *host,
                                   const struct placement_demand *demand)
{
    for (unsigned i = 0; i < demand->network_count; i++) {
        if (!placement_has_network(host, demand->networks[i])) {
            return demand->networks[i];
        }
    }
    return NULL;
}

static enum objection guest_objection(const struct node *node,
                                      const struct placement_demand *demand)
{
    const uint64_t with_own_objection =
        CAPABILITY_DATA_DISKS | CAPABILITY_DATA_DISK_EXPORTS | CAPABILITY_VTPM;
    const struct host_resources *host = &node->host;

    if (!guest_format_has(demand->guest_version, FEATURE_SETUP)) {
        return OBJECTION_NONE;
    }
    if (host->guest_version < demand->guest_version ||
        !node_has(node, demand->needs & ~with_own_objection)) {
        return OBJECTION_RELEASE;
    }
    if (demand->policy->dedicated && !node_has(node, CAPABILITY_DEDICATED)) {
        return OBJECTION_NO_RECORD;
    }
    if (!node_has(node, demand->needs & CAPABILITY_DATA_DISKS)) {
        return OBJECTION_SECOND_DISKS;
    }
    if (!node_has(node, demand->needs & CAPABILITY_DATA_DISK_EXPORTS)) {
        return OBJECTION_DISK_BACKUPS;
    }
    if (!node_has(node, health_policy_needs(&demand->policy->health))) {
        return OBJECTION_HEALTH;
    }
    /* The BIOS comes with QEMU. */
    if (demand->platform.firmware != FIRMWARE_BIOS &&
        (host->firmwares & 1U << demand->platform.firmware) == 0) {
        return OBJECTION_FIRMWARE;
    }
    if (!node_has(node, demand->needs & CAPABILITY_VTPM)) {
        return OBJECTION_VTPM;
    }
    if (host->cpu_level < demand->platform.cpu) {
        return OBJECTION_CPU_LEVEL;
    }
    return lacking_network(host, demand) ? OBJECTION_NETWORK : OBJECTION_NONE;
}

bool placement_suits(const struct node *node, const struct placement_demand *demand)
{
    return placement_allows(node, demand->policy) == REFUSAL_NONE &&
           strcmp(node->host.accelerator, "none") != 0 &&
           guest_objection(node, demand) == OBJECTION_NONE;
}

static uint64_t left_of(uint64_t size, uint64_t taken)
{
    if (size == 0) {
        return UINT64_MAX;
    }
    return size > taken ? size - taken : 0;
}

uint64_t placement_memory_left(const struct node *node)
{
    return left_of(node->host.memory_size, node->memory_taken);
}

uint64_t placement_disk_space_left(const struct node *node)
{
    return left_of(node->host.disk_space, node->disk_taken);
}

bool placement_shares_disk(const struct node *node, const struct launch_policy *policy)
{
    return policy->may_migrate && node->host.storage[0] != '\0';
}

/* A local disk stays one wherever it goes. */
uint64_t placement_space_needed(const struct node *node, const struct placement_demand *demand)
{
    if (demand->moving) {
        return demand->moving_size;
    }
    return !demand->wants_local_disk && placement_shares_disk(node, demand->policy)
               ? 0
               : demand->new_disk_size;
}

/* The overlay of a VM that may migrate is shared too. Such a VM does not fall back on a local disk,
 * because the place of a disk is decided for good. */
static bool lacks_directory(const struct node *node, const struct placement_demand *demand)
{
    const bool is_local =
        demand->disk_node_until_s == UINT64_MAX || placement_space_needed(node, demand) > 0;
    /* A disk stays shared after an owner has forbidden migration. */
    const bool is_shared = demand->storage || demand->policy->may_migrate;

    return is_local ? (node->host.unmarked & 1U << STORAGE_LOCAL) != 0
                    : is_shared && (node->host.unmarked & 1U << STORAGE_SHARED) != 0;
}

static bool has_leftover_on(const struct vm *vm, const struct node *node)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        if (leftover_on(vm->disks[i], node->id)) {
            return true;
        }
    }
    return false;
}

static struct node_outlook outlook_on(const struct node *node,
                                      const struct placement_demand *demand)
{
    return demand->outlook ? demand->outlook(demand->outlook_argument, node)
                           : (struct node_outlook){0};
}

static bool is_bound(const struct registry *registry, const struct placement_demand *demand)
{
    return registry_now(registry).steady_s < demand->disk_node_until_s;
}

enum objection placement_objection(const struct registry *registry, const struct node *node,
                                   const struct placement_demand *demand)
{
    const uint64_t space_needed = placement_space_needed(node, demand);
    enum objection objection;

    if (is_bound(registry, demand) && node->id != demand->disk_node) {
        return OBJECTION_DISK_ELSEWHERE;
    }
    if (registry_node_admits(registry, node) != REFUSAL_NONE) {
        return OBJECTION_UNFIT;
    }
    if (placement_allows(node, demand->policy) != REFUSAL_NONE) {
        return OBJECTION_POLICY;
    }
    if (strcmp(node->host.accelerator, "none") == 0) {
        return OBJECTION_IDLE;
    }
    if (node->cordoned) {
        return OBJECTION_CORDONED;
    }
    if (node->host.drive == DRIVE_FAILED) {
        return OBJECTION_DRIVE;
    }
    if ((objection = guest_objection(node, demand)) != OBJECTION_NONE) {
        return objection;
    }
    if (demand->storage && strcmp(node->host.storage, demand->storage) != 0) {
        return OBJECTION_STORAGE;
    }
    if (lacks_directory(node, demand)) {
        return OBJECTION_UNMARKED;
    }
    if (demand->moving && has_leftover_on(demand->moving, node)) {
        return OBJECTION_LEFTOVER;
    }
    if (placement_disk_space_left(node) < space_needed) {
        return OBJECTION_DISK_SPACE;
    }
    if (space_needed > 0 && directory_space_is_full(outlook_on(node, demand).space)) {
        return OBJECTION_DISK_FULL;
    }
    if (demand->runs_on && cpu_differs(demand->platform.cpu, &demand->runs_on->host, &node->host)) {
        return OBJECTION_CPU;
    }
    if (demand->suspended &&
        cpu_differs(demand->platform.cpu,
                    &registry_node(registry, demand->suspended->owner.node)->host, &node->host)) {
        return OBJECTION_CPU;
    }
    if (lacks_cpu_features(&node->host.cpu, &demand->cpu)) {
        return OBJECTION_CPU_FEATURES;
    }
    if (demand->policy->spread[0] &&
        spread_holds_node(registry, &demand->customer, demand->policy->spread,
                          demand->vm ?: registry_vm(registry, &demand->predecessor), node->id)) {
        return OBJECTION_SPREAD;
    }
    if ((objection = dedication_objection(node, demand)) != OBJECTION_NONE) {
        return objection;
    }
    return placement_memory_left(node) < demand->memory_size ? OBJECTION_MEMORY : OBJECTION_NONE;
}

static bool has_cpus(const struct node *node, const struct placement_demand *demand)
{
    return node->host.cpu_count == 0 || node->host.cpu_count >= demand->vcpu_count;
}

/* A node that does not know its CPU yet may refuse the guest. An older one may crash it. */
static int cpu_certainty(const struct node *node)
{
    return node_has(node, CAPABILITY_CPU_CHECKS) + (node->host.cpu.description.size > 0);
}

/* Disks are sparse, so one that does not fit at its nominal size may still work for a long time. */
enum disk_room {
    ROOM_NONE,    /* The file system is full. That also threatens VMs without a local disk. */
    ROOM_SHORT,   /* The VM's disks could fill it. */
    ROOM_FOR_NOW, /* They fit, unless the node's other disks fill up too. */
    ROOM_ENOUGH,
};

static enum disk_room disk_room_on(const struct node *node, const struct placement_demand *demand)
{
    const struct node_outlook outlook = outlook_on(node, demand);
    const uint64_t own = placement_space_needed(node, demand), needed = own + outlook.disk_reserved;

    if (directory_space_is_full(outlook.space)) {
        return ROOM_NONE;
    }
    if (own == 0 || outlook.space.size == 0) {
        return ROOM_ENOUGH;
    }
    if (outlook.space.free < needed) {
        return ROOM_SHORT;
    }
    return left_of(outlook.space.size, node->disk_taken) < needed ? ROOM_FOR_NOW : ROOM_ENOUGH;
}

/* The share in use with the VM. If either node has not reported its memory, they count as equal in
 * size. */
static double memory_load(const struct node *node, const struct node *other,
                          const struct placement_demand *demand)
{
    const uint64_t size =
        node->host.memory_size && other->host.memory_size ? node->host.memory_size : 1;

    return (double)(node->memory_taken + outlook_on(node, demand).memory_reserved +
                    demand->memory_size) /
           (double)size;
}

static bool is_fresh(const struct node *node)
{
    return dedication_of(node) == DEDICATION_AVAILABLE;
}

static bool is_better(const struct node *node, const struct node *best,
                      const struct placement_demand *demand, bool spares_fresh_nodes)
{
    const enum disk_room room = disk_room_on(node, demand), best_room = disk_room_on(best, demand);
    const double load = memory_load(node, best, demand),
                 best_load = memory_load(best, node, demand);

    if (demand->cpu.description.size > 0 && cpu_certainty(node) != cpu_certainty(best)) {
        return cpu_certainty(node) > cpu_certainty(best);
    }
    if (room != best_room) {
        return room > best_room;
    }
    if (has_cpus(node, demand) != has_cpus(best, demand)) {
        return has_cpus(node, demand);
    }
    if (spares_fresh_nodes && is_fresh(node) != is_fresh(best)) {
        return is_fresh(best);
    }
    return load < best_load || (load <= best_load && node->vm_count < best->vm_count);
}

const struct node *placement_pick(const struct registry *registry,
                                  const struct placement_demand *demand, uint64_t besides)
{
    const struct node *node, *best = NULL;
    bool spares_fresh_nodes;
    size_t cursor = 0;

    if (is_bound(registry, demand)) {
        node = registry_node(registry, demand->disk_node);
        return node && node->id != besides &&
                       placement_objection(registry, node, demand) == OBJECTION_NONE
                   ? node
                   : NULL;
    }
    /* Unless somebody may ask for them, an even load is worth more than fresh nodes. */
    spares_fresh_nodes = demand->policy->dedicated || quotas_grant_dedicated(registry);
    while ((node = registry_node_next(registry, &cursor))) {
        if (node->id != besides && (!best || is_better(node, best, demand, spares_fresh_nodes)) &&
            placement_objection(registry, node, demand) == OBJECTION_NONE) {
            best = node;
        }
    }
    return best;
}

bool placement_is_for_old_node(const struct registry *registry,
                               const struct placement_demand *demand, const struct node *only)
{
    struct placement_demand plain = *demand;
    const struct node *node;
    size_t cursor = 0;

    plain.guest_version = 0;
    plain.new_disk_size = 0;
    while ((node = registry_node_next(registry, &cursor))) {
        if ((!only || node == only) && guest_objection(node, demand) == OBJECTION_RELEASE &&
            placement_objection(registry, node, &plain) == OBJECTION_NONE) {
            return true;
        }
    }
    return false;
}

/* Nodes with one objection, as they are found. */
struct objectors {
    unsigned count;
    uint64_t most_left; /* bytes of what they have too little of */
    char names[96];     /* "n1, n2", as many as fit */
    unsigned named;
    const struct node *first;
    bool have_different_cpus;
};

static void note_objector(struct objectors *objectors, const struct node *node, uint64_t left)
{
    size_t length = strlen(objectors->names), size = sizeof objectors->names - length;

    if (objectors->count++ == 0) {
        objectors->first = node;
    }
    objectors->have_different_cpus |=
        !digest_equal(&node->host.cpu.id, &objectors->first->host.cpu.id);
    if (left != UINT64_MAX && left > objectors->most_left) {
        objectors->most_left = left;
    }
    if (strlen(node->name.text) + 3 < size) {
        (void)snprintf(objectors->names + length, size, "%s%s", length ? ", " : "",
                       node->name.text);
        objectors->named++;
    }
}

static void write_objection(struct writer *writer, const struct registry *registry,
                            const struct placement_demand *demand, enum objection objection,
                            const struct objectors *objectors)
{
    static const char *const words[OBJECTION_COUNT] = {
        [OBJECTION_DISK_ELSEWHERE] = "not the node that holds its disk",
        [OBJECTION_UNFIT] = "not live or not trusted",
        [OBJECTION_POLICY] = "not what its policy asks for",
        [OBJECTION_IDLE] = "without a tccp-launcher, and so without VMs",
        [OBJECTION_CORDONED] = "cordoned",
        [OBJECTION_DRIVE] = "with a failed drive",
        [OBJECTION_RELEASE] = "of a release",
        [OBJECTION_SECOND_DISKS] = "of a release without second disks",
        [OBJECTION_DISK_BACKUPS] = "of a release without second disks in backups",
        [OBJECTION_FIRMWARE] = "without the firmware",
        [OBJECTION_HEALTH] =
            "of a release that does not watch the health of VMs as its policy asks",
        [OBJECTION_NO_RECORD] = "without the record of guests that a dedicated VM needs",
        [OBJECTION_VTPM] = "without swtpm",
        [OBJECTION_CPU_LEVEL] = "without the CPU level",
        [OBJECTION_NETWORK] = "without the network",
        [OBJECTION_STORAGE] = "without the shared folder",
        [OBJECTION_UNMARKED] = "with storage that is",
        [OBJECTION_LEFTOVER] = PHRASE_DISK_COPY_REMAINS,
        [OBJECTION_DISK_SPACE] = "too little space left for disks",
        [OBJECTION_DISK_FULL] = "with a full file system for disks",
        [OBJECTION_CPU] = "of another CPU, on which a running guest would not survive",
        [OBJECTION_CPU_FEATURES] = "without",
        [OBJECTION_SPREAD] = "with another VM of its spread group",
        [OBJECTION_RESERVED] = "reserved for dedicated VMs",
        [OBJECTION_NOT_FRESH] = "not free for a dedicated VM (`node list` shows an operator why)",
        [OBJECTION_MEMORY] = "too little memory left",
    };

    writer_format(writer, "%s%s", writer->size ? "; " : "", words[objection]);
    if (objection == OBJECTION_MEMORY || objection == OBJECTION_DISK_SPACE) {
        writer_format(writer, " (%" PRIu64 " MiB at most)", objectors->most_left >> 20);
    } else if (objection == OBJECTION_STORAGE) {
        writer_format(writer, " %s", demand->storage);
    } else if (objection == OBJECTION_RELEASE) {
        writer_format(writer, " %s",
                      registry_wording(registry, LEVEL_SUSPEND,
                                       "without networks, consoles and boot data",
                                       "that is too old for the VM or its disks"));
    } else if (objection == OBJECTION_UNMARKED) {
        writer_format(writer, " %snot mounted or not marked",
                      registry_wording(registry, LEVEL_POOL_MOVES, "", "down, "));
    } else if (objection == OBJECTION_FIRMWARE) {
        writer_format(writer, " %s", guest_firmware_name(demand->platform.firmware));
    } else if (objection == OBJECTION_CPU_LEVEL) {
        writer_format(writer, " %s", cpu_level_name(demand->platform.cpu));
    } else if (objection == OBJECTION_CPU_FEATURES) {
        writer_format(writer, " %s%s",
                      cpu_description_shortfall(objectors->first->host.cpu.description,
                                                demand->cpu.description)
                          .text,
                      objectors->have_different_cpus ? ", or others" : "");
    } else if (objection == OBJECTION_NETWORK) {
        writer_format(writer, " %s%s", lacking_network(&objectors->first->host, demand),
                      objectors->count > 1 && demand->network_count > 1 ? ", or another" : "");
    }
}

static void write_objectors(struct writer *writer, const struct objectors *objectors,
                            bool names_nodes)
{
    if (!names_nodes) {
        writer_format(writer, ": %u node%s", objectors->count, objectors->count == 1 ? "" : "s");
        return;
    }
    writer_format(writer, ": %s", objectors->names);
    if (objectors->named < objectors->count) {
        writer_format(writer, " and %u more", objectors->count - objectors->named);
    }
}

/* objectors: all zeroes. */
static void find_objectors(const struct registry *registry, const struct placement_demand *demand,
                           const struct node *only, uint64_t besides,
                           struct objectors objectors[OBJECTION_COUNT])
{
    const struct node *node;
    size_t cursor = 0;

    while ((node = registry_node_next(registry, &cursor))) {
        if (node->in_manifest && node->id != besides && (!only || node == only)) {
            const enum objection objection = placement_objection(registry, node, demand);

            note_objector(&objectors[objection], node,
                          objection == OBJECTION_DISK_SPACE ? placement_disk_space_left(node)
                                                            : placement_memory_left(node));
        }
    }
}

static void text_of(const struct writer *writer, size_t size, char *ret_text)
{
    (void)snprintf(ret_text, size, "%.*s", (int)writer->size,
                   writer->size ? (const char *)writer->data : "");
}

void placement_survey(const struct registry *registry, const struct placement_demand *demand,
                      const struct node *only, struct placement_group ret_groups[OBJECTION_COUNT])
{
    struct objectors objectors[OBJECTION_COUNT] = {{0}};

    find_objectors(registry, demand, only, 0, objectors);
    for (unsigned i = 0; i < OBJECTION_COUNT; i++) {
        OWN(writer) struct writer writer = writer_new(CORE_DETAIL_LENGTH_MAX);

        if (i != OBJECTION_NONE && objectors[i].count > 0) {
            write_objection(&writer, registry, demand, (enum objection)i, &objectors[i]);
        }
        ret_groups[i].count = objectors[i].count;
        text_of(&writer, sizeof ret_groups[i].reason, ret_groups[i].reason);
    }
}

struct placement_reasons placement_reasons(const struct registry *registry,
                                           const struct placement_demand *demand,
                                           const struct node *only, uint64_t besides,
                                           bool names_nodes)
{
    struct objectors objectors[OBJECTION_COUNT] = {{0}};
    struct placement_reasons reasons = {""};
    OWN(writer) struct writer writer = writer_new(sizeof reasons.text * OBJECTION_COUNT);

    find_objectors(registry, demand, only, besides, objectors);
    for (unsigned i = OBJECTION_COUNT - 1; i > OBJECTION_NONE; i--) {
        if (objectors[i].count > 0) {
            write_objection(&writer, registry, demand, (enum objection)i, &objectors[i]);
            write_objectors(&writer, &objectors[i], names_nodes);
        }
    }
    text_of(&writer, sizeof reasons.text, reasons.text);
    return reasons;
}

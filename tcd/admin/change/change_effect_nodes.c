/* The part of a change's effect that concerns nodes, and the VMs and disks that depend on them. */
#include "tcd/admin/change/change_effect.h"

#include "lib/base/table.h"
#include "tcd/core/disk/disk_heirs.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/vm/placement.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum fate {
    FATE_KEPT,
    FATE_UNVERIFIED, /* its policy changes, and the result of its next appraisal is not known */
    FATE_REPLACED,   /* new hardware takes over its name, drives and mounts */
    FATE_EXCLUDED,   /* it stays in the manifest, which does not admit it any more */
    FATE_DROPPED,
    FATE_REVOKED,
};

static const char *const fate_names[] = {
    [FATE_KEPT] = "relabeled",    [FATE_UNVERIFIED] = "unverified", [FATE_REPLACED] = "replaced",
    [FATE_EXCLUDED] = "excluded", [FATE_DROPPED] = "dropped",       [FATE_REVOKED] = "revoked",
};

/* A node of the manifest in force, before and after the change. */
struct outlook {
    uint64_t id;
    const struct node *node;
    enum fate fate;
    struct forecast forecast;
    struct node *relabeled; /* a shallow copy with its new attributes; NULL: they stay */
    struct outlook *next_in_storage;
    unsigned vms, local_disks;
};

struct storage {
    struct core_name name;
    struct outlook *first;
    bool is_changed; /* one of its nodes is */
};

struct survey {
    const struct registry *registry;
    struct change_effect *effect;
    size_t count, storage_count;
    struct outlook *outlooks;
    struct storage *storages;
    struct table by_id, storages_by_name;
};

static void survey_free(struct survey *survey)
{
    for (size_t i = 0; i < survey->count; i++) {
        free(survey->outlooks[i].relabeled);
    }
    free(survey->outlooks);
    free(survey->storages);
    table_free(&survey->by_id);
    table_free(&survey->storages_by_name);
}

/* --- what becomes of each node --- */

static bool is_changed(const struct outlook *outlook)
{
    return outlook->fate >= FATE_REPLACED || outlook->relabeled;
}

static enum status relabel(struct outlook *outlook, const struct node_entry *entry)
{
    const struct node *node = outlook->node;
    bool is_same = node->host_profile == entry->host_profile &&
                   node->attribute_count == entry->attribute_count;

    for (unsigned i = 0; is_same && i < entry->attribute_count; i++) {
        is_same = strcmp(node->attributes[i].key, entry->attributes[i].key) == 0 &&
                  strcmp(node->attributes[i].value, entry->attributes[i].value) == 0;
    }
    if (is_same) {
        return STATUS_OK;
    }
    outlook->relabeled = malloc(sizeof *outlook->relabeled);
    if (!outlook->relabeled) {
        return STATUS_NO_MEMORY;
    }
    *outlook->relabeled = *node;
    outlook->relabeled->host_profile = entry->host_profile;
    outlook->relabeled->attribute_count = entry->attribute_count;
    outlook->relabeled->attributes = entry->attributes;
    return STATUS_OK;
}

static struct outlook *outlook_of(const struct survey *survey, const struct node *node)
{
    return node ? table_find(&survey->by_id, &node->id) : NULL;
}

static enum status follow_manifest(struct survey *survey, const struct proposed_change *change)
{
    static const enum fate fates[] = {[FORECAST_ADMITTED] = FATE_KEPT,
                                      [FORECAST_UNKNOWN] = FATE_UNVERIFIED,
                                      [FORECAST_REFUSED] = FATE_EXCLUDED};
    const struct registry *registry = survey->registry;
    const struct manifest_facts *manifest = change->manifest;

    for (unsigned i = 0; i < manifest->node_count; i++) {
        const struct node_entry *entry = &manifest->nodes[i];
        struct outlook *outlook =
            outlook_of(survey, registry_node_by_ek(registry, tpm_name_view(&entry->ek_name)));

        if (outlook) {
            outlook->forecast = change->node_forecast(change->argument, outlook->node);
            outlook->fate = fates[outlook->forecast.verdict];
            TRY(relabel(outlook, entry));
        } else if (!registry_node_by_name(registry, entry->name.text)) {
            change_effect_add(survey->effect, EFFECT_NODE, entry->name.text, NULL, "added",
                              "it counts when it has registered");
        }
    }
    /* Only now is it known which TPMs stay, perhaps under another name. */
    for (unsigned i = 0; i < manifest->node_count; i++) {
        const struct node_entry *entry = &manifest->nodes[i];
        struct outlook *outlook =
            outlook_of(survey, registry_node_by_name(registry, entry->name.text));

        if (outlook && outlook->fate == FATE_DROPPED &&
            registry_level(registry) >= LEVEL_DISK_RESCUE) {
            outlook->fate = FATE_REPLACED;
            TRY(relabel(outlook, entry));
        }
    }
    return STATUS_OK;
}

static struct storage *storage_named(const struct survey *survey, const char *name,
                                     struct core_name *ret_key)
{
    *ret_key = (struct core_name){{0}};
    (void)snprintf(ret_key->text, sizeof ret_key->text, "%s", name);
    return table_find(&survey->storages_by_name, ret_key);
}

static void join_storage(struct survey *survey, struct outlook *outlook)
{
    struct core_name key;
    struct storage *storage = storage_named(survey, outlook->node->host.storage, &key);

    if (!storage) {
        storage = &survey->storages[survey->storage_count++];
        storage->name = key;
        table_insert(&survey->storages_by_name, storage);
    }
    outlook->next_in_storage = storage->first;
    storage->first = outlook;
    storage->is_changed |= is_changed(outlook);
}

static enum status survey_nodes(struct survey *survey, const struct proposed_change *change)
{
    const struct node *node;
    size_t cursor = 0, count = 0;

    while (registry_node_next(survey->registry, &cursor)) {
        count++;
    }
    survey->outlooks = calloc(count + 1, sizeof *survey->outlooks);
    survey->storages = calloc(count + 1, sizeof *survey->storages);
    if (!survey->outlooks || !survey->storages) {
        return STATUS_NO_MEMORY;
    }
    for (cursor = 0; (node = registry_node_next(survey->registry, &cursor));) {
        if (node->in_manifest) {
            struct outlook *outlook = &survey->outlooks[survey->count++];

            outlook->id = node->id;
            outlook->node = node;
            outlook->fate = change->manifest ? FATE_DROPPED : FATE_KEPT;
            if (node == change->revoked) {
                outlook->fate = FATE_REVOKED;
            }
            table_insert(&survey->by_id, outlook);
        }
    }
    if (change->manifest) {
        TRY(follow_manifest(survey, change));
    }
    for (size_t i = 0; i < survey->count; i++) {
        join_storage(survey, &survey->outlooks[i]);
    }
    return STATUS_OK;
}

/* --- what can be reached --- */

/* What the change does to the nodes that can use a disk or run a VM. A node that is down may be
 * the one that comes back, so losing it counts, and keeping it is not enough. */
struct access {
    bool loses_a_node, keeps_a_live_node;
};

/* `demand`: the node also has to be able to run this VM; or NULL. */
static void access_add(struct access *access, const struct outlook *outlook,
                       const struct placement_demand *demand)
{
    const struct node *node = outlook->node;
    const bool serves =
        node->standing != NODE_REVOKED && (!demand || placement_suits(node, demand));
    const bool will_serve =
        outlook->fate < FATE_EXCLUDED &&
        (demand && outlook->relabeled ? placement_suits(outlook->relabeled, demand) : serves);

    access->loses_a_node |= serves && !will_serve;
    access->keeps_a_live_node |= will_serve && node_state(node) == NODE_LIVE;
}

static bool is_lost_in_storage(const struct storage *storage, const struct placement_demand *demand)
{
    struct access access = {false, false};

    for (const struct outlook *outlook = storage->first; outlook && !access.keeps_a_live_node;
         outlook = outlook->next_in_storage) {
        access_add(&access, outlook, demand);
    }
    return access.loses_a_node && !access.keeps_a_live_node;
}

static bool is_lost_among(const struct outlook *outlooks, size_t count,
                          const struct placement_demand *demand)
{
    struct access access = {false, false};

    for (size_t i = 0; i < count && !access.keeps_a_live_node; i++) {
        access_add(&access, &outlooks[i], demand);
    }
    return access.loses_a_node && !access.keeps_a_live_node;
}

/* --- disks and VMs --- */

static void strand(const struct survey *survey, const struct disk *disk, const char *reason)
{
    char kind[sizeof(struct core_name) + 32] = "a detached data disk";

    if (!disk->is_data) {
        (void)snprintf(kind, sizeof kind, "the VM's boot disk");
    } else if (disk->vm) {
        (void)snprintf(kind, sizeof kind, "a data disk of VM %s", disk->vm->name.text);
    }
    survey->effect->disks_stranded++;
    change_effect_add(survey->effect, EFFECT_DISK,
                      disk->is_data ? disk->name.text : disk->vm->name.text, &disk->id, "stranded",
                      "%s, %s", kind, reason);
}

/* The disks of a node that was replaced pass to its heir when that has registered. */
static struct outlook *holder_of(const struct survey *survey, const struct disk *disk)
{
    const struct node *node = registry_node(survey->registry, disk->node);

    return outlook_of(survey, node_heir(survey->registry, node) ?: node);
}

static void check_local_disk(const struct survey *survey, const struct disk *disk,
                             const struct placement_demand *demand)
{
    struct outlook *holder = holder_of(survey, disk);
    char reason[REFUSAL_DETAIL_SIZE];

    if (!holder) {
        return;
    }
    holder->local_disks++;
    if (is_lost_among(holder, 1, NULL)) {
        (void)snprintf(reason, sizeof reason, "local to node %s, which is %s",
                       holder->node->name.text, fate_names[holder->fate]);
        strand(survey, disk, reason);
    } else if (demand && is_lost_among(holder, 1, demand)) {
        (void)snprintf(reason, sizeof reason,
                       "local to node %s, which no longer satisfies the VM's policy",
                       holder->node->name.text);
        strand(survey, disk, reason);
    }
}

static void check_shared_disk(const struct survey *survey, const struct disk *disk,
                              const struct placement_demand *demand)
{
    struct core_name key;
    const struct storage *storage = storage_named(survey, disk->storage, &key);
    char reason[REFUSAL_DETAIL_SIZE];

    if (!storage || !storage->is_changed) {
        return;
    }
    if (is_lost_in_storage(storage, NULL)) {
        (void)snprintf(reason, sizeof reason, "in storage %s, which is left without a live node",
                       disk->storage);
        strand(survey, disk, reason);
    } else if (demand && is_lost_in_storage(storage, demand)) {
        (void)snprintf(reason, sizeof reason,
                       "in storage %s, which is left without a live node that can run the VM",
                       disk->storage);
        strand(survey, disk, reason);
    }
}

static void check_disk(const struct survey *survey, const struct disk *disk,
                       const struct placement_demand *demand)
{
    if (disk_is_local(disk)) {
        check_local_disk(survey, disk, demand);
    } else {
        check_shared_disk(survey, disk, demand);
    }
}

static void check_vm(const struct survey *survey, const struct vm *vm)
{
    const struct placement_demand demand = placement_demand_of(vm, NULL);
    struct outlook *host = table_find(&survey->by_id, &vm->owner.node);

    for (unsigned i = 0; i < vm->disk_count; i++) {
        check_disk(survey, vm->disks[i], &demand);
    }
    if (!host) {
        return;
    }
    host->vms += !vm_has_ended(vm);
    if (!vm_has_ended(vm) && host->fate >= FATE_REPLACED && host->node->standing == NODE_GOOD) {
        survey->effect->vms_interrupted++;
        change_effect_add(survey->effect, EFFECT_VM, vm->name.text, &vm->id, "interrupted",
                          "its node %s is %s, and its policy says what happens to it",
                          host->node->name.text, fate_names[host->fate]);
    }
    if (!vm_disk_lasts(vm) && is_changed(host) &&
        is_lost_among(survey->outlooks, survey->count, &demand)) {
        survey->effect->vms_unplaceable++;
        change_effect_add(survey->effect, EFFECT_VM, vm->name.text, &vm->id, "unplaceable",
                          "no live node is left on which it could start again");
    }
}

static void list_node(const struct survey *survey, const struct outlook *outlook)
{
    const char *remark = outlook->forecast.reason;

    if (outlook->fate == FATE_REPLACED && outlook->local_disks > 0) {
        remark = "the new host needs the same drives";
    } else if (outlook->fate == FATE_KEPT) {
        remark = "its attributes or its host profile change";
    }
    change_effect_add(survey->effect, EFFECT_NODE, outlook->node->name.text, NULL,
                      fate_names[outlook->fate], "it runs %u VM%s and holds %u local disk%s%s%s",
                      outlook->vms, outlook->vms == 1 ? "" : "s", outlook->local_disks,
                      outlook->local_disks == 1 ? "" : "s", *remark ? "; " : "", remark);
}

static void check_all(const struct survey *survey)
{
    const struct disk *disk;
    const struct vm *vm;
    size_t vms = 0, disks = 0;

    while ((vm = registry_vm_next(survey->registry, &vms))) {
        if (vm->state != VM_DELETED) {
            check_vm(survey, vm);
        }
    }
    while ((disk = registry_second_disk_next(survey->registry, &disks))) {
        if (!disk->vm && !disk_is_deleted(disk)) {
            check_disk(survey, disk, NULL);
        }
    }
    for (size_t i = 0; i < survey->count; i++) {
        if (survey->outlooks[i].fate != FATE_KEPT || survey->outlooks[i].relabeled) {
            list_node(survey, &survey->outlooks[i]);
        }
    }
}

enum status change_effect_on_nodes(const struct registry *registry,
                                   const struct proposed_change *change,
                                   struct change_effect *effect)
{
    struct survey survey = {.registry = registry, .effect = effect};
    enum status status;

    TABLE_INIT(&survey.by_id, struct outlook, id);
    TABLE_INIT(&survey.storages_by_name, struct storage, name);
    status = survey_nodes(&survey, change);
    if (status == STATUS_OK) {
        check_all(&survey);
    }
    survey_free(&survey);
    return status;
}

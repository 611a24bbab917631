#include "tcd/reconcile/disk/blank_disks.h"

#include "lib/base/text.h"
#include "lib/perimeter/era.h"
#include "tcd/core/disk/disk_location.h"

#include <string.h>

static enum status check_all_listed(struct disk_listings *listings, const struct registry *registry,
                                    struct refusal *ret_refusal)
{
    const struct node *node;
    size_t cursor = 0;

    while ((node = registry_node_next(registry, &cursor))) {
        if (disk_listings_await(listings, node)) {
            return refuse(ret_refusal, REFUSAL_DISK_MAY_EXIST,
                          "a node has not listed its disks; try again when it is back, or when an "
                          "operator has revoked it");
        }
    }
    return STATUS_OK;
}

static enum status refuse_copy(const struct listed_copy *copy, const char *where,
                               struct refusal *ret_refusal)
{
    static const char *const areas[] = {
        [COPY_AREA_DELETED] = "among the deleted disks", [COPY_AREA_SET_ASIDE] = "set aside"};

    return refuse(ret_refusal, REFUSAL_DISK_MAY_EXIST, "its copy %s is %s",
                  hex_short(digest_view(&copy->stored.id)).text, areas[copy->stored.area] ?: where);
}

/* A copy that a VM can open comes before all others. */
static const struct listed_copy *best_copy(const struct disk_listings *listings,
                                           const struct registry *registry,
                                           const struct digest *disk, bool needs_closed_hosts)
{
    const struct listed_copy *best = NULL;

    for (const struct listed_copy *copy = disk_listings_find(listings, disk); copy;
         copy = copy->next) {
        if (!listed_copy_is_credible(copy, registry, needs_closed_hosts)) {
            continue;
        }
        if (listed_copy_status(copy, registry) == COPY_STATUS_CURRENT) {
            return copy;
        }
        if (!best || best->stored.area != COPY_AREA_LIVE ||
            (copy->stored.area == COPY_AREA_LIVE &&
             stored_copy_is_later(&copy->stored, &best->stored))) {
            best = copy;
        }
    }
    return best;
}

enum status blank_disks_check(struct disk_listings *listings, const struct registry *registry,
                              const struct disk *disk, struct refusal *ret_refusal)
{
    const struct listed_copy *copy;

    /* A launch or a start in this era has passed the check already. */
    if (disk->state.sequence != 0 || !disk_may_be_behind(registry, disk) ||
        (disk->vm && era_of(disk->vm->start_generation) == registry_perimeter(registry)->era)) {
        return STATUS_OK;
    }
    copy = best_copy(listings, registry, &disk->id, disk_needs_closed_hosts(disk));
    if (!copy) {
        return check_all_listed(listings, registry, ret_refusal);
    }
    return listed_copy_status(copy, registry) == COPY_STATUS_CURRENT
               ? STATUS_OK
               : refuse_copy(copy, "on another node", ret_refusal);
}

enum status blank_disks_check_vm(struct disk_listings *listings, const struct registry *registry,
                                 const struct vm *vm, struct refusal *ret_refusal)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        TRY(blank_disks_check(listings, registry, vm->disks[i], ret_refusal));
    }
    return STATUS_OK;
}

static bool would_open(const struct node *node, const struct launch_policy *policy,
                       const struct listed_copy *copy)
{
    return copy->stored.area == COPY_AREA_LIVE &&
           (placement_shares_disk(node, policy)
                ? strcmp(node->host.storage, copy->place->storage) == 0
                : node->id == copy->place->node);
}

enum status blank_disks_place_launch(struct disk_listings *listings,
                                     const struct registry *registry, const struct command *launch,
                                     bool is_repeat, const struct node *preferred,
                                     const struct node **ret_node, struct refusal *ret_refusal)
{
    const struct placement_demand demand = placement_demand_of_launch(launch);
    const struct digest *id = &launch->launch_authorized.vm;
    const struct listed_copy *copy;
    const struct node *node;
    size_t cursor = 0;

    *ret_node = NULL;
    if (!launch->launch_authorized.guest.traits.disk_lasts || registry_vm(registry, id)) {
        return STATUS_OK;
    }
    copy = best_copy(listings, registry, id, launch_policy_needs_closed_hosts(demand.policy));
    if (!copy) {
        return is_repeat ? check_all_listed(listings, registry, ret_refusal) : STATUS_OK;
    }
    while ((node = registry_node_next(registry, &cursor))) {
        if ((!*ret_node || node == preferred) && would_open(node, demand.policy, copy) &&
            placement_objection(registry, node, &demand) == OBJECTION_NONE) {
            *ret_node = node;
        }
    }
    return *ret_node ? STATUS_OK
                     : refuse_copy(copy, "on a node that cannot take the VM now", ret_refusal);
}

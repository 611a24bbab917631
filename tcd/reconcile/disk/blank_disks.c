#include "tcd/reconcile/disk/blank_disks.h"

#include "lib/base/arithmetic.h"
#include "lib/base/text.h"
#include "lib/perimeter/era.h"
#include "tcd/core/cluster/lost_history.h"
#include "tcd/core/disk/disk_location.h"

#include <string.h>

enum {
    RELEASED_VALIDITY_S = 24 * 3600, /* This is the default for tickets in every released client. */
    CLOCK_TOLERANCE_S = 300,
};

static enum status check_all_listed(struct disk_listings *listings, const struct registry *registry,
                                    const struct disk *disk, struct refusal *ret_refusal)
{
    /* A node that is gone for good must not keep owners from using new data disks. */
    const bool is_old =
        !disk->is_data || era_of(disk->generation) < registry_perimeter(registry)->era;
    const struct node *node;
    size_t cursor = 0;

    while ((node = registry_node_next(registry, &cursor))) {
        if (disk_listings_await(listings, node)) {
            return refuse(ret_refusal, REFUSAL_DISK_MAY_EXIST,
                          "a node has not listed its disks; try again when it is back%s",
                          is_old ? "" : ", or when an operator has revoked it");
        }
        if (is_old && disk_listings_lack(listings, node)) {
            return refuse(ret_refusal, REFUSAL_DISK_MAY_EXIST,
                          "it may be on a node that was revoked or removed; use a new %s instead",
                          disk->is_data ? "data disk" : "VM");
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
        return check_all_listed(listings, registry, disk, ret_refusal);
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

/* A ticket has only its expiry, so its age is known only if it has the default validity. */
static bool is_just_sealed(const struct disk_listings *listings, uint64_t expiry_s, uint64_t now_s)
{
    const uint64_t expected_s = now_s + RELEASED_VALIDITY_S;
    const uint64_t age_max_s =
        min_u64(disk_listings_age_ms(listings) / 1000 + 1, CLOCK_TOLERANCE_S);

    return expiry_s >= expected_s - age_max_s && expiry_s <= expected_s + CLOCK_TOLERANCE_S;
}

static enum status check_never_launched(struct disk_listings *listings,
                                        const struct registry *registry,
                                        const struct command *launch,
                                        const struct launch_attempt *attempt,
                                        struct refusal *ret_refusal)
{
    const bool is_unmarked = attempt->history == LAUNCH_IS_UNMARKED;
    const struct node *node;
    size_t cursor = 0;

    /* The guess ends with the owner's review, or a lost node would rule out --validity for good. */
    if (attempt->history == LAUNCH_IS_NEW ||
        (is_unmarked &&
         (lost_history_unreviewed_s(registry, &launch->launch_authorized.customer) == 0 ||
          is_just_sealed(listings, launch->launch_authorized.ticket_expiry_s, attempt->now_s)))) {
        return STATUS_OK;
    }
    while ((node = registry_node_next(registry, &cursor))) {
        const bool is_awaited = disk_listings_await(listings, node);

        if (is_awaited || disk_listings_lack(listings, node)) {
            return refuse(
                ret_refusal, REFUSAL_DISK_MAY_EXIST,
                "its disk may be on a node that %s launch a new VM under another --name%s",
                is_awaited ? "is away; wait for it, or" : "was revoked or removed;",
                is_unmarked ? ", without --validity or with a current tccpctl" : "");
        }
    }
    return STATUS_OK;
}

enum status blank_disks_place_launch(struct disk_listings *listings,
                                     const struct registry *registry, const struct command *launch,
                                     const struct launch_attempt *attempt,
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
        return check_never_launched(listings, registry, launch, attempt, ret_refusal);
    }
    while ((node = registry_node_next(registry, &cursor))) {
        if ((!*ret_node || node == attempt->preferred) && would_open(node, demand.policy, copy) &&
            placement_objection(registry, node, &demand) == OBJECTION_NONE) {
            *ret_node = node;
        }
    }
    return *ret_node ? STATUS_OK
                     : refuse_copy(copy, "on a node that cannot take the VM now", ret_refusal);
}

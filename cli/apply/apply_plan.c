#include "cli/apply/apply_plan.h"

const char *apply_verb_name(enum apply_verb verb)
{
    static const char *const names[] = {
        [APPLY_LAUNCH] = "launch",
        [APPLY_STOP] = "stop",
        [APPLY_SET_OWNERS] = "set-owners",
        [APPLY_SET_POLICY] = "set-policy",
        [APPLY_RESIZE] = "resize",
        [APPLY_ALLOW] = "allow",
        [APPLY_LABEL] = "label",
        [APPLY_ADD_DISK] = "add-disk",
        [APPLY_ATTACH_DISK] = "attach-disk",
        [APPLY_GROW_DISK] = "grow-disk",
        [APPLY_START] = "start",
        [APPLY_FIRST_BOOT] = "first boot",
        [APPLY_SCHEDULE] = "schedule",
    };

    return names[verb];
}

static void action_add(struct apply_plan *plan, enum apply_verb verb, unsigned disk)
{
    ASSERT(plan->count < APPLY_ACTION_COUNT_MAX);
    plan->actions[plan->count++] = (struct apply_action){verb, disk};
}

bool apply_plan_has(const struct apply_plan *plan, enum apply_verb verb)
{
    for (unsigned i = 0; i < plan->count; i++) {
        if (plan->actions[i].verb == verb) {
            return true;
        }
    }
    return false;
}

static bool disk_grows(const struct apply_disk *disk)
{
    return disk->place != APPLY_DISK_ABSENT && disk->wanted_size > disk->size;
}

/* The first change that needs a stopped VM, or NULL. */
static const char *offline_change(const struct apply_difference *difference)
{
    const bool stays_saved = difference->power == APPLY_SAVED && difference->wants_stopped;

    if (difference->name) {
        return "name";
    }
    if (difference->networks) {
        return "networks";
    }
    if (difference->policy) {
        return "policy";
    }
    if (difference->boot_data) {
        return "SSH keys or user data";
    }
    if (difference->size) {
        return "memory or CPUs";
    }
    for (unsigned i = 0; i < difference->disk_count; i++) {
        const struct apply_disk *disk = &difference->disks[i];
        const bool is_new = disk->place != APPLY_DISK_ATTACHED;

        if (stays_saved ? is_new || disk_grows(disk) : is_new && !difference->plugs_disks) {
            return "disks";
        }
    }
    return NULL;
}

/* Whether a stop would end a guest that the file does not ask to end. */
static bool stop_needs_consent(const struct apply_difference *difference)
{
    switch (difference->power) {
    case APPLY_STOPPED:
        return false;
    case APPLY_ABSENT:
    case APPLY_RUNNING:
        return !difference->wants_stopped && !difference->awaits_first_boot;
    case APPLY_LOST:
        return difference->is_ephemeral && !difference->wants_stopped;
    case APPLY_SAVED:
    case APPLY_HELD:
        break;
    }
    return true;
}

static enum apply_obstacle obstacle_find(const struct apply_difference *difference,
                                         bool may_restart, const char **ret_subject)
{
    if (difference->fixed_key) {
        *ret_subject = difference->fixed_key;
        return APPLY_KEY_IS_FIXED;
    }
    for (unsigned i = 0; i < difference->disk_count; i++) {
        const struct apply_disk *disk = &difference->disks[i];

        *ret_subject = disk->name ?: "the boot disk";
        if (disk->place == APPLY_DISK_IN_USE) {
            return APPLY_DISK_IS_IN_USE;
        }
        if (disk->place == APPLY_DISK_AMBIGUOUS) {
            return APPLY_DISK_IS_AMBIGUOUS;
        }
        if (disk->place == APPLY_DISK_OF_COPY) {
            return APPLY_DISK_IS_OF_COPY;
        }
        if (disk->place == APPLY_DISK_FREE && disk->is_shared != difference->is_shared) {
            return APPLY_DISK_IS_ELSEWHERE;
        }
        if (disk->wanted_size < disk->size) {
            return APPLY_DISK_WOULD_SHRINK;
        }
    }
    *ret_subject = offline_change(difference);
    return *ret_subject && !may_restart && stop_needs_consent(difference) ? APPLY_NEEDS_RESTART
                                                                          : APPLY_POSSIBLE;
}

/* Brings the VM into a state that accepts the changes, and returns whether it then runs. */
static bool power_prepare(struct apply_plan *plan, const struct apply_difference *difference)
{
    const bool needs_stop = offline_change(difference) != NULL;

    switch (difference->power) {
    case APPLY_STOPPED:
    case APPLY_HELD:
        return false;
    case APPLY_RUNNING:
        break;
    case APPLY_ABSENT:
        action_add(plan, APPLY_LAUNCH, 0);
        if (difference->awaits_first_boot) {
            return false;
        }
        break;
    case APPLY_SAVED:
    case APPLY_LOST:
        if (!needs_stop && difference->wants_stopped &&
            (difference->power == APPLY_SAVED || difference->is_ephemeral)) {
            return false;
        }
        /* The coordinator refuses to stop a lost VM without a persistent disk. */
        if (needs_stop ? difference->is_ephemeral : !difference->wants_stopped) {
            action_add(plan, APPLY_START, 0);
        }
        break;
    }
    if (needs_stop || difference->wants_stopped) {
        action_add(plan, APPLY_STOP, 0);
        return false;
    }
    return true;
}

static void changes_add(struct apply_plan *plan, const struct apply_difference *difference)
{
    if (difference->owners) {
        action_add(plan, APPLY_SET_OWNERS, 0);
    }
    if (difference->name || difference->networks || difference->policy || difference->boot_data) {
        action_add(plan, APPLY_SET_POLICY, 0);
    }
    if (difference->size) {
        action_add(plan, APPLY_RESIZE, 0);
    }
    /* This follows the networks, because only a VM with a NIC has firewall rules. */
    if (difference->allow) {
        action_add(plan, APPLY_ALLOW, 0);
    }
    if (difference->labels) {
        action_add(plan, APPLY_LABEL, 0);
    }
    for (unsigned i = 0; i < difference->disk_count; i++) {
        const struct apply_disk *disk = &difference->disks[i];

        if (disk->place != APPLY_DISK_ATTACHED) {
            action_add(plan, disk->place == APPLY_DISK_FREE ? APPLY_ATTACH_DISK : APPLY_ADD_DISK,
                       i);
        }
        if (disk_grows(disk)) {
            action_add(plan, APPLY_GROW_DISK, i);
        }
    }
}

struct apply_plan apply_plan_make(const struct apply_difference *difference, bool may_restart)
{
    struct apply_plan plan = {.obstacle = APPLY_POSSIBLE};
    bool runs;

    if (difference->power == APPLY_HELD) {
        return plan;
    }
    plan.obstacle = obstacle_find(difference, may_restart, &plan.subject);
    if (plan.obstacle != APPLY_POSSIBLE) {
        return plan;
    }
    runs = power_prepare(&plan, difference);
    changes_add(&plan, difference);
    if (difference->awaits_first_boot) {
        action_add(&plan, APPLY_FIRST_BOOT, 0);
        if (difference->wants_stopped) {
            action_add(&plan, APPLY_STOP, 0);
        }
    } else if (!runs && !difference->wants_stopped) {
        action_add(&plan, APPLY_START, 0);
    }
    /* This comes last, because the first backup begins at once. */
    if (difference->schedule) {
        action_add(&plan, APPLY_SCHEDULE, 0);
    }
    return plan;
}

/*
 * What a manifest or a revocation would do to the running cluster: to the quorum, to nodes, to VMs,
 * to persistent disks and to users.
 *
 * Three effects are consequences, which the operator has to accept by name:
 *
 * - quorum-loss: the change drops a voter or excludes one by its policy, and fewer than a majority
 *   of the remaining voters replicate and are admitted.
 * - stranded-disks: the change takes away a node that has a disk's files or could run its VM, and
 *   leaves no live node that does.
 * - displaced-customers: an operator or auditor of the manifest has the name or the key of a
 *   customer. That removes the customer, and operators may delete a removed customer's VMs.
 *
 * Only what the change makes worse counts, so earlier damage never blocks an unrelated change.
 *
 * Pure.
 */
#ifndef TCCP_TCD_CHANGE_EFFECT_H
#define TCCP_TCD_CHANGE_EFFECT_H

#include "tcd/admin/change/forecast.h"
#include "tcd/core/cluster/documents.h"
#include "tcd/members/membership_plan.h"

struct proposed_change {
    const struct manifest_facts *manifest; /* NULL: the manifest stays */
    const struct node *revoked;            /* or NULL */
    /* These come with a manifest. They are asked about the hosts that stay in it. */
    struct forecast (*member_forecast)(void *argument, const struct member *member);
    struct forecast (*node_forecast)(void *argument, const struct node *node);
    void *argument;
};

enum effect_subject {
    EFFECT_MEMBER,
    EFFECT_NODE,
    EFFECT_DISK,
    EFFECT_VM,
    EFFECT_USER,
    EFFECT_SUBJECT_COUNT
};
const char *effect_subject_name(enum effect_subject subject);

enum { EFFECT_ITEM_COUNT_MAX = 100 }; /* listed for each subject */

struct effect_item {
    struct core_name name;
    struct digest id;   /* of a disk or a VM */
    const char *change; /* a stable word; ChangeEffect in proto/admin.proto lists them */
    char detail[REFUSAL_DETAIL_SIZE];
};

struct effect_quorum {
    unsigned voters,
        replicating; /* a voter that the policy excludes is not counted as replicating */
};

struct change_effect {
    struct effect_quorum before, after; /* `after` is without members that have yet to join */
    unsigned vms_interrupted, vms_unplaceable, disks_stranded;
    struct effect_list {
        size_t count, omitted;
        struct effect_item items[EFFECT_ITEM_COUNT_MAX];
    } lists[EFFECT_SUBJECT_COUNT];
    size_t consequence_count;
    struct refusal consequences[3]; /* each under the refusal of its name */
};
void change_effect_free(struct change_effect *effect);
DEFINE_OWN_POINTER(change_effect, change_effect_free)

WARN_UNUSED enum status change_effect_new(const struct registry *registry,
                                          const struct roster *roster,
                                          const struct proposed_change *change,
                                          struct change_effect **ret_effect);

/* The first consequence whose name is not among `accepted`, or NULL. */
const struct refusal *change_effect_unaccepted(const struct change_effect *effect,
                                               char *const *accepted, size_t count);

/* For change_effect_nodes.c. `id` may be NULL. */
PRINTF_LIKE(6, 7)
void change_effect_add(struct change_effect *effect, enum effect_subject subject, const char *name,
                       const struct digest *id, const char *change, const char *format, ...);
WARN_UNUSED enum status change_effect_on_nodes(const struct registry *registry,
                                               const struct proposed_change *change,
                                               struct change_effect *effect);

#endif

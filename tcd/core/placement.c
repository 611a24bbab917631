#include "tcd/core/placement.h"

#include "lib/base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

struct placement_demand placement_demand_of(const struct vm *vm, const struct node *runs_on)
{
    return (struct placement_demand){.policy = &vm->policy,
                                     .memory_size = vm->memory_size,
                                     .vcpu_count = vm->vcpu_count,
                                     .runs_on = runs_on};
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

enum refusal_code placement_allows(const struct node *node, const struct launch_policy *policy)
{
    if (policy->needs_host_profile && !node->host_profile) {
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

/* Under KVM a guest sees the host's own CPU; one that is emulated is the same everywhere. */
static bool cpu_differs(const struct host_resources *from, const struct host_resources *to)
{
    return differ(from->accelerator, to->accelerator) ||
           (strcmp(from->accelerator, "kvm") == 0 && differ(from->cpu_model, to->cpu_model));
}

uint64_t placement_memory_left(const struct node *node)
{
    if (node->host.memory_size == 0) {
        return UINT64_MAX;
    }
    return node->host.memory_size > node->memory_taken ? node->host.memory_size - node->memory_taken
                                                       : 0;
}

enum objection placement_objection(const struct registry *registry, const struct node *node,
                                   const struct placement_demand *demand)
{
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
    if (demand->runs_on && cpu_differs(&demand->runs_on->host, &node->host)) {
        return OBJECTION_CPU;
    }
    return placement_memory_left(node) < demand->memory_size ? OBJECTION_MEMORY : OBJECTION_NONE;
}

static bool has_cpus(const struct node *node, const struct placement_demand *demand)
{
    return node->host.cpu_count == 0 || node->host.cpu_count >= demand->vcpu_count;
}

static bool is_better(const struct node *node, const struct node *best,
                      const struct placement_demand *demand)
{
    bool has = has_cpus(node, demand);

    return has == has_cpus(best, demand) ? node->vm_count < best->vm_count : has;
}

const struct node *placement_pick(const struct registry *registry,
                                  const struct placement_demand *demand, uint64_t besides)
{
    const struct node *node, *best = NULL;
    size_t cursor = 0;

    while ((node = registry_node_next(registry, &cursor))) {
        if (node->id != besides && (!best || is_better(node, best, demand)) &&
            placement_objection(registry, node, demand) == OBJECTION_NONE) {
            best = node;
        }
    }
    return best;
}

/* Nodes with one objection, as they are found. */
struct objectors {
    unsigned count;
    uint64_t memory_left; /* the most */
    char names[96];       /* "n1, n2", as many as fit */
    unsigned named;
};

static void note_objector(struct objectors *objectors, const struct node *node)
{
    size_t length = strlen(objectors->names), size = sizeof objectors->names - length;
    uint64_t left = placement_memory_left(node);

    objectors->count++;
    if (left != UINT64_MAX && left > objectors->memory_left) {
        objectors->memory_left = left;
    }
    if (strlen(node->name.text) + 3 < size) {
        (void)snprintf(objectors->names + length, size, "%s%s", length ? ", " : "",
                       node->name.text);
        objectors->named++;
    }
}

static void write_objectors(struct writer *writer, enum objection objection,
                            const struct objectors *objectors, bool names_nodes)
{
    static const char *const words[OBJECTION_COUNT] = {
        [OBJECTION_UNFIT] = "not live or not trusted",
        [OBJECTION_POLICY] = "not what its policy asks for",
        [OBJECTION_IDLE] = "without a tccp-launcher, and so without VMs",
        [OBJECTION_CORDONED] = "cordoned",
        [OBJECTION_CPU] = "of another CPU, on which a running guest would not survive",
        [OBJECTION_MEMORY] = "too little memory left",
    };

    writer_format(writer, "%s%s", writer->size ? "; " : "", words[objection]);
    if (objection == OBJECTION_MEMORY) {
        writer_format(writer, " (%" PRIu64 " MiB at most)", objectors->memory_left >> 20);
    }
    if (!names_nodes) {
        writer_format(writer, ": %u node%s", objectors->count, objectors->count == 1 ? "" : "s");
        return;
    }
    writer_format(writer, ": %s", objectors->names);
    if (objectors->named < objectors->count) {
        writer_format(writer, " and %u more", objectors->count - objectors->named);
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
    const struct node *node;
    size_t cursor = 0;

    while ((node = registry_node_next(registry, &cursor))) {
        if (node->in_manifest && node->id != besides && (!only || node == only)) {
            note_objector(&objectors[placement_objection(registry, node, demand)], node);
        }
    }
    for (unsigned i = OBJECTION_COUNT - 1; i > OBJECTION_NONE; i--) {
        if (objectors[i].count > 0) {
            write_objectors(&writer, (enum objection)i, &objectors[i], names_nodes);
        }
    }
    (void)snprintf(reasons.text, sizeof reasons.text, "%.*s", (int)writer.size,
                   writer.size ? (const char *)writer.data : "");
    return reasons;
}

#include "tcd/reconcile/health/health_verdicts.h"

#include "lib/protocol/vm/launch_request.h"
#include "tcd/core/health/health.h"
#include "tcd/core/vm/placement.h"

struct judging {
    const struct vm *vm;
    const struct node *node;
    const struct health_measured *reading; /* NULL: there is none, and a finding says why */
    struct health_judgement *judgement;
    struct health_item *item;
};

static void note(const struct judging *judging, enum health_finding finding)
{
    finding_names_note(&judging->item->result.findings, finding);
}

static void judge_host(const struct judging *judging)
{
    if (judging->node->standing != NODE_GOOD) {
        note(judging, FOUND_NODE_NOT_GOOD);
    }
}

static bool is_of_its_image(const struct vm *vm, const struct startup_measurement *startup)
{
    OWN(launch_request) struct launch_request request = {0};

    return launch_request_parse(bytes_view(&vm->request), &request, NULL) == STATUS_OK &&
           digest_equal(&startup->disk, &request.manifest.disk.digest) &&
           digest_equal(&startup->kernel, &request.manifest.kernel.digest) &&
           digest_equal(&startup->initrd, &request.manifest.initrd.digest);
}

static void judge_startup(const struct judging *judging)
{
    const struct health_measured *reading = judging->reading;

    judge_host(judging);
    if (placement_allows(judging->node, &judging->vm->policy) != REFUSAL_NONE) {
        note(judging, FOUND_NODE_UNFIT);
    }
    /* A node that cannot say has to say why. */
    if (reading && !is_of_its_image(judging->vm, &reading->startup) &&
        !(digest_is_zero(&reading->startup.disk) &&
          health_verdict_of(&reading->findings, &judging->vm->policy.health) == VERDICT_UNKNOWN)) {
        note(judging, FOUND_STARTUP_DIFFERS);
    }
}

/* Only for what is about the guest: other details would be about the host. */
static void keep_details(const struct judging *judging)
{
    if (judging->reading) {
        judging->item->details = bytes_view(&judging->reading->details);
        judging->item->result.details = judging->reading->details_digest;
    }
}

static void judge_runtime(const struct judging *judging)
{
    const struct vm *vm = judging->vm;
    const struct health_measured *reading = judging->reading;

    if (reading) {
        const struct kernel_baseline seen = {reading->boot, vm->start_generation, vm->owner.node,
                                             vm->last_migration};

        judging->judgement->baseline =
            health_judge_boot(&vm->health.baseline, &seen, &judging->item->result.findings);
    }
    keep_details(judging);
}

static void judge_cpu(const struct judging *judging)
{
    struct health_result *result = &judging->item->result;

    if (judging->reading) {
        result->cpu_percent = health_judge_cpu(judging->reading->cpu_percent,
                                               &judging->vm->policy.health, &result->findings);
    }
}

static void judge_migrations(const struct judging *judging)
{
    if (judging->vm->health.exposed_generation >= judging->vm->start_generation) {
        note(judging, FOUND_MOVED_BY_BAD_NODE);
    }
}

static const struct {
    void (*judge)(const struct judging *judging);
    bool is_measured; /* by the node */
} properties[PROPERTY_COUNT] = {
    [PROPERTY_STARTUP] = {judge_startup, true},
    [PROPERTY_RUNTIME] = {judge_runtime, true},
    [PROPERTY_CPU] = {judge_cpu, true},
    [PROPERTY_MEMORY] = {judge_host, true},
    [PROPERTY_MIGRATION] = {judge_migrations, false},
    [PROPERTY_COVERT] = {keep_details, true},
};

bool health_verdicts_need_node(const struct node *owner, enum health_property property)
{
    return properties[property].is_measured && owner->standing == NODE_GOOD &&
           node_has(owner, health_property_needs(property));
}

static enum health_finding why_unmeasured(const struct node *node, enum health_property property)
{
    if (node->standing != NODE_GOOD) {
        return FOUND_NODE_NOT_BELIEVED;
    }
    return node_has(node, health_property_needs(property)) ? FOUND_NO_ANSWER : FOUND_NODE_TOO_OLD;
}

void health_verdicts_make(const struct registry *registry, const struct vm *vm,
                          const struct health_check *check,
                          const struct health_measurement *measurement,
                          struct health_judgement *ret_judgement)
{
    struct judging judging = {
        .vm = vm, .node = registry_node(registry, vm->owner.node), .judgement = ret_judgement};

    *ret_judgement = (struct health_judgement){.vm = vm->id};
    if (measurement) {
        ret_judgement->measurement = measurement->digest;
        ret_judgement->registration = check->order.registration;
    }
    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        struct health_result *result;

        if (!check->judges[property]) {
            continue;
        }
        judging.item = &ret_judgement->items[ret_judgement->count++];
        judging.item->property = property;
        judging.reading =
            measurement && check->order.wants[property] ? &measurement->readings[property] : NULL;
        result = &judging.item->result;
        if (judging.reading) {
            result->findings = judging.reading->findings;
        } else if (properties[property].is_measured) {
            note(&judging, why_unmeasured(judging.node, property));
        }
        properties[property].judge(&judging);
        result->verdict = health_verdict_of(&result->findings, &vm->policy.health);
        result->nonce = check->nonces[property];
        result->period_s = health_period_s(vm, property);
    }
}

#include "tcd/reconcile/token/token_rules.h"

#include "lib/base/arithmetic.h"
#include "tcd/core/health/health.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/vm/placement.h"

/* A verdict counts for two periods, since one check may be late. A check may take this long. */
enum { VERDICT_LIFETIME_MIN_S = 30 };

static bool is_current(const struct vm *vm, const struct health_watch *watch, uint64_t now_s)
{
    const uint64_t period_s = health_policy_period_s(&vm->policy.health, watch->property);

    return watch->generation == vm->generation &&
           date_is_recent(watch->time_s, now_s, max_u64(2 * period_s, VERDICT_LIFETIME_MIN_S));
}

static enum token_decision decide_by_verdicts(const struct vm *vm, uint64_t now_s)
{
    enum token_decision decision = TOKEN_GRANTED;

    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        const struct health_watch *watch = health_watch_of(vm, property);

        if (!health_policy_token_needs(&vm->policy.health, property)) {
            continue;
        }
        if (!watch || !is_current(vm, watch, now_s) || watch->last.verdict == VERDICT_UNKNOWN) {
            decision = TOKEN_NOT_CHECKED;
        } else if (watch->last.verdict != VERDICT_HEALTHY) {
            return TOKEN_UNHEALTHY;
        }
    }
    return decision;
}

enum token_decision token_decide(const struct registry *registry, const struct vm *vm,
                                 uint64_t registration, uint64_t now_s)
{
    const struct node *node = registry_node_by_registration(registry, registration);

    if (!node || registry_node_admits(registry, node) != REFUSAL_NONE) {
        return TOKEN_NODE_NOT_GOOD;
    }
    if (!vm || vm->owner.registration != registration || !health_is_measurable(vm)) {
        return TOKEN_NOT_RUNNING;
    }
    if (!vm->policy.health.token_needs || !token_name_is_valid(vm->name.text)) {
        return TOKEN_NOT_ENABLED;
    }
    /* The codec of the replicated state checks only its length. */
    if (vm->policy.token_issuer[0] && !token_prefix_is_valid(vm->policy.token_issuer)) {
        return TOKEN_NOT_ENABLED;
    }
    if (placement_allows(node, &vm->policy) != REFUSAL_NONE) {
        return TOKEN_NODE_NOT_GOOD;
    }
    return decide_by_verdicts(vm, now_s);
}

struct token_claims token_claims_of(const struct registry *registry, const struct vm *vm)
{
    struct token_claims claims = {
        .customer = *vm_launch_key(vm),
        .name = vm->name.text,
        .issuer_prefix = vm->policy.token_issuer,
        .vm = vm->id,
        .image = vm->image,
        .generation = vm->generation,
        .development = registry_perimeter(registry)->development,
        .healthy = vm->policy.health.token_needs,
        .checked_at_s = UINT64_MAX,
        .host_traits = token_host_traits(vm->policy.health.host_traits, vm->epoch != 0),
    };

    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        const struct health_watch *watch = health_watch_of(vm, property);

        if (health_policy_token_needs(&vm->policy.health, property) &&
            watch->time_s < claims.checked_at_s) {
            claims.checked_at_s = watch->time_s;
        }
    }
    return claims;
}

#include "lib/client/vm/vm_plan.h"

#include "lib/base/protobuf.h"

#include <stdlib.h>

static const char what[] = "carry out the plan";

struct plan_message {
    Tccp__PlannedVm body;
    char *networks[GUEST_CARD_COUNT_MAX];
    struct bytes policy;
};

static enum status message_fill(const struct vm_plan *plan, struct plan_message *message)
{
    Tccp__PlannedVm *body = &message->body;

    TRY(launch_policy_build(&plan->settings.policy, &message->policy));
    tccp__planned_vm__init(body);
    if (!digest_is_zero(&plan->vm)) {
        body->vm = protobuf_data(digest_view(&plan->vm));
    }
    body->name = protobuf_string(plan->settings.name);
    body->policy = protobuf_data(bytes_view(&message->policy));
    body->networks = message->networks;
    for (unsigned i = 0; i < plan->settings.network_count; i++) {
        body->networks[body->n_networks++] = protobuf_string(plan->settings.networks[i]);
    }
    body->vcpu_count = plan->vcpu_count;
    body->memory_size = plan->memory_size;
    body->disk_growth = plan->disk_growth;
    body->added_disk_count = plan->added_disk_count;
    body->changes_policy = plan->changes_policy;
    body->changes_boot_data = plan->changes_boot_data;
    body->starts = plan->starts;
    body->ends_stopped = plan->ends_stopped;
    return STATUS_OK;
}

/* A refusal is no failure, and is left in *refusal. */
static enum exit_code plans_ask(struct client_session *session, const struct vm_plan *plans,
                                size_t count, struct refusal *refusal)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__PlanCheck check = TCCP__PLAN_CHECK__INIT;
    struct plan_message *messages = calloc(count, sizeof *messages);
    Tccp__PlannedVm **list = calloc(count, sizeof(Tccp__PlannedVm *));
    enum status status = messages && list ? STATUS_OK : STATUS_NO_MEMORY;
    enum exit_code exit_code;

    for (size_t i = 0; status == STATUS_OK && i < count; i++) {
        list[i] = &messages[i].body;
        status = message_fill(&plans[i], &messages[i]);
    }
    check.vms = list;
    check.n_vms = count;
    exit_code = status == STATUS_OK ? session_try(session, SESSION_READ, what,
                                                  ADMIN_REQUEST(plan_check, &check), &response)
                                    : client_fail_status(session_context(session), what, status);
    for (size_t i = 0; messages && i < count; i++) {
        bytes_free(&messages[i].policy);
    }
    free(messages);
    free(list);
    if (status != STATUS_OK || session_refusal(session) == REFUSAL_NONE) {
        return exit_code;
    }
    if (session_refusal(session) != REFUSAL_VERSION) {
        *refusal = *session_refusal_said(session);
    }
    return EXIT_DONE;
}

enum exit_code vm_plans_check(struct client_session *session, const struct vm_plan *plans,
                              size_t count)
{
    struct refusal refusal = {.code = REFUSAL_NONE};

    if (count > 0) {
        CLIENT_TRY(plans_ask(session, plans, count, &refusal));
    }
    return refusal.code == REFUSAL_NONE
               ? EXIT_DONE
               : client_refuse_with(
                     session_context(session), what, &refusal,
                     "that VM was left as it is: change its file, or ask the operator");
}

enum exit_code vm_warn_if_unfit(struct client_session *session, const struct owned_vm *vm,
                                const struct vm_settings *settings, uint32_t vcpu_count,
                                uint64_t memory_size)
{
    const struct vm_plan plan = {
        .vm = vm->id,
        .settings = settings ? *settings : vm->settings,
        .vcpu_count = vcpu_count ?: vm->status->vcpu_count,
        .memory_size = memory_size ?: vm->status->memory_size,
        .changes_policy = settings != NULL,
        .starts = true,
    };
    struct refusal refusal = {.code = REFUSAL_NONE};

    if (vm->has_policy) {
        CLIENT_TRY(plans_ask(session, &plan, 1, &refusal));
    }
    if (refusal.code == REFUSAL_NO_PLACEMENT || refusal.code == REFUSAL_QUOTA) {
        client_alert(session_context(session), "would-not-start",
                     "with this change, the VM could not start now: %s", refusal.detail);
    }
    return EXIT_DONE;
}

/* What owners ask about the health of a VM. Reports are signed from the state, after their commit.
 */
#include "tcd/admin/admin_health.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/health/health_report.h"
#include "lib/transport/timer.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/core/health/health.h"
#include "tcd/core/vm/rescue_run.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/reconcile/health/health_checks.h"

#include <stdio.h>
#include <string.h>

static bool is_in_use(const struct registry *registry, enum health_property property)
{
    return level_of_property(property) <= registry_level(registry);
}

enum status admin_health_check_level(const struct registry *registry, enum health_property property,
                                     struct refusal *ret_refusal)
{
    return is_in_use(registry, property)
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_LEVEL,
                        "%s needs command level %u, and the perimeter is at %u",
                        health_property_name(property), level_of_property(property),
                        registry_level(registry));
}

/* --- in lists --- */

/* NULL: there is nothing to say. */
static const struct health_watch *shown_watch(const struct vm *vm, uint64_t now_s)
{
    if (vm->health.response != HEALTH_IGNORE && (health_holds(vm) || !vm_has_ended(vm))) {
        return health_watch_of(vm, vm->health.cause);
    }
    return vm_has_ended(vm) ? NULL : health_worst(vm, now_s);
}

void admin_health_fill(const struct vm *vm, struct moment now, Tccp__VmStatus *item)
{
    const struct health_watch *watch = shown_watch(vm, now.date_s);
    enum health_response response = vm->health.response;

    if (health_has_grace(vm, now.steady_s)) {
        item->health_grace_ends_at_s = moment_date_of(now, vm->health.grace_until_s);
    }
    if (!watch) {
        return;
    }
    if (response == HEALTH_IGNORE &&
        health_policy_response(&vm->policy.health, watch->property, watch->in_a_row)) {
        response = HEALTH_NOTIFY;
    }
    item->health = protobuf_string(health_verdict_name(watch->last.verdict));
    item->health_at_s = watch->time_s;
    item->health_stale = health_is_stale(vm, watch, now.date_s);
    item->health_response = protobuf_string(health_response_name(response));
    item->health_property = protobuf_string(health_property_name(watch->property));
}

void admin_health_count(const struct vm *vm, Tccp__StatusReply *reply)
{
    const uint64_t now_s = time_wall_s();
    const struct health_watch *watch = shown_watch(vm, now_s);

    reply->vms_held += health_holds(vm);
    reply->vms_unhealthy += !health_holds(vm) && watch &&
                            watch->last.verdict == VERDICT_UNHEALTHY &&
                            !health_is_stale(vm, watch, now_s);
}

/* --- the answer --- */

struct reply {
    Tccp__VmHealth message;
    Tccp__PropertyStatus properties[PROPERTY_COUNT], *property_pointers[PROPERTY_COUNT];
    Tccp__HealthChange changes[HEALTH_EVENT_COUNT_MAX], *change_pointers[HEALTH_EVENT_COUNT_MAX];
    struct bytes reports[PROPERTY_COUNT], policy;
};

static void reply_free(struct reply *reply)
{
    for (unsigned i = 0; i < PROPERTY_COUNT; i++) {
        bytes_free(&reply->reports[i]);
    }
    bytes_free(&reply->policy);
}
DEFINE_OWN_VALUE(reply, reply_free)

/* question: that the verdict answers; NULL: it goes with its subscription's nonce. */
static enum status report_sign(const struct admin *admin, const struct vm *vm,
                               const struct health_watch *watch,
                               const struct health_question *question, struct bytes *ret_report)
{
    const struct signer signer = keyring_signer(admin->keyring);
    struct health_report report = {
        .vm = vm->id,
        .generation = watch->generation,
        .verdict = watch->last.verdict,
        .findings = watch->last.findings,
        .details = watch->last.details,
        .measurement = watch->measurement,
        .nonce = question ? question->nonce : watch->last.nonce,
        .sequence = watch->sequence,
        .time_s = watch->time_s,
        .period_s = question ? 0 : watch->last.period_s,
        .cpu_percent = watch->last.cpu_percent,
        .development = registry_perimeter(admin_registry(admin))->development,
    };

    (void)snprintf(report.property, sizeof report.property, "%s",
                   health_property_name(watch->property));
    memcpy(report.pseudonym, watch->pseudonym, sizeof report.pseudonym);
    return health_report_make(&report, authority_scope(admin->keyring->authority), &signer,
                              ret_report);
}

static enum status add_property(const struct admin *admin, const struct vm *vm,
                                enum health_property property,
                                const struct health_question *question, struct reply *reply)
{
    const struct health_watch *watch = health_watch_of(vm, property);
    Tccp__PropertyStatus *item = &reply->properties[property];

    tccp__property_status__init(item);
    reply->property_pointers[reply->message.n_properties++] = item;
    item->property = protobuf_string(health_property_name(property));
    item->period_s = health_period_s(vm, property);
    if (watch && watch->sequence > 0) {
        TRY(report_sign(admin, vm, watch, question, &reply->reports[property]));
        item->report = protobuf_data(bytes_view(&reply->reports[property]));
        item->details = protobuf_data(bytes_view(&watch->details));
        item->in_a_row = watch->in_a_row;
        item->before_start = watch->generation < vm->start_generation;
        item->stale = health_is_stale(vm, watch, time_wall_s());
    }
    return STATUS_OK;
}

static void add_history(const struct vm *vm, struct reply *reply)
{
    for (unsigned i = 0; i < vm->health.event_count; i++) {
        const struct health_event *event = &vm->health.events[i];
        Tccp__HealthChange *change = &reply->changes[i];

        tccp__health_change__init(change);
        change->property = protobuf_string(health_property_name(event->property));
        change->verdict = protobuf_string(health_verdict_name(event->verdict));
        change->findings = protobuf_string(event->findings);
        change->response = protobuf_string(health_response_name(event->response));
        change->sequence = event->sequence;
        change->time_s = event->time_s;
        reply->change_pointers[reply->message.n_history++] = change;
    }
}

static void answer(struct admin_call *call, const struct vm *vm,
                   const struct health_question *question)
{
    OWN(reply) struct reply reply = {.message = TCCP__VM_HEALTH__INIT};
    enum status status = launch_policy_build(&vm->policy, &reply.policy);

    for (unsigned i = 0; i < PROPERTY_COUNT && status == STATUS_OK; i++) {
        if (question ? question->wants[i] : is_in_use(admin_registry(call->session->admin), i)) {
            status = add_property(call->session->admin, vm, i, question, &reply);
        }
    }
    if (status != STATUS_OK) {
        admin_fail(call, status);
        return;
    }
    add_history(vm, &reply);
    reply.message.properties = reply.property_pointers;
    reply.message.history = reply.change_pointers;
    reply.message.policy = protobuf_data(bytes_view(&reply.policy));
    if (!digest_is_zero(&vm->health.profile.digest)) {
        reply.message.profile = protobuf_data(digest_view(&vm->health.profile.digest));
        reply.message.profile_mac = protobuf_data(digest_view(&vm->health.profile.mac));
    }
    admin_answer(call, &reply.message.base);
}

/* --- requests --- */

/* NULL: the call was answered. */
static const struct vm *find_vm(struct admin_call *call, ProtobufCBinaryData id)
{
    const struct vm *vm =
        admin_has_level(call, LEVEL_HEALTH, "reports on health") ? admin_find_vm(call, id) : NULL;

    if (vm && !vm_has_setup(vm)) {
        admin_refuse_with(call, REFUSAL_WRONG_STATE,
                          "it was launched by or on an earlier release: launch it again");
        return NULL;
    }
    return vm;
}

static enum status question_read(const struct registry *registry, char *const *names, size_t count,
                                 ProtobufCBinaryData nonce, struct health_question *ret_question,
                                 struct refusal *ret_refusal)
{
    *ret_question = (struct health_question){0};
    if (digest_of_view(protobuf_view(nonce), &ret_question->nonce) != STATUS_OK ||
        digest_is_zero(&ret_question->nonce)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "a nonce has 32 random bytes");
    }
    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        ret_question->wants[property] = count == 0 && health_property_is_usual(property);
    }
    for (size_t i = 0; i < count; i++) {
        enum health_property property;

        if (!health_property_by_name(names[i], &property)) {
            return refuse(ret_refusal, REFUSAL_NOT_FOUND, "the coordinator knows no property %s",
                          finding_name_is_valid(names[i]) ? names[i] : "of such a name");
        }
        TRY(admin_health_check_level(registry, property, ret_refusal));
        ret_question->wants[property] = true;
    }
    return STATUS_OK;
}

static enum status attest_read(const struct admin_call *call, struct health_question *ret_question,
                               struct refusal *ret_refusal)
{
    const Tccp__VmAttest *request = call->request->vm_attest;

    return question_read(admin_registry(call->session->admin), request->properties,
                         request->n_properties, request->nonce, ret_question, ret_refusal);
}

static struct refusal refusal_to_look(const struct vm *vm)
{
    const char *state = suspension_is_saved(vm) ? "suspended to disk" : vm_state_name(vm->state);

    if (health_is_measurable(vm)) {
        return refusal_make(REFUSAL_WRONG_STATE,
                            "its node needs its key share to check it: start `tccp-share`");
    }
    if (vm_runs_rescue(vm) && !vm_has_ended(vm)) {
        return refusal_make(REFUSAL_WRONG_STATE, "it runs a rescue image, which is not checked");
    }
    return refusal_make(REFUSAL_WRONG_STATE,
                        "the VM is %s: only a running VM can be checked; `tccpctl vm health` shows "
                        "the last verdicts",
                        health_holds(vm) ? "held for its health" : state);
}

static void looked(void *argument, enum status status)
{
    struct admin_call *call = argument;
    struct health_question question;
    struct refusal refusal;
    const struct vm *vm;

    if (status != STATUS_OK && status != STATUS_REFUSED) {
        admin_fail(call, status);
    } else if (!(vm = admin_find_vm(call, call->request->vm_attest->vm))) {
        return;
    } else if (status == STATUS_REFUSED) {
        refusal = refusal_to_look(vm);
        admin_refuse(call, &refusal);
    } else {
        ASSERT(attest_read(call, &question, NULL) == STATUS_OK);
        answer(call, vm, &question);
    }
}

void admin_vm_attest(struct admin_call *call)
{
    const Tccp__VmAttest *request = call->request->vm_attest;
    const struct vm *vm = find_vm(call, request->vm);
    Tccp__Done done = TCCP__DONE__INIT;
    struct health_question question;
    struct refusal refusal = {0};

    if (!vm) {
        return;
    }
    if (attest_read(call, &question, &refusal) == STATUS_OK) {
        question.answered = request->wait ? looked : NULL;
        question.argument = call;
        if (!health_is_measurable(vm) ||
            share_waits_on(call->session->admin->reconciler->waits, vm, vm->owner.node)) {
            refusal = refusal_to_look(vm);
        } else if (health_checks_request(call->session->admin->reconciler->health, vm, &question) !=
                   STATUS_OK) {
            refusal = refusal_make(REFUSAL_RATE, "too many requests wait for a check of this VM");
        }
    }
    if (refusal.code != REFUSAL_NONE) {
        admin_refuse(call, &refusal);
    } else if (!question.answered) {
        admin_answer(call, &done.base);
    }
}

void admin_vm_health_watch(struct admin_call *call)
{
    const Tccp__VmHealthWatch *request = call->request->vm_health_watch;
    const struct vm *vm = find_vm(call, request->vm);
    const struct registry *registry = admin_registry(call->session->admin);
    const bool ends_all = request->n_properties == 0 && request->period_s == 0;
    struct command command = {.kind = COMMAND_HEALTH_WATCHED};
    struct health_question question;
    struct refusal refusal = {0};

    if (!vm) {
        return;
    }
    if (question_read(registry, request->properties, request->n_properties, request->nonce,
                      &question, &refusal) == STATUS_OK &&
        request->period_s > HEALTH_PERIOD_MAX_S) {
        refusal = refusal_make(REFUSAL_MALFORMED, "a period is at most 24h");
    }
    if (refusal.code != REFUSAL_NONE) {
        admin_refuse(call, &refusal);
        return;
    }
    for (unsigned i = 0; i < PROPERTY_COUNT; i++) {
        command.health_watched.properties |=
            (uint32_t)(ends_all ? is_in_use(registry, i) : question.wants[i]) << i;
    }
    if (request->period_s > 0) {
        command.health_watched.period_s = request->period_s;
        command.health_watched.nonce = question.nonce;
    }
    admin_change_vm(call, vm, &command);
}

void admin_vm_health_get(struct admin_call *call)
{
    const struct vm *vm = find_vm(call, call->request->vm_health_get->vm);

    if (vm) {
        answer(call, vm, NULL);
    }
}

void admin_vm_profile_set(struct admin_call *call)
{
    const Tccp__VmProfileSet *request = call->request->vm_profile_set;
    const struct vm *vm = find_vm(call, request->vm);
    struct command command = {.kind = COMMAND_HEALTH_PROFILED};
    struct added_profile *profile = &command.health_profiled.profile;

    if (!vm) {
        return;
    }
    if (digest_of_view(protobuf_view(request->profile), &profile->digest) != STATUS_OK ||
        digest_of_view(protobuf_view(request->mac), &profile->mac) != STATUS_OK) {
        admin_fail(call, STATUS_MALFORMED);
    } else {
        admin_change_vm(call, vm, &command);
    }
}

void admin_vm_resume(struct admin_call *call)
{
    const Tccp__VmResume *request = call->request->vm_resume;
    const struct vm *vm = find_vm(call, request->vm);
    struct command command = {.kind = COMMAND_HEALTH_RESUMED,
                              .vm = {.grace_ms = request->grace_s * UINT64_C(1000)}};

    if (!vm ||
        (request->grace_s > 0 && !admin_has_level(call, LEVEL_EXAMINATION, "grace periods"))) {
        return;
    }
    if (request->grace_s > HEALTH_GRACE_MAX_S) {
        admin_refuse_with(call, REFUSAL_MALFORMED, "a grace period is at most 24h");
        return;
    }
    admin_change_vm(call, vm, &command);
}

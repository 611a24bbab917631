#include "nodeagent/health/health_checker.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/vm/vm_box.h"
#include "lib/transport/timer.h"
#include "nodeagent/health/vm_probe.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ORDERS_KEPT = 8 }; /* for each VM */

struct health_service {
    struct health_service_config config;
    struct switch_recorder *switches; /* NULL until the first check */
};

enum order_stage { STAGE_NONE, STAGE_WAITING, STAGE_CHECKING, STAGE_ANSWERED };

struct kept_order {
    enum order_stage stage;
    uint64_t number; /* in the order of arrival */
    struct health_order order;
    struct bytes answer; /* signed; sent again if the order comes again */
};

struct health_checker {
    struct health_service *service;
    struct checked_vm vm;
    enum board_type board;
    uint32_t memory_mib;
    unsigned cpu_count;
    struct secret box_key;
    struct secret image_key; /* with the location, for fetching a profile that is added */
    char image_location[REQUEST_LOCATION_LENGTH_MAX + 1];
    struct digest profile_digest;
    struct profile_copy *profile; /* NULL: it has none */
    struct vm_probe *probe;       /* from the first order on */
    bool is_checking;
    bool expects_resume;       /* after the probe's STOP */
    uint64_t running_since_ms; /* its last reset or pause, or since this agent knows it */
    uint64_t order_count;
    struct kept_order orders[ORDERS_KEPT];
};

/* --- answers --- */

/* Sends nothing if the order's registration has ended, because its signing key is gone. */
static enum status answer_send(const struct health_service *service,
                               const struct health_order *order,
                               const struct health_reading readings[PROPERTY_COUNT],
                               struct view box_key, struct bytes *ret_answer)
{
    const struct uplink *uplink = service->config.uplink;
    struct registrant_identity identity;
    struct health_entropy entropy;
    struct signer signer;

    TRY(uplink_identity(uplink, &identity));
    if (identity.registration_id != order->registration) {
        return STATUS_CONFLICT;
    }
    signer = signer_of_key(identity.tk_sign);
    entropy_fill(&entropy, sizeof entropy);
    TRY(health_measurement_make(order, readings, box_key, &entropy, &identity.scope, &signer,
                                ret_answer));
    uplink_send(uplink, TCCP__NODE_MESSAGE_KIND__HEALTH_MEASUREMENT, bytes_view(ret_answer));
    return STATUS_OK;
}

/* Answers that nothing was measured, and why. */
static void excuse_send(const struct health_service *service, const struct health_order *order,
                        enum health_finding why)
{
    struct health_reading readings[PROPERTY_COUNT] = {0};
    OWN(bytes) struct bytes answer = {0};

    for (unsigned i = 0; i < PROPERTY_COUNT; i++) {
        health_findings_add(&readings[i].findings, why, NULL);
    }
    (void)!answer_send(service, order, readings, (struct view){0}, &answer);
}

/* The source of a migration is asked under the migration's generation. */
static bool runs_at(const struct checked_vm *vm, uint64_t generation)
{
    return vm->qemu->is_ready && generation == vm->record->generation &&
           (record_guest_runs(vm->record) || vm->record->state == RECORD_LEAVING);
}

/* The coordinator sends an order as soon as it has granted a generation, so the order can arrive
 * while that grant is being applied. The guest has usually run all the time, and `not-running`
 * would be a false verdict, to which a policy may respond. */
static void not_running_answer_or_drop(struct health_service *service,
                                       const struct health_order *order,
                                       const struct checked_vm *vm)
{
    if (!vm || !record_awaits_grant(vm->record, order->generation)) {
        excuse_send(service, order, FOUND_NOT_RUNNING);
    }
}

/* --- checks --- */

static void check_begin(struct health_checker *checker)
{
    bool wants[PROPERTY_COUNT] = {0};

    for (struct kept_order *kept = checker->orders; kept < checker->orders + ORDERS_KEPT; kept++) {
        if (kept->stage != STAGE_WAITING) {
            continue;
        }
        kept->stage = STAGE_CHECKING;
        checker->is_checking = true;
        for (unsigned i = 0; i < PROPERTY_COUNT; i++) {
            wants[i] |= kept->order.wants[i];
        }
    }
    if (checker->is_checking) {
        vm_probe_look(checker->probe, wants, time_boot_ms() - checker->running_since_ms);
    }
}

static void on_checked(void *argument, struct health_reading readings[PROPERTY_COUNT])
{
    struct health_checker *checker = argument;

    readings[PROPERTY_STARTUP].startup = *checker->vm.startup;
    for (struct kept_order *kept = checker->orders; kept < checker->orders + ORDERS_KEPT; kept++) {
        if (kept->stage != STAGE_CHECKING) {
            continue;
        }
        kept->stage = STAGE_NONE;
        /* What is in transit in a guest that was frozen stays so, and would count against it. */
        if (!runs_at(&checker->vm, kept->order.generation)) {
            not_running_answer_or_drop(checker->service, &kept->order, &checker->vm);
        } else if (answer_send(checker->service, &kept->order, readings,
                               secret_view(&checker->box_key), &kept->answer) == STATUS_OK) {
            kept->stage = STAGE_ANSWERED;
        }
    }
    checker->is_checking = false;
    check_begin(checker);
}

static bool may_stop(void *argument)
{
    const struct health_checker *checker = argument;

    return record_guest_runs(checker->vm.record);
}

static enum status probe_open(struct health_checker *checker)
{
    struct health_service *service = checker->service;
    const struct probed_vm vm = {
        .loop = service->config.loop,
        .launcher = service->config.launcher,
        .qmp = vm_qmp(checker->vm.qemu->handle),
        .id = checker->vm.record->vm,
        .board = checker->board,
        .memory_mib = checker->memory_mib,
        .cpu_count = checker->cpu_count,
        .patience_ms = KERNEL_PROBE_PATIENCE_MS,
        .may_stop = may_stop,
        .argument = checker,
    };

    if (!service->switches) {
        TRY(switch_recorder_new(vm.loop, vm.launcher, &service->switches));
    }
    return checker->probe ? STATUS_OK
                          : vm_probe_new(&vm, checker->profile, service->switches, on_checked,
                                         &checker->probe);
}

/* --- the kernel profile --- */

/* Must not be called during a check. The next check starts a new tccp-monitor. */
static enum status profile_use(struct health_checker *checker, const struct digest *digest)
{
    vm_probe_free(TAKE(checker->probe));
    profile_copy_free(TAKE(checker->profile));
    TRY(profile_copy_new(checker->service->config.image_jobs, digest, checker->image_location,
                         secret_view(&checker->image_key), &checker->profile));
    checker->profile_digest = *digest;
    return STATUS_OK;
}

static bool profile_is_new(const struct health_checker *checker,
                           const struct added_profile *profile)
{
    return !digest_is_zero(&profile->digest) &&
           !digest_equal(&profile->digest, &checker->profile_digest);
}

static bool profile_is_the_owners(const struct health_checker *checker,
                                  const struct added_profile *profile)
{
    const struct digest mac = health_profile_mac(secret_view(&checker->box_key), &profile->digest);

    return secret_equal(digest_view(&mac), digest_view(&profile->mac));
}

/* --- orders --- */

static bool order_equal(const struct health_order *one, const struct health_order *other)
{
    return digest_equal(&one->nonce, &other->nonce) && one->generation == other->generation &&
           one->registration == other->registration &&
           memcmp(one->wants, other->wants, sizeof one->wants) == 0;
}

static bool order_is_open(const struct kept_order *kept)
{
    return kept->stage == STAGE_WAITING || kept->stage == STAGE_CHECKING;
}

static void order_keep(struct health_checker *checker, const struct health_order *order)
{
    struct kept_order *room = NULL;

    for (struct kept_order *kept = checker->orders; kept < checker->orders + ORDERS_KEPT; kept++) {
        if (kept->stage != STAGE_NONE && order_equal(&kept->order, order)) {
            if (!order_is_open(kept)) {
                uplink_send(checker->service->config.uplink,
                            TCCP__NODE_MESSAGE_KIND__HEALTH_MEASUREMENT, bytes_view(&kept->answer));
            }
            return;
        }
        if (!order_is_open(kept) && (!room || kept->number < room->number)) {
            room = kept;
        }
    }
    if (room) {
        bytes_free(&room->answer);
        *room = (struct kept_order){STAGE_WAITING, ++checker->order_count, *order, {0}};
    }
    if (!checker->is_checking) {
        check_begin(checker);
    }
}

static void order_handle(struct health_checker *checker, const struct health_order *order)
{
    const bool is_new = profile_is_new(checker, &order->profile);

    if (is_new && checker->is_checking) {
        return; /* The coordinator repeats the order. */
    }
    if (is_new && (!profile_is_the_owners(checker, &order->profile) ||
                   profile_use(checker, &order->profile.digest) != STATUS_OK)) {
        excuse_send(checker->service, order, FOUND_NO_PROFILE);
    } else if (probe_open(checker) != STATUS_OK) {
        excuse_send(checker->service, order, FOUND_NO_MONITOR);
    } else {
        order_keep(checker, order);
    }
}

bool health_order_accept(struct view payload, const struct registrant_identity *identity,
                         struct health_order *ret_order)
{
    struct refusal refusal = {0};
    enum status status;

    *ret_order = (struct health_order){0};
    status = health_order_parse(payload, ret_order, &refusal);
    if (status == STATUS_OK && ret_order->registration != identity->registration_id) {
        status = refuse(&refusal, REFUSAL_REGISTRATION, "it is for another registration");
    }
    if (status != STATUS_OK) {
        log_vm_refusal("health-order-refused", &ret_order->vm, status, &refusal);
    }
    return status == STATUS_OK;
}

void health_service_answer(struct health_service *service, const struct health_order *order,
                           const struct checked_vm *vm, struct health_checker *checker)
{
    if (!vm || !runs_at(vm, order->generation)) {
        not_running_answer_or_drop(service, order, vm);
    } else if (launcher_client_health_version() == 0) {
        excuse_send(service, order, FOUND_NODE_TOO_OLD);
    } else if (!checker) {
        excuse_send(service, order, FOUND_NO_MONITOR);
    } else {
        order_handle(checker, order);
    }
}

/* --- lifetimes --- */

static enum status keys_derive(struct health_checker *checker, const struct launch_order *order,
                               struct view key)
{
    const struct digest *vm = &checker->vm.record->vm, *profile = &order->manifest.kernel_profile;

    TRY(vm_box_key(key, BOX_HEALTH, vm, &checker->box_key));
    TRY(vm_box_open_secret(key, BOX_IMAGE_KEY, vm,
                           bytes_view(&order->guest->request.guest->image_key),
                           &checker->image_key));
    return digest_is_zero(profile) ? STATUS_OK : profile_use(checker, profile);
}

struct health_checker *health_checker_new(struct health_service *service,
                                          const struct checked_vm *vm,
                                          const struct launch_order *order, struct view key)
{
    const struct guest_machine machine = guest_machine_of(&order->manifest);
    struct health_checker *checker;
    enum status status;

    if (launcher_client_health_version() == 0) {
        return NULL;
    }
    checker = calloc(1, sizeof *checker);
    ASSERT(checker);
    checker->service = service;
    checker->vm = *vm;
    checker->board = machine.platform.board;
    checker->memory_mib = machine.memory_mib;
    checker->cpu_count = machine.vcpus;
    checker->running_since_ms = time_boot_ms();
    (void)snprintf(checker->image_location, sizeof checker->image_location, "%s",
                   order->image_location);
    status = keys_derive(checker, order, key);
    if (status != STATUS_OK) {
        log_event(LOG_WARNING, "health-not-measured", "vm=%s error=\"%s\"",
                  hex_short(digest_view(&vm->record->vm)).text, status_text(status));
        health_checker_free(checker);
        return NULL;
    }
    return checker;
}

bool health_checker_on_event(struct health_checker *checker, const char *name)
{
    const bool is_reset = strcmp(name, "RESET") == 0;

    if (!checker) {
        return false;
    }
    if (strcmp(name, "STOP") == 0) {
        checker->expects_resume = checker->probe && vm_probe_stops_guest(checker->probe);
        return checker->expects_resume;
    }
    if (is_reset || (strcmp(name, "RESUME") == 0 && !TAKE(checker->expects_resume))) {
        checker->running_since_ms = time_boot_ms();
    }
    if (is_reset && checker->probe) {
        vm_probe_was_reset(checker->probe);
    }
    return false;
}

void health_checker_free(struct health_checker *checker)
{
    if (!checker) {
        return;
    }
    for (struct kept_order *kept = checker->orders; kept < checker->orders + ORDERS_KEPT; kept++) {
        if (order_is_open(kept) && !checker->service->config.uplink->is_closing) {
            excuse_send(checker->service, &kept->order, FOUND_NOT_RUNNING);
        }
        bytes_free(&kept->answer);
    }
    vm_probe_free(checker->probe);
    profile_copy_free(checker->profile);
    secret_free(&checker->box_key);
    secret_free(&checker->image_key);
    free(checker);
}

struct health_service *health_service_new(const struct health_service_config *config)
{
    struct health_service *service = calloc(1, sizeof *service);

    ASSERT(service);
    service->config = *config;
    return service;
}

void health_service_free(struct health_service *service)
{
    if (service) {
        switch_recorder_free(service->switches);
        free(service);
    }
}

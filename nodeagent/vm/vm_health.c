#include "nodeagent/vm/vm_health.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/vm/vm_box.h"
#include "lib/transport/timer.h"
#include "nodeagent/health/vm_probe.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ORDERS_KEPT = 8 }; /* of one VM; one that finds no room comes again */

enum order_stage { STAGE_NONE, STAGE_WAITING, STAGE_LOOKING, STAGE_ANSWERED };

struct kept_order {
    enum order_stage stage;
    uint64_t number; /* it was the number-th */
    struct health_order order;
    struct bytes answer; /* signed; sent again if the order comes again */
};

struct entry_health {
    struct secret box_key;
    struct secret image_key; /* with the location, for fetching a profile that is added */
    char image_location[REQUEST_LOCATION_LENGTH_MAX + 1];
    struct digest profile_digest;
    struct profile_copy *profile; /* NULL: it has none */
    struct vm_probe *probe;       /* from the first order on */
    bool is_looking;
    bool expects_resume;       /* after the probe's STOP */
    uint64_t running_since_ms; /* its last reset or pause, or since this agent knows it */
    uint64_t order_count;
    struct kept_order orders[ORDERS_KEPT];
};

/* --- answers --- */

/* Nothing where the order's registration has ended: its key is gone. */
static enum status answer_send(struct vms *vms, const struct health_order *order,
                               const struct health_reading readings[PROPERTY_COUNT],
                               struct view box_key, struct bytes *ret_answer)
{
    struct registrant_identity identity;
    struct health_entropy entropy;
    struct signer signer;

    TRY(vms->config.callbacks.identity(vms->config.argument, &identity));
    if (identity.registration_id != order->registration) {
        return STATUS_CONFLICT;
    }
    signer = signer_of_key(identity.tk_sign);
    entropy_fill(&entropy, sizeof entropy);
    TRY(health_measurement_make(order, readings, box_key, &entropy, &identity.scope, &signer,
                                ret_answer));
    vms_send(vms, TCCP__NODE_MESSAGE_KIND__HEALTH_MEASUREMENT, bytes_view(ret_answer));
    return STATUS_OK;
}

/* That nothing was seen, and why. */
static void excuse_send(struct vms *vms, const struct health_order *order, enum health_finding why)
{
    struct health_reading readings[PROPERTY_COUNT] = {0};
    OWN(bytes) struct bytes answer = {0};

    for (unsigned i = 0; i < PROPERTY_COUNT; i++) {
        health_findings_add(&readings[i].findings, why, NULL);
    }
    (void)!answer_send(vms, order, readings, (struct view){0}, &answer);
}

/* The source of a migration is asked under the migration's generation. */
static bool entry_runs(const struct vm_entry *entry, uint64_t generation)
{
    return entry && entry->monitor_ready && generation == entry->record.generation &&
           (entry->record.state == RECORD_RUNNING || entry->record.state == RECORD_LEAVING);
}

/* --- looks --- */

static void look_begin(struct vm_entry *entry)
{
    struct entry_health *health = entry->health;
    bool wants[PROPERTY_COUNT] = {0};

    for (struct kept_order *kept = health->orders; kept < health->orders + ORDERS_KEPT; kept++) {
        if (kept->stage != STAGE_WAITING) {
            continue;
        }
        kept->stage = STAGE_LOOKING;
        health->is_looking = true;
        for (unsigned i = 0; i < PROPERTY_COUNT; i++) {
            wants[i] |= kept->order.wants[i];
        }
    }
    if (health->is_looking) {
        vm_probe_look(health->probe, wants, time_boot_ms() - health->running_since_ms);
    }
}

static void on_looked(void *argument, struct health_reading readings[PROPERTY_COUNT])
{
    struct vm_entry *entry = argument;
    struct entry_health *health = entry->health;

    readings[PROPERTY_STARTUP].startup = entry->launched.measurement;
    for (struct kept_order *kept = health->orders; kept < health->orders + ORDERS_KEPT; kept++) {
        if (kept->stage != STAGE_LOOKING) {
            continue;
        }
        kept->stage = STAGE_NONE;
        /* What is in transit in a guest that was frozen stays so, and would count against it. */
        if (!entry_runs(entry, kept->order.generation)) {
            excuse_send(entry->vms, &kept->order, FOUND_NOT_RUNNING);
        } else if (answer_send(entry->vms, &kept->order, readings, secret_view(&health->box_key),
                               &kept->answer) == STATUS_OK) {
            kept->stage = STAGE_ANSWERED;
        }
    }
    health->is_looking = false;
    look_begin(entry);
}

static bool may_stop(void *argument)
{
    const struct vm_entry *entry = argument;

    return entry->record.state == RECORD_RUNNING;
}

static enum status probe_open(struct vm_entry *entry)
{
    const struct guest_machine machine = entry_machine(entry, &entry->manifest);
    const struct probed_vm vm = {
        .loop = entry->vms->config.loop,
        .launcher = entry->vms->launcher,
        .qmp = vm_qmp(entry->vm),
        .id = entry->record.vm,
        .board = machine.platform.board,
        .memory_mib = machine.memory_mib,
        .cpu_count = machine.vcpus,
        .patience_ms = KERNEL_PROBE_PATIENCE_MS,
        .may_stop = may_stop,
        .argument = entry,
    };

    if (!entry->vms->switches) {
        TRY(switch_recorder_new(vm.loop, vm.launcher, &entry->vms->switches));
    }
    return entry->health->probe ? STATUS_OK
                                : vm_probe_new(&vm, entry->health->profile, entry->vms->switches,
                                               on_looked, &entry->health->probe);
}

/* --- the profile --- */

/* Never during a look. The next one has a new monitor. */
static enum status profile_take(struct vm_entry *entry, const struct digest *digest)
{
    struct entry_health *health = entry->health;

    vm_probe_free(TAKE(health->probe));
    profile_copy_free(TAKE(health->profile));
    TRY(profile_copy_new(entry->vms->image_jobs, digest, health->image_location,
                         secret_view(&health->image_key), &health->profile));
    health->profile_digest = *digest;
    return STATUS_OK;
}

static bool profile_is_new(const struct entry_health *health, const struct added_profile *profile)
{
    return !digest_is_zero(&profile->digest) &&
           !digest_equal(&profile->digest, &health->profile_digest);
}

static bool profile_is_the_owners(const struct entry_health *health,
                                  const struct added_profile *profile)
{
    const struct digest mac = health_profile_mac(secret_view(&health->box_key), &profile->digest);

    return secret_equal(digest_view(&mac), digest_view(&profile->mac));
}

/* --- orders --- */

static bool order_equal(const struct health_order *one, const struct health_order *other)
{
    return digest_equal(&one->nonce, &other->nonce) && one->generation == other->generation &&
           one->registration == other->registration &&
           memcmp(one->wants, other->wants, sizeof one->wants) == 0;
}

static void order_keep(struct vm_entry *entry, const struct health_order *order)
{
    struct entry_health *health = entry->health;
    struct kept_order *room = NULL;

    for (struct kept_order *kept = health->orders; kept < health->orders + ORDERS_KEPT; kept++) {
        const bool is_open = kept->stage == STAGE_WAITING || kept->stage == STAGE_LOOKING;

        if (kept->stage != STAGE_NONE && order_equal(&kept->order, order)) {
            if (!is_open) {
                vms_send(entry->vms, TCCP__NODE_MESSAGE_KIND__HEALTH_MEASUREMENT,
                         bytes_view(&kept->answer));
            }
            return;
        }
        if (!is_open && (!room || kept->number < room->number)) {
            room = kept;
        }
    }
    if (room) {
        bytes_free(&room->answer);
        *room = (struct kept_order){STAGE_WAITING, ++health->order_count, *order, {0}};
    }
    if (!health->is_looking) {
        look_begin(entry);
    }
}

static void order_take(struct vm_entry *entry, const struct health_order *order)
{
    const bool is_new = profile_is_new(entry->health, &order->profile);

    if (is_new && entry->health->is_looking) {
        return; /* It comes again. */
    }
    if (is_new && (!profile_is_the_owners(entry->health, &order->profile) ||
                   profile_take(entry, &order->profile.digest) != STATUS_OK)) {
        excuse_send(entry->vms, order, FOUND_NO_PROFILE);
    } else if (probe_open(entry) != STATUS_OK) {
        excuse_send(entry->vms, order, FOUND_NO_MONITOR);
    } else {
        order_keep(entry, order);
    }
}

void vms_take_health_order(struct vms *vms, struct view payload,
                           const struct registrant_identity *identity,
                           UNUSED const struct public_key *tc_sign)
{
    struct health_order order = {0};
    struct refusal refusal = {0};
    enum status status = health_order_parse(payload, &order, &refusal);
    struct vm_entry *entry;

    if (status == STATUS_OK && order.registration != identity->registration_id) {
        status = refuse(&refusal, REFUSAL_REGISTRATION, "it is for another registration");
    }
    if (status != STATUS_OK) {
        vms_log_refusal("health-order-refused", &order.vm, status, &refusal);
        return;
    }
    entry = table_find(&vms->table, &order.vm);
    if (!entry_runs(entry, order.generation)) {
        excuse_send(vms, &order, FOUND_NOT_RUNNING);
    } else if (launcher_client_health_version() == 0) {
        excuse_send(vms, &order, FOUND_NODE_TOO_OLD);
    } else if (!entry->health) {
        excuse_send(vms, &order, FOUND_NO_MONITOR);
    } else {
        order_take(entry, &order);
    }
}

/* --- its life --- */

static enum status keys_take(struct vm_entry *entry, const struct launch_order *order,
                             struct view key)
{
    const struct digest *vm = &entry->record.vm, *profile = &order->manifest.kernel_profile;
    struct entry_health *health = entry->health;

    (void)snprintf(health->image_location, sizeof health->image_location, "%s",
                   order->image_location);
    TRY(vm_box_key(key, BOX_HEALTH, vm, &health->box_key));
    TRY(vm_box_open_secret(key, BOX_IMAGE_KEY, vm,
                           bytes_view(&order->guest->request.guest->image_key),
                           &health->image_key));
    return digest_is_zero(profile) ? STATUS_OK : profile_take(entry, profile);
}

void entry_health_ordered(struct vm_entry *entry, const struct launch_order *order, struct view key)
{
    enum status status;

    if (entry->health || launcher_client_health_version() == 0) {
        return;
    }
    entry->health = calloc(1, sizeof *entry->health);
    ASSERT(entry->health);
    entry->health->running_since_ms = time_boot_ms();
    status = keys_take(entry, order, key);
    if (status != STATUS_OK) {
        log_event(LOG_WARNING, "health-not-measured", "vm=%s error=\"%s\"",
                  hex_short(digest_view(&entry->record.vm)).text, status_text(status));
        entry_health_free(entry);
    }
}

bool entry_health_event(struct vm_entry *entry, const char *name)
{
    struct entry_health *health = entry->health;
    const bool is_reset = strcmp(name, "RESET") == 0;

    if (!health) {
        return false;
    }
    if (strcmp(name, "STOP") == 0) {
        health->expects_resume = health->probe && vm_probe_stops_guest(health->probe);
        return health->expects_resume;
    }
    if (is_reset || (strcmp(name, "RESUME") == 0 && !TAKE(health->expects_resume))) {
        health->running_since_ms = time_boot_ms();
    }
    if (is_reset && health->probe) {
        vm_probe_was_reset(health->probe);
    }
    return false;
}

void entry_health_free(struct vm_entry *entry)
{
    struct entry_health *health = TAKE(entry->health);

    if (!health) {
        return;
    }
    for (struct kept_order *kept = health->orders; kept < health->orders + ORDERS_KEPT; kept++) {
        if ((kept->stage == STAGE_WAITING || kept->stage == STAGE_LOOKING) &&
            !entry->vms->is_closing) {
            excuse_send(entry->vms, &kept->order, FOUND_NOT_RUNNING);
        }
        bytes_free(&kept->answer);
    }
    vm_probe_free(health->probe);
    profile_copy_free(health->profile);
    secret_free(&health->box_key);
    secret_free(&health->image_key);
    free(health);
}

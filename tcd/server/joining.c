#include "tcd/server/joining.h"

#include "lib/attester/registrar.h"
#include "lib/base/log.h"
#include "lib/protocol/registration/inputs.h"
#include "lib/transport/timer.h"
#include "tcd/keys/custody.h"
#include "tcd/server/closed_member.h"
#include "tcd/server/lifecycle.h"
#include "tcd/state/set_aside.h"

#include <stdlib.h>
#include <string.h>

/* What kept a former member from its state may have passed, as with a PCR that is extended late;
 * and where all of them wait to be admitted, nobody is left to admit one. */
enum { LOOK_AGAIN_MS = 5 * 60 * 1000 };

/* What a coordinator admitted us with, while the TPM seals the seed. */
struct joining {
    struct tcd *tcd;
    struct in_force *in_force;
    struct authority *authority;
    uint64_t raft_id;
    struct tpm_boot boot; /* that was attested */
};

static void joining_free(void *argument)
{
    struct joining *joining = argument;

    in_force_release(joining->in_force);
    authority_free(joining->authority);
    free(joining);
}

/* Belongs to the cluster from here on: whatever is missing after a crash has it join again. */
static enum status settle(void *argument, struct tpm *tpm)
{
    const struct joining *joining = argument;
    const struct tcd *tcd = joining->tcd;
    struct tpm_boot now;

    TRY(tpm_boot(tpm, &now));
    if (!tpm_boot_equal(&now, &joining->boot)) {
        return STATUS_CONFLICT; /* Nobody has appraised what the TPM would seal it to. */
    }
    if (tcd->drive) {
        return closed_member_join(joining->tcd, joining->authority, joining->in_force,
                                  joining->raft_id, tpm);
    }
    if (tcd->phase == PHASE_JOINING_AGAIN) {
        TRY(set_aside(tcd->config.state_directory));
    }
    TRY(lifecycle_keep_member(tcd, joining->in_force, joining->raft_id));
    return custody_keep(&tcd->custody, joining->authority, joining->in_force->bundle->manifest,
                        tpm);
}

static void settled(void *argument, struct host_report *report)
{
    struct joining *joining = argument;
    struct tcd *tcd = joining->tcd;
    struct refusal refusal = {0};
    enum status status = report->status;

    tcd->is_sealing = false;
    if (tcd->phase == PHASE_STOPPING) {
        return;
    }
    /* Each further attempt would change the cluster's membership, and fail in the same way. */
    if (status == STATUS_UNTRUSTED && tcd->drive) {
        lifecycle_halt(
            tcd, HALT_PERMANENT, "volume",
            "its volume does not open: if nothing on it is needed, run `tccpctl host wipe`");
    }
    if (status == STATUS_CONFLICT) {
        refusal = refusal_make(REFUSAL_RESET, "the TPM was reset after it was attested: start "
                                              "tcd again, which attests what is measured now");
    }
    if (status == STATUS_OK) {
        tcd->keyring.authority = TAKE(joining->authority);
        tcd->is_seed_locked = false;
        status = lifecycle_run(tcd, joining->in_force, joining->raft_id, false, &refusal);
    }
    if (status != STATUS_OK) {
        log_event(LOG_ERROR, "join-failed", "reason=\"%s\" detail=\"%s\"", status_text(status),
                  refusal.detail);
        lifecycle_halt(tcd, HALT_TRANSIENT, "join", refusal.detail);
    }
}

/* The seed must be the endorsed one: a coordinator that lies here gives keys that the ETE never
 * saw. */
static enum status open_seed(struct joining *joining, const struct trusted_key *key,
                             const struct admission *admission, const struct bundle *bundle)
{
    const struct tcd *tcd = joining->tcd;
    const struct endorsement *endorsement = &bundle->endorsement;
    struct scope scope = bundle_scope(bundle);
    uint8_t point[P256_POINT_SIZE];
    OWN(bytes) struct bytes aad = {0};

    private_key_point(key->kem, point);
    TRY(seed_aad(&scope, tcd->config.member, admission->raft_id,
                 (struct key_pair_view){private_key_spki(key->sign), VIEW_OF_ARRAY(point)}, &aad));
    TRY(authority_of_sealed(&scope, key->kem, bytes_view(&aad), bytes_view(&admission->sealed_seed),
                            &joining->authority));
    return authority_require_keys(joining->authority, perimeter_key_view(&endorsement->tc_sign),
                                  VIEW_OF_ARRAY(endorsement->tc_kem));
}

static void on_registered(void *argument, struct registration_attempt *attempt,
                          struct admission *admission)
{
    struct tcd *tcd = argument;
    const struct attester *attester = attempt->attester;
    struct joining *joining = calloc(1, sizeof *joining);
    struct refusal refusal = {0};
    enum status status = STATUS_NO_MEMORY;

    if (joining) {
        joining->tcd = tcd;
        joining->raft_id = admission->raft_id;
        joining->boot = attempt->boot;
        status = in_force_of_bundle(attester_bundle_bytes(attester), &tcd->config.perimeter_id,
                                    time_wall_s(), &joining->in_force, &refusal);
    }
    if (status == STATUS_OK) {
        status = open_seed(joining, &attempt->key, admission, attester_bundle(attester));
    }
    if (status == STATUS_OK) {
        log_event(LOG_NOTICE, "joined", "raft_id=%llu", (unsigned long long)joining->raft_id);
        status = host_submit(tcd->host,
                             &(struct host_task){
                                 .work = {.run = settle, .free = joining_free, .argument = joining},
                                 .deadline_ms = time_boot_ms() + CUSTODY_TIMEOUT_MS,
                             },
                             settled, joining);
        tcd->is_sealing = status == STATUS_OK;
    }
    joining_stop(tcd);
    if (status != STATUS_OK) {
        lifecycle_halt(tcd, HALT_TRANSIENT, "join", status_text(status));
    }
}

static void on_join_failure(void *argument, const struct refusal *refusal, bool by_coordinator,
                            const char *detail)
{
    const struct tcd *tcd = argument;

    log_event(refusal ? LOG_WARNING : LOG_NOTICE, "not-joined",
              "member=%s reason=%s by=%s detail=\"%s\"", tcd->config.member,
              refusal ? refusal_name(refusal->code) : "unreachable",
              by_coordinator ? "coordinator" : "us", detail);
    /* A restart would void the request for a recovery from a backup. */
    if (tcd->phase == PHASE_JOINING_AGAIN && !tcd->restore &&
        time_boot_ms() - tcd->started_boot_ms >= LOOK_AGAIN_MS) {
        lifecycle_halt(tcd, HALT_TRANSIENT, "join",
                       "no member admitted it: the next start checks its state again");
    }
}

enum status joining_start(struct tcd *tcd, const struct perimeter_memory *seen)
{
    const struct manifest *manifest = tcd->founding->bundle->manifest;
    const char *addresses[MANIFEST_MEMBER_COUNT_MAX];
    struct perimeter_memory memory = *seen;
    size_t count = 0;

    memory.pinned = tcd->config.succession_pin;
    (void)perimeter_memory_raise(&memory,
                                 &(struct perimeter_memory){.epoch = tcd->config.epoch_min});
    for (size_t i = 0; i < manifest->member_count; i++) {
        if (strcmp(manifest->members[i].name, tcd->config.member) != 0) {
            addresses[count++] = manifest->members[i].address;
        }
    }
    if (count == 0) {
        return STATUS_OK; /* The only member: it can only be founded. */
    }
    return registrar_open(
        &(struct registrar_config){
            .loop = tcd->loop,
            .role = ATTESTER_MEMBER,
            .command_level = LEVEL_LATEST,
            .perimeter_id = tcd->config.perimeter_id,
            .addresses = addresses,
            .address_count = count,
            .memory = memory,
            .host = tcd->host,
            .memory_is_locked = tcd->memory_is_locked,
            .callbacks = {.on_registered = on_registered,
                          .on_failure = on_join_failure,
                          .argument = tcd},
        },
        &tcd->registrar);
}

void joining_stop(struct tcd *tcd)
{
    if (tcd->registrar) {
        registrar_close(tcd->registrar);
        tcd->registrar = NULL;
    }
}

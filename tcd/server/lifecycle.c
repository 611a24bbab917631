#include "tcd/server/lifecycle.h"

#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/time_text.h"
#include "lib/daemon/daemon.h"
#include "lib/daemon/file.h"
#include "lib/transport/timer.h"
#include "tcd/admin/admin_slices.h"
#include "tcd/backup/backups.h"
#include "tcd/core/cluster/rotation.h"
#include "tcd/keys/custody.h"
#include "tcd/members/ek_ends.h"
#include "tcd/members/leadership.h"
#include "tcd/members/membership.h"
#include "tcd/nodes/console_routes.h"
#include "tcd/nodes/evidence_tap.h"
#include "tcd/nodes/leases.h"
#include "tcd/nodes/node_server.h"
#include "tcd/nodes/refusals.h"
#include "tcd/nodes/staged_verdicts.h"
#include "tcd/reconcile/reconciler.h"
#include "tcd/reconcile/token/token_issuer.h"
#include "tcd/server/api_server.h"
#include "tcd/server/chores.h"
#include "tcd/server/expiry.h"
#include "tcd/server/joining.h"
#include "tcd/server/restore.h"
#include "tcd/server/startup.h"
#include "tcd/server/survivor.h"
#include "tcd/state/activity.h"
#include "tcd/state/member_state.h"
#include "tcd/state/set_aside.h"
#include "tcd/state/state_keeper.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    TICK_MS = 200,
    /* Between closed members, both the candidate and the voter wait for their TPMs. */
    CLOSED_ELECTION_TIMEOUT_MS = 1000,
    TPM_PATIENCE_S = 3, /* at the end */
    /* A closed member that gave up on a slow TPM would leave no stop mark. */
    CLOSED_TPM_PATIENCE_S = 60,
};

const char *tcd_phase_name(enum tcd_phase phase)
{
    static const char *const names[] = {
        [PHASE_EMPTY] = "empty",
        [PHASE_AWAITING_ENDORSEMENT] = "awaiting-endorsement",
        [PHASE_JOINING_AGAIN] = "joining-again",
        [PHASE_ENDORSEMENT_EXPIRED] = "endorsement-expired",
        [PHASE_RUNNING] = "running",
        [PHASE_STOPPING] = "stopping",
    };
    return names[phase];
}

/* --- the TPM --- */

/* As at a start: the seed opens where the TPM measured what it was sealed under, and nowhere else.
 * A member that has none yet shows its boot to whoever admits it. */
static enum status on_tpm_reset(void *argument, struct tpm *tpm)
{
    const struct tcd *tcd = argument;
    OWN(authority) struct authority *authority = NULL;

    log_event(LOG_WARNING, "tpm-reset", "member=%s", tcd->config.member);
    if (!tcd->keyring.authority) {
        return STATUS_OK;
    }
    TRY(custody_load(&tcd->custody, authority_scope(tcd->keyring.authority), tpm, &authority));
    return authority_require_keys(authority, authority_tc_sign_public(tcd->keyring.authority),
                                  authority_tc_kem_point(tcd->keyring.authority));
}

enum status lifecycle_open_host(struct tcd *tcd, char *ret_error)
{
    return host_open(&(struct host_config){.loop = tcd->loop,
                                           .tcti = tcd->config.tcti,
                                           .ek_certificate_path = tcd->config.ek_certificate_path,
                                           .event_log_path = tcd->config.event_log_path,
                                           .ima_log_path = tcd->config.ima_log_path,
                                           .is_closed = tcd->drive != NULL,
                                           .needs_owner = true,
                                           .on_reset = on_tpm_reset,
                                           .reset_argument = tcd},
                     &tcd->host, ret_error);
}

/* --- founding documents --- */

static enum status read_founding(struct tcd *tcd, struct refusal *ret_refusal)
{
    OWN(bytes) struct bytes bytes = {0};
    enum status status = file_read(tcd->config.bundle_path, BUNDLE_SIZE_MAX, &bytes);

    if (status != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "bundle %s: %s", tcd->config.bundle_path,
                      status_text(status));
    }
    TRY(in_force_of_bundle(bytes_view(&bytes), &tcd->config.perimeter_id, time_wall_s(),
                           &tcd->founding, ret_refusal));
    return split_bundle_of(bytes_view(&bytes), &tcd->founding_parts);
}

enum status lifecycle_with_endorsement(struct tcd *tcd, const Tccp__SignedDocument *endorsement,
                                       struct in_force **ret_in_force, struct refusal *ret_refusal)
{
    OWN(in_force) struct in_force *in_force = NULL;
    OWN(bytes) struct bytes bytes = {0};
    struct in_force_documents documents = split_bundle_documents(&tcd->founding_parts);
    const struct endorsement *endorsed;

    TRY(protobuf_pack(&endorsement->base, BUNDLE_SIZE_MAX, &bytes));
    documents.endorsement = bytes_view(&bytes);
    TRY(in_force_new(&documents, &tcd->config.perimeter_id, time_wall_s(), &in_force, ret_refusal));
    if (!in_force->bundle->endorsed) {
        *ret_refusal = in_force->bundle->unendorsed;
        return STATUS_REFUSED;
    }
    endorsed = &in_force->bundle->endorsement;
    if (authority_require_keys(tcd->keyring.authority, perimeter_key_view(&endorsed->tc_sign),
                               VIEW_OF_ARRAY(endorsed->tc_kem)) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_ENDORSEMENT_MISSING,
                      "the endorsement is for another seed than this member's");
    }
    bytes_free(&tcd->founding_parts.endorsement);
    tcd->founding_parts.endorsement = TAKE(bytes);
    *ret_in_force = TAKE(in_force);
    return STATUS_OK;
}

/* --- running --- */

/* What is in force gets the reference sets that are open, and the others are opened. */
static void references_follow(struct tcd *tcd)
{
    struct in_force *in_force = machine_in_force(tcd->consensus.machine);

    if (in_force) {
        reference_sets_follow(tcd->reference_sets, tcd_registry(tcd), in_force->bundle->manifest);
        in_force_take_references(in_force, tcd->reference_sets);
    }
}

static void on_reference_opened(void *argument)
{
    references_follow(argument);
}

/* Others count on this member: they made it a voter when it had what they have. */
static bool is_voter(const struct tcd *tcd)
{
    struct replica_member members[REPLICA_MEMBER_MAX];
    size_t count = replica_members(tcd->consensus.replica, members);

    for (size_t i = 0; i < count; i++) {
        if (members[i].raft_id == tcd->consensus.raft_id) {
            return members[i].role == REPLICA_VOTER;
        }
    }
    return false;
}

/* Certificates carry the endorsement: with a new one, new certificates. */
static enum status take_credentials(struct tcd *tcd, const struct in_force *in_force)
{
    struct credentials *credentials;

    TRY(credentials_new(tcd->keyring.authority, in_force, tcd->config.member,
                        tcd->consensus.raft_id, time_wall_s(), &credentials));
    /* Connections that are being made still ask the old ones who their peer is. */
    credentials->previous = tcd->keyring.credentials;
    tcd->keyring.credentials = credentials;
    return STATUS_OK;
}

/* A running member never goes back to an earlier endorsement, although its log passes through them
 * all when it is replayed. */
static void endorsement_show(struct tcd *tcd, const struct in_force *in_force)
{
    struct refusal refusal = {0};

    if (tcd->phase != PHASE_RUNNING ||
        !credentials_are_outdated(tcd->keyring.credentials, in_force) ||
        take_credentials(tcd, in_force) != STATUS_OK) {
        return;
    }
    log_event(LOG_NOTICE, "endorsement-renewed", "member=%s valid_until=%s", tcd->config.member,
              time_show(tcd->keyring.credentials->endorsed_until_s).text);
    replica_set_tls(tcd->consensus.replica, tcd->keyring.credentials->raft_server,
                    tcd->keyring.credentials->raft_client);
    if (api_server_listen(tcd->api_server, &refusal) != STATUS_OK) {
        log_event(LOG_ERROR, "port-not-open", "detail=\"%s\"", refusal.detail);
    }
}

/* What only the leader does at each tick. */
static void lead(struct tcd *tcd)
{
    const struct founder founder = {
        .name = tcd->config.member,
        .key = tcd->keyring.credentials->certificate_digest,
        .manifest = tcd->consensus.kept->bundle->manifest,
        .documents = split_bundle_documents(&tcd->founding_parts),
    };
    const struct perimeter *perimeter;
    uint64_t now_ms;

    membership_tick(tcd->membership, &founder);
    perimeter = registry_perimeter(tcd_registry(tcd));
    if (!perimeter || !perimeter->adopted) {
        return;
    }
    now_ms = time_boot_ms();
    levels_tick(&tcd->levels, now_ms);
    /* No node can report before the rotation, so the search would give every VM up as lost. */
    if (!registry_seed_is_replaced(tcd_registry(tcd))) {
        reconciler_tick(tcd->reconciler, now_ms);
    }
    node_server_tick(tcd->node_server, now_ms);
    chores_tick(&tcd->chores, tcd->leadership.hindrance, now_ms);
}

static void on_tick(void *argument)
{
    struct tcd *tcd = argument;
    OWN(in_force) struct in_force *endorsed = NULL;

    if (tcd->consensus.starts_again) {
        lifecycle_stop(tcd);
        return;
    }
    timer_start(tcd->ticker, TICK_MS);
    notify_watchdog();
    endorsed = expiry_poll(tcd, time_boot_ms());
    if (tcd->phase == PHASE_ENDORSEMENT_EXPIRED) {
        /* It may have waited for days, so it checks its seed and its log again. */
        tcd->consensus.starts_again = endorsed != NULL;
        return;
    }
    if (endorsed) {
        endorsement_show(tcd, endorsed);
    }
    if (state_keeper_has_failed(tcd->state_keeper)) {
        lifecycle_halt(tcd, HALT_TRANSIENT, "disk", "cannot raise the number of its state");
    }
    state_keeper_tick(tcd->state_keeper, replica_term(tcd->consensus.replica), time_boot_ms());
    if (tcd->has_set_aside && is_voter(tcd)) {
        tcd->has_set_aside = false;
        set_aside_drop(tcd->config.state_directory);
    }
    audit_log_tick(&tcd->audit);
    node_server_expire(tcd->node_server, time_boot_ms());
    if (reference_sets_is_waiting(tcd->reference_sets)) {
        references_follow(tcd);
    }
    addresses_tick(tcd, time_boot_ms());
    own_pcrs_tick(&tcd->own_pcrs, tcd->host, tcd_registry(tcd));
    rollback_check_tick(tcd, time_boot_ms());
    leadership_tick(&tcd->leadership, time_boot_ms());
    levels_settle(&tcd->levels, time_boot_ms());
    survivor_tick(tcd);
    epoch_switch_tick(tcd, time_boot_ms());
    backups_tick(tcd->backups, time_boot_ms());
    if (consensus_leads(&tcd->consensus)) {
        lead(tcd);
    } else if (consensus_has_handed_over(&tcd->consensus)) {
        node_server_leadership(tcd->node_server, false);
    }
}

/* Not while the log is read at the start, nor before the endorsement of a new epoch. */
static void seal_anew(struct tcd *tcd, struct in_force *in_force)
{
    if (tcd->phase == PHASE_RUNNING && in_force && in_force->bundle->endorsed &&
        bundle_scope(in_force->bundle).epoch == authority_scope(tcd->keyring.authority)->epoch &&
        in_force->bundle->manifest->version >= tcd->manifest_version) {
        custody_follow(&tcd->custody, registry_level(tcd_registry(tcd)), in_force);
    }
}

static void on_applied(void *argument, const struct command *command, const struct outcome *outcome)
{
    struct tcd *tcd = argument;
    const struct replica *replica = tcd->consensus.replica;

    audit_log_applied(&tcd->audit, command, outcome);
    activity_applied(tcd->activity, tcd_registry(tcd), command, outcome,
                     replica && replica_applies_own_proposal(replica), time_boot_ms());
    leases_applied(tcd->leases, tcd_registry(tcd), command, outcome, time_boot_ms());
    if (command->kind == COMMAND_REFERENCE_CHUNK && outcome->verdict == REFUSAL_NONE) {
        references_follow(tcd);
    }
    if (command->kind == COMMAND_LEVEL_RAISED && outcome->verdict == REFUSAL_NONE) {
        seal_anew(tcd, machine_in_force(tcd->consensus.machine));
    }
    if (outcome->verdict == REFUSAL_NONE) {
        backups_applied(tcd->backups, command->kind);
    }
    if (command->kind == COMMAND_HANDED_OVER && outcome->verdict == REFUSAL_NONE) {
        log_event(LOG_WARNING, "handed-over", "epoch=%llu",
                  (unsigned long long)command->handed_over.epoch);
    }
    refusals_applied(tcd->refusals, tcd_registry(tcd), command, outcome);
    if (tcd->reconciler && replica && replica_is_leader(replica)) {
        reconciler_applied(tcd->reconciler, command, outcome);
    }
    if (tcd->node_server) {
        node_server_applied(tcd->node_server, command, outcome);
    }
    /* At once: a console follows its VM, and ends with its user. */
    if (tcd->console_relay && outcome->verdict == REFUSAL_NONE) {
        console_relay_review(tcd->console_relay);
    }
}

static enum status before_snapshot(void *argument)
{
    struct tcd *tcd = argument;

    return audit_log_flush(&tcd->audit);
}

static enum status sync_before_snapshot(void *argument)
{
    const struct tcd *tcd = argument;

    return audit_store_sync_flushed(tcd->audit.store);
}

static void on_restored(void *argument)
{
    struct tcd *tcd = argument;

    activity_restored(tcd->activity, tcd_registry(tcd));
    audit_log_restored(&tcd->audit);
    leases_restart(tcd->leases, tcd_registry(tcd), time_boot_ms());
}

static void on_leadership(void *argument, bool is_leader, uint64_t term)
{
    struct tcd *tcd = argument;

    log_event(LOG_NOTICE, is_leader ? "leading" : "following", "member=%s term=%llu",
              tcd->config.member, (unsigned long long)term);
    rollback_check_restart(tcd, is_leader, time_boot_ms());
    leases_restart(tcd->leases, tcd_registry(tcd), time_boot_ms());
    evidence_tap_clear(tcd->evidence_tap);
    reconciler_reset(tcd->reconciler, time_boot_ms());
    console_relay_review(tcd->console_relay);
    node_server_leadership(tcd->node_server, is_leader);
    if (is_leader) {
        notify_status("leads, term %llu", (unsigned long long)term);
    } else {
        notify_status("follows, term %llu", (unsigned long long)term);
    }
}

/* Nothing may be done any more on a state that is in doubt: not even a clean end, which would
 * write. */
void lifecycle_halt(const struct tcd *tcd, enum halt_kind kind, const char *reason,
                    const char *detail)
{
    log_event(LOG_ERROR, "halted", "member=%s reason=%s detail=\"%s\"", tcd->config.member, reason,
              detail);
    _Exit((int)kind);
}

static void on_machine_fatal(void *argument, const char *reason, const char *detail)
{
    lifecycle_halt(argument, HALT_PERMANENT, reason, detail);
}

static void on_audit_fatal(void *argument, const char *detail)
{
    lifecycle_halt(argument, HALT_TRANSIENT, "disk", detail);
}

static void on_replica_fatal(void *argument, enum replica_fault fault, const char *detail)
{
    const bool may_pass = fault == REPLICA_FAULT_DISK || fault == REPLICA_FAULT_LOG;

    lifecycle_halt(argument, may_pass ? HALT_TRANSIENT : HALT_PERMANENT, replica_fault_name(fault),
                   detail);
}

static enum status identify_member(void *argument, struct view certificate, uint64_t *ret_raft_id,
                                   struct refusal *ret_refusal)
{
    struct tcd *tcd = argument;
    struct certificate content;

    TRY(credentials_identify(tcd->keyring.credentials, certificate, time_wall_s(), &content,
                             ret_refusal));
    TRY(certificate_require_role(&content, ROLE_MEMBER, ret_refusal));
    *ret_raft_id = content.registration_id;
    return survivor_check_peer(tcd, *ret_raft_id, ret_refusal);
}

enum status lifecycle_keep_member(const struct tcd *tcd, const struct in_force *in_force,
                                  uint64_t raft_id)
{
    struct member_state state = {.raft_id = raft_id, .bundle = in_force->bundle_bytes};

    (void)snprintf(state.name, sizeof state.name, "%s", tcd->config.member);
    return member_state_write(tcd->anchor, tcd->config.state_directory, &state);
}

static void kept_set(struct tcd *tcd, struct in_force *in_force)
{
    struct in_force *former = tcd->consensus.kept;

    tcd->consensus.kept = in_force_hold(in_force);
    in_force_release(former);
}

static void on_in_force(void *argument, struct in_force *in_force)
{
    struct tcd *tcd = argument;
    struct refusal refusal = {0};

    log_event(LOG_NOTICE, "in-force", "manifest=%llu epoch=%llu endorsed=%d",
              (unsigned long long)in_force->bundle->manifest->version,
              (unsigned long long)in_force->bundle->manifest->epoch, in_force->bundle->endorsed);
    if (in_force->bundle->manifest->version >= tcd->manifest_version &&
        manifest_memory_check(in_force->bundle->manifest, tcd->memory_is_locked, &refusal) !=
            STATUS_OK) {
        lifecycle_halt(tcd, HALT_PERMANENT, refusal_name(refusal.code), refusal.detail);
    }
    tcd->ek_not_after_s = ek_ends_own_s(tcd->host, tcd->config.member, in_force);
    staged_verdicts_follow(tcd->staged_verdicts, in_force->bundle->manifest);
    references_follow(tcd);
    epoch_switch_follow(tcd, in_force);
    seal_anew(tcd, in_force);
    /* The log is replayed at each start. What it passes through must not replace what is newer. */
    if (!in_force->bundle->has_endorsement ||
        bundle_scope(in_force->bundle).epoch != authority_scope(tcd->keyring.authority)->epoch ||
        in_force_is_older(in_force, tcd->consensus.kept)) {
        return;
    }
    kept_set(tcd, in_force);
    if (!tcd->consensus.starts_again && tcd->phase != PHASE_STOPPING &&
        lifecycle_keep_member(tcd, in_force, tcd->consensus.raft_id) != STATUS_OK) {
        log_event(LOG_ERROR, "member-file-not-written", "directory=%s",
                  tcd->config.state_directory);
    }
    endorsement_show(tcd, in_force);
}

static bool matters(void *argument, struct view command)
{
    const struct tcd *tcd = argument;

    return command_takes_trust(command) ||
           (tcd->anchor && command_guards_replay(command, registry_level(tcd_registry(tcd))));
}

static void keep(void *argument, void (*done)(void *done_argument), void *done_argument)
{
    const struct tcd *tcd = argument;

    state_keeper_keep(tcd->state_keeper, done, done_argument);
}

static enum status open_replica(struct tcd *tcd, const struct manifest_member *entry, bool first,
                                struct refusal *ret_refusal)
{
    char directory[STARTUP_PATH_SIZE], error[REPLICA_ERROR_SIZE] = "";
    const char *listen = tcd->config.raft_listen;
    enum status status;

    if (startup_raft_directory(tcd, directory) != STATUS_OK ||
        (mkdir(directory, 0700) != 0 && errno != EEXIST)) {
        return refuse(ret_refusal, REFUSAL_NOT_READY, "%s: %s", directory, strerror(errno));
    }
    if (first && replica_clear_founding(directory, error) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_NOT_READY, "%s", error);
    }
    ASSERT(!tcd->drive == !tcd->anchor);
    TRY(audit_log_open(&tcd->audit,
                       &(struct audit_log_config){
                           .loop = tcd->loop,
                           .state_directory = tcd->config.state_directory,
                           .consensus = &tcd->consensus,
                           .keyring = &tcd->keyring,
                           .on_fatal = on_audit_fatal,
                           .argument = tcd,
                       },
                       ret_refusal));
    TRY(state_keeper_new(tcd->host, directory, tcd->anchor, &tcd->state_keeper));
    status = replica_open(
        &(struct replica_config){
            .loop = tcd->loop,
            .directory = directory,
            .raft_id = tcd->consensus.raft_id,
            .address = entry->raft_address,
            .listen_address = listen[0] ? listen : NULL,
            .server_tls = tcd->keyring.credentials->raft_server,
            .client_tls = tcd->keyring.credentials->raft_client,
            .identify = identify_member,
            .identify_argument = tcd,
            .machine = machine_interface(tcd->consensus.machine),
            .callbacks = {.on_leadership = on_leadership,
                          .on_fatal = on_replica_fatal,
                          .argument = tcd},
            .memory = {.matters = matters, .keep = keep, .argument = tcd},
            .authentication = state_anchor_authentication(tcd->anchor),
            .election_timeout_ms = tcd->anchor ? CLOSED_ELECTION_TIMEOUT_MS : 0,
            .talk = leadership_talk(&tcd->leadership),
        },
        &tcd->consensus.replica, error);
    if (status == STATUS_OK && first) {
        status = replica_bootstrap(tcd->consensus.replica, error);
        if (status == STATUS_EXISTS) {
            status = STATUS_OK; /* A founding that was interrupted goes on. */
        }
    }
    if (status == STATUS_OK) {
        status = survivor_prepare(tcd, error);
    }
    if (status == STATUS_OK) {
        status = replica_start(tcd->consensus.replica, error);
    }
    if (status == STATUS_MALFORMED && tcd->anchor) {
        (void)snprintf(tcd->log_fault, sizeof tcd->log_fault, "%s", error);
    }
    return status == STATUS_OK ? STATUS_OK : refuse(ret_refusal, REFUSAL_NOT_READY, "%s", error);
}

static enum status member_keep(const struct tcd *tcd, const struct in_force *in_force,
                               struct refusal *ret_refusal)
{
    enum status status = lifecycle_keep_member(tcd, in_force, tcd->consensus.raft_id);

    return status == STATUS_OK ? STATUS_OK
                               : refuse(ret_refusal, REFUSAL_NOT_READY, "%s/member: %s",
                                        tcd->config.state_directory, status_text(status));
}

/* `endorsed`: the documents whose endorsement it shows. */
static enum status run(struct tcd *tcd, struct in_force *in_force, const struct in_force *endorsed,
                       uint64_t raft_id, bool first, struct refusal *ret_refusal)
{
    const struct manifest_member *entry = addresses_begin(tcd, in_force->bundle->manifest);

    if (!entry) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "the manifest names no member %s",
                      tcd->config.member);
    }
    if (!tcd->config.listen[0]) {
        (void)snprintf(tcd->address, sizeof tcd->address, "%s", entry->address);
        tcd->config.listen = tcd->address;
    }
    tcd->consensus.raft_id = raft_id;
    tcd->manifest_version = in_force->bundle->manifest->version;
    if (tcd->consensus.replica) {
        return refuse(ret_refusal, REFUSAL_NOT_READY, "the start failed half-way: restart tcd");
    }
    kept_set(tcd, in_force);
    TRY(take_credentials(tcd, endorsed));
    /* A port that is taken is found before anything is written. Nothing is read from it before
     * this returns to the loop. */
    TRY(api_server_listen(tcd->api_server, ret_refusal));
    /* The file says that the member belongs to a cluster: for the founder after there is one, so
     * that a founding that was cut off is done again; for who joins before it takes part. */
    if (!first) {
        TRY(member_keep(tcd, in_force, ret_refusal));
    }
    TRY(open_replica(tcd, entry, first, ret_refusal));
    if (first) {
        TRY(member_keep(tcd, in_force, ret_refusal));
    }
    tcd->phase = PHASE_RUNNING;
    restore_free(TAKE(tcd->restore));
    tcd->has_set_aside = set_aside_exists(tcd->config.state_directory);
    timer_start(tcd->ticker, TICK_MS);
    log_event(LOG_NOTICE, "running", "member=%s raft_id=%llu listen=%s", tcd->config.member,
              (unsigned long long)raft_id, tcd->config.listen);
    return STATUS_OK;
}

enum status lifecycle_run(struct tcd *tcd, struct in_force *in_force, uint64_t raft_id, bool first,
                          struct refusal *ret_refusal)
{
    return run(tcd, in_force, in_force, raft_id, first, ret_refusal);
}

enum status lifecycle_resume(struct tcd *tcd, uint64_t raft_id, struct refusal *ret_refusal)
{
    OWN(in_force) struct in_force *kept = in_force_hold(tcd->consensus.kept);
    OWN(in_force) struct in_force *endorsed = expiry_find_endorsed(tcd);
    enum status status;

    if (!endorsed) {
        tcd->phase = PHASE_ENDORSEMENT_EXPIRED;
        timer_start(tcd->ticker, TICK_MS);
        return STATUS_OK;
    }
    /* A founder may not have committed them yet, and its configured bundle lacks the endorsement.
     */
    TRY(split_bundle_of(bytes_view(&kept->bundle_bytes), &tcd->founding_parts));
    status = run(tcd, kept, endorsed, raft_id, false, ret_refusal);
    if (!tcd->log_fault[0]) {
        return status;
    }
    /* The MACs are verified while the log is loaded. To join again, it first closes all parts. */
    tcd->consensus.starts_again = true;
    timer_start(tcd->ticker, 0);
    return STATUS_OK;
}

/* --- starting --- */

static struct peer_report describe_to_members(void *argument)
{
    const struct tcd *tcd = argument;
    struct peer_report report = {
        .is_tpm_well = host_is_well(tcd->host),
        .ek_not_after_s = tcd->ek_not_after_s,
        .is_level_held = levels_is_held(&tcd->levels),
        .pcrs = tcd->own_pcrs.bank,
        .prepared_rotation = tcd->keyring.prepared_rotation,
        .is_address_unbound = tcd->addresses.is_unbound,
        .can_lead = tcd->phase == PHASE_RUNNING,
    };

    /* Members of earlier releases report nothing, and would seem to have every entry. */
    if (tcd->audit.repair && registry_level(tcd_registry(tcd)) >= LEVEL_AUDIT_LINKS) {
        report.audit_missing = audit_repair_missing_count(tcd->audit.repair);
    }
    (void)snprintf(report.phase, sizeof report.phase, "%s", tcd_phase_name(tcd->phase));
    return report;
}

static struct own_status describe_to_users(void *argument)
{
    const struct tcd *tcd = argument;

    return (struct own_status){
        .phase =
            consensus_has_handed_over(&tcd->consensus) ? "handed-over" : tcd_phase_name(tcd->phase),
        .rejoin_reason = tcd->phase == PHASE_JOINING_AGAIN ? tcd->rejoin_reason : NULL,
        .is_seed_locked = tcd->is_seed_locked,
    };
}

static struct store_logins store_logins_of(const struct config *config)
{
    return (struct store_logins){.store = &config->image_store,
                                 .directory = config->image_store_logins,
                                 .member = config->member};
}

static enum status make_state(struct tcd *tcd)
{
    struct machine_callbacks callbacks = {
        .on_applied = on_applied,
        .before_snapshot = before_snapshot,
        .sync = sync_before_snapshot,
        .on_restored = on_restored,
        .on_in_force = on_in_force,
        .on_fatal = on_machine_fatal,
        .argument = tcd,
        .memory_is_locked = tcd->memory_is_locked,
    };
    const struct reference_sets_config references = {
        .worker = tcd->verifiers,
        .open = reference_set_open,
        .free = reference_set_free,
        .on_opened = on_reference_opened,
        .argument = tcd,
    };

    tcd->consensus.calls = consensus_raft_calls();
    TRY(activity_new(&tcd->activity));
    TRY(reference_sets_new(&references, &tcd->reference_sets));
    return machine_new(&tcd->config.perimeter_id, &callbacks, &tcd->consensus.machine);
}

static enum status make_member_parts(struct tcd *tcd)
{
    tcd->custody = (struct custody){
        .drive = tcd->drive,
        .host = tcd->host,
        .keyring = &tcd->keyring,
        .state_directory = tcd->config.state_directory,
        .member = tcd->config.member,
    };
    tcd->levels = (struct levels){
        .consensus = &tcd->consensus,
        .peers = &tcd->peers,
        .state_directory = tcd->config.state_directory,
    };
    tcd->leadership.config = (struct leadership_config){
        .consensus = &tcd->consensus,
        .peers = &tcd->peers,
        .member = tcd->config.member,
        .describe = describe_to_members,
        .argument = tcd,
    };
    TRY(backups_open(&(struct backups_config){.loop = tcd->loop,
                                              .consensus = &tcd->consensus,
                                              .keyring = &tcd->keyring,
                                              .audit = &tcd->audit,
                                              .state_directory = tcd->config.state_directory,
                                              .member = tcd->config.member,
                                              .is_closed = tcd->drive != NULL,
                                              .memory_is_locked = tcd->memory_is_locked},
                     &tcd->backups));
    TRY(quoter_new(tcd->host, &tcd->quoter));
    return membership_new(&tcd->consensus, &tcd->membership);
}

static enum status make_node_parts(struct tcd *tcd)
{
    TRY(leases_new(&tcd->leases));
    TRY(refusals_new(&tcd->refusals));
    TRY(staged_verdicts_new(&tcd->staged_verdicts));
    TRY(evidence_tap_new(&tcd->evidence_tap));
    TRY(node_server_new(
        &(struct node_server_config){
            .consensus = &tcd->consensus,
            .keyring = &tcd->keyring,
            .quoter = tcd->quoter,
            .verifiers = tcd->verifiers,
            .leases = tcd->leases,
            .refusals = tcd->refusals,
            .staged_verdicts = tcd->staged_verdicts,
            .evidence_tap = tcd->evidence_tap,
        },
        &tcd->node_server));
    tcd->console_routes = (struct console_routes){
        .consensus = &tcd->consensus,
        .nodes = node_server_link(tcd->node_server),
    };
    TRY(console_routes_open(&tcd->console_routes, &tcd->console_relay));
    tcd->tokens =
        token_issuer_new(&tcd->consensus, &tcd->keyring, node_server_link(tcd->node_server));
    tcd->reconciler = reconciler_new(&(struct reconciler_config){
        .consensus = &tcd->consensus,
        .keyring = &tcd->keyring,
        .nodes = node_server_link(tcd->node_server),
        .leases = tcd->leases,
        .store_logins = store_logins_of(&tcd->config),
        .tokens = tcd->tokens,
        .now_ms = time_boot_ms,
    });
    node_server_attach(tcd->node_server, reconciler_callbacks(tcd->reconciler), tcd->console_relay);
    return STATUS_OK;
}

static struct admin admin_of(struct tcd *tcd)
{
    return (struct admin){
        .loop = tcd->loop,
        .member = tcd->config.member,
        .perimeter_id = tcd->config.perimeter_id,
        .memory_is_locked = tcd->memory_is_locked,
        .store_logins = store_logins_of(&tcd->config),
        .image_store_ca = bytes_view(&tcd->config.image_store_ca),
        .consensus = &tcd->consensus,
        .keyring = &tcd->keyring,
        .quoter = tcd->quoter,
        .peers = &tcd->peers,
        .audit = &tcd->audit,
        .leadership = &tcd->leadership,
        .levels = &tcd->levels,
        .activity = tcd->activity,
        .node_server = tcd->node_server,
        .leases = tcd->leases,
        .refusals = tcd->refusals,
        .staged_verdicts = tcd->staged_verdicts,
        .evidence_tap = tcd->evidence_tap,
        .console_relay = tcd->console_relay,
        .reconciler = tcd->reconciler,
        .tokens = tcd->tokens,
        .backups = tcd->backups,
        .dispatch = api_server_dispatch,
        .own_status = describe_to_users,
        .argument = tcd,
    };
}

static enum status make_parts(struct tcd *tcd, struct refusal *ret_refusal)
{
    TRY(make_state(tcd));
    TRY(make_member_parts(tcd));
    TRY(make_node_parts(tcd));
    tcd->chores = (struct chores){
        .consensus = &tcd->consensus,
        .leases = tcd->leases,
        .started_wall_s = tcd->started_wall_s,
        .started_boot_ms = tcd->started_boot_ms,
    };
    tcd->admin = admin_of(tcd);
    TRY(admin_slices_new(tcd->loop, &tcd->admin.slices));
    TRY(timer_new(tcd->loop, on_tick, tcd, &tcd->ticker));
    return api_server_new(tcd, &tcd->api_server, ret_refusal);
}

enum status lifecycle_start(struct tcd *tcd, struct refusal *ret_refusal)
{
    TRY(read_founding(tcd, ret_refusal));
    TRY(make_parts(tcd, ret_refusal));
    return startup_go_on(tcd, ret_refusal);
}

/* --- stopping --- */

static void finish(struct tcd *tcd)
{
    /* The workers' last jobs may speak of sessions, and sessions of the quoter. */
    admin_slices_free(TAKE(tcd->admin.slices));
    worker_close(tcd->verifiers);
    backups_close(tcd->backups);
    daemon_end_within(tcd->anchor ? CLOSED_TPM_PATIENCE_S : TPM_PATIENCE_S);
    host_close(tcd->host);
    daemon_end_within(0);
    /* Only now has the TPM's thread stopped changing the anchor. */
    if (tcd->anchor && tcd->state_keeper && state_anchor_mark_stop(tcd->anchor) != STATUS_OK) {
        log_event(LOG_WARNING, "stop-not-marked",
                  "hint=\"check the drive; the next start counts as one after a crash\"");
    }
    state_keeper_free(tcd->state_keeper);
    state_anchor_free(tcd->anchor);
    reference_sets_free(tcd->reference_sets);
    node_server_free(tcd->node_server);
    console_relay_free(tcd->console_relay);
    quoter_free(tcd->quoter);
    rotation_free(&tcd->rotation);
    membership_free(tcd->membership);
    reconciler_free(tcd->reconciler);
    token_issuer_free(tcd->tokens);
    activity_free(tcd->activity);
    leases_free(tcd->leases);
    refusals_free(tcd->refusals);
    staged_verdicts_free(tcd->staged_verdicts);
    evidence_tap_free(tcd->evidence_tap);
    audit_log_close(&tcd->audit);
    machine_free(tcd->consensus.machine);
    while (tcd->keyring.credentials) {
        struct credentials *previous = tcd->keyring.credentials->previous;

        credentials_free(tcd->keyring.credentials);
        tcd->keyring.credentials = previous;
    }
    authority_free(tcd->keyring.authority);
    in_force_release(tcd->founding);
    in_force_release(tcd->consensus.kept);
    split_bundle_free(&tcd->founding_parts);
    restore_free(tcd->restore);
    leadership_free(&tcd->leadership);
    log_event(LOG_NOTICE, "stopped", "member=%s", tcd->config.member);
}

static void on_replica_closed(void *argument)
{
    struct tcd *tcd = argument;

    tcd->consensus.replica = NULL;
    finish(tcd);
}

static void on_api_closed(void *argument)
{
    struct tcd *tcd = argument;

    if (tcd->consensus.replica) {
        replica_close(tcd->consensus.replica, on_replica_closed, tcd);
    } else {
        finish(tcd);
    }
}

void lifecycle_stop(struct tcd *tcd)
{
    tcd->phase = PHASE_STOPPING;
    signals_close(tcd->signals);
    timer_free(tcd->ticker);
    joining_stop(tcd);
    api_server_close(tcd->api_server, on_api_closed, tcd);
}

enum status lifecycle_start_again(struct tcd *tcd, uint64_t raft_id)
{
    OWN(member_state) struct member_state state = {0};

    TRY(member_state_read(tcd->anchor, tcd->config.state_directory, &state));
    state.raft_id = raft_id;
    state.is_superseded = tcd->is_superseded;
    TRY(member_state_write(tcd->anchor, tcd->config.state_directory, &state));
    if (tcd->phase == PHASE_RUNNING) {
        tcd->consensus.starts_again = true;
        timer_start(tcd->ticker, 0);
    }
    return STATUS_OK;
}

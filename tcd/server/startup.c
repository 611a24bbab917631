#include "tcd/server/startup.h"

#include "lib/base/log.h"
#include "lib/daemon/daemon.h"
#include "tcd/keys/custody.h"
#include "tcd/members/levels.h"
#include "tcd/server/closed_member.h"
#include "tcd/server/joining.h"
#include "tcd/server/lifecycle.h"
#include "tcd/state/member_state.h"
#include "tcd/state/state_number.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum status startup_raft_directory(const struct tcd *tcd, char ret_path[STARTUP_PATH_SIZE])
{
    return snprintf(ret_path, STARTUP_PATH_SIZE, "%s/raft", tcd->config.state_directory) <
                   STARTUP_PATH_SIZE
               ? STATUS_OK
               : STATUS_TOO_LARGE;
}

/* Before the seed is in it. People see the detail alone. */
static enum status memory_check(const struct tcd *tcd, const struct manifest *manifest,
                                struct refusal *ret_refusal)
{
    return manifest_memory_check(manifest, tcd->memory_is_locked, NULL) == STATUS_OK
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_DEVELOPMENT, "%s: %s",
                        refusal_sentence(REFUSAL_DEVELOPMENT), refusal_hint(REFUSAL_DEVELOPMENT));
}

static enum status epoch_check(const struct tcd *tcd, const struct in_force *documents,
                               const char *source, struct refusal *ret_refusal)
{
    const uint64_t epoch = bundle_scope(documents->bundle).epoch;

    return epoch >= tcd->config.epoch_min
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_OLD_EPOCH,
                        "%s belongs to epoch %" PRIu64 ", but `epoch-min` is %" PRIu64
                        ": give this member the current bundle",
                        source, epoch, tcd->config.epoch_min);
}

static enum status pin_check(const struct tcd *tcd, const struct in_force *documents,
                             const char *source, const char *hint, struct refusal *ret_refusal)
{
    const struct succession_pin *pin = &tcd->config.succession_pin;

    return root_check_pin(&documents->bundle->root, pin, "the pinned", NULL) == STATUS_OK
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_OLD_SUCCESSION,
                        "%s lacks the pinned succession %" PRIu64 ": %s", source, pin->number,
                        hint);
}

/* The documents of the member's own file. A member that has outlived its epoch takes those of the
 * configured one, has no seed for it, and so joins it. */
static enum status kept_load(struct tcd *tcd, struct view bundle, struct refusal *ret_refusal)
{
    const struct bundle *configured = tcd->founding->bundle, *kept;

    in_force_release(TAKE(tcd->consensus.kept));
    TRY(in_force_of_bundle(bundle, &tcd->config.perimeter_id, time_wall_s(), &tcd->consensus.kept,
                           ret_refusal));
    kept = tcd->consensus.kept->bundle;
    if (!in_force_successions_agree(tcd->consensus.kept, tcd->founding)) {
        return refuse(ret_refusal, REFUSAL_OLD_SUCCESSION,
                      "the bundle and the state have rival chains of successions: tell the key "
                      "holders, and give this member the current bundle");
    }
    if ((!kept->endorsed || kept->seen.epoch < tcd->config.epoch_min) && configured->endorsed &&
        configured->seen.epoch > kept->seen.epoch &&
        perimeter_memory_check(&kept->seen, &configured->seen, NULL) == STATUS_OK) {
        in_force_release(tcd->consensus.kept);
        tcd->consensus.kept = in_force_hold(tcd->founding);
    }
    TRY(pin_check(tcd, tcd->consensus.kept, tcd->config.state_directory,
                  "let this member catch up without the pin first", ret_refusal));
    return epoch_check(tcd, tcd->consensus.kept, tcd->config.state_directory, ret_refusal);
}

/*
 * A member that cannot go on from what it has joins again, by attestation and under a new id. What
 * it has stays as it is until another member has admitted it: the next start looks at it anew.
 */
static enum status join_again(struct tcd *tcd, const char *why, struct refusal *ret_refusal)
{
    const char *hint = tcd->is_seed_locked
                           ? "its state is intact: reboot this machine into the approved boot that "
                             "it last ran in, with the same TPM"
                           : "it needs a leader, or its own latest state directory";

    log_event(LOG_WARNING, "joining-again",
              "member=%s reason=\"%s\" hint=\"%s. It rejoins by itself if another member leads and "
              "the manifest allows this boot. Do not empty %s\"",
              tcd->config.member, why, hint, tcd->config.state_directory);
    if (tcd->founding->bundle->manifest->member_count == 1) {
        return refuse(
            ret_refusal, REFUSAL_NOT_READY,
            "the only member cannot continue from %s; %s (see docs/operate/emergencies.md)",
            tcd->config.state_directory, hint);
    }
    notify_status("cannot continue from its state: run `tccpctl cluster status` here");
    (void)snprintf(tcd->rejoin_reason, sizeof tcd->rejoin_reason, "%s", why);
    authority_free(TAKE(tcd->keyring.authority));
    tcd->phase = PHASE_JOINING_AGAIN;
    return joining_start(tcd, &tcd->consensus.kept->bundle->seen);
}

/* Anybody can seal a seed to this TPM and the approved PCRs. A seed from the disk is the cluster's
 * only if the key holders have endorsed its keys, however long ago. Otherwise STATUS_UNTRUSTED. */
static enum status seed_load(struct tcd *tcd)
{
    const struct bundle *bundle = tcd->consensus.kept->bundle;
    const struct scope scope = bundle_scope(bundle);
    OWN(authority) struct authority *authority = NULL;

    /* A closed member has opened it already, for its volume. */
    authority = TAKE(tcd->keyring.authority);
    if (!authority) {
        TRY(custody_resume(&tcd->custody, &scope, host_tpm(tcd->host), &authority));
    }
    /* The same public keys prove nothing, because a later epoch's endorsement can name any. */
    if (!custody_is_in_scope(authority, bundle->manifest)) {
        return STATUS_NOT_FOUND;
    }
    if (!bundle->has_endorsement) {
        return STATUS_UNTRUSTED;
    }
    TRY(authority_require_keys(authority, perimeter_key_view(&bundle->endorsement.tc_sign),
                               VIEW_OF_ARRAY(bundle->endorsement.tc_kem)));
    tcd->keyring.authority = TAKE(authority);
    return STATUS_OK;
}

/* Why the seed cannot be used; NULL: it may open later. text: REPLICA_ERROR_SIZE characters. */
static const char *seed_loss(const struct tcd *tcd, enum status status, char *text)
{
    struct refusal refusal = {0};

    if (status == STATUS_REFUSED &&
        custody_check_boot(tcd->consensus.kept->bundle->manifest, host_tpm(tcd->host), &refusal) ==
            STATUS_REFUSED) {
        (void)snprintf(text, REPLICA_ERROR_SIZE,
                       "the sealed seed does not open, because the manifest does not allow this "
                       "boot: %s",
                       refusal.detail);
        return text;
    }
    return status == STATUS_REFUSED     ? "the sealed seed does not open in this boot of this TPM"
           : status == STATUS_EXPIRED   ? "the sealed seed is an older copy, or its counter is gone"
           : status == STATUS_NOT_FOUND ? "the sealed seed is missing"
           : status == STATUS_MALFORMED ? "the sealed seed does not open: it is damaged"
           : status == STATUS_UNTRUSTED ? "the sealed seed is not the one that was endorsed"
                                        : NULL;
}

/* Before anything else, so that a TPM without a usable counter is not mistaken for another fault.
 */
static enum status counter_check(const struct tcd *tcd, const struct manifest *manifest,
                                 struct refusal *ret_refusal)
{
    uint64_t value;
    const enum status status = tpm_counter_read(host_tpm(tcd->host), &value);

    return status == STATUS_UNSUPPORTED
               ? state_number_require(status, manifest->development && !tcd->drive, ret_refusal)
               : STATUS_OK;
}

/* `step`: state_number_check() or state_number_raise(). */
static enum status number_step(const struct tcd *tcd, const struct manifest *manifest,
                               enum status (*step)(const struct state_number_store *store),
                               struct refusal *ret_refusal)
{
    char directory[STARTUP_PATH_SIZE];
    struct state_number_place place = {directory, host_tpm(tcd->host), tcd->anchor};
    struct state_number_store store = state_number_store_of(&place);

    TRY(startup_raft_directory(tcd, directory));
    return state_number_require(step(&store), manifest->development && !tcd->drive, ret_refusal);
}

/*
 * A start that was cut off may have left a file with the next number, but with a shorter log than
 * this start is about to acknowledge. The second step outdates that file.
 */
static enum status number_raise_twice(const struct state_number_store *store)
{
    TRY(state_number_raise(store));
    return state_number_raise(store);
}

static enum status files_check(const struct tcd *tcd, const char *directory, char *error)
{
    const struct log_anchor anchor = state_anchor_authentication(tcd->anchor).anchor;

    /* Nothing is removed on the word of an outdated anchor. */
    if (tcd->anchor && number_step(tcd, tcd->consensus.kept->bundle->manifest, state_number_check,
                                   NULL) == STATUS_OK) {
        TRY(replica_finish_removal(directory, &anchor, error));
    }
    return replica_check_files(directory, error);
}

/* *ret_loss: why nothing can go on from the log. NULL: it can, with STATUS_OK, or that cannot be
 * seen now. error: REPLICA_ERROR_SIZE characters. */
static enum status log_check(const struct tcd *tcd, char *error, const char **ret_loss)
{
    char directory[STARTUP_PATH_SIZE];
    enum status status;

    TRY(startup_raft_directory(tcd, directory));
    status = files_check(tcd, directory, error);
    if (status != STATUS_OK) {
        /* A changed block of a closed member's volume can show as an I/O error. */
        const bool is_damaged = status == STATUS_MALFORMED || (tcd->drive && status == STATUS_IO);

        *ret_loss = status == STATUS_NOT_FOUND ? "the log is missing" : is_damaged ? error : NULL;
        return status;
    }
    status = number_step(tcd, tcd->consensus.kept->bundle->manifest, state_number_check, NULL);
    *ret_loss = state_number_loss(status);
    return status;
}

/* Whom to ask, and what nobody may fall back behind: what this member saw last. */
static void founding_replace(struct tcd *tcd, struct in_force *kept)
{
    if (perimeter_memory_check(&tcd->founding->bundle->seen, &kept->bundle->seen, NULL) ==
        STATUS_OK) {
        in_force_release(tcd->founding);
        tcd->founding = in_force_hold(kept);
    }
}

/* A member that was one before: its documents and its sealed seed. */
static enum status restart(struct tcd *tcd, const struct member_state *state,
                           struct refusal *ret_refusal)
{
    char error[REPLICA_ERROR_SIZE] = "";
    enum status status;
    const char *loss;

    if (strcmp(state->name, tcd->config.member) != 0) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE, "%s belongs to member %s",
                      tcd->config.state_directory, state->name);
    }
    TRY(kept_load(tcd, bytes_view(&state->bundle), ret_refusal));
    TRY(memory_check(tcd, tcd->consensus.kept->bundle->manifest, ret_refusal));
    TRY(counter_check(tcd, tcd->consensus.kept->bundle->manifest, ret_refusal));
    status = seed_load(tcd);
    tcd->is_seed_locked = status == STATUS_REFUSED && !state->is_superseded;
    loss = seed_loss(tcd, status, error);
    if (status == STATUS_OK) {
        status = log_check(tcd, error, &loss);
    }
    if (state->is_superseded) {
        loss = "the coordinator was recovered without this member";
    }
    founding_replace(tcd, tcd->consensus.kept);
    if (loss) {
        return join_again(tcd, loss, ret_refusal);
    }
    if (status != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_NOT_READY,
                      "the sealed seed and the log in %s cannot be opened now (%s)",
                      tcd->config.state_directory, error[0] ? error : status_text(status));
    }
    TRY(lifecycle_resume(tcd, state->raft_id, ret_refusal));
    if (tcd->phase != PHASE_RUNNING) {
        return STATUS_OK;
    }
    /* Nothing has been said to anybody: that begins when this returns to the loop. */
    status = number_step(tcd, tcd->consensus.kept->bundle->manifest,
                         tcd->anchor ? number_raise_twice : state_number_raise, ret_refusal);
    if (status == STATUS_REFUSED) {
        return status;
    }
    if (status != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_NOT_READY, "the number of the state in %s: %s",
                      tcd->config.state_directory, status_text(status));
    }
    custody_follow(&tcd->custody, registry_level(tcd_registry(tcd)), tcd->consensus.kept);
    return STATUS_OK;
}

/* A seed without a member's file is from a founding that was interrupted, unless the TPM's counter
 * has moved on. Then its endorsement would found a second cluster, which knows of no revocation. */
static enum status founding_resume(struct tcd *tcd, struct refusal *ret_refusal)
{
    const enum status status =
        number_step(tcd, tcd->founding->bundle->manifest, state_number_check, NULL);

    if (status != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_NOT_READY,
                      "%s has a sealed seed, but not the state that belongs to it (%s): put the "
                      "latest state back, or move the directory away and let this member rejoin",
                      tcd->config.state_directory, status_text(status));
    }
    tcd->phase = PHASE_AWAITING_ENDORSEMENT;
    return STATUS_OK;
}

/* --- a closed member --- */

static enum status closed_stay_locked(struct tcd *tcd, const char *why, struct refusal *ret_refusal)
{
    log_event(LOG_ERROR, "volume-locked", "text=\"%s\"", why);
    return join_again(tcd, why, ret_refusal);
}

/* `status` says why the record gave no seed that may unlock the volume. */
static enum status closed_without_seed(struct tcd *tcd, enum status status,
                                       struct refusal *ret_refusal)
{
    char text[REPLICA_ERROR_SIZE];
    const char *loss = status == STATUS_CONFLICT
                           ? "the seed record is an older copy, from before the cluster was founded"
                           : seed_loss(tcd, status, text);

    if (!loss) {
        return refuse(ret_refusal, REFUSAL_NOT_READY, "the sealed seed cannot be opened now (%s)",
                      status_text(status));
    }
    tcd->is_seed_locked = status == STATUS_REFUSED;
    return closed_stay_locked(tcd, loss, ret_refusal);
}

/* The record's documents only unlock the volume. The member runs under those in its anchor. */
static enum status closed_restart(struct tcd *tcd, struct refusal *ret_refusal)
{
    OWN(member_state) struct member_state state = {0};
    char sentence[INIT_SENTENCE_SIZE];
    enum status status;

    founding_replace(tcd, tcd->consensus.kept);
    if (tcd->log_fault[0]) {
        status = join_again(tcd, tcd->log_fault, ret_refusal);
        tcd->log_fault[0] = '\0';
        return status;
    }
    status = seed_load(tcd);
    if (status != STATUS_OK) {
        return closed_without_seed(tcd, status, ret_refusal);
    }
    status = closed_member_open(tcd, sentence);
    if (status == STATUS_OK) {
        status = member_state_read(tcd->anchor, tcd->config.state_directory, &state);
    }
    if (status == STATUS_UNTRUSTED || status == STATUS_NOT_FOUND) {
        return join_again(tcd, sentence, ret_refusal);
    }
    TRY(status);
    return restart(tcd, &state, ret_refusal);
}

static enum status closed_start(struct tcd *tcd, struct refusal *ret_refusal)
{
    OWN(seed_record) struct seed_record record = {0};
    struct refusal refusal = {0};
    enum status status = seed_record_read(tcd->drive, &record);

    TRY(memory_check(tcd, tcd->founding->bundle->manifest, ret_refusal));
    TRY(counter_check(tcd, tcd->founding->bundle->manifest, ret_refusal));
    /* Nobody has heard of a new seed whose request was not stored. */
    if (status == STATUS_NOT_FOUND ||
        (status == STATUS_OK && record.request.size == 0 && record.bundle.size == 0)) {
        tcd->phase = PHASE_EMPTY;
        return joining_start(tcd, &(struct perimeter_memory){0});
    }
    if (record.request.size > 0) {
        status = closed_founding_resume(tcd, &record, &refusal);
        if (refusal.code != REFUSAL_NONE) {
            return refuse(ret_refusal, refusal.code, "%s", refusal.detail);
        }
        if (status == STATUS_OK) {
            tcd->phase = PHASE_AWAITING_ENDORSEMENT;
            return STATUS_OK;
        }
    }
    if (record.bundle.size > 0 && (status == STATUS_OK || status == STATUS_CONFLICT)) {
        status = kept_load(tcd, record.bundle, &refusal);
        if (status == STATUS_OK) {
            return closed_restart(tcd, ret_refusal);
        }
    }
    in_force_release(tcd->consensus.kept);
    tcd->consensus.kept = in_force_hold(tcd->founding);
    return refusal.code != REFUSAL_NONE ? closed_stay_locked(tcd, refusal.detail, ret_refusal)
                                        : closed_without_seed(tcd, status, ret_refusal);
}

enum status startup_go_on(struct tcd *tcd, struct refusal *ret_refusal)
{
    OWN(member_state) struct member_state state = {0};
    struct scope scope;
    enum status status;

    TRY(epoch_check(tcd, tcd->founding, tcd->config.bundle_path, ret_refusal));
    TRY(pin_check(tcd, tcd->founding, tcd->config.bundle_path,
                  "give this member the current bundle", ret_refusal));
    if (tcd->drive) {
        return closed_start(tcd, ret_refusal);
    }
    status = levels_load(&tcd->levels);
    if (status != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_UNREADABLE,
                      "%s/level-held: %s: remove it, and ask again "
                      "with `tccpctl cluster hold-level`",
                      tcd->config.state_directory, status_text(status));
    }
    status = member_state_read(NULL, tcd->config.state_directory, &state);
    if (status == STATUS_OK) {
        return restart(tcd, &state, ret_refusal);
    }
    if (status != STATUS_NOT_FOUND) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "%s/member: %s", tcd->config.state_directory,
                      status_text(status));
    }
    TRY(memory_check(tcd, tcd->founding->bundle->manifest, ret_refusal));
    TRY(counter_check(tcd, tcd->founding->bundle->manifest, ret_refusal));
    scope = bundle_scope(tcd->founding->bundle);
    status = authority_load(&scope, host_tpm(tcd->host), tcd->config.state_directory,
                            &tcd->keyring.authority);
    if (status == STATUS_OK) {
        return founding_resume(tcd, ret_refusal);
    }
    if (status != STATUS_NOT_FOUND) {
        return refuse(ret_refusal, REFUSAL_NOT_READY, "the sealed seed in %s does not open (%s)",
                      tcd->config.state_directory, status_text(status));
    }
    tcd->phase = PHASE_EMPTY;
    return joining_start(tcd, &(struct perimeter_memory){0});
}

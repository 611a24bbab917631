#include "tcd/startup.h"

#include "lib/base/log.h"
#include "tcd/joining.h"
#include "tcd/keys/custody.h"
#include "tcd/lifecycle.h"
#include "tcd/members/levels.h"
#include "tcd/state/member_state.h"
#include "tcd/state/state_number.h"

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

/*
 * Nobody trusts a member that shows an endorsement that has ended, not even the operator who brings
 * the next one. So it may come with the configuration, among documents that are no older.
 */
static enum status endorsement_ensure(const struct tcd *tcd, struct in_force **in_force,
                                      struct refusal *ret_refusal)
{
    const struct bundle *kept = (*in_force)->bundle, *configured = tcd->founding->bundle;

    if (kept->endorsed) {
        return STATUS_OK;
    }
    if (!configured->endorsed ||
        perimeter_memory_check(&kept->seen, &configured->seen, NULL) != STATUS_OK) {
        return refuse(
            ret_refusal, REFUSAL_ENDORSEMENT_EXPIRED,
            "the endorsement is not valid now: look at the clock, or put a new one into %s, "
            "with the manifest in force (version %llu)",
            tcd->config.bundle_path, (unsigned long long)kept->manifest->version);
    }
    in_force_release(*in_force);
    *in_force = in_force_hold(tcd->founding);
    return STATUS_OK;
}

/*
 * A member that cannot go on from what it has joins again, by attestation and under a new id. What
 * it has stays as it is until another member has admitted it: the next start looks at it anew.
 */
static enum status join_again(struct tcd *tcd, const struct in_force *kept, const char *why,
                              struct refusal *ret_refusal)
{
    if (tcd->founding->bundle->manifest->member_count == 1) {
        return refuse(ret_refusal, REFUSAL_NOT_READY,
                      "%s: %s. There is no other member with which it could join again: boot what "
                      "the manifest allows members, with its TPM and its latest state, or begin a "
                      "new epoch",
                      tcd->config.state_directory, why);
    }
    log_event(LOG_WARNING, "joining-again",
              "member=%s reason=\"%s\" hint=\"it does so by itself while another member leads; "
              "%s is kept until then\"",
              tcd->config.member, why, tcd->config.state_directory);
    if (tcd->authority) {
        authority_free(TAKE(tcd->authority));
    }
    tcd->phase = PHASE_JOINING_AGAIN;
    return joining_start(tcd, &kept->bundle->seen);
}

/* Why the seed will not open; NULL: it may. */
static const char *seed_loss(enum status status)
{
    return status == STATUS_REFUSED     ? "the sealed seed does not open in this boot of this TPM"
           : status == STATUS_NOT_FOUND ? "the sealed seed is missing"
           : status == STATUS_MALFORMED ? "the sealed seed does not open: it is damaged"
                                        : NULL;
}

static enum status number_raise(const struct tcd *tcd)
{
    char directory[STARTUP_PATH_SIZE];
    struct state_number_place place = {directory, host_tpm(tcd->host)};
    struct state_number_store store = state_number_store_of(&place);
    enum status status = startup_raft_directory(tcd, directory);

    status = status == STATUS_OK ? state_number_raise(&store) : status;
    return status == STATUS_UNSUPPORTED ? STATUS_OK : status; /* Which was logged. */
}

/* *ret_loss: why nothing can go on from the log. NULL: it can, with STATUS_OK, or that cannot be
 * seen now. error: REPLICA_ERROR_SIZE characters. */
static enum status log_check(const struct tcd *tcd, char *error, const char **ret_loss)
{
    char directory[STARTUP_PATH_SIZE];
    struct state_number_place place = {directory, host_tpm(tcd->host)};
    struct state_number_store store = state_number_store_of(&place);
    enum status status;

    TRY(startup_raft_directory(tcd, directory));
    status = replica_check_files(directory, error);
    if (status != STATUS_OK) {
        *ret_loss = status == STATUS_NOT_FOUND   ? "the log is missing"
                    : status == STATUS_MALFORMED ? error
                                                 : NULL;
        return status;
    }
    status = state_number_check(&store);
    *ret_loss = state_number_loss(status);
    return status == STATUS_UNSUPPORTED ? STATUS_OK : status;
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
    OWN(in_force) struct in_force *in_force = NULL;
    struct scope scope;
    char error[REPLICA_ERROR_SIZE] = "";
    enum status status;
    const char *loss;

    if (strcmp(state->name, tcd->config.member) != 0) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE, "%s belongs to member %s",
                      tcd->config.state_directory, state->name);
    }
    TRY(in_force_of_bundle(bytes_view(&state->bundle), &tcd->config.perimeter_id, time_wall_s(),
                           &in_force, ret_refusal));
    TRY(endorsement_ensure(tcd, &in_force, ret_refusal));
    TRY(memory_check(tcd, in_force->bundle->manifest, ret_refusal));
    scope = bundle_scope(in_force->bundle);
    status =
        authority_load(&scope, host_tpm(tcd->host), tcd->config.state_directory, &tcd->authority);
    loss = seed_loss(status);
    if (status == STATUS_OK) {
        status = log_check(tcd, error, &loss);
    }
    if (state->is_superseded) {
        loss = "the coordinator was recovered without this member";
    }
    founding_replace(tcd, in_force);
    if (loss) {
        return join_again(tcd, in_force, loss, ret_refusal);
    }
    if (status != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_NOT_READY,
                      "the sealed seed and the log in %s cannot be opened now (%s)",
                      tcd->config.state_directory, error[0] ? error : status_text(status));
    }
    TRY(authority_require_keys(tcd->authority,
                               perimeter_key_view(&in_force->bundle->endorsement.tc_sign),
                               VIEW_OF_ARRAY(in_force->bundle->endorsement.tc_kem)));
    TRY(lifecycle_run(tcd, in_force, state->raft_id, false, ret_refusal));
    /* Nothing has been said to anybody: that begins when this returns to the loop. */
    status = number_raise(tcd);
    if (status != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_NOT_READY, "the number of the state in %s: %s",
                      tcd->config.state_directory, status_text(status));
    }
    custody_follow(tcd, in_force);
    return STATUS_OK;
}

enum status startup_go_on(struct tcd *tcd, struct refusal *ret_refusal)
{
    OWN(member_state) struct member_state state = {0};
    struct scope scope;
    enum status status;

    status = levels_load(tcd);
    if (status != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_UNREADABLE,
                      "%s/level-held: %s: remove it, and ask again "
                      "with `tccpctl cluster hold-level`",
                      tcd->config.state_directory, status_text(status));
    }
    status = member_state_read(tcd->config.state_directory, &state);
    if (status == STATUS_OK) {
        return restart(tcd, &state, ret_refusal);
    }
    if (status != STATUS_NOT_FOUND) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "%s/member: %s", tcd->config.state_directory,
                      status_text(status));
    }
    TRY(memory_check(tcd, tcd->founding->bundle->manifest, ret_refusal));
    scope = bundle_scope(tcd->founding->bundle);
    status =
        authority_load(&scope, host_tpm(tcd->host), tcd->config.state_directory, &tcd->authority);
    if (status == STATUS_OK) {
        tcd->phase = PHASE_AWAITING_ENDORSEMENT;
        return STATUS_OK;
    }
    if (status != STATUS_NOT_FOUND) {
        return refuse(ret_refusal, REFUSAL_NOT_READY, "the sealed seed in %s does not open (%s)",
                      tcd->config.state_directory, status_text(status));
    }
    tcd->phase = PHASE_EMPTY;
    return joining_start(tcd, &(struct perimeter_memory){0});
}

#include "tcd/server/epoch_switch.h"

#include "lib/base/log.h"
#include "lib/daemon/file.h"
#include "lib/perimeter/closed_members.h"
#include "lib/transport/timer.h"
#include "tcd/keys/former_seeds.h"
#include "tcd/server/lifecycle.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

enum { RETRY_MS = 5000 };

struct epoch_file epoch_file_of(const struct tcd *tcd, uint64_t epoch, const char *kind)
{
    struct epoch_file file;

    (void)snprintf(file.path, sizeof file.path, "%s/seed-%" PRIu64 ".%s",
                   tcd->config.state_directory, epoch, kind);
    return file;
}

static uint64_t own_epoch(const struct tcd *tcd)
{
    return authority_scope(tcd->keyring.authority)->epoch;
}

static enum status prepared_read(const struct tcd *tcd, uint64_t epoch,
                                 struct in_force **ret_prepared)
{
    OWN(bytes) struct bytes bytes = {0};

    TRY(file_read(epoch_file_of(tcd, epoch, "bundle").path, BUNDLE_SIZE_MAX, &bytes));
    return in_force_of_bundle(bytes_view(&bytes), &tcd->config.perimeter_id, time_wall_s(),
                              ret_prepared, NULL);
}

static bool has_known_key_holders(const struct tcd *tcd, const struct in_force *documents)
{
    const struct perimeter_memory *seen = &documents->bundle->seen;
    OWN(in_force) struct in_force *prepared = NULL;

    /* Keys that had retired before an epoch began have no say in it. */
    if (!tcd->drive && prepared_read(tcd, seen->epoch, &prepared) == STATUS_OK &&
        seen->succession < prepared->bundle->seen.succession) {
        return false;
    }
    return in_force_successions_agree(documents, tcd->consensus.kept);
}

void epoch_switch_follow(struct tcd *tcd, const struct in_force *documents)
{
    const uint64_t epoch = documents->bundle->manifest->epoch;

    if (!has_known_key_holders(tcd, documents)) {
        lifecycle_halt(tcd, HALT_PERMANENT, "perimeter-not-verified",
                       "the state names other key holders than this member knows");
    }
    if (epoch <= own_epoch(tcd) || tcd->consensus.starts_again || tcd->phase == PHASE_STOPPING) {
        return;
    }
    if (lifecycle_keep_member(tcd, documents, tcd->consensus.raft_id) != STATUS_OK) {
        lifecycle_halt(tcd, HALT_TRANSIENT, "disk", "cannot record the new epoch");
    }
    log_event(LOG_NOTICE, "epoch-switched", "member=%s epoch=%" PRIu64, tcd->config.member, epoch);
    tcd->consensus.starts_again = true;
}

/* The others have switched before this member learned of the commit, and no longer talk to it. */
static enum status peer_follow(struct tcd *tcd, const struct endorsement *shown)
{
    const struct digest shown_seed = endorsement_seed(shown);
    OWN(in_force) struct in_force *prepared = NULL;
    struct digest seed;

    TRY(prepared_read(tcd, shown->epoch, &prepared));
    seed = endorsement_seed(&prepared->bundle->endorsement);
    if (!digest_equal(&seed, &shown_seed)) {
        return STATUS_UNTRUSTED;
    }
    epoch_switch_follow(tcd, prepared);
    return STATUS_OK;
}

static void on_repeated(void *argument, enum status status, const struct outcome *outcome)
{
    (void)argument;
    if (status != STATUS_OK || outcome->verdict != REFUSAL_NONE) {
        log_event(LOG_ERROR, "rotation-not-repeated", "reason=\"%s\"",
                  status == STATUS_OK ? outcome->detail : status_text(status));
    }
}

/* This member followed a peer, and was then recovered alone before its log got the rotation. */
static void rotation_repeat(struct tcd *tcd)
{
    struct command command = {.kind = COMMAND_MANIFEST_APPLIED};
    OWN(bytes) struct bytes former_seeds = {0};
    const enum status status = file_read(epoch_file_of(tcd, own_epoch(tcd), "former").path,
                                         FORMER_SEEDS_SIZE_MAX, &former_seeds);

    if (status != STATUS_OK) {
        on_repeated(tcd, status, NULL);
        return;
    }
    command.manifest_applied = (struct perimeter_change){
        .manifest = bytes_view(&tcd->founding_parts.manifest),
        .endorsement = bytes_view(&tcd->founding_parts.endorsement),
        .former_seeds = bytes_view(&former_seeds),
        .catches_up = true,
    };
    registry_rest(tcd_registry(tcd), &command.rests);
    consensus_propose(&tcd->consensus, &command, on_repeated, tcd);
}

static void former_files_remove(const struct tcd *tcd, struct view list)
{
    static const char *const kinds[] = {"request", "bundle", "former", "sealed"};
    struct reader reader = reader_of(list);

    for (struct former_seed seed = {0}; former_seeds_next(&reader, &seed);) {
        OWN(authority) struct authority *former = NULL;

        if (access(epoch_file_of(tcd, seed.epoch, "sealed").path, F_OK) != 0 ||
            former_seeds_open(list, tcd->keyring.authority, seed.epoch, &former) != STATUS_OK) {
            continue;
        }
        for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
            (void)unlink(epoch_file_of(tcd, seed.epoch, kinds[i]).path);
        }
        log_event(LOG_NOTICE, "seed-removed", "epoch=%" PRIu64, seed.epoch);
    }
}

void epoch_switch_tick(struct tcd *tcd, uint64_t now_ms)
{
    const struct perimeter *perimeter = registry_perimeter(tcd_registry(tcd));
    const struct endorsement *shown = &tcd->keyring.credentials->later_epoch;
    struct epoch_switch *progress = &tcd->epoch_switch;

    /* A closed member believes no plain file, and never changes its seed. */
    if (tcd->drive || now_ms < progress->due_ms) {
        return;
    }
    if (shown->epoch != 0 && peer_follow(tcd, shown) != STATUS_OK) {
        progress->due_ms = now_ms + RETRY_MS;
        log_event(LOG_WARNING, "epoch-missed",
                  "epoch=%" PRIu64
                  " hint=\"a peer has a later seed: if that coordinator has all your VMs, move "
                  "this member's state directory away and restart it\"",
                  shown->epoch);
        tcd->keyring.credentials->later_epoch.epoch = 0;
    }
    if (perimeter->epoch == own_epoch(tcd) && !progress->is_complete) {
        progress->is_complete = true;
        former_files_remove(tcd, bytes_view(&perimeter->former_seeds));
    }
    if (perimeter->epoch != 0 && perimeter->epoch < own_epoch(tcd) &&
        replica_is_leader(tcd->consensus.replica) && consensus_is_in_its_era(&tcd->consensus)) {
        progress->due_ms = now_ms + RETRY_MS;
        rotation_repeat(tcd);
    }
}

#include "tcd/backup/handover_check.h"

#include "lib/perimeter/closed_members.h"
#include "lib/perimeter/endorsement_request.h"
#include "lib/perimeter/era.h"
#include "tcd/backup/backup_file.h"
#include "tcd/backup/catch_up.h"
#include "tcd/core/cluster/rotation.h"
#include "tcd/keys/former_seeds.h"

/* The last seed must be the one that wrote the backup. Otherwise the holder of an open epoch's seed
 * could invent one for a later, closed epoch, and so choose the keys of nodes' volumes. */
static enum status state_open(const struct authority *authority, struct view former_seeds,
                              const struct cluster_backup *backup, struct bytes *ret_state)
{
    OWN(authority) struct authority *last = NULL;
    struct reader reader = reader_of(former_seeds);

    reader_require(&reader, former_seeds.size <= FORMER_SEEDS_SIZE_MAX);
    for (struct former_seed seed = {0}; former_seeds_next(&reader, &seed);) {
        authority_free(TAKE(last));
        TRY(former_seeds_open(former_seeds, authority, seed.epoch, &last));
    }
    if (reader.bad || !last || !authority_is_endorsed_by(last, backup->bundle)) {
        return STATUS_UNTRUSTED;
    }
    return backup_file_open(backup, last, ret_state);
}

static enum status state_check(const struct registry *registry, const struct bundle *old,
                               const struct bundle *next, struct refusal *ret_refusal)
{
    const struct perimeter *perimeter = registry_perimeter(registry);
    const struct digest holders = founding_documents_digest(&old->root, next->manifest);
    const struct digest own_holders = founding_documents_digest(&next->root, next->manifest);

    if (!digest_equal(&holders, &own_holders) || perimeter->epoch != old->manifest->epoch ||
        perimeter->manifest_version >= next->manifest->version ||
        next->manifest->epoch <= registry_last_epoch(registry) ||
        next->manifest->epoch - registry_last_epoch(registry) > EPOCH_STEP_MAX ||
        perimeter->era > ERA_MAX - EPOCH_STEP_MAX) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "this member's bundle does not follow the coordinator's documents");
    }
    /* Such VMs and disks can share keys with a new VM whose proof shows the host profile. */
    if (rotation_claims_closed_hosts(registry)) {
        return closed_members_check(bytes_view(&perimeter->closed_members), old, ret_refusal);
    }
    return STATUS_OK;
}

/* The backup's header proves nothing about the successions inside its state. */
static enum status key_holders_check(const struct handover_successor *successor,
                                     const struct perimeter *perimeter, struct refusal *ret_refusal)
{
    const struct in_force *next = successor->in_force;
    struct in_force_documents documents = successor->documents;
    OWN(in_force) struct in_force *of_state = NULL;

    documents.root = bytes_view(&perimeter->root);
    documents.successions = perimeter->successions;
    documents.succession_count = perimeter->succession_count;
    TRY(in_force_new(&documents, &next->bundle->root.id, successor->now_s, &of_state, ret_refusal));
    return of_state->bundle->seen.succession == next->bundle->seen.succession &&
                   in_force_successions_agree(of_state, next)
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_OLD_SUCCESSION,
                        "the state names other key holders than this member's bundle");
}

enum status handover_check(const struct handover_successor *successor,
                           const struct handover_offer *offer, struct bytes *ret_state,
                           struct replica_import *ret_import, struct refusal *ret_refusal)
{
    const struct in_force *next = successor->in_force;
    OWN(registry) struct registry *registry = NULL;
    const struct perimeter *perimeter;

    if (state_open(successor->authority, offer->former_seeds, offer->backup, ret_state) !=
        STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "the state was not sealed for this member's seed");
    }
    TRY(registry_restore(bytes_view(ret_state), &registry));
    TRY(state_check(registry, offer->backup->bundle, next->bundle, ret_refusal));
    perimeter = registry_perimeter(registry);
    TRY(key_holders_check(successor, perimeter, ret_refusal));
    if (!offer->is_rehearsal &&
        (perimeter->successor.epoch != next->bundle->manifest->epoch ||
         !view_equal(bytes_view(&perimeter->successor.former_seeds), offer->former_seeds))) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "the state is from before the handover: run the command again");
    }
    /* A successor in a skipped epoch may have used its era before it was lost. */
    *ret_import = (struct replica_import){.raft_id = era_floor(perimeter->era +
                                                               next->bundle->manifest->epoch -
                                                               registry_last_epoch(registry)),
                                          .state = bytes_view(ret_state),
                                          .revision = registry_revision(registry),
                                          .digest = registry_digest(registry)};
    return catch_up_rehearse(&(struct catch_up){.bundle = next->bundle,
                                                .documents = successor->documents,
                                                .member = successor->member,
                                                .order = next->bundle_digest},
                             registry, ret_refusal);
}

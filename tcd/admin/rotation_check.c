#include "tcd/admin/rotation_check.h"

#include "lib/perimeter/closed_members.h"
#include "lib/perimeter/endorsement_request.h"
#include "lib/protocol/registration/renewal.h"
#include "lib/transport/timer.h"
#include "tcd/core/cluster/rotation.h"
#include "tcd/keys/former_seeds.h"

#include <inttypes.h>
#include <sys/param.h>

struct digest rotation_id(const struct bundle *next)
{
    const struct digest parts[] = {founding_documents_digest(&next->root, next->manifest),
                                   endorsement_seed(&next->endorsement)};

    return sha256(VIEW_OF_ARRAY(parts));
}

enum status rotation_check_state(const struct admin *admin, const struct manifest *next,
                                 struct refusal *ret_refusal)
{
    const struct registry *registry = admin_registry(admin);
    const struct perimeter *perimeter = registry_perimeter(registry);
    const struct node *outdated = rotation_outdated_node(registry);
    const struct in_force *in_force = consensus_in_force(admin->consensus);
    const unsigned lease_s = renewal_rotation_lease_s(next->node_count);
    const uint64_t last_epoch = registry_last_epoch(registry);

    if (consensus_leader(admin->consensus) == 0 ||
        perimeter->epoch != authority_scope(admin->keyring->authority)->epoch) {
        return refuse(ret_refusal, REFUSAL_NOT_READY, "%s has not caught up with a leader",
                      admin->member);
    }
    if (registry_level(registry) < LEVEL_ROTATION) {
        return refuse(ret_refusal, REFUSAL_LEVEL,
                      "a rotation needs command level %d, and the perimeter is at %u",
                      LEVEL_ROTATION, registry_level(registry));
    }
    if (next->epoch <= last_epoch || next->epoch - last_epoch > EPOCH_STEP_MAX ||
        next->version <= perimeter->manifest_version) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "epoch %" PRIu64 " %s: for a new seed, have the key holders sign a "
                      "manifest with `epoch = %" PRIu64 "` and a version above %" PRIu64,
                      last_epoch, last_epoch == perimeter->epoch ? "is in use" : "was lost",
                      last_epoch + 1, MAX(next->version, perimeter->manifest_version));
    }
    if (perimeter->former_seeds.size >= FORMER_SEEDS_SIZE_MAX) {
        return refuse(ret_refusal, REFUSAL_LIMIT, "a perimeter can have %d rotations",
                      ROTATION_COUNT_MAX);
    }
    /* No node has a lease then, and none can report that it was upgraded after the backup. */
    if (registry_seed_is_replaced(registry)) {
        return STATUS_OK;
    }
    if (in_force && in_force->bundle->manifest->lease_s < lease_s) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "%zu nodes cannot all register again within their lease: first apply a "
                      "manifest of this epoch with `lease = %us` or more, and restart the agents",
                      next->node_count, lease_s);
    }
    if (outdated) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "node %s runs a release that would lose its VMs at a rotation: upgrade it, "
                      "including its launcher",
                      outdated->name.text);
    }
    return STATUS_OK;
}

enum status rotation_check_members(const struct admin *admin, const struct bundle *next,
                                   struct refusal *ret_refusal)
{
    const struct digest id = rotation_id(next);
    const struct member *member;
    size_t cursor = 0;

    while ((member = registry_member_next(admin_registry(admin), &cursor))) {
        const struct peer_report *report =
            peer_report(peers_find(admin->peers, member->raft_id), time_boot_ms());
        const bool is_prepared = member->raft_id == admin->consensus->raft_id
                                     ? digest_equal(&admin->keyring->prepared_rotation, &id)
                                     : report && digest_equal(&report->prepared_rotation, &id);

        if (!is_prepared) {
            return refuse(ret_refusal, REFUSAL_NOT_READY,
                          "member %s has not confirmed the new seed: run `tccpctl cluster rotate` "
                          "again while all members are up",
                          member->name.text);
        }
    }
    return STATUS_OK;
}

enum status rotation_wrap_seeds(const struct admin *admin, const struct bundle *next,
                                struct bytes *ret_former_seeds)
{
    return former_seeds_pass_on(
        bytes_view(&registry_perimeter(admin_registry(admin))->former_seeds),
        admin->keyring->authority, &next->endorsement, ret_former_seeds);
}

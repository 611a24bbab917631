#include "tcd/members/ek_ends.h"

#include "lib/base/log.h"
#include "lib/transport/timer.h"

const struct tpm_ek *ek_ends_own_key(const struct host *host, const char *member,
                                     const struct manifest *manifest)
{
    const struct manifest_member *entry = manifest_member_by_name(manifest, member);

    return entry ? tpm_identity_ek(host_identity(host), tpm_name_view(&entry->ek_name)) : NULL;
}

uint64_t ek_ends_own_s(const struct host *host, const char *member, const struct in_force *in_force)
{
    const struct tpm_ek *ek = ek_ends_own_key(host, member, in_force->bundle->manifest);
    const struct ek_trust trust = {
        .authorities = in_force->authorities, .now_s = time_wall_s(), .accepts_expired = true};
    struct refusal refusal = {0};
    struct tpm_public key;
    struct ek_facts facts;

    if (!ek || tpm_public_parse(bytes_view(&ek->public_area), &key) != STATUS_OK) {
        return 0;
    }
    if (ek_certificate_check(bytes_view(&ek->certificate), bytes_view(&ek->issuers), &key, &trust,
                             &facts, &refusal) != STATUS_OK) {
        log_event(LOG_WARNING, "own-ek-unfit",
                  "reason=%s detail=\"%s\" hint=\"this member could not join again\"",
                  refusal_name(refusal.code), refusal.detail);
        return 0;
    }
    return facts.not_after_s;
}

bool ek_ends_need_decision(const struct in_force *in_force, const struct tpm_name *ek_name,
                           uint64_t not_after_s)
{
    return in_force && ek_ends_soon(not_after_s, time_wall_s()) &&
           !manifest_accepts_expired_ek(in_force->bundle->manifest, tpm_name_view(ek_name));
}

bool ek_ends_node_needs_decision(const struct in_force *in_force, const struct node *node)
{
    return node_state(node) != NODE_OUT &&
           ek_ends_need_decision(in_force, &node->ek_name, node->registration.ek_not_after_s);
}

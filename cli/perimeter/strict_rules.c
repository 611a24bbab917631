#include "cli/perimeter/strict_rules.h"

#include "cli/perimeter/ledger.h"

#include <endian.h>
#include <inttypes.h>

enum status strict_image_check(const struct image_identity *image, uint64_t succession_min,
                               struct refusal *ret_refusal)
{
    if (!*image->release) {
        return refuse(ret_refusal, REFUSAL_NOT_STRICT, "is from a release before 0.5");
    }
    if (image->nts.count == 0) {
        return refuse(ret_refusal, REFUSAL_NOT_STRICT, "pins no NTS server");
    }
    if (image->allows_early_dma) {
        return refuse(ret_refusal, REFUSAL_NOT_STRICT, "allows early DMA");
    }
    if (image->allows_uncleared_memory) {
        return refuse(ret_refusal, REFUSAL_NOT_STRICT,
                      "does not check that a reset clears the memory");
    }
    if (image->succession_pin.number < succession_min) {
        return refuse(ret_refusal, REFUSAL_NOT_STRICT, "does not pin succession %" PRIu64,
                      succession_min);
    }
    return STATUS_OK;
}

/* --- copies of the seed --- */

/* The mask is included because a policy also allows less when it lists another PCR. */
struct digest seed_copies_boot(const struct pcr_policy *policy, unsigned pcr, size_t index)
{
    const uint32_t place[] = {htobe32(policy->listed), htobe32(pcr)};

    return sha256_two((struct view){(const uint8_t *)place, sizeof place},
                      digest_view(&policy->allowed[pcr].values[index]));
}

struct digest seed_copies_member(const struct manifest *manifest, size_t index)
{
    const uint64_t epoch = htobe64(manifest->epoch);

    return sha256_two((struct view){(const uint8_t *)&epoch, sizeof epoch},
                      tpm_name_view(&manifest->members[index].ak_name));
}

static bool allows_boot(const struct pcr_policy *policy, const struct digest *boot)
{
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        for (size_t i = 0; i < policy->allowed[pcr].count; i++) {
            const struct digest allowed = seed_copies_boot(policy, pcr, i);

            if (digest_equal(&allowed, boot)) {
                return true;
            }
        }
    }
    return false;
}

static uint64_t withdrawal_find(struct view ledger, const struct pcr_policy *policy)
{
    const uint64_t last = ledger_highest(ledger, LEDGER_BOOT);
    struct reader reader = reader_of(ledger);
    struct digest boot;

    while (ledger_next(&reader, LEDGER_BOOT, last, &boot)) {
        if (!allows_boot(policy, &boot)) {
            return last + 1;
        }
    }
    return last > 0 ? last : 1;
}

static bool lists_member(const struct manifest *manifest, const struct digest *member)
{
    for (size_t i = 0; i < manifest->member_count; i++) {
        const struct digest listed = seed_copies_member(manifest, i);

        if (digest_equal(&listed, member)) {
            return true;
        }
    }
    return false;
}

struct seed_copies seed_copies_find(struct view ledger, const struct manifest *manifest,
                                    const bool confirmed[MANIFEST_MEMBER_COUNT_MAX])
{
    /* Release 0.4 recorded neither members nor withdrawals, so any member may have an old copy. */
    const bool knows_members = ledger_has_kind(ledger, LEDGER_BOOT) ||
                               !ledger_has(ledger, LEDGER_CLOSED, manifest->epoch, NULL);
    /* A confirmation says nothing about the copies for later manifests. */
    const bool is_latest = manifest->version >= ledger_highest(ledger, LEDGER_MANIFEST);
    struct seed_copies copies = {.withdrawal =
                                     withdrawal_find(ledger, &manifest->member_policy->pcrs)};
    struct reader reader = reader_of(ledger);
    struct digest member;

    for (size_t i = 0; i < manifest->member_count; i++) {
        member = seed_copies_member(manifest, i);
        copies.is_retired[i] =
            (confirmed[i] && is_latest) ||
            ledger_has(ledger, LEDGER_RETIRED, copies.withdrawal, &member) ||
            (knows_members && !ledger_has(ledger, LEDGER_MEMBER, manifest->epoch, &member));
    }
    while (ledger_next(&reader, LEDGER_MEMBER, manifest->epoch, &member)) {
        copies.former_count += !lists_member(manifest, &member) &&
                               !ledger_has(ledger, LEDGER_RETIRED, copies.withdrawal, &member);
    }
    return copies;
}

bool seed_copies_bar_succession(struct view ledger, const struct manifest *last)
{
    struct reader reader = reader_of(ledger);
    struct digest member;

    if (!ledger_has(ledger, LEDGER_STRICT, last->epoch, NULL) ||
        ledger_has(ledger, LEDGER_LAPSED, last->epoch, NULL)) {
        return false;
    }
    while (ledger_next(&reader, LEDGER_MEMBER, last->epoch, &member)) {
        if (!lists_member(last, &member)) {
            return true;
        }
    }
    return false;
}

/* --- the statement --- */

static bool ledger_says(const struct signer_facts *facts, enum ledger_kind kind)
{
    return ledger_has(facts->ledger, kind, facts->manifest->epoch, NULL);
}

enum strict_mode strict_mode_known(const struct signer_facts *facts)
{
    if (facts->adopted == STRICT_LAPSED || ledger_says(facts, LEDGER_LAPSED)) {
        return STRICT_LAPSED;
    }
    return ledger_says(facts, LEDGER_STRICT) ? STRICT_ON : facts->adopted;
}

enum strict_mode strict_mode_default(const struct signer_facts *facts)
{
    const enum strict_mode known = strict_mode_known(facts);

    return known == STRICT_OFF && ledger_has_strict_mode(facts->ledger) ? STRICT_ON : known;
}

static struct strict_objection objection_of(struct refusal refusal, const char *hint)
{
    return (struct strict_objection){refusal, hint, false};
}

static struct strict_objection images_objection(const struct signer_facts *facts,
                                                uint64_t succession_min)
{
    for (size_t i = 0; i < facts->image_count; i++) {
        const struct image_identity *image = &facts->images[i].identity;
        struct refusal refusal;

        if (strict_image_check(image, succession_min, &refusal) != STATUS_OK) {
            return objection_of(
                refusal_make(REFUSAL_NOT_STRICT, "the %s image %s %s", image_role_name(image->role),
                             image->version, refusal.detail),
                "have the hosts updated to images that are built with --nts-server, with the "
                "--succession from `tccpctl ete show`, and without any --allow option, and have "
                "the others withdrawn");
        }
    }
    return (struct strict_objection){0};
}

static struct strict_objection hosts_objection(const struct signer_facts *facts)
{
    struct refusal refusal;

    if (strict_conditions_check(facts->root, facts->manifest, &refusal) != STATUS_OK) {
        return objection_of(refusal, "strict mode needs a majority threshold, and closed hosts");
    }
    if (facts->image_count == 0) {
        return objection_of(refusal_make(REFUSAL_NOT_STRICT, "the members are not closed"),
                            "give each image of the manifest as --image");
    }
    if (facts->has_ordinary_nodes) {
        return objection_of(refusal_make(REFUSAL_NOT_STRICT, "the manifest allows ordinary nodes"),
                            "have them removed, with their reference sets");
    }
    return images_objection(facts, ledger_highest(facts->ledger, LEDGER_PINNED));
}

static struct strict_objection epoch_objection(const struct signer_facts *facts)
{
    const enum strict_mode known = strict_mode_known(facts);

    if (known == STRICT_LAPSED) {
        return objection_of(refusal_make(REFUSAL_NOT_STRICT, "it has lapsed in this epoch"),
                            "only a rotation restores it");
    }
    if (ledger_says(facts, LEDGER_CLOSED) && !ledger_says(facts, LEDGER_LOCKED)) {
        return objection_of(
            refusal_make(REFUSAL_NOT_STRICT, "the epoch was founded with release 0.3"),
            "have the seed replaced; see `tccpctl help cluster rotate`");
    }
    if (known == STRICT_OFF && !facts->is_founding && !ledger_says(facts, LEDGER_VERIFIED)) {
        return objection_of(
            refusal_make(REFUSAL_NOT_STRICT, "this key has not verified the members' TPMs"),
            "if the epoch is strict already, give --strict-statement; otherwise let the holders "
            "who founded it sign, or run `tccpctl ete verify`");
    }
    if (facts->copies.former_count > 0) {
        return objection_of(refusal_make(REFUSAL_NOT_STRICT,
                                         "a withdrawn boot may open the seed of a member that has "
                                         "left the manifest"),
                            STRICT_HINT_LAPSE);
    }
    return (struct strict_objection){0};
}

static struct strict_objection pending_objection(const struct signer_facts *facts)
{
    for (size_t i = 0; facts->has_seed && i < facts->manifest->member_count; i++) {
        if (!facts->copies.is_retired[i]) {
            return objection_of(
                refusal_make(REFUSAL_NOT_STRICT, "%s has not confirmed the last withdrawal",
                             facts->manifest->members[i].name),
                "give `ete endorse` that member's request as --confirmation; if it is "
                "lost, " STRICT_HINT_LAPSE);
        }
    }
    return images_objection(facts, facts->root->succession);
}

struct strict_objection strict_objection_find(const struct signer_facts *facts,
                                              enum strict_mode mode)
{
    const struct manifest *manifest = facts->manifest;
    struct strict_objection objection = hosts_objection(facts);

    if (objection.refusal.code != REFUSAL_NONE) {
        return objection;
    }
    if (mode == STRICT_LAPSED) {
        /* A lapse binds the members and this key to the rules of strict mode for good. */
        if (strict_mode_default(facts) == STRICT_OFF) {
            return objection_of(
                refusal_make(REFUSAL_NOT_STRICT, "it cannot lapse, because this key has never "
                                                 "seen it in force"),
                "if the perimeter is strict, give its statement as --strict-statement");
        }
        if (strict_mode_known(facts) != STRICT_LAPSED &&
            ledger_has(facts->ledger, LEDGER_STRICT, manifest->epoch, &manifest->digest)) {
            return objection_of(
                refusal_make(REFUSAL_NOT_STRICT, "this key has signed this manifest as strict"),
                "a lapse needs a manifest with a higher version");
        }
        return objection;
    }
    if (facts->has_seed) {
        objection = epoch_objection(facts);
    }
    if (objection.refusal.code == REFUSAL_NONE) {
        objection = pending_objection(facts);
        objection.can_wait = strict_mode_known(facts) == STRICT_ON;
    }
    return objection;
}

#include "cli/perimeter/strict_rules.h"

#include "lib/base/text.h"

#include "tests/support/base/test.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { MEMBER_COUNT = 4, BOOT_COUNT = 4, LEDGER_SIZE = 1 << 16, ALL = 0xf };

/* A key holder who has founded epoch 1 with three members, which boot image 0. */
struct holder {
    char ledger[LEDGER_SIZE];
    struct perimeter_root root;
    struct closed_image image;
    struct digest boots[BOOT_COUNT];
    struct manifest_policy policy;
    struct manifest_member members[MEMBER_COUNT];
    struct manifest manifest;
    struct signer_facts facts;
};

static void entry_add(struct holder *holder, const char *kind, uint64_t number, struct digest what)
{
    const size_t size = strlen(holder->ledger);

    assert_true(snprintf(holder->ledger + size, LEDGER_SIZE - size, "%s %" PRIu64 " %s\n", kind,
                         number, hex_digest(&what).text) < (int)(LEDGER_SIZE - size));
    holder->facts.ledger = view_string(holder->ledger);
}

/* Each argument is a set of numbers, as bits. */
static void manifest_next(struct holder *holder, unsigned members, unsigned boots)
{
    struct manifest *manifest = &holder->manifest;

    manifest->version++;
    manifest->digest.bytes[0] = (uint8_t)manifest->version;
    manifest->member_count = holder->policy.pcrs.allowed[4].count = 0;
    for (unsigned i = 0; i < MEMBER_COUNT; i++) {
        static const char *const names[MEMBER_COUNT] = {"tc1", "tc2", "tc3", "tc4"};
        struct manifest_member member = {.name = names[i], .ak_name.size = 1};

        member.ak_name.bytes[0] = (uint8_t)i;
        if (members >> i & 1) {
            holder->members[manifest->member_count++] = member;
        }
        if (boots >> i & 1) {
            holder->boots[holder->policy.pcrs.allowed[4].count++] = (struct digest){{(uint8_t)i}};
        }
    }
}

static struct strict_objection ask(struct holder *holder, enum strict_mode mode, unsigned confirmed)
{
    bool has[MANIFEST_MEMBER_COUNT_MAX] = {false};

    for (size_t i = 0; i < holder->manifest.member_count; i++) {
        has[i] = confirmed >> holder->members[i].ak_name.bytes[0] & 1;
    }
    holder->facts.copies = seed_copies_find(holder->facts.ledger, &holder->manifest, has);
    return strict_objection_find(&holder->facts, mode);
}

/* Writes the entries that `ete sign` and `ete endorse` write after that question. */
static void sign(struct holder *holder, const char *kind, unsigned confirmed)
{
    const struct manifest *manifest = &holder->manifest;
    const struct seed_copies *copies = &holder->facts.copies;

    (void)ask(holder, STRICT_ON, confirmed);
    entry_add(holder, "manifest", manifest->version, manifest->digest);
    for (size_t i = 0; i < manifest->member_count; i++) {
        entry_add(holder, "member", manifest->epoch, seed_copies_member(manifest, i));
        if (copies->is_retired[i]) {
            entry_add(holder, "retired", copies->withdrawal, seed_copies_member(manifest, i));
        }
    }
    for (size_t i = 0; i < holder->policy.pcrs.allowed[4].count; i++) {
        entry_add(holder, "boot", copies->withdrawal, seed_copies_boot(&holder->policy.pcrs, 4, i));
    }
    if (kind) {
        entry_add(holder, kind, manifest->epoch, manifest->digest);
    }
}

/* `kinds` has the words that the founding has left in the ledger, and ends with NULL. */
static void holder_begin(struct holder *holder, const char *const *kinds)
{
    *holder = (struct holder){
        .root = {.threshold = 2, .key_count = 3},
        .image.identity = {.role = IMAGE_MEMBER,
                           .release = "0.5.0",
                           .version = "1",
                           .nts.count = 1},
        .policy.pcrs = {.listed = 1 << 4, .allowed[4].values = holder->boots},
        .manifest = {.epoch = 1, .members = holder->members, .member_policy = &holder->policy},
        .facts = {.root = &holder->root,
                  .manifest = &holder->manifest,
                  .images = &holder->image,
                  .image_count = 1,
                  .has_seed = true}};
    manifest_next(holder, 0x7, 0x1);
    for (; *kinds; kinds++) {
        entry_add(holder, *kinds, 1, holder->manifest.digest);
    }
}

static const char *const founder[] = {"locked", "verified", "closed", NULL};

static void strict_holder_begin(struct holder *holder)
{
    holder_begin(holder, founder);
    sign(holder, "strict", ALL);
}

static void assert_objection(struct strict_objection objection, const char *text, bool can_wait)
{
    assert_int_equal(objection.refusal.code, REFUSAL_NOT_STRICT);
    assert_non_null(strstr(objection.refusal.detail, text));
    assert_int_equal(objection.can_wait, can_wait);
}

#define assert_agreed(objection) assert_int_equal((objection).refusal.code, REFUSAL_NONE)

TEST(neither_strict_mode_nor_its_lapse_is_signed_for_an_unfit_manifest)
{
    static struct holder holder;
    struct image_identity *image = &holder.image.identity;

    for (enum strict_mode mode = STRICT_ON; mode <= STRICT_LAPSED; mode++) {
        strict_holder_begin(&holder);
        manifest_next(&holder, 0x7, 0x1);
        assert_agreed(ask(&holder, mode, 0));
        image->allows_uncleared_memory = true;
        assert_objection(ask(&holder, mode, 0), "member image 1 does not check that a reset",
                         false);
        image->allows_early_dma = true;
        assert_objection(ask(&holder, mode, 0), "early DMA", false);
        image->nts.count = 0;
        assert_objection(ask(&holder, mode, 0), "NTS", false);
        *image->release = '\0';
        assert_objection(ask(&holder, mode, 0), "before 0.5", false);
        holder.facts.has_ordinary_nodes = true;
        assert_objection(ask(&holder, mode, 0), "ordinary nodes", false);
        holder.facts.image_count = 0;
        assert_objection(ask(&holder, mode, 0), "not closed", false);
        holder.root.key_count = 4;
        assert_objection(ask(&holder, mode, 0), "majority", false);
    }
}

TEST(strict_mode_begins_only_with_a_key_that_knows_the_tpms)
{
    static struct holder holder;

    holder_begin(&holder, (const char *const[]){"closed", "verified", NULL});
    holder.facts.adopted = STRICT_ON;
    assert_objection(ask(&holder, STRICT_ON, ALL), "release 0.3", false);
    holder_begin(&holder, (const char *const[]){NULL});
    assert_objection(ask(&holder, STRICT_ON, ALL), "not verified", false);
    holder.facts.is_founding = true;
    assert_agreed(ask(&holder, STRICT_ON, ALL));
    holder.facts.is_founding = false;
    holder.facts.adopted = STRICT_ON;
    assert_agreed(ask(&holder, STRICT_ON, 0));
}

TEST(an_epoch_of_release_0_4_becomes_strict_once_every_member_has_confirmed)
{
    static struct holder holder;

    holder_begin(&holder, founder);
    assert_objection(ask(&holder, STRICT_ON, 0), "tc1 has not confirmed", false);
    sign(&holder, NULL, 0x3);
    assert_objection(ask(&holder, STRICT_ON, 0), "tc3 has not confirmed", false);
    assert_agreed(ask(&holder, STRICT_ON, 0x4));
}

TEST(a_withdrawal_may_wait_for_its_confirmations_until_the_renewal)
{
    static struct holder holder;

    strict_holder_begin(&holder);
    manifest_next(&holder, 0x7, 0x3);
    assert_agreed(ask(&holder, STRICT_ON, 0));
    sign(&holder, "strict", 0);
    manifest_next(&holder, 0x7, 0x2);
    assert_objection(ask(&holder, STRICT_ON, 0), "tc1 has not confirmed", true);
    sign(&holder, "strict", 0);
    assert_objection(ask(&holder, STRICT_ON, 0x5), "tc2 has not confirmed", true);
    assert_agreed(ask(&holder, STRICT_ON, ALL));
}

TEST(listing_another_pcr_is_a_withdrawal)
{
    static struct holder holder;

    strict_holder_begin(&holder);
    holder.policy.pcrs.listed |= 1 << 7;
    assert_objection(ask(&holder, STRICT_ON, 0), "has not confirmed", true);
}

TEST(a_confirmation_of_an_older_manifest_does_not_count)
{
    static struct holder holder;

    strict_holder_begin(&holder);
    manifest_next(&holder, 0x7, 0x2);
    sign(&holder, "strict", 0);
    entry_add(&holder, "manifest", 9, holder.manifest.digest);
    assert_objection(ask(&holder, STRICT_ON, ALL), "has not confirmed", true);
}

TEST(a_member_may_leave_but_the_next_withdrawal_needs_a_lapse_or_a_rotation)
{
    static struct holder holder;

    strict_holder_begin(&holder);
    manifest_next(&holder, 0xb, 0x3);
    assert_agreed(ask(&holder, STRICT_ON, 0));
    sign(&holder, "strict", 0);
    manifest_next(&holder, 0xb, 0x2);
    assert_objection(ask(&holder, STRICT_ON, ALL), "has left the manifest", false);
    assert_agreed(ask(&holder, STRICT_LAPSED, 0));
    sign(&holder, "lapsed", 0);
    assert_int_equal(strict_mode_default(&holder.facts), STRICT_LAPSED);
    holder.facts.adopted = STRICT_ON;
    assert_objection(ask(&holder, STRICT_ON, ALL), "has lapsed", false);

    holder.manifest.epoch = 2;
    holder.facts.adopted = STRICT_OFF;
    holder.facts.is_founding = true;
    assert_int_equal(strict_mode_default(&holder.facts), STRICT_ON);
    assert_agreed(ask(&holder, STRICT_ON, ALL));
}

TEST(a_member_that_has_left_bars_a_succession_until_a_lapse)
{
    static struct holder holder;

    strict_holder_begin(&holder);
    assert_false(seed_copies_bar_succession(holder.facts.ledger, &holder.manifest));
    manifest_next(&holder, 0xb, 0x1);
    sign(&holder, "strict", 0);
    assert_true(seed_copies_bar_succession(holder.facts.ledger, &holder.manifest));
    manifest_next(&holder, 0xb, 0x1);
    sign(&holder, "lapsed", 0);
    assert_false(seed_copies_bar_succession(holder.facts.ledger, &holder.manifest));
}

TEST(a_lapse_needs_a_new_manifest)
{
    static struct holder holder;

    strict_holder_begin(&holder);
    assert_objection(ask(&holder, STRICT_LAPSED, 0), "signed this manifest as strict", false);
    manifest_next(&holder, 0x7, 0x1);
    assert_agreed(ask(&holder, STRICT_LAPSED, 0));
}

TEST(an_older_pin_may_wait_only_in_a_strict_epoch_and_never_returns)
{
    static struct holder holder;

    holder_begin(&holder, founder);
    holder.root.succession = 1;
    assert_objection(ask(&holder, STRICT_ON, ALL), "does not pin succession 1", false);
    sign(&holder, "strict", ALL);
    assert_objection(ask(&holder, STRICT_ON, ALL), "does not pin succession 1", true);
    entry_add(&holder, "pinned", 1, holder.root.id);
    assert_objection(ask(&holder, STRICT_ON, ALL), "does not pin succession 1", false);
    holder.image.identity.succession_pin.number = 1;
    assert_agreed(ask(&holder, STRICT_ON, ALL));
}

/* Returns a set of four, in which each number is three times out of four. */
static unsigned draw(uint32_t *dice)
{
    *dice = *dice * 1664525 + 1013904223;
    return (*dice >> 24 | *dice >> 28) & ALL;
}

/* In this model, a listed member keeps a copy for every manifest until it confirms a later one. */
TEST(no_renewal_is_agreed_while_a_withdrawn_boot_opens_a_copy_of_the_seed)
{
    static struct holder holder;
    unsigned agreed_count = 0;

    for (uint32_t seed = 0; seed < 300; seed++) {
        unsigned opens[MEMBER_COUNT] = {0x1, 0x1, 0x1, 0};
        uint32_t dice = seed;

        strict_holder_begin(&holder);
        for (int step = 0; step < 8; step++) {
            const unsigned members = draw(&dice) | 0x3, boots = draw(&dice) | 0x8;
            const unsigned confirmed = draw(&dice);
            unsigned withdrawn = 0;

            manifest_next(&holder, members, boots);
            sign(&holder, "strict", 0);
            for (unsigned i = 0; i < MEMBER_COUNT; i++) {
                if (members >> i & 1) {
                    opens[i] = confirmed >> i & 1 ? boots : opens[i] | boots;
                }
                withdrawn |= opens[i] & ~boots;
            }
            if (ask(&holder, STRICT_ON, confirmed).refusal.code == REFUSAL_NONE) {
                assert_int_equal(withdrawn, 0);
                agreed_count++;
            }
            sign(&holder, "strict", confirmed);
        }
    }
    assert_true(agreed_count > 300);
}

/*
 * Random hosts under random reference sets that change: a host that shows its log piece by piece is
 * judged as one that shows all of it at once, and both as the rules for several sets say
 * (docs/reference/appraisal.md). A failing seed is printed; run it alone with
 * `test_renewal_property SEED`.
 */
#include "lib/attest/appraisal.h"

#include "tests/support/base/test.h"
#include "tests/support/tpm/soft_tpm.h"
#include "tests/unit/lib/attest/log_writer.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    SEED_COUNT = 400,
    STEP_COUNT = 12,
    SET_COUNT = 4,
    FILE_COUNT = 4,
    VIOLATION = FILE_COUNT, /* where a file may stand */
    ENTRY_COUNT_MAX = 64,   /* of a log */
    PCR_BOOT = 15,          /* stands for all that a boot leaves */
};

struct run {
    uint64_t random;
    struct soft_key key;
    struct tpm_public ak;
    struct reference_set *sets[SET_COUNT];
    struct bytes files[SET_COUNT];
    uint32_t known[SET_COUNT]; /* files that the set allows: bits */
    bool boots[SET_COUNT][2];  /* that it accepts */

    unsigned boot; /* of the host */
    uint64_t clock_ms;
    struct writer log;
    size_t entry_count, entries[ENTRY_COUNT_MAX]; /* where they begin */
    uint32_t shown;                               /* what it measured: bits */
    struct reference_list enforced;
};

static uint32_t draw(struct run *run, uint32_t bound)
{
    run->random ^= run->random << 13;
    run->random ^= run->random >> 7;
    run->random ^= run->random << 17;
    return (uint32_t)((run->random >> 16) % bound);
}

static struct digest digest_of(unsigned number)
{
    return (struct digest){{(uint8_t)(number + 1)}};
}

static void set_make(struct run *run, size_t index)
{
    OWN(file_set_builder) struct file_set_builder builder = {0};
    struct reference_set *set = calloc(1, sizeof *set);

    assert_non_null(set);
    run->sets[index] = set;
    set->digest = digest_of((unsigned)index);
    assert_ok(pcr_policy_list(&set->pcrs, PCR_BOOT));
    for (unsigned boot = 0; boot < 2; boot++) {
        struct digest value = digest_of(boot);

        run->boots[index][boot] = draw(run, 2);
        if (run->boots[index][boot]) {
            assert_ok(pcr_policy_allow(&set->pcrs, PCR_BOOT, &value));
        }
    }
    set->has_files = draw(run, 3) > 0;
    run->known[index] = draw(run, 3) ? draw(run, 1u << (VIOLATION + 1)) : (2u << VIOLATION) - 1;
    for (unsigned file = 0; file < FILE_COUNT; file++) {
        struct digest digest = digest_of(file);

        if (run->known[index] >> file & 1) {
            assert_ok(file_set_builder_add(&builder, view_string("/f"), &digest));
        }
    }
    assert_ok(file_set_builder_take(&builder, &run->files[index]));
    assert_ok(file_set_open(bytes_view(&run->files[index]), &set->files.files));
    if (run->known[index] >> VIOLATION & 1) {
        assert_ok(ima_policy_except(&set->files, IMA_EXCEPTION_VIOLATION, view_string("/f")));
    }
}

/* What the manifest enforces from now on: one set at least, in any order. */
static void sets_choose(struct run *run)
{
    run->enforced.count = 0;
    for (uint32_t at = draw(run, SET_COUNT), left = 1 + draw(run, SET_COUNT); left > 0; left--) {
        run->enforced.sets[run->enforced.count++] = run->sets[at];
        at = (at + 1) % SET_COUNT;
    }
}

static void host_measures(struct run *run, unsigned what)
{
    static const struct pcr_bank nothing_measured;
    struct digest digest = what == VIOLATION ? (struct digest){{0}} : digest_of(what);

    run->entries[run->entry_count++] = run->log.size;
    if (run->entry_count == 1) {
        digest = ima_boot_aggregate(&nothing_measured);
        ima_write(&run->log, PCR_IMA, &digest, "boot_aggregate", NULL, false);
    } else {
        ima_write(&run->log, PCR_IMA, &digest, "/f", NULL, what == VIOLATION);
        run->shown |= 1u << what;
    }
}

/* The entries after those that are known, under a quote of now. */
static enum status appraise(const struct run *run, const struct boot_state *previous, bool is_whole,
                            struct boot_state *ret_boot)
{
    const struct pcr_policy policy = {0};
    const struct references references = {.enforced = run->enforced};
    uint32_t mask = appraisal_demand(&policy, &references).pcr_mask;
    struct pcr_bank bank = {.mask = mask};
    size_t known = previous && !is_whole ? (size_t)previous->ima.count : 0;
    size_t from = known < run->entry_count ? run->entries[known] : run->log.size;
    OWN(bytes) struct bytes attest = {0}, signature = {0};
    OWN(writer) struct writer values = writer_new(PCR_COUNT * SHA256_SIZE);
    struct digest pcr_digest;
    struct soft_quote quote;
    struct appraisal appraisal;
    enum status status;

    bank.values[PCR_BOOT] = digest_of(run->boot);
    bank.values[PCR_IMA] = ima_value(written(&run->log));
    pcr_digest = pcr_bank_digest(&bank, mask);
    quote = soft_quote_new(view_string("nonce"), mask, &pcr_digest);
    quote.clock_ms = run->clock_ms;
    attest = soft_quote_bytes(&quote);
    signature = soft_sign(&run->key, bytes_view(&attest));
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        if (mask >> pcr & 1) {
            writer_view(&values, digest_view(&bank.values[pcr]));
        }
    }
    status = appraisal_run(
        &(struct evidence_view){
            .ak_public = soft_key_public(&run->key),
            .quote = bytes_view(&attest),
            .signature = bytes_view(&signature),
            .pcr_values = written(&values),
            .ima_log = {run->log.data + from, run->log.size - from},
        },
        &(struct appraisal_inputs){.policy = &policy,
                                   .references = references,
                                   .qualifying = view_string("nonce"),
                                   .ak_trust = AK_TRUST_BY_NAME,
                                   .expected_ak = &run->ak.name,
                                   .previous = previous,
                                   .is_whole = is_whole},
        &appraisal, NULL);
    if (status == STATUS_OK) {
        *ret_boot = appraisal.boot;
    }
    return status;
}

/* One set accepts the boot; it judges no files, or those that do know all that was measured. */
static bool is_good(const struct run *run)
{
    uint32_t known = 0;
    bool by_files = false, by_boot_alone = false;

    for (size_t i = 0; i < run->enforced.count; i++) {
        size_t index = run->enforced.sets[i]->digest.bytes[0] - 1u;
        bool accepts = run->boots[index][run->boot];

        if (run->sets[index]->has_files) {
            known |= run->known[index];
            by_files |= accepts;
        } else {
            by_boot_alone |= accepts;
        }
    }
    return by_boot_alone || (by_files && (run->shown & ~known) == 0);
}

/* From the registration until it is refused. Returns how many renewals were accepted. */
static unsigned host_live(struct run *run)
{
    struct boot_state boot, whole;
    unsigned renewals = 0;

    for (unsigned step = 0; step < STEP_COUNT; step++) {
        bool good;
        enum status status;

        for (uint32_t more = draw(run, 3); more > 0; more--) {
            host_measures(run, draw(run, 4) ? draw(run, 2) : draw(run, VIOLATION + 1));
        }
        if (draw(run, 4) == 0) {
            sets_choose(run);
        }
        run->clock_ms++;
        good = is_good(run);
        assert_status(appraise(run, NULL, true, &whole), good ? STATUS_OK : STATUS_REFUSED);
        status = appraise(run, step ? &boot : NULL, false, &boot);
        if (status == STATUS_CONFLICT) {
            status = appraise(run, &boot, true, &boot);
        }
        assert_status(status, good ? STATUS_OK : STATUS_REFUSED);
        if (!good) {
            break;
        }
        renewals += step > 0;
    }
    return renewals;
}

static uint64_t seed_of_now;

static int say_seed(void **state)
{
    (void)state;
    (void)printf("# the last seed was %llu\n", (unsigned long long)seed_of_now);
    return 0;
}

TESTS_HAVE(.after_each = say_seed);

static unsigned seed_run(uint64_t seed)
{
    struct run run = {.random = seed * 0x9e3779b97f4a7c15u + 1,
                      .key = soft_ak_new(SOFT_P256),
                      .log = writer_new(LOG_SIZE_MAX),
                      .clock_ms = 1};
    unsigned renewals;

    seed_of_now = seed;
    assert_ok(tpm_public_parse(soft_key_public(&run.key), &run.ak));
    for (size_t i = 0; i < SET_COUNT; i++) {
        set_make(&run, i);
    }
    run.boot = draw(&run, 2);
    sets_choose(&run);
    host_measures(&run, 0);
    renewals = host_live(&run);
    for (size_t i = 0; i < SET_COUNT; i++) {
        reference_set_free(run.sets[i]);
        bytes_free(&run.files[i]);
    }
    writer_free(&run.log);
    soft_key_free(&run.key);
    return renewals;
}

TEST(pieces_are_judged_like_the_whole)
{
    unsigned renewals = 0;

    if (test_program.only_seed) {
        (void)seed_run(test_program.only_seed);
        return;
    }
    for (uint64_t seed = 1; seed <= SEED_COUNT; seed++) {
        renewals += seed_run(seed);
    }
    /* They did live. */
    assert_true(renewals > SEED_COUNT);
}

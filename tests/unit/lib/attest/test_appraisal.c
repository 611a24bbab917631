#include "lib/attest/appraisal.h"

#include "tests/unit/lib/attest/evidence_files.h"
#include "tests/unit/lib/attest/log_writer.h"

#include "tests/support/tpm/soft_tpm.h"

/* One boot, a policy, and what the verifier expects; a test changes one thing and appraises. */
struct bench {
    struct evidence_files files;
    struct evidence_view evidence;
    struct pcr_policy policy;
    struct view cas[2];
    struct appraisal_inputs inputs;
};

static struct bench *bench_new(const char *folder, const char *policy_folder, uint32_t mask)
{
    struct bench *bench = calloc(1, sizeof *bench);
    OWN(evidence_files) struct evidence_files policy_files = evidence_load(policy_folder);

    bench->files = evidence_load(folder);
    bench->evidence = evidence_view_of(&bench->files);
    bench->policy = evidence_policy(&policy_files, mask);
    bench->cas[0] = bytes_view(&bench->files.cas[0]);
    bench->cas[1] = bytes_view(&bench->files.cas[1]);
    bench->inputs = (struct appraisal_inputs){
        .policy = &bench->policy,
        .qualifying = bytes_view(&bench->files.qualifying),
        .ak_trust = AK_TRUST_BY_EK,
        .cas = bench->cas,
        .ca_count = 2,
        .now_s = EVIDENCE_NOW_S,
    };
    return bench;
}

static void bench_free(struct bench *bench)
{
    evidence_files_free(&bench->files);
    pcr_policy_free(&bench->policy);
    free(bench);
}
DEFINE_OWN_POINTER(bench, bench_free)

static enum status bench_run(const struct bench *bench, struct appraisal *ret_appraisal,
                             struct refusal *refusal)
{
    return appraisal_run(&bench->evidence, &bench->inputs, ret_appraisal, refusal);
}

#define assert_bench_refused(bench, expected)                                                      \
    do {                                                                                           \
        struct appraisal appraisal_;                                                               \
        struct refusal refusal_ = {0};                                                             \
        assert_refused(bench_run((bench), &appraisal_, &refusal_), refusal_, (expected));          \
    } while (0)

static void assert_accepted(const struct bench *bench)
{
    struct appraisal appraisal;
    struct refusal refusal = {0};
    enum status status = bench_run(bench, &appraisal, &refusal);

    if (status != STATUS_OK) {
        fail_msg("%s: %s", refusal_name(refusal.code), refusal.detail);
    }
}

TEST(certificate_of_another_ca_is_refused)
{
    OWN(bench) struct bench *bench = bench_new("good", "good", EVIDENCE_MASK);

    bench->inputs.ca_count = 1; /* the root without the issuer */
    assert_bench_refused(bench, REFUSAL_EK_CHAIN);
    bench->inputs.ca_count = 0;
    assert_bench_refused(bench, REFUSAL_EK_CHAIN);
}

TEST(another_tpm_than_the_manifest_names_is_refused)
{
    OWN(bench) struct bench *bench = bench_new("other-node", "good", EVIDENCE_MASK);
    OWN(evidence_files) struct evidence_files good = evidence_load("good");
    struct tpm_public ek, ak;

    assert_ok(tpm_public_parse(bytes_view(&good.ek_public), &ek));
    assert_ok(tpm_public_parse(bytes_view(&good.ak_public), &ak));
    bench->inputs.expected_ek = &ek.name;
    assert_bench_refused(bench, REFUSAL_EK_NOT_IN_MANIFEST);
    bench->inputs.expected_ek = NULL;
    bench->inputs.expected_ak = &ak.name;
    assert_bench_refused(bench, REFUSAL_AK_NAME);
}

/* The EK of one TPM with the certificate of another. */
TEST(endorsement_key_of_another_certificate_is_refused)
{
    OWN(bench) struct bench *bench = bench_new("good", "good", EVIDENCE_MASK);
    OWN(evidence_files) struct evidence_files other = evidence_load("other-node");

    bench->evidence.ek_public = bytes_view(&other.ek_public);
    assert_bench_refused(bench, REFUSAL_EK_MISMATCH);
}

TEST(endorsement_key_is_not_read_where_the_name_decides)
{
    OWN(bench) struct bench *bench = bench_new("good", "good", EVIDENCE_MASK);
    struct tpm_public ak;

    assert_ok(tpm_public_parse(bench->evidence.ak_public, &ak));
    bench->evidence.ek_certificate = bench->evidence.ek_public = (struct view){0};
    assert_bench_refused(bench, REFUSAL_EK_MISMATCH);
    bench->inputs.ak_trust = AK_TRUST_BY_NAME;
    bench->inputs.expected_ak = &ak.name;
    assert_accepted(bench);
    ak.name.bytes[2] ^= 1;
    assert_bench_refused(bench, REFUSAL_AK_NAME);
}

TEST(key_that_was_kept_serves_for_the_public_area)
{
    OWN(bench) struct bench *bench = bench_new("good", "good", EVIDENCE_MASK);
    OWN(bench) struct bench *other = bench_new("other-node", "good", EVIDENCE_MASK);
    OWN(attestation_key) struct attestation_key *key = NULL;
    struct tpm_public ak;

    assert_ok(tpm_public_parse(bench->evidence.ak_public, &ak));
    assert_ok(attestation_key_new(&ak, &key, NULL));
    bench->evidence.ak_public = (struct view){0};
    bench->inputs.ak_trust = other->inputs.ak_trust = AK_TRUST_BY_NAME;
    bench->inputs.expected_ak = other->inputs.expected_ak = &ak.name;
    bench->inputs.ak = other->inputs.ak = key;
    assert_accepted(bench);
    assert_bench_refused(other, REFUSAL_QUOTE_SIGNATURE);
}

TEST(attestation_key_that_may_sign_anything_is_refused)
{
    OWN(bench) struct bench *bench = bench_new("good", "good", EVIDENCE_MASK);

    bench->files.ak_public.data[5] &= (uint8_t)~0x01; /* restricted */
    assert_bench_refused(bench, REFUSAL_AK_ATTRIBUTES);
    bench->evidence.ak_public = (struct view){0};
    assert_bench_refused(bench, REFUSAL_AK_ATTRIBUTES);
}

TEST(quote_of_another_boot_or_for_another_nonce_is_refused)
{
    OWN(bench) struct bench *bench = bench_new("good", "good", EVIDENCE_MASK);
    OWN(evidence_files) struct evidence_files again = evidence_load("good-reboot");

    bench->evidence.quote = bytes_view(&again.quote);
    assert_bench_refused(bench, REFUSAL_QUOTE_SIGNATURE);
    bench->evidence.signature = bytes_view(&again.signature);
    assert_bench_refused(bench, REFUSAL_QUOTE_BINDING);
}

TEST(quote_over_other_pcrs_than_the_policy_lists_is_refused)
{
    OWN(bench) struct bench *bench = bench_new("good", "good", EVIDENCE_MASK);

    assert_ok(pcr_policy_list(&bench->policy, 11));
    assert_bench_refused(bench, REFUSAL_QUOTE_SELECTION);
}

TEST(policy_that_lists_nothing_is_refused)
{
    OWN(bench) struct bench *bench = bench_new("good", "good", EVIDENCE_MASK);
    struct reference_set nothing = {.name = "nothing"};

    pcr_policy_free(&bench->policy);
    assert_bench_refused(bench, REFUSAL_POLICY_MISSING);
    bench->policy.needs_ima_log = true;
    assert_bench_refused(bench, REFUSAL_POLICY_MISSING);
    bench->policy.needs_ima_log = false;
    bench->inputs.references.enforced = (struct reference_list){1, {&nothing}};
    assert_bench_refused(bench, REFUSAL_POLICY_MISSING);
}

TEST(values_that_do_not_hash_to_the_quote_are_refused)
{
    OWN(bench) struct bench *bench = bench_new("cmdline", "good", EVIDENCE_MASK);
    OWN(evidence_files) struct evidence_files good = evidence_load("good");
    struct pcr_bank bank;

    /* The values that the policy wants to see, under the quote of what really is; without logs,
     * which would tell. */
    assert_ok(pcr_bank_of_view(bytes_view(&good.pcr_values), EVIDENCE_MASK, &bank));
    assert_ok(pcr_policy_allow(&bench->policy, PCR_IMA, &bank.values[PCR_IMA]));
    bench->policy.needs_event_log = bench->policy.needs_ima_log = false;
    bench->evidence.pcr_values = bytes_view(&good.pcr_values);
    assert_bench_refused(bench, REFUSAL_QUOTE_DIGEST);
    bench->evidence.pcr_values = (struct view){0};
    assert_bench_refused(bench, REFUSAL_QUOTE_DIGEST);
}

TEST(logs_of_another_boot_are_refused)
{
    OWN(bench) struct bench *bench = bench_new("cmdline", "cmdline", EVIDENCE_MASK);
    OWN(evidence_files) struct evidence_files good = evidence_load("good");

    assert_accepted(bench);
    bench->evidence.event_log = bytes_view(&good.event_log);
    assert_bench_refused(bench, REFUSAL_QUOTE_DIGEST);
    bench->evidence.event_log = (struct view){0};
    assert_bench_refused(bench, REFUSAL_EVENT_LOG);
    bench->evidence.event_log = bytes_view(&bench->files.event_log);
    bench->evidence.ima_log = bytes_view(&good.ima_log);
    assert_bench_refused(bench, REFUSAL_IMA_LOG);
    bench->evidence.ima_log = (struct view){0};
    assert_bench_refused(bench, REFUSAL_IMA_LOG);
}

/* What the policy does not ask for is not even parsed. */
TEST(log_that_is_not_needed_is_not_read)
{
    OWN(bench) struct bench *bench = bench_new("good", "good", EVIDENCE_MASK);
    struct pcr_bank bank;

    assert_ok(pcr_bank_of_view(bench->evidence.pcr_values, EVIDENCE_MASK, &bank));
    bench->policy.needs_event_log = bench->policy.needs_ima_log = false;
    bench->evidence.event_log = bench->evidence.ima_log = view_string("nonsense");
    assert_ok(pcr_policy_allow(&bench->policy, PCR_IMA, &bank.values[PCR_IMA]));
    assert_accepted(bench);
}

TEST(changed_boot_is_refused_under_the_policy_of_the_good_one)
{
    OWN(bench) struct bench *cmdline = bench_new("cmdline", "good", EVIDENCE_MASK);
    OWN(bench) struct bench *secureboot = bench_new("secureboot", "good", EVIDENCE_MASK);
    struct appraisal appraisal;
    struct refusal refusal;

    assert_bench_refused(cmdline, REFUSAL_PCR_NOT_ALLOWED);
    assert_refused(bench_run(cmdline, &appraisal, &refusal), refusal, REFUSAL_PCR_NOT_ALLOWED);
    assert_non_null(strstr(refusal.detail, "PCR 9"));
    assert_bench_refused(secureboot, REFUSAL_PCR_NOT_ALLOWED);
}

/* A changed program shows in PCR 10, where the policy pins it. */
TEST(changed_program_is_refused_where_pcr_10_is_pinned)
{
    OWN(bench) struct bench *bench = bench_new("tampered", "good", EVIDENCE_MASK);
    OWN(evidence_files) struct evidence_files good = evidence_load("good");
    struct pcr_bank bank;

    assert_ok(pcr_bank_of_view(bytes_view(&good.pcr_values), EVIDENCE_MASK, &bank));
    assert_ok(pcr_policy_allow(&bench->policy, PCR_IMA, &bank.values[PCR_IMA]));
    assert_bench_refused(bench, REFUSAL_PCR_NOT_ALLOWED);
}

TEST(violations_are_refused)
{
    OWN(bench) struct bench *bench = bench_new("violation", "violation", EVIDENCE_MASK);

    assert_bench_refused(bench, REFUSAL_IMA_VIOLATION);
}

/* A quote of a TPM in software, for what the captures do not have. */
struct soft_bench {
    struct bench *bench;
    struct soft_key key;
    struct bytes quote, signature, pcr_values;
    struct tpm_public ak;
    struct boot_state previous;
};

static void soft_bench_free(struct soft_bench *soft)
{
    bench_free(soft->bench);
    soft_key_free(&soft->key);
    bytes_free(&soft->quote);
    bytes_free(&soft->signature);
    bytes_free(&soft->pcr_values);
}
DEFINE_OWN_VALUE(soft_bench, soft_bench_free)

/* Takes the logs of the boot for a quote over `mask`, with the values of `bank`. */
static void soft_quote_take(struct soft_bench *soft, const struct pcr_bank *bank, uint32_t mask,
                            const struct soft_quote *wanted)
{
    struct digest digest = pcr_bank_digest(bank, mask);
    struct soft_quote quote = *wanted;
    OWN(writer) struct writer values = writer_new(PCR_COUNT * SHA256_SIZE);

    bytes_free(&soft->quote);
    bytes_free(&soft->signature);
    bytes_free(&soft->pcr_values);
    quote.pcr_digest = digest_view(&digest);
    quote.selections[0].pcr_mask = mask;
    soft->quote = soft_quote_bytes(&quote);
    soft->signature = soft_sign(&soft->key, bytes_view(&soft->quote));
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        if (mask >> pcr & 1) {
            writer_view(&values, digest_view(&bank->values[pcr]));
        }
    }
    assert_ok(writer_take(&values, &soft->pcr_values));
    soft->bench->evidence.quote = bytes_view(&soft->quote);
    soft->bench->evidence.signature = bytes_view(&soft->signature);
    soft->bench->evidence.pcr_values = bytes_view(&soft->pcr_values);
}

static struct soft_quote soft_quote_of(const struct soft_bench *soft)
{
    static const struct digest none;

    return soft_quote_new(soft->bench->inputs.qualifying, EVIDENCE_MASK, &none);
}

static struct soft_bench soft_bench_new(void)
{
    struct soft_bench soft = {.bench = bench_new("good", "good", EVIDENCE_MASK),
                              .key = soft_ak_new(SOFT_P256)};

    assert_ok(tpm_public_parse(soft_key_public(&soft.key), &soft.ak));
    soft.bench->inputs.ak_trust = AK_TRUST_BY_NAME;
    return soft;
}

/* The pointers into `soft` itself, once it lies where it stays; and its values of the good boot. */
static struct pcr_bank soft_bench_begin(struct soft_bench *soft)
{
    struct pcr_bank bank;
    struct soft_quote quote = soft_quote_of(soft);

    soft->bench->inputs.expected_ak = &soft->ak.name;
    soft->bench->evidence.ak_public = soft_key_public(&soft->key);
    assert_ok(pcr_bank_of_view(bytes_view(&soft->bench->files.pcr_values), EVIDENCE_MASK, &bank));
    soft_quote_take(soft, &bank, EVIDENCE_MASK, &quote);
    return bank;
}

TEST(renewal_after_a_reset_or_with_a_clock_that_stands_is_refused)
{
    OWN(soft_bench) struct soft_bench soft = soft_bench_new();
    struct pcr_bank bank = soft_bench_begin(&soft);
    struct soft_quote later = soft_quote_of(&soft), quote;
    struct appraisal appraisal;

    assert_ok(bench_run(soft.bench, &appraisal, NULL));
    assert_int_equal(appraisal.boot.ima.count, 21);
    soft.previous = appraisal.boot;
    soft.bench->inputs.previous = &soft.previous;
    soft.bench->evidence.ima_log = (struct view){0}; /* nothing new */
    assert_bench_refused(soft.bench, REFUSAL_CLOCK);
    later.clock_ms++;
    soft_quote_take(&soft, &bank, EVIDENCE_MASK, &later);
    assert_accepted(soft.bench);
    /* Count and aggregate are all that a coordinator keeps of the log. */
    soft.previous.ima = (struct ima_state){.count = soft.previous.ima.count,
                                           .aggregate = soft.previous.ima.aggregate};
    assert_accepted(soft.bench);
    /* It brings no event log: what that explained is settled, as long as it is what it was. */
    soft.bench->evidence.event_log = (struct view){0};
    assert_accepted(soft.bench);
    quote = later;
    quote.reset_count++;
    soft_quote_take(&soft, &bank, EVIDENCE_MASK, &quote);
    assert_bench_refused(soft.bench, REFUSAL_RESET);
    quote = later;
    quote.restart_count++;
    soft_quote_take(&soft, &bank, EVIDENCE_MASK, &quote);
    assert_bench_refused(soft.bench, REFUSAL_RESET);
    quote = later;
    quote.reset_count--; /* TPM2_Clear sets it back */
    soft_quote_take(&soft, &bank, EVIDENCE_MASK, &quote);
    assert_bench_refused(soft.bench, REFUSAL_RESET);
    quote = later;
    quote.firmware++;
    soft_quote_take(&soft, &bank, EVIDENCE_MASK, &quote);
    assert_bench_refused(soft.bench, REFUSAL_RESET);
}

/* What an earlier appraisal found does not hold for a boot that went on changing, nor under other
 * reference sets: all has to be shown again. */
TEST(renewal_that_rests_on_what_has_moved_needs_whole_evidence)
{
    OWN(soft_bench) struct soft_bench soft = soft_bench_new();
    struct pcr_bank bank = soft_bench_begin(&soft);
    struct soft_quote later = soft_quote_of(&soft);
    struct reference_set set = {.name = "anything"};
    struct view event_log = soft.bench->evidence.event_log, ima_log = soft.bench->evidence.ima_log;
    struct boot_state without_4;
    struct appraisal appraisal;

    assert_ok(bench_run(soft.bench, &appraisal, NULL));
    soft.previous = appraisal.boot;
    soft.bench->inputs.previous = &soft.previous;
    soft.bench->evidence.ima_log = soft.bench->evidence.event_log = (struct view){0};
    later.clock_ms++;
    soft_quote_take(&soft, &bank, EVIDENCE_MASK, &later);
    assert_accepted(soft.bench);

    soft.bench->inputs.references.enforced = (struct reference_list){1, {&set}};
    assert_status(bench_run(soft.bench, &appraisal, NULL), STATUS_CONFLICT);
    soft.bench->inputs.references.enforced = (struct reference_list){0};

    /* The policy asks for a PCR that was not looked at then. */
    without_4 = soft.previous;
    without_4.boot_pcr_mask &= ~(1u << 4);
    without_4.boot_pcrs = pcr_bank_digest(&bank, without_4.boot_pcr_mask);
    soft.bench->inputs.previous = &without_4;
    assert_status(bench_run(soft.bench, &appraisal, NULL), STATUS_CONFLICT);
    soft.bench->inputs.previous = &soft.previous;

    bank.values[4].bytes[0] ^= 1;
    assert_ok(pcr_policy_allow(&soft.bench->policy, 4, &bank.values[4]));
    soft_quote_take(&soft, &bank, EVIDENCE_MASK, &later);
    assert_status(bench_run(soft.bench, &appraisal, NULL), STATUS_CONFLICT);

    /* Shown whole, the log does not explain the other value. */
    soft.bench->inputs.is_whole = true;
    soft.bench->evidence.event_log = event_log;
    soft.bench->evidence.ima_log = ima_log;
    assert_bench_refused(soft.bench, REFUSAL_QUOTE_DIGEST);
}

/* For a while, and for no other boot than the one that was judged. */
TEST(older_verdict_stands_while_the_boot_is_what_it_was)
{
    OWN(soft_bench) struct soft_bench soft = soft_bench_new();
    struct pcr_bank bank = soft_bench_begin(&soft);
    struct soft_quote later = soft_quote_of(&soft);
    struct reference_set set = {.name = "newer"};
    struct appraisal appraisal;

    assert_ok(bench_run(soft.bench, &appraisal, NULL));
    soft.previous = appraisal.boot;
    soft.bench->inputs.previous = &soft.previous;
    soft.bench->inputs.references.enforced = (struct reference_list){1, {&set}};
    soft.bench->inputs.keeps_verdict = true;
    soft.bench->evidence.ima_log = soft.bench->evidence.event_log = (struct view){0};
    later.clock_ms++;
    soft_quote_take(&soft, &bank, EVIDENCE_MASK, &later);
    assert_ok(bench_run(soft.bench, &appraisal, NULL));
    /* It is not taken for a verdict by the new set. */
    assert_true(digest_equal(&appraisal.boot.references, &soft.previous.references));
    assert_int_equal(appraisal.boot.boot_pcr_mask, soft.previous.boot_pcr_mask);

    /* The policy does not ask for one of them any more: it has to be shown all the same. */
    soft.previous.boot_pcr_mask |= 1u << 15;
    assert_status(bench_run(soft.bench, &appraisal, NULL), STATUS_CONFLICT);
    soft.bench->inputs.more_pcrs = 1u << 15;
    assert_bench_refused(soft.bench, REFUSAL_QUOTE_SELECTION);
    soft.bench->inputs.more_pcrs = 0;
    soft.previous.boot_pcr_mask &= ~(1u << 15);

    bank.values[4].bytes[0] ^= 1;
    assert_ok(pcr_policy_allow(&soft.bench->policy, 4, &bank.values[4]));
    soft_quote_take(&soft, &bank, EVIDENCE_MASK, &later);
    assert_status(bench_run(soft.bench, &appraisal, NULL), STATUS_CONFLICT);
}

/* It does not say which of the sets of now would accept the boot: one that judges no files must not
 * speak for one that does, and whoever starts what that one does not know shows everything. */
TEST(file_that_an_older_verdict_does_not_cover_needs_whole_evidence)
{
    OWN(soft_bench) struct soft_bench soft = soft_bench_new();
    struct pcr_bank bank = soft_bench_begin(&soft);
    struct soft_quote later = soft_quote_of(&soft);
    struct reference_set boot = {.name = "boot", .digest = {{1}}};
    struct reference_set files = {.name = "files", .digest = {{2}}, .has_files = true};
    const struct reference_list lists[] = {{1, {&files}}, {2, {&boot, &files}}, {1, {&boot}}};
    OWN(writer) struct writer added = writer_new(LOG_SIZE_MAX);
    struct appraisal appraisal;
    struct reader reader;
    struct ima_entry entry;
    struct digest digest;

    assert_ok(bench_run(soft.bench, &appraisal, NULL));
    soft.previous = appraisal.boot;
    soft.bench->inputs.previous = &soft.previous;
    soft.bench->inputs.keeps_verdict = true;
    ima_write(&added, PCR_IMA, &files.digest, "/bin/x", NULL, false);
    reader = reader_of(written(&added));
    assert_ok(ima_entry_read(&reader, &entry));
    digest = ima_entry_digest(&entry);
    pcr_extend(&bank.values[PCR_IMA], &digest);
    soft.bench->evidence.ima_log = written(&added);
    soft.bench->evidence.event_log = (struct view){0};
    later.clock_ms++;
    soft_quote_take(&soft, &bank, EVIDENCE_MASK, &later);
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        bool judges_files = reference_list_of_files(&lists[i]).count > 0;

        soft.bench->inputs.references.enforced = lists[i];
        assert_status(bench_run(soft.bench, &appraisal, NULL),
                      judges_files ? STATUS_CONFLICT : STATUS_OK);
    }
    /* The sets are the ones by which it was judged, and the policy alone is another one. */
    soft.bench->inputs.references.enforced = lists[1];
    soft.previous.references = reference_list_digest(&lists[1], &files);
    assert_status(bench_run(soft.bench, &appraisal, NULL), STATUS_CONFLICT);
    soft.previous.references = reference_list_digest(&lists[1], &boot);
    assert_ok(bench_run(soft.bench, &appraisal, NULL));
}

/* The state takes no progress that is less than before, whatever the policy asks for now. */
TEST(policy_that_asks_for_no_files_any_more_keeps_what_is_known_of_them)
{
    OWN(soft_bench) struct soft_bench soft = soft_bench_new();
    struct pcr_bank bank = soft_bench_begin(&soft);
    struct soft_quote later = soft_quote_of(&soft);
    struct appraisal appraisal;

    assert_ok(bench_run(soft.bench, &appraisal, NULL));
    soft.previous = appraisal.boot;
    soft.bench->inputs.previous = &soft.previous;
    soft.bench->inputs.is_whole = true;
    soft.bench->policy.needs_ima_log = false;
    assert_ok(pcr_policy_allow(&soft.bench->policy, PCR_IMA, &bank.values[PCR_IMA]));
    later.clock_ms++;
    soft_quote_take(&soft, &bank, EVIDENCE_MASK, &later);
    assert_ok(bench_run(soft.bench, &appraisal, NULL));
    assert_int_equal(appraisal.boot.ima.count, 21);
    assert_true(digest_equal(&appraisal.boot.ima.aggregate, &soft.previous.ima.aggregate));
}

/* PCR 10 grows, and no digest of the boot covers it: a set that lists its value looks each time. */
TEST(renewal_with_another_pcr_10_than_a_set_lists_is_refused)
{
    OWN(soft_bench) struct soft_bench soft = soft_bench_new();
    struct pcr_bank bank = soft_bench_begin(&soft);
    struct soft_quote quote = soft_quote_of(&soft);
    struct reference_set set = {.name = "nothing more may run"};
    struct appraisal appraisal;

    pcr_policy_free(&soft.bench->policy);
    assert_ok(pcr_policy_allow(&set.pcrs, PCR_IMA, &bank.values[PCR_IMA]));
    soft.bench->inputs.references.enforced = (struct reference_list){1, {&set}};
    soft_quote_take(&soft, &bank, 1u << PCR_IMA, &quote);
    assert_ok(bench_run(soft.bench, &appraisal, NULL));
    soft.previous = appraisal.boot;
    soft.bench->inputs.previous = &soft.previous;
    quote.clock_ms++;
    soft_quote_take(&soft, &bank, 1u << PCR_IMA, &quote);
    assert_accepted(soft.bench);

    bank.values[PCR_IMA].bytes[0] ^= 1;
    soft_quote_take(&soft, &bank, 1u << PCR_IMA, &quote);
    assert_status(bench_run(soft.bench, &appraisal, NULL), STATUS_CONFLICT);
    soft.bench->inputs.is_whole = true;
    assert_bench_refused(soft.bench, REFUSAL_PCR_NOT_ALLOWED);
    pcr_policy_free(&set.pcrs);
}

/* One set knows a boot and lets run anything, the other knows files and takes any boot: a host that
 * neither would accept is not accepted by both together. */
TEST(host_that_each_of_two_sets_refuses_is_refused_by_both)
{
    OWN(soft_bench) struct soft_bench soft = soft_bench_new();
    struct pcr_bank bank = soft_bench_begin(&soft);
    struct soft_quote quote = soft_quote_of(&soft);
    struct reference_set boot = {.name = "boot", .digest = {{1}}};
    struct reference_set files = {.name = "files", .digest = {{2}}, .has_files = true};
    const struct reference_list lists[] = {
        {1, {&boot}}, {1, {&files}}, {2, {&boot, &files}}, {2, {&files, &boot}}};
    uint32_t mask = 1u << PCR_IMA | 1u << 15;

    pcr_policy_free(&soft.bench->policy);
    soft.bench->inputs.more_pcrs = mask;
    assert_ok(pcr_policy_allow(&boot.pcrs, 15, &bank.values[4]));
    soft_quote_take(&soft, &bank, mask, &quote);
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        soft.bench->inputs.references.enforced = lists[i];
        assert_bench_refused(soft.bench,
                             i == 0 ? REFUSAL_PCR_NOT_ALLOWED : REFUSAL_FILE_NOT_ALLOWED);
    }
    /* What one of them accepts by itself, both accept, and go on accepting. */
    bank.values[15] = bank.values[4];
    soft_quote_take(&soft, &bank, mask, &quote);
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        struct appraisal appraisal;

        soft.bench->inputs.references.enforced = lists[i];
        soft.bench->inputs.previous = NULL;
        if (lists[i].sets[0] == &files && lists[i].count == 1) {
            assert_bench_refused(soft.bench, REFUSAL_FILE_NOT_ALLOWED);
            continue;
        }
        assert_ok(bench_run(soft.bench, &appraisal, NULL));
        soft.previous = appraisal.boot;
        soft.previous.clock_ms--;
        soft.bench->inputs.previous = &soft.previous;
        assert_accepted(soft.bench);
    }
    pcr_policy_free(&boot.pcrs);
}

/* An IMA log says on which firmware PCRs it rests. */
TEST(boot_aggregate_of_other_firmware_is_refused)
{
    OWN(soft_bench) struct soft_bench soft = soft_bench_new();
    struct pcr_bank bank = soft_bench_begin(&soft);
    struct soft_quote quote = soft_quote_of(&soft);

    /* No event log is asked for, so that nothing else shows that PCR 8 was extended after boot. */
    soft.bench->policy.needs_event_log = false;
    assert_accepted(soft.bench);
    bank.values[8].bytes[0] ^= 1;
    assert_ok(pcr_policy_allow(&soft.bench->policy, 8, &bank.values[8]));
    soft_quote_take(&soft, &bank, EVIDENCE_MASK, &quote);
    assert_bench_refused(soft.bench, REFUSAL_IMA_LOG);
}

TEST(boot_aggregate_says_nothing_where_not_all_of_its_pcrs_are_quoted)
{
    OWN(soft_bench) struct soft_bench soft = soft_bench_new();
    struct pcr_bank bank = soft_bench_begin(&soft);
    struct soft_quote quote = soft_quote_of(&soft);

    pcr_policy_free(&soft.bench->policy);
    soft.bench->policy.needs_ima_log = true;
    assert_ok(pcr_policy_allow(&soft.bench->policy, 7, &bank.values[7]));
    soft_quote_take(&soft, &bank, 1u << 7 | 1u << PCR_IMA, &quote);
    assert_accepted(soft.bench);
}

/* Above PCR 9 only those whose events are judged have to be explained by the log. */
TEST(firmware_pcr_without_an_explanation_is_refused)
{
    OWN(soft_bench) struct soft_bench soft = soft_bench_new();
    struct pcr_bank bank = soft_bench_begin(&soft);
    struct soft_quote quote = soft_quote_of(&soft);
    struct reference_set set = {.name = "boot", .has_events = true, .events.covered = 1u << 5};
    uint32_t with_15 = EVIDENCE_MASK | 1u << 15;

    bank.values[15].bytes[0] = 1; /* extended by the host itself */
    assert_ok(pcr_policy_allow(&soft.bench->policy, 15, &bank.values[15]));
    soft_quote_take(&soft, &bank, with_15, &quote);
    assert_accepted(soft.bench);
    bank.values[6].bytes[0] ^= 1;
    assert_ok(pcr_policy_allow(&soft.bench->policy, 6, &bank.values[6]));
    soft_quote_take(&soft, &bank, with_15, &quote);
    assert_bench_refused(soft.bench, REFUSAL_QUOTE_DIGEST);
    /* A set that looks at the log takes the value alone only for the vendor's PCRs. */
    pcr_policy_free(&soft.bench->policy);
    bank.values[1].bytes[0] ^= 1;
    assert_ok(pcr_policy_allow(&set.pcrs, 1, &bank.values[1]));
    soft.bench->inputs.references.enforced = (struct reference_list){1, {&set}};
    soft_quote_take(&soft, &bank, 1u << 5 | 1u << 1, &quote);
    assert_bench_refused(soft.bench, REFUSAL_QUOTE_DIGEST);
    pcr_policy_free(&set.pcrs);
}

TEST(good_boots_are_accepted)
{
    OWN(bench) struct bench *good = bench_new("good", "good", EVIDENCE_MASK);
    OWN(bench) struct bench *again = bench_new("good-reboot", "good", EVIDENCE_MASK);
    OWN(bench) struct bench *other = bench_new("other-node", "good", EVIDENCE_MASK);
    OWN(bench) struct bench *uki = bench_new("uki-sb", "uki-sb", EVIDENCE_MASK_UKI);

    assert_accepted(good);
    assert_accepted(again);
    assert_accepted(other);
    assert_accepted(uki);
}

/* systemd extends PCR 11 while it starts the system, and no log of the firmware explains that. */
TEST(pcr_that_a_staged_set_alone_asks_for_refuses_nobody)
{
    enum { ENFORCED = 1 << 4, STAGED = 1 << 2 | 1 << 11 };
    OWN(soft_bench) struct soft_bench soft = soft_bench_new();
    OWN(evidence_files) struct evidence_files uki = evidence_load("uki-sb");
    struct reference_set set = {.name = "next", .has_events = true, .events.covered = STAGED};
    struct refusal objection = {0};
    struct references references = {.staged = {1, {&set}}, .staged_refusals = &objection};
    struct bench *bench = soft.bench;
    struct soft_quote quote;
    struct pcr_bank bank;

    (void)soft_bench_begin(&soft);
    quote = soft_quote_of(&soft);
    assert_ok(pcr_bank_of_view(bytes_view(&uki.pcr_values), EVIDENCE_MASK_UKI, &bank));
    pcr_policy_free(&bench->policy);
    bench->policy = (struct pcr_policy){.needs_event_log = true};
    assert_ok(pcr_policy_allow(&bench->policy, 4, &bank.values[4]));
    bench->inputs.references = references;
    bench->evidence.event_log = bytes_view(&uki.event_log);
    bank.values[2].bytes[0] ^= 1;
    bank.values[11].bytes[0] ^= 1;
    soft_quote_take(&soft, &bank, ENFORCED | STAGED, &quote);
    assert_accepted(bench);
    assert_int_equal(objection.code, REFUSAL_QUOTE_DIGEST);
    /* Where it is enforced, the log has to lead there. */
    bench->inputs.references = (struct references){.enforced = references.staged};
    assert_bench_refused(bench, REFUSAL_QUOTE_DIGEST);
}

/* Each set asks for itself what the log has to lead to: one that judges PCR 11 must not get a host
 * refused that the other one accepts. */
TEST(pcr_that_another_set_asks_for_refuses_nobody)
{
    OWN(soft_bench) struct soft_bench soft = soft_bench_new();
    struct pcr_bank bank = soft_bench_begin(&soft);
    struct reference_set old = {.name = "old", .digest = {{1}}};
    struct reference_set new = {
        .name = "new", .digest = {{2}}, .has_events = true, .events.covered = 1 << 11};
    struct soft_quote quote = soft_quote_of(&soft);
    uint32_t mask = 1u << 4 | 1u << 11;

    pcr_policy_free(&soft.bench->policy);
    soft.bench->policy = (struct pcr_policy){0};
    assert_ok(pcr_policy_allow(&old.pcrs, 4, &bank.values[4]));
    bank.values[11].bytes[0] = 1; /* extended by the running system */
    soft_quote_take(&soft, &bank, mask, &quote);
    soft.bench->inputs.references.enforced = (struct reference_list){2, {&old, &new}};
    assert_accepted(soft.bench);
    soft.bench->inputs.references.enforced = (struct reference_list){1, {&new}};
    soft.bench->inputs.more_pcrs = mask;
    assert_bench_refused(soft.bench, REFUSAL_QUOTE_DIGEST);
    pcr_policy_free(&old.pcrs);
}

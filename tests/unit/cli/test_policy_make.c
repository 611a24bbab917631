#include "cli/policy/policy_make.h"

#include "lib/protocol/vm/tenancy.h"
#include "tests/unit/lib/attest/evidence_files.h"

/* Only what the quote covers, what the running system leaves alone, and what other machines have.
 */
TEST(pcrs_that_nothing_vouches_for_are_not_judged)
{
    enum { BOOT = 0x3ff, SYSTEM = 1 << 11 | 1 << 13, MACHINE = 1 << 1 | 1 << 5 };
    enum { JUDGEABLE = 0xffff & ~(1 << PCR_IMA | 1 << TENANCY_PCR | MACHINE) };
    const struct cli cli = {.client.quiet = true};
    OWN(evidence_folder)
    struct evidence_folder folder = {.event_log = vector_load("evidence/uki-sb/eventlog.bin")};
    struct appraisal appraisal = {0};
    OWN(policy) struct policy *policy = policy_new();
    struct pcr_bank *quoted = &appraisal.pcrs;

    assert_ok(event_log_replay(bytes_view(&folder.event_log), quoted, NULL));
    assert_true(quoted->mask >> 11 & 1);
    quoted->mask = 0xffffff;
    assert_int_equal(judgeable_pcrs(&cli, "", &folder, &appraisal, policy), JUDGEABLE);
    quoted->values[11].bytes[0] ^= 1;
    quoted->values[13].bytes[0] ^= 1; /* the log has no event of it */
    assert_int_equal(judgeable_pcrs(&cli, "", &folder, &appraisal, policy), JUDGEABLE & ~SYSTEM);
    quoted->mask = BOOT & ~(1u << PCR_SECURE_BOOT);
    assert_int_equal(judgeable_pcrs(&cli, "", &folder, &appraisal, policy),
                     quoted->mask & ~(unsigned)MACHINE);
}

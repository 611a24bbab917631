/* Evidence of a host whose kernel goes on measuring while the TPM quotes. */
#include "lib/tpm/host_evidence.h"

#include "lib/attest/ima.h"
#include "tests/support/base/test.h"
#include "tests/support/tpm/tpm_relay.h"
#include "tests/unit/lib/attest/log_writer.h"

#include <stdio.h>
#include <stdlib.h>

/* In two commands: a TPM tells 8 at a time. */
enum { PCRS = 0xff | 1 << PCR_IMA | 1 << 23 };

struct fixture {
    char folder[SWTPM_PATH_SIZE], log_path[SWTPM_PATH_SIZE + 8];
    struct tpm_relay *relay;
    struct tpm *tpm;
    struct tpm_identity identity;
    struct ima_log_file log;
    unsigned measured;
};

static int setup(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);

    folder_make(fixture->folder);
    (void)snprintf(fixture->log_path, sizeof fixture->log_path, "%s/ima", fixture->folder);
    fixture->relay = tpm_relay_new(fixture->folder);
    assert_ok(tpm_open(tpm_relay_tcti(fixture->relay), &fixture->tpm));
    assert_ok(tpm_identity(fixture->tpm, NULL, &fixture->identity));
    ima_log_file_init(&fixture->log);
    *state = fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;

    tpm_relay_watch(fixture->relay, RELAY_ANY, NULL, NULL);
    ima_log_file_free(&fixture->log);
    tpm_identity_free(&fixture->identity);
    tpm_close(fixture->tpm);
    tpm_relay_free(fixture->relay);
    folder_remove(fixture->folder);
    free(fixture);
    return 0;
}

TESTS_HAVE(.before_each = setup, .after_each = teardown);

/* As the kernel does: into the log, then into the TPM. */
static void measure(void *argument)
{
    struct fixture *fixture = argument;
    const struct digest file_digest = {{0xf1, 0x1e}};
    OWN(writer) struct writer writer = writer_new(LOG_SIZE_MAX);
    FILE *file = fopen(fixture->log_path, "a");
    struct ima_entry entry;
    struct reader reader;
    struct digest digest;
    char path[32];

    (void)snprintf(path, sizeof path, "/usr/bin/%u", fixture->measured++);
    ima_write(&writer, PCR_IMA, &file_digest, path, NULL, false);
    assert_non_null(file);
    assert_int_equal(fwrite(writer.data, 1, writer.size, file), writer.size);
    assert_int_equal(fclose(file), 0);
    reader = reader_of(written(&writer));
    assert_ok(ima_entry_read(&reader, &entry));
    digest = ima_entry_digest(&entry);
    tpm_relay_extend(fixture->relay, PCR_IMA, &digest);
}

static void extend_other(void *argument)
{
    struct fixture *fixture = argument;
    const struct digest digest = {{1}};

    tpm_relay_extend(fixture->relay, 23, &digest);
}

static enum status collect(struct fixture *fixture, bool with_log, uint64_t known,
                           struct host_evidence *ret_evidence)
{
    return host_evidence_collect(
        fixture->tpm, &fixture->identity,
        &(struct host_evidence_request){
            .demand = {.pcr_mask = PCRS, .ima_log = with_log, .ima_entries_known = known},
            .ima_log_path = fixture->log_path,
            .ima_log = &fixture->log},
        ret_evidence);
}

static void expect_quoted(const struct host_evidence *evidence)
{
    struct digest digest = sha256(bytes_view(&evidence->pcr_values));
    struct tpm_quote_info info;

    assert_ok(tpm_quote_info_parse(bytes_view(&evidence->quote), &info));
    assert_int_equal(info.pcr_digest.size, SHA256_SIZE);
    assert_memory_equal(info.pcr_digest.bytes, digest.bytes, SHA256_SIZE);
}

TEST(a_pcr_that_no_log_explains_has_to_stand_still)
{
    struct fixture *fixture = *state;
    struct host_evidence evidence;

    tpm_relay_watch(fixture->relay, RELAY_QUOTE, measure, fixture);
    assert_status(collect(fixture, false, 0, &evidence), STATUS_BUSY);
    tpm_relay_watch(fixture->relay, RELAY_QUOTE, extend_other, fixture);
    assert_status(collect(fixture, true, 0, &evidence), STATUS_BUSY);
}

/* What is measured while the TPM signs is in the PCR when the quote is there. */
TEST(what_comes_after_the_quote_does_not_matter)
{
    struct fixture *fixture = *state;
    OWN(host_evidence) struct host_evidence evidence = {0};

    tpm_relay_watch(fixture->relay, RELAY_PCR_READ, measure, fixture);
    assert_ok(collect(fixture, false, 0, &evidence));
    expect_quoted(&evidence);
}

TEST(the_log_says_what_came_before_the_quote)
{
    struct fixture *fixture = *state;

    tpm_relay_watch(fixture->relay, RELAY_QUOTE, measure, fixture);
    /* A registration, and renewals that are told only what is new. */
    for (uint64_t known = 0; known < 5; known++) {
        OWN(host_evidence) struct host_evidence evidence = {0};

        assert_ok(collect(fixture, true, known, &evidence));
        expect_quoted(&evidence);
        assert_int_equal(fixture->measured, known + 1);
    }
}

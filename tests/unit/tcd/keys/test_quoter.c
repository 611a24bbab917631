/* Batches of the coordinator's quotes, by a real software TPM. */
#include "tcd/keys/quoter.h"

#include "lib/attest/quote.h"
#include "lib/base/merkle.h"
#include "lib/transport/timer.h"

#include "tests/support/base/test.h"
#include "tests/support/tpm/quote_check.h"
#include "tests/support/tpm/swtpm.h"

#include <uv.h>

enum { REQUESTS = 20, MASK = 0x07 };

struct fixture {
    uv_loop_t loop;
    char folder[SWTPM_PATH_SIZE];
    struct swtpm swtpm;
    struct host *host;
    struct quoter *quoter;
    struct pcr_policy policy;
    unsigned outstanding;
};

struct request {
    struct fixture *fixture;
    struct digest leaf;
    bool answered;
    enum status status;
    struct digest root; /* to which its proof leads */
    struct bytes quote, signature;
};

static const struct scope scope = {.perimeter_id = {{1}}, .epoch = 3};

static int setup(void **state)
{
    static struct fixture fixture;
    char error[HOST_ERROR_SIZE];

    folder_make(fixture.folder);
    swtpm_new(fixture.folder, "tc1", "p256", &fixture.swtpm);
    assert_int_equal(uv_loop_init(&fixture.loop), 0);
    assert_ok(host_open(&(struct host_config){.loop = &fixture.loop, .tcti = fixture.swtpm.tcti},
                        &fixture.host, error));
    assert_ok(quoter_new(fixture.host, &fixture.quoter));
    for (uint32_t pcr = 0; pcr < 3; pcr++) {
        assert_ok(pcr_policy_list(&fixture.policy, pcr));
    }
    *state = &fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;

    host_close(fixture->host);
    quoter_free(fixture->quoter);
    while (uv_run(&fixture->loop, UV_RUN_DEFAULT) != 0) {
        /* Until its handles are closed. */
    }
    assert_int_equal(uv_loop_close(&fixture->loop), 0);
    pcr_policy_free(&fixture->policy);
    swtpm_free(&fixture->swtpm);
    folder_remove(fixture->folder);
    return 0;
}

TESTS_HAVE(.before_all = setup, .after_all = teardown);

static void answered(void *argument, enum status status,
                     const struct coordinator_evidence *evidence, struct quote *quote)
{
    struct request *request = argument;

    assert_true((quote != NULL) == (status == STATUS_OK));
    assert_false(request->answered);
    request->answered = true;
    request->status = status;
    if (status == STATUS_OK) {
        assert_true(merkle_inclusion_root(&request->leaf, evidence->leaf_index,
                                          evidence->leaf_count, &evidence->proof, &request->root));
        assert_ok(bytes_copy(evidence->evidence.quote, &request->quote));
        assert_ok(bytes_copy(evidence->evidence.signature, &request->signature));
    }
    if (--request->fixture->outstanding == 0) {
        uv_stop(&request->fixture->loop);
    }
}

static void ask(struct fixture *fixture, struct request *request, uint8_t number)
{
    *request = (struct request){.fixture = fixture, .leaf = {{number}}};
    fixture->outstanding++;
    assert_ok(quoter_request(fixture->quoter, &scope, &fixture->policy, &request->leaf, answered,
                             request));
}

/* The quote covers the root to which the request's own proof leads, and nothing else. */
static void check_covered(const struct fixture *fixture, const struct request *request)
{
    struct digest qualifying = coordinator_qualifying(&scope, &request->root);
    struct tpm_quote_info info;
    struct tpm_public ak;
    struct refusal refusal = {0};

    assert_ok(request->status);
    assert_ok(tpm_public_parse(bytes_view(&host_identity(fixture->host)->ak_public), &ak));
    if (quote_check(&ak, bytes_view(&request->quote), bytes_view(&request->signature),
                    digest_view(&qualifying), MASK, &info, &refusal) != STATUS_OK) {
        fail_msg("%s: %s", refusal_name(refusal.code), refusal.detail);
    }
}

static void request_free(struct request *request)
{
    bytes_free(&request->quote);
    bytes_free(&request->signature);
}

TEST(few_quotes_serve_all_who_wait)
{
    struct fixture *fixture = *state;
    struct request requests[REQUESTS];
    unsigned quotes = 0;

    for (uint8_t i = 0; i < REQUESTS; i++) {
        ask(fixture, &requests[i], (uint8_t)(i + 1));
    }
    (void)uv_run(&fixture->loop, UV_RUN_DEFAULT);
    for (unsigned i = 0; i < REQUESTS; i++) {
        check_covered(fixture, &requests[i]);
        quotes += i == 0 ||
                  !view_equal(bytes_view(&requests[i].quote), bytes_view(&requests[i - 1].quote));
    }
    /* The first one starts at once; the others wait for it together. */
    assert_int_equal(quotes, 2);
    for (unsigned i = 0; i < REQUESTS; i++) {
        request_free(&requests[i]);
    }
}

struct look {
    struct fixture *fixture;
    struct digest qualifying;
    bool is_good;
};

static void looked(void *argument, enum status status, struct host_evidence *evidence)
{
    struct look *look = argument;
    struct tpm_quote_info info;
    struct tpm_public ak;

    assert_ok(status);
    assert_ok(tpm_public_parse(bytes_view(&host_identity(look->fixture->host)->ak_public), &ak));
    assert_ok(quote_check(&ak, bytes_view(&evidence->quote), bytes_view(&evidence->signature),
                          digest_view(&look->qualifying), 1 << 1, &info, NULL));
    look->is_good = true;
    if (--look->fixture->outstanding == 0) {
        uv_stop(&look->fixture->loop);
    }
}

/* Among batches, over what was asked for, and one at a time. */
TEST(who_appraises_the_member_alone_gets_a_quote_of_his_own)
{
    struct fixture *fixture = *state;
    struct look look = {.fixture = fixture, .qualifying = {{9}}};
    const struct evidence_demand demand = {.pcr_mask = 1 << 1};
    struct request requests[3];

    ask(fixture, &requests[0], 1);
    fixture->outstanding++;
    assert_ok(quoter_show(fixture->quoter, &look.qualifying, &demand, looked, &look));
    assert_int_equal(quoter_show(fixture->quoter, &look.qualifying, &demand, looked, &look),
                     STATUS_BUSY);
    ask(fixture, &requests[1], 2);
    ask(fixture, &requests[2], 3);
    (void)uv_run(&fixture->loop, UV_RUN_DEFAULT);
    assert_true(look.is_good);
    for (unsigned i = 0; i < 3; i++) {
        check_covered(fixture, &requests[i]);
        request_free(&requests[i]);
    }
}

TEST(one_that_is_gone_is_not_answered_and_the_others_are)
{
    struct fixture *fixture = *state;
    struct request requests[3];

    for (uint8_t i = 0; i < 3; i++) {
        ask(fixture, &requests[i], (uint8_t)(i + 1));
    }
    assert_true(quoter_cancel(fixture->quoter, &requests[0]));
    assert_true(quoter_cancel(fixture->quoter, &requests[1]));
    assert_false(quoter_cancel(fixture->quoter, &requests[1]));
    fixture->outstanding = 1;
    (void)uv_run(&fixture->loop, UV_RUN_DEFAULT);
    assert_false(requests[0].answered);
    assert_false(requests[1].answered);
    check_covered(fixture, &requests[2]);
    request_free(&requests[2]);
}

TEST(another_epoch_does_not_join_a_batch)
{
    struct fixture *fixture = *state;
    struct scope next = {.perimeter_id = scope.perimeter_id, .epoch = 4};
    struct request requests[2], other = {.fixture = fixture};

    ask(fixture, &requests[0], 1);
    ask(fixture, &requests[1], 2);
    assert_status(
        quoter_request(fixture->quoter, &next, &fixture->policy, &other.leaf, answered, &other),
        STATUS_BUSY);
    (void)uv_run(&fixture->loop, UV_RUN_DEFAULT);
    check_covered(fixture, &requests[1]);
    request_free(&requests[0]);
    request_free(&requests[1]);
}

TEST(nobody_waits_for_a_tpm_in_trouble_and_it_quotes_again_afterwards)
{
    struct fixture *fixture = *state;
    struct request requests[3];
    uint64_t began_ms = time_boot_ms();

    swtpm_kill(&fixture->swtpm);
    ask(fixture, &requests[0], 1);
    ask(fixture, &requests[1], 2);
    (void)uv_run(&fixture->loop, UV_RUN_DEFAULT);
    assert_true(time_boot_ms() - began_ms < QUOTER_PATIENCE_MS / 2);
    for (unsigned i = 0; i < 2; i++) {
        assert_status(requests[i].status, STATUS_NOT_READY);
    }
    assert_status(quoter_request(fixture->quoter, &scope, &fixture->policy, &requests[2].leaf,
                                 answered, &requests[2]),
                  STATUS_NOT_READY);
    swtpm_start(&fixture->swtpm);
    while (!host_is_well(fixture->host)) {
        (void)uv_run(&fixture->loop, UV_RUN_ONCE);
    }
    ask(fixture, &requests[2], 3);
    (void)uv_run(&fixture->loop, UV_RUN_DEFAULT);
    check_covered(fixture, &requests[2]);
    request_free(&requests[2]);
}

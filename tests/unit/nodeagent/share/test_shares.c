/* How a node obtains key shares with a real TPM, and what a hostile sender cannot make it do. */
#include "nodeagent/share/shares.h"

#include "tests/support/base/test.h"
#include "tests/support/tpm/share_sender.h"
#include "tests/support/tpm/tpm_relay.h"
#include "tests/support/transport/loop.h"

#include "lib/base/log.h"
#include "lib/transport/timer.h"

#include <poll.h>
#include <string.h>

enum { PATIENCE_MS = 60000, USER_COUNT = 300, ANSWER_COUNT_MAX = 64, RENEWAL = 255 };

static const uint8_t true_share[VM_KEY_SIZE] = {1}, false_share[VM_KEY_SIZE] = {2};
static const struct digest perimeter_id = {{9}};

struct user {
    struct share_hold *hold;
    unsigned offer_count;
    bool has_share;
    struct user *frees; /* NULL, or whose hold its callback frees */
};

static struct {
    char directory[SWTPM_PATH_SIZE];
    uv_loop_t loop;
    struct tpm_relay *relay;
    struct host *host;
    struct private_key *tk_kem;
    uint8_t point[P256_POINT_SIZE];
    struct uplink uplink;
    struct node_shares *shares;
    struct user users[USER_COUNT];

    struct share_vms asked, quoted; /* by the last such message */
    unsigned ask_count, failure_count, answer_count;
    uint8_t answers[ANSWER_COUNT_MAX]; /* the nonces that were quoted, in that order */
    _Atomic unsigned command_count;
} node;

/* It checks after each turn of the loop, so no later message can overtake the one it awaits. */
#define WAIT(condition)                                                                            \
    for (const uint64_t end_ms = time_boot_ms() + PATIENCE_MS; !(condition);) {                    \
        assert_true(time_boot_ms() < end_ms);                                                      \
        (void)poll(NULL, 0, 1);                                                                    \
        (void)uv_run(&node.loop, UV_RUN_NOWAIT);                                                   \
    }

static enum status identity(UNUSED void *argument, struct registrant_identity *ret_identity)
{
    *ret_identity = (struct registrant_identity){.scope = {perimeter_id, 1}, .tk_kem = node.tk_kem};
    return STATUS_OK;
}

static enum status receive(UNUSED void *argument, Tccp__NodeMessageKind kind, struct view payload)
{
    OWN(share_evidence) struct share_evidence evidence = {0};
    struct digest expected;

    if (kind == TCCP__NODE_MESSAGE_KIND__SHARE_ASK) {
        node.ask_count++;
        return share_ask_parse(payload, &node.asked);
    }
    assert_ok(share_evidence_parse(payload, &evidence));
    if (*evidence.failure) {
        node.failure_count++;
        return STATUS_OK;
    }
    expected =
        share_qualifying(&perimeter_id, evidence.nonce, VIEW_OF_ARRAY(node.point), &evidence.vms);
    assert_non_null(memmem(evidence.evidence.quote.data, evidence.evidence.quote.size,
                           expected.bytes, sizeof expected.bytes));
    assert_true(node.answer_count < ANSWER_COUNT_MAX);
    node.answers[node.answer_count++] = evidence.nonce[0];
    node.quoted = evidence.vms;
    return STATUS_OK;
}

static int set_up(UNUSED void **state)
{
    char error[HOST_ERROR_SIZE];

    memset(&node, 0, sizeof node);
    log_set_sink(NULL, LOG_ERROR);
    folder_make(node.directory);
    assert_int_equal(uv_loop_init(&node.loop), 0);
    node.relay = tpm_relay_new(node.directory);
    assert_ok(
        host_open(&(struct host_config){.loop = &node.loop, .tcti = tpm_relay_tcti(node.relay)},
                  &node.host, error));
    assert_ok(private_key_generate(KEY_ECDSA_P256, &node.tk_kem));
    private_key_point(node.tk_kem, node.point);
    node.uplink = (struct uplink){.identity = identity, .send = receive};
    node.shares = node_shares_new(&node.loop, &node.uplink, node.host);
    return 0;
}

static int tear_down(UNUSED void **state)
{
    for (unsigned i = 0; i < USER_COUNT; i++) {
        share_hold_free(node.users[i].hold);
    }
    node_shares_free(node.shares);
    host_close(node.host);
    assert_true(loop_finish(&node.loop));
    private_key_free(node.tk_kem);
    tpm_relay_free(node.relay);
    folder_remove(node.directory);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static struct digest vm_of(unsigned number)
{
    return (struct digest){{(uint8_t)number, (uint8_t)(number >> 8)}};
}

static struct share_vms vms_of(unsigned first, unsigned count)
{
    struct share_vms vms = {0};

    for (; vms.count < count; vms.count++) {
        vms.at[vms.count] = vm_of(first + vms.count);
    }
    return vms;
}

static bool on_offer(void *argument, struct view share)
{
    struct user *user = argument;

    user->offer_count++;
    user->has_share = view_equal(share, VIEW_OF_ARRAY(true_share));
    if (user->frees) {
        share_hold_free(TAKE(user->frees->hold));
    }
    return user->has_share;
}

static struct user *await(unsigned number, unsigned vm_number, uint8_t customer)
{
    const struct digest vm = vm_of(vm_number);
    const struct guest_setup setup = {.owners[0].key = {.data = &customer, .size = 1}};
    struct user *user = &node.users[number];

    user->hold = share_hold_new(node.shares, &vm, &setup, on_offer, user);
    return user;
}

static void challenge(uint8_t nonce, unsigned first, unsigned count)
{
    const struct share_vms vms = vms_of(first, count);
    OWN(bytes) struct bytes message = share_sender_challenge(nonce, &vms);

    node_shares_on_challenge(node.shares, bytes_view(&message));
}

static void quote(uint8_t nonce, unsigned first, unsigned count)
{
    challenge(nonce, first, count);
    WAIT(memchr(node.answers, nonce, node.answer_count))
}

static void release(uint8_t nonce, unsigned first, unsigned count, const uint8_t *share)
{
    const struct share_vms vms = vms_of(first, count);
    OWN(bytes)
    struct bytes message =
        share_sender_release(nonce, &vms, (struct view){share, VM_KEY_SIZE}, node.host,
                             &perimeter_id, VIEW_OF_ARRAY(node.point));

    node_shares_on_release(node.shares, bytes_view(&message));
}

static void on_command(UNUSED void *argument)
{
    node.command_count++;
}

TEST(one_quote_and_one_activation_serve_100_vms)
{
    for (unsigned i = 0; i < 100; i++) {
        await(i, i, 'a');
    }
    WAIT(node.asked.count == 100)
    assert_int_equal(node.ask_count, 1);
    tpm_relay_watch(node.relay, RELAY_QUOTE, on_command, NULL);
    quote(1, 0, 120);
    assert_int_equal(node.quoted.count, 100);
    tpm_relay_watch(node.relay, RELAY_ACTIVATE_CREDENTIAL, on_command, NULL);
    release(1, 0, 100, true_share);
    WAIT(node.asked.count == 0)
    assert_int_equal(node.command_count, 2);
    for (unsigned i = 0; i < 100; i++) {
        assert_true(view_equal(share_hold_view(node.users[i].hold), VIEW_OF_ARRAY(true_share)));
    }
}

TEST(a_false_share_neither_ends_the_wait_nor_displaces_the_true_one)
{
    const struct digest vm = vm_of(0);
    struct user *instance = await(0, 0, 'a'), *job;

    quote(1, 0, 1);
    release(1, 0, 1, false_share);
    WAIT(instance->offer_count == 1)
    assert_int_equal(node_shares_find(node.shares, &vm).size, 0);
    quote(2, 0, 1);
    release(2, 0, 1, true_share);
    WAIT(instance->has_share)

    job = await(1, 0, 'a');
    quote(3, 0, 1);
    release(3, 0, 1, false_share);
    WAIT(job->offer_count == 1)
    assert_int_equal(instance->offer_count, 2);
    assert_true(view_equal(node_shares_find(node.shares, &vm), VIEW_OF_ARRAY(true_share)));
    share_hold_free(TAKE(instance->hold));
    assert_int_equal(node_shares_find(node.shares, &vm).size, 0);
}

TEST(a_release_counts_once_and_only_for_what_was_quoted_on_this_connection)
{
    const struct user *first = await(0, 0, 'a'), *second = await(1, 1, 'a');

    tpm_relay_watch(node.relay, RELAY_ACTIVATE_CREDENTIAL, on_command, NULL);
    quote(1, 0, 1);
    node_shares_reset(node.shares);
    release(1, 0, 1, true_share);
    release(2, 0, 1, true_share);
    quote(3, 0, 1);
    release(3, 0, 2, false_share);
    WAIT(first->offer_count > 0)
    release(3, 0, 1, true_share);
    /* An activation would come before this quote. */
    quote(4, 0, 1);
    assert_int_equal(node.command_count, 1);
    assert_int_equal(first->offer_count, 1);
    assert_false(first->has_share);
    assert_int_equal(second->offer_count, 0);
}

TEST(a_challenge_for_which_nobody_waits_is_answered_without_the_tpm)
{
    tpm_relay_watch(node.relay, RELAY_QUOTE, on_command, NULL);
    await(0, 0, 'a');
    await(1, 1, 'a');
    challenge(1, 5, 1);
    assert_int_equal(node.failure_count, 1);
    challenge(2, 0, 1);
    challenge(3, 1, 1);
    share_hold_free(TAKE(node.users[1].hold));
    WAIT(node.failure_count == 2)
    assert_int_equal(node.command_count, 1);
}

static void on_renewed(UNUSED void *argument, struct host_report *report)
{
    assert_ok(report->status);
    node.answers[node.answer_count++] = RENEWAL;
}

TEST(a_flood_delays_a_renewal_and_another_customer_by_one_quote)
{
    await(0, 0, 'a');
    await(1, 1, 'b');
    for (uint8_t nonce = 1; nonce <= 100; nonce++) {
        challenge(nonce, 0, 1);
    }
    challenge(200, 1, 1);
    assert_ok(host_submit(
        node.host,
        &(struct host_task){.demand.pcr_mask = 1, .deadline_ms = time_boot_ms() + PATIENCE_MS},
        on_renewed, NULL));
    WAIT(node.answer_count + node.failure_count == 102)
    assert_memory_equal(node.answers, ((uint8_t[]){1, RENEWAL, 200}), 3);
    assert_true(node.failure_count > 80);
}

TEST(a_tpm_in_trouble_costs_one_round)
{
    const struct user *user = await(0, 0, 'a');

    /* A task is repeated once at once, on a new connection. */
    tpm_relay_disturb(node.relay, RELAY_QUOTE, RELAY_ANSWERS, RELAY_FAILURE, 0, 2);
    challenge(1, 0, 1);
    WAIT(node.failure_count == 1)
    quote(2, 0, 1);
    release(2, 0, 1, true_share);
    WAIT(user->has_share)
}

TEST(a_callback_may_free_its_own_hold_or_another)
{
    struct user *last = await(0, 0, 'a'), *freed = await(1, 0, 'a'), *freeing = await(2, 0, 'a');

    last->frees = last;
    freeing->frees = freed;
    quote(1, 0, 1);
    release(1, 0, 1, true_share);
    WAIT(last->has_share)
    assert_int_equal(freed->offer_count, 0);
    assert_int_equal(share_hold_view(freeing->hold).size, VM_KEY_SIZE);
}

TEST(the_ask_is_repeated_and_names_each_vm_in_turn)
{
    const struct digest oldest = vm_of(0);

    for (unsigned i = 0; i < USER_COUNT; i++) {
        await(i, i, 'a');
    }
    WAIT(share_vms_has(&node.asked, &oldest))
    assert_int_equal(node.ask_count, 2);
    assert_int_equal(node.asked.count, USER_COUNT - SHARE_VM_COUNT_MAX);
}

/* The registrant against a coordinator that is real but for what is behind it: TLS, TPMs of both
 * sides, lib/protocol. */
#include "nodeagent/registration/registrant.h"

#include "lib/crypto/x509.h"
#include "lib/daemon/file.h"
#include "lib/transport/timer.h"
#include "nodeagent/registration/volume_pin.h"
#include "tests/support/base/test.h"
#include "tests/support/cluster/coordinator.h"
#include "tests/support/transport/loop.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { LEASE_MS = 20000, SHORT_LEASE_MS = 1500, PATIENCE_MS = 10000 };

struct fixture {
    char folder[SWTPM_PATH_SIZE], memory_path[SWTPM_PATH_SIZE + 16];
    char bundle_path[SWTPM_PATH_SIZE + 16];
    uv_loop_t loop;
    struct swtpm swtpm;
    struct host *host;
    struct coordinator coordinator;
    struct registrant *registrant;
    /* What the callbacks said. */
    bool registered, lost, refused, failed, gave_up, tpm_changed;
    unsigned registered_times;
    enum refusal_code refusal;
    enum status failure;
};

static void on_registered(void *argument, uint64_t registration_id, const char *name)
{
    struct fixture *fixture = argument;

    assert_int_equal(registration_id, fixture->coordinator.registration_id);
    assert_string_equal(name, "n1");
    fixture->registered = true;
    fixture->registered_times++;
}

static void on_lost(void *argument)
{
    struct fixture *fixture = argument;

    fixture->lost = true;
}

static void on_refused(void *argument, const struct refusal *refusal)
{
    struct fixture *fixture = argument;

    fixture->refused = true;
    fixture->refusal = refusal->code;
}

static void on_failure(void *argument, enum status reason, const char *detail, bool is_final)
{
    struct fixture *fixture = argument;

    assert_true(strlen(detail) > 0);
    fixture->failed = true;
    fixture->failure = reason;
    fixture->gave_up |= is_final;
}

static void on_tpm(void *argument, bool is_well)
{
    struct fixture *fixture = argument;

    (void)is_well;
    fixture->tpm_changed = true;
}

static int setup(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);

    folder_make(fixture->folder);
    (void)snprintf(fixture->memory_path, sizeof fixture->memory_path, "%s/memory", fixture->folder);
    (void)snprintf(fixture->bundle_path, sizeof fixture->bundle_path, "%s/bundle", fixture->folder);
    assert_int_equal(uv_loop_init(&fixture->loop), 0);
    swtpm_new(fixture->folder, "n1", "p256", &fixture->swtpm);
    assert_ok(host_open(&(struct host_config){.loop = &fixture->loop, .tcti = fixture->swtpm.tcti},
                        &fixture->host, (char[HOST_ERROR_SIZE]){0}));
    coordinator_open(&fixture->coordinator, &fixture->loop, fixture->folder,
                     bytes_view(&host_identity(fixture->host)->eks[0].name), LEASE_MS);
    *state = fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;

    if (fixture->registrant) {
        registrant_stop(fixture->registrant);
    }
    host_close(fixture->host);
    coordinator_close(&fixture->coordinator);
    assert_true(loop_finish(&fixture->loop));
    if (fixture->registrant) {
        registrant_free(fixture->registrant);
    }
    coordinator_free(&fixture->coordinator);
    swtpm_free(&fixture->swtpm);
    folder_remove(fixture->folder);
    free(fixture);
    return 0;
}

TESTS_HAVE(.before_each = setup, .after_each = teardown);

static void start_with(struct fixture *fixture, const struct digest *perimeter_id,
                       unsigned attempt_max, bool memory_is_locked)
{
    const char *const addresses[] = {fixture->coordinator.address};

    assert_ok(registrant_start(
        &(struct registrant_config){
            .loop = &fixture->loop,
            .host = fixture->host,
            .perimeter_id = *perimeter_id,
            .addresses = addresses,
            .address_count = 1,
            .memory_path = fixture->memory_path,
            .bundle_path = fixture->bundle_path,
            .memory_is_locked = memory_is_locked,
            .attempt_max = attempt_max,
            .callbacks = {.on_registered = on_registered,
                          .on_registration_lost = on_lost,
                          .on_refused = on_refused,
                          .on_failure = on_failure,
                          .on_tpm = on_tpm},
            .argument = fixture,
        },
        &fixture->registrant));
}

static void start_in(struct fixture *fixture, const struct digest *perimeter_id,
                     unsigned attempt_max)
{
    start_with(fixture, perimeter_id, attempt_max, true);
}

static void start(struct fixture *fixture)
{
    start_in(fixture, &fixture->coordinator.perimeter->root.id, 0);
}

/* Turns the loop until the flag is set, and clears it. */
static void wait_for(struct fixture *fixture, bool *flag)
{
    if (!loop_until(&fixture->loop, flag, PATIENCE_MS)) {
        fail_msg("waited in vain");
    }
    *flag = false;
}

static void turn_until_renewals(struct fixture *fixture, unsigned count)
{
    for (unsigned i = 0; i < 1000 && fixture->coordinator.renewals < count; i++) {
        loop_for(&fixture->loop, 10);
    }
    assert_int_equal(fixture->coordinator.renewals, count);
    loop_for(&fixture->loop, 50);
}

TEST(the_coordinator_of_another_perimeter_is_told_nothing)
{
    struct fixture *fixture = *state;
    struct digest other = sha256(view_string("another perimeter"));

    start_in(fixture, &other, 0);
    wait_for(fixture, &fixture->failed);
    assert_status(fixture->failure, STATUS_REFUSED);
    assert_int_equal(fixture->coordinator.hellos, 0);
}

TEST(an_older_epoch_than_seen_is_refused_in_the_handshake)
{
    struct fixture *fixture = *state;

    assert_ok(file_replace(fixture->memory_path, view_string("0 3 9\n")));
    start(fixture);
    wait_for(fixture, &fixture->failed);
    assert_status(fixture->failure, STATUS_REFUSED);
    assert_int_equal(fixture->coordinator.hellos, 0);
}

TEST(an_older_manifest_than_seen_is_refused)
{
    struct fixture *fixture = *state;

    assert_ok(file_replace(fixture->memory_path, view_string("0 2 4\n")));
    start(fixture);
    wait_for(fixture, &fixture->refused);
    assert_string_equal(refusal_name(fixture->refusal), refusal_name(REFUSAL_OLD_VERSION));
    assert_int_equal(fixture->coordinator.evidences, 0);
}

TEST(a_damaged_memory_is_reported)
{
    struct fixture *fixture = *state;
    const char *const addresses[] = {fixture->coordinator.address};
    struct registrant *registrant;

    assert_ok(file_replace(fixture->memory_path, view_string("rubbish")));
    assert_status(registrant_start(&(struct registrant_config){.loop = &fixture->loop,
                                                               .host = fixture->host,
                                                               .addresses = addresses,
                                                               .address_count = 1,
                                                               .memory_path = fixture->memory_path,
                                                               .bundle_path = fixture->bundle_path},
                                   &registrant),
                  STATUS_MALFORMED);
}

/* Where its file should be written, there is a folder: as with a full disk, that does not change by
 * trying again. */
TEST(nothing_is_said_about_what_could_not_be_remembered)
{
    struct fixture *fixture = *state;
    char obstacle[sizeof fixture->memory_path + 8];

    (void)snprintf(obstacle, sizeof obstacle, "%s.new", fixture->memory_path);
    assert_int_equal(mkdir(obstacle, 0700), 0);
    start(fixture);
    for (unsigned i = 0; i < 3; i++) {
        wait_for(fixture, &fixture->failed);
        assert_status(fixture->failure, STATUS_IO);
    }
    assert_int_equal(fixture->coordinator.evidences, 0);
    assert_false(fixture->registered);
    assert_int_equal(rmdir(obstacle), 0);
    wait_for(fixture, &fixture->registered);
}

/* The coordinator's software was changed: the node says no more than its Hello. */
TEST(a_coordinator_with_a_changed_pcr_is_refused)
{
    struct fixture *fixture = *state;
    struct digest digest = sha256(view_string("other software"));

    assert_ok(tpm_pcr_extend(fixture->coordinator.tpm, 4, &digest));
    start(fixture);
    wait_for(fixture, &fixture->refused);
    assert_string_equal(refusal_name(fixture->refusal), refusal_name(REFUSAL_PCR_NOT_ALLOWED));
    assert_int_equal(fixture->coordinator.evidences, 0);
}

/* Its configuration may say what it likes: the perimeter is not one for development. */
TEST(a_host_whose_memory_is_not_locked_tells_a_real_perimeter_nothing)
{
    struct fixture *fixture = *state;

    start_with(fixture, &fixture->coordinator.perimeter->root.id, 0, false);
    wait_for(fixture, &fixture->refused);
    assert_string_equal(refusal_name(fixture->refusal), refusal_name(REFUSAL_DEVELOPMENT));
    assert_int_equal(fixture->coordinator.evidences, 0);
    assert_false(fixture->registered);
}

TEST(a_message_out_of_order_ends_the_connection)
{
    struct fixture *fixture = *state;

    fixture->coordinator.answers_wrongly = true;
    start(fixture);
    wait_for(fixture, &fixture->failed);
    assert_status(fixture->failure, STATUS_MALFORMED);
    assert_int_equal(registrant_id(fixture->registrant), 0);
    fixture->coordinator.answers_wrongly = false;
    wait_for(fixture, &fixture->registered);
}

TEST(a_renewal_of_another_registration_is_not_taken)
{
    struct fixture *fixture = *state;

    start(fixture);
    wait_for(fixture, &fixture->registered);
    fixture->coordinator.answers_wrongly = true;
    coordinator_renew(&fixture->coordinator);
    wait_for(fixture, &fixture->failed);
    assert_status(fixture->failure, STATUS_MALFORMED);
    fixture->coordinator.answers_wrongly = false;
    turn_until_renewals(fixture, 2);
    assert_int_equal(fixture->coordinator.registrations, 1);
}

TEST(a_refusal_is_reported_with_its_reason)
{
    struct fixture *fixture = *state;
    struct tpm *tpm;
    struct digest digest = sha256(view_string("other software"));

    /* Another host's agent holds the TPM open: this one's goes first. */
    host_close(fixture->host);
    loop_for(&fixture->loop, 50);
    assert_ok(tpm_open(fixture->swtpm.tcti, &tpm));
    assert_ok(tpm_pcr_extend(tpm, 4, &digest));
    tpm_close(tpm);
    assert_ok(host_open(&(struct host_config){.loop = &fixture->loop, .tcti = fixture->swtpm.tcti},
                        &fixture->host, (char[HOST_ERROR_SIZE]){0}));
    start(fixture);
    wait_for(fixture, &fixture->refused);
    assert_string_equal(refusal_name(fixture->refusal), refusal_name(REFUSAL_PCR_NOT_ALLOWED));
    assert_int_equal(fixture->coordinator.registrations, 0);
    assert_int_equal(registrant_id(fixture->registrant), 0);
}

TEST(a_coordinator_that_cannot_be_reached_is_given_up_where_asked)
{
    struct fixture *fixture = *state;

    /* A port that was just free. */
    (void)snprintf(fixture->coordinator.address, sizeof fixture->coordinator.address,
                   "127.0.0.1:1");
    start_in(fixture, &fixture->coordinator.perimeter->root.id, 3);
    wait_for(fixture, &fixture->gave_up);
}

/* The identity's certificate is of its key, and names the registration. */
static void check_identity(struct fixture *fixture)
{
    struct registrant_identity identity;
    struct certificate certificate;

    assert_ok(registrant_identity(fixture->registrant, &identity));
    assert_ok(certificate_check_undated(identity.certificate, fixture->coordinator.tc_sign,
                                        &identity.scope, &certificate, NULL));
    assert_int_equal(certificate.role, ROLE_NODE);
    assert_int_equal(certificate.registration_id, identity.registration_id);
    assert_true(view_equal(certificate_spki(&certificate), private_key_spki(identity.tk_sign)));
}

TEST(a_node_registers_and_renews)
{
    struct fixture *fixture = *state;
    OWN(bytes) struct bytes memory = {0};

    start(fixture);
    wait_for(fixture, &fixture->registered);
    assert_int_equal(registrant_id(fixture->registrant), fixture->coordinator.registration_id);
    check_identity(fixture);
    for (unsigned i = 1; i <= 3; i++) {
        coordinator_renew(&fixture->coordinator);
        turn_until_renewals(fixture, i);
    }
    assert_int_equal(fixture->registered_times, 1);
    assert_ok(file_read(fixture->memory_path, 100, &memory));
    assert_true(view_equal(bytes_view(&memory), view_string("0 2 3\n")));
}

static void restart_and_register(struct fixture *fixture)
{
    registrant_stop(fixture->registrant);
    loop_for(&fixture->loop, 100);
    registrant_free(fixture->registrant);
    start(fixture);
    wait_for(fixture, &fixture->registered);
}

TEST(a_node_that_restarts_is_sent_the_bundle_only_if_its_own_is_damaged)
{
    struct fixture *fixture = *state;

    start(fixture);
    wait_for(fixture, &fixture->registered);
    restart_and_register(fixture);
    assert_int_equal(fixture->coordinator.bundles_sent, 1);
    assert_ok(file_replace(fixture->bundle_path, view_string("rubbish")));
    restart_and_register(fixture);
    assert_int_equal(fixture->coordinator.bundles_sent, 2);
}

TEST(a_redirection_is_followed)
{
    struct fixture *fixture = *state;

    fixture->coordinator.not_leader_times = 2;
    start(fixture);
    wait_for(fixture, &fixture->registered);
    assert_int_equal(fixture->coordinator.hellos, 3);
    assert_false(fixture->failed);
}

TEST(a_lost_connection_goes_on_with_the_registration)
{
    struct fixture *fixture = *state;
    uint64_t id;

    start(fixture);
    wait_for(fixture, &fixture->registered);
    id = registrant_id(fixture->registrant);
    coordinator_disconnect(&fixture->coordinator);
    wait_for(fixture, &fixture->failed);
    turn_until_renewals(fixture, 1);
    assert_int_equal(fixture->coordinator.resumes, 1);
    assert_int_equal(fixture->coordinator.registrations, 1);
    assert_int_equal(registrant_id(fixture->registrant), id);
    assert_false(fixture->lost);
}

TEST(a_registration_is_not_resumed_under_another_seed)
{
    struct fixture *fixture = *state;

    start(fixture);
    wait_for(fixture, &fixture->registered);
    coordinator_show_other_seed(&fixture->coordinator);
    coordinator_disconnect(&fixture->coordinator);
    while (fixture->failure != STATUS_UNTRUSTED) {
        wait_for(fixture, &fixture->failed);
        assert_int_equal(fixture->coordinator.resumes, 0);
    }
}

static enum status pin_check_with(const struct volume_pin *pin, struct view key)
{
    OWN(private_key) struct private_key *tk_kem = NULL;
    OWN(writer) struct writer list = writer_new(1024);
    OWN(volume_keys) struct volume_keys keys = {0};
    const uint8_t entropy[HPKE_ENTROPY_SIZE] = {1};
    uint8_t point[P256_POINT_SIZE];

    assert_ok(private_key_generate(KEY_ECDSA_P256, &tk_kem));
    private_key_point(tk_kem, point);
    assert_ok(volume_keys_add(&keys, &(struct digest){{1}}, key));
    assert_ok(volume_keys_seal(&keys, &pin->scope, VIEW_OF_ARRAY(point), entropy, &list));
    return volume_pin_check(pin, (struct view){list.data, list.size}, tk_kem, NULL);
}

TEST_WITH(an_invented_key_for_the_volumes_epoch_is_refused, NULL, NULL)
{
    const uint8_t key[VOLUME_WRAPPING_KEY_SIZE] = {1}, invented[VOLUME_WRAPPING_KEY_SIZE] = {2};
    const struct volume_pin pin = {.scope.epoch = 1, .key = sha256(VIEW_OF_ARRAY(key))};

    assert_status(pin_check_with(&pin, VIEW_OF_ARRAY(invented)), STATUS_REFUSED);
    assert_ok(pin_check_with(&pin, VIEW_OF_ARRAY(key)));
}

TEST(a_lost_lease_means_a_new_key_and_a_new_registration)
{
    struct fixture *fixture = *state;
    struct digest old_key;

    fixture->coordinator.lease_ms = SHORT_LEASE_MS;
    start(fixture);
    wait_for(fixture, &fixture->registered);
    old_key = fixture->coordinator.tk_sign;
    fixture->coordinator.is_silent = true;
    wait_for(fixture, &fixture->lost);
    assert_int_equal(registrant_id(fixture->registrant), 0);
    fixture->coordinator.is_silent = false;
    fixture->coordinator.lease_ms = LEASE_MS;
    wait_for(fixture, &fixture->registered);
    assert_int_equal(fixture->coordinator.registrations, 2);
    assert_false(digest_equal(&old_key, &fixture->coordinator.tk_sign));
}

TEST(an_ended_registration_is_replaced_by_a_new_one)
{
    struct fixture *fixture = *state;
    struct digest old_key;

    start(fixture);
    wait_for(fixture, &fixture->registered);
    old_key = fixture->coordinator.tk_sign;
    coordinator_end_registration(&fixture->coordinator);
    wait_for(fixture, &fixture->lost);
    wait_for(fixture, &fixture->registered);
    assert_string_equal(refusal_name(fixture->refusal), refusal_name(REFUSAL_NO_LEASE));
    assert_int_equal(fixture->coordinator.registrations, 2);
    assert_int_equal(fixture->coordinator.bundles_sent, 1); /* It is known then. */
    assert_int_equal(fixture->coordinator.resumes, 0);
    assert_false(digest_equal(&old_key, &fixture->coordinator.tk_sign));
    check_identity(fixture);
}

/* It says so itself: the coordinator has nothing to refuse. */
TEST(a_reset_tpm_must_register_again)
{
    struct fixture *fixture = *state;
    struct digest old_key;

    start(fixture);
    wait_for(fixture, &fixture->registered);
    old_key = fixture->coordinator.tk_sign;
    swtpm_reset(&fixture->swtpm);
    coordinator_renew(&fixture->coordinator);
    wait_for(fixture, &fixture->lost);
    wait_for(fixture, &fixture->registered);
    assert_string_equal(refusal_name(fixture->coordinator.last_refusal),
                        refusal_name(REFUSAL_NONE));
    assert_int_equal(fixture->coordinator.registrations, 2);
    assert_int_equal(fixture->coordinator.resumes, 0);
    assert_false(digest_equal(&old_key, &fixture->coordinator.tk_sign));
}

/* A node's idea of its lease may begin neither before its TPM was done, or a slow one would lose
 * it all, nor after the coordinator had the evidence: it has to end first. */
static void expect_lease_since(struct fixture *fixture, uint64_t since_ms)
{
    struct registrant_identity identity;

    assert_ok(registrant_identity(fixture->registrant, &identity));
    assert_true(identity.renewed_ms >= since_ms);
    assert_true(identity.renewed_ms <= fixture->coordinator.evidence_ms);
}

/* Lets the challenge arrive, and the TPM answer only then. */
static uint64_t tpm_go_on_later(struct fixture *fixture)
{
    uint64_t now_ms;

    loop_for(&fixture->loop, 500);
    now_ms = time_boot_ms();
    assert_int_equal(kill(fixture->swtpm.pid, SIGCONT), 0);
    return now_ms;
}

TEST(a_slow_tpm_costs_nothing_of_the_lease)
{
    struct fixture *fixture = *state;
    uint64_t since_ms;

    assert_int_equal(kill(fixture->swtpm.pid, SIGSTOP), 0);
    start(fixture);
    since_ms = tpm_go_on_later(fixture);
    wait_for(fixture, &fixture->registered);
    expect_lease_since(fixture, since_ms);
    assert_int_equal(kill(fixture->swtpm.pid, SIGSTOP), 0);
    coordinator_renew(&fixture->coordinator);
    since_ms = tpm_go_on_later(fixture);
    turn_until_renewals(fixture, 1);
    expect_lease_since(fixture, since_ms);
}

/* No message is lost, no connection breaks: an answer is late. */
TEST(a_tpm_that_hangs_for_a_while_costs_a_late_renewal)
{
    struct fixture *fixture = *state;

    start(fixture);
    wait_for(fixture, &fixture->registered);
    assert_int_equal(kill(fixture->swtpm.pid, SIGSTOP), 0);
    coordinator_renew(&fixture->coordinator);
    loop_for(&fixture->loop, 700);
    assert_int_equal(fixture->coordinator.renewals, 0);
    assert_int_equal(kill(fixture->swtpm.pid, SIGCONT), 0);
    turn_until_renewals(fixture, 1);
    assert_false(fixture->failed || fixture->lost || fixture->refused);
    assert_int_equal(fixture->coordinator.resumes, 0);
    assert_int_equal(fixture->coordinator.hellos, 1);
}

TEST(a_tpm_that_vanishes_is_waited_for)
{
    struct fixture *fixture = *state;

    start(fixture);
    wait_for(fixture, &fixture->registered);
    swtpm_kill(&fixture->swtpm);
    coordinator_renew(&fixture->coordinator);
    wait_for(fixture, &fixture->tpm_changed);
    loop_for(&fixture->loop, 500);
    assert_false(fixture->failed || fixture->lost);
    swtpm_start(&fixture->swtpm);
    /* It can quote again, and the TPM's reset shows. */
    wait_for(fixture, &fixture->lost);
    wait_for(fixture, &fixture->registered);
    assert_int_equal(fixture->coordinator.registrations, 2);
}

/* Each Hello would cost the coordinator a quote of its own. */
TEST(without_a_tpm_the_coordinator_is_left_alone)
{
    struct fixture *fixture = *state;

    fixture->coordinator.lease_ms = SHORT_LEASE_MS;
    start(fixture);
    wait_for(fixture, &fixture->registered);
    swtpm_kill(&fixture->swtpm);
    coordinator_renew(&fixture->coordinator);
    wait_for(fixture, &fixture->lost);
    fixture->tpm_changed = false;
    loop_for(&fixture->loop, 1500);
    assert_int_equal(fixture->coordinator.hellos, 1);
    assert_int_equal(fixture->coordinator.resumes, 0);
    assert_false(fixture->tpm_changed);
    fixture->coordinator.lease_ms = LEASE_MS;
    swtpm_start(&fixture->swtpm);
    wait_for(fixture, &fixture->registered);
    assert_int_equal(fixture->coordinator.registrations, 2);
    assert_true(fixture->tpm_changed);
}

static void on_nothing(void *argument, struct host_report *report)
{
    bool *is_done = argument;

    assert_status(report->status, STATUS_TIMEOUT);
    *is_done = true;
}

/* Attempts are counted, TPM or no TPM. */
TEST(who_gives_up_after_some_attempts_does_so_without_a_tpm)
{
    struct fixture *fixture = *state;
    bool is_done = false;

    swtpm_kill(&fixture->swtpm);
    assert_ok(host_submit(
        fixture->host,
        &(struct host_task){.demand = {.pcr_mask = 1}, .deadline_ms = time_boot_ms() + 300},
        on_nothing, &is_done));
    wait_for(fixture, &is_done);
    assert_false(host_is_well(fixture->host));
    (void)snprintf(fixture->coordinator.address, sizeof fixture->coordinator.address,
                   "127.0.0.1:1");
    start_in(fixture, &fixture->coordinator.perimeter->root.id, 3);
    wait_for(fixture, &fixture->gave_up);
}

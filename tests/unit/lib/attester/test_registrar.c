/* The registrar against a coordinator with real TLS and TPMs. */
#include "lib/attester/registrar.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/coordinator.h"
#include "tests/support/tpm/tpm_relay.h"
#include "tests/support/transport/loop.h"

#include <stdlib.h>
#include <string.h>

enum { LEASE_MS = 20000, PATIENCE_MS = 10000 };

struct fixture {
    char folder[SWTPM_PATH_SIZE];
    uv_loop_t loop;
    struct tpm_relay *relay;
    struct host *host;
    struct coordinator coordinator;
    struct registrar *registrar;
    /* What the callbacks said. */
    bool registered, failed, by_coordinator, is_closed;
    bool is_swappable;  /* its memory is not locked */
    bool is_activating; /* the relay's thread says so */
    uint64_t registration_id, lease_ms;
    struct trusted_key key;
    enum refusal_code refusal;
};

static void on_registered(void *argument, struct registration_attempt *attempt,
                          struct admission *admission)
{
    struct fixture *fixture = argument;
    const struct attester *attester = attempt->attester;

    assert_int_equal(attester_bundle(attester)->manifest->version, 3);
    assert_true(view_equal(attester_bundle_bytes(attester),
                           bytes_view(&fixture->coordinator.bundle_bytes)));
    trusted_key_free(&fixture->key);
    fixture->key = TAKE(attempt->key);
    fixture->registration_id = admission->registration_id;
    fixture->lease_ms = admission->lease_ms;
    fixture->registered = true;
}

static void on_failure(void *argument, const struct refusal *refusal, bool by_coordinator,
                       const char *detail)
{
    struct fixture *fixture = argument;

    assert_non_null(detail);
    fixture->failed = true;
    fixture->by_coordinator = by_coordinator;
    fixture->refusal = refusal ? refusal->code : REFUSAL_NONE;
}

static int setup(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);
    char error[HOST_ERROR_SIZE];

    folder_make(fixture->folder);
    assert_int_equal(uv_loop_init(&fixture->loop), 0);
    fixture->relay = tpm_relay_new(fixture->folder);
    assert_ok(host_open(
        &(struct host_config){.loop = &fixture->loop, .tcti = tpm_relay_tcti(fixture->relay)},
        &fixture->host, error));
    coordinator_open(&fixture->coordinator, &fixture->loop, fixture->folder,
                     bytes_view(&host_identity(fixture->host)->eks[0].name), LEASE_MS);
    *state = fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;

    if (!fixture->is_closed) {
        registrar_close(fixture->registrar);
    }
    host_close(fixture->host);
    coordinator_close(&fixture->coordinator);
    assert_true(loop_finish(&fixture->loop));
    coordinator_free(&fixture->coordinator);
    trusted_key_free(&fixture->key);
    tpm_relay_free(fixture->relay);
    folder_remove(fixture->folder);
    free(fixture);
    return 0;
}

TESTS_HAVE(.before_each = setup, .after_each = teardown);

static void start_in(struct fixture *fixture, const struct digest *perimeter_id)
{
    const char *const addresses[] = {fixture->coordinator.address};

    assert_ok(registrar_open(
        &(struct registrar_config){
            .loop = &fixture->loop,
            .role = ATTESTER_NODE,
            .perimeter_id = *perimeter_id,
            .addresses = addresses,
            .address_count = 1,
            .host = fixture->host,
            .memory_is_locked = !fixture->is_swappable,
            .callbacks = {on_registered, on_failure, fixture},
        },
        &fixture->registrar));
}

static void start(struct fixture *fixture)
{
    start_in(fixture, &fixture->coordinator.perimeter->root.id);
}

static void wait_for(struct fixture *fixture, bool *flag)
{
    if (!loop_until(&fixture->loop, flag, PATIENCE_MS)) {
        fail_msg("waited in vain");
    }
    *flag = false;
}

TEST(the_coordinator_of_another_perimeter_is_told_nothing)
{
    struct fixture *fixture = *state;
    struct digest other = sha256(view_string("another perimeter"));

    start_in(fixture, &other);
    wait_for(fixture, &fixture->failed);
    assert_int_equal(fixture->coordinator.hellos, 0);
}

TEST(a_coordinator_with_a_changed_pcr_is_refused)
{
    struct fixture *fixture = *state;
    struct digest digest = sha256(view_string("other software"));

    assert_ok(tpm_pcr_extend(fixture->coordinator.tpm, 4, &digest));
    start(fixture);
    wait_for(fixture, &fixture->failed);
    assert_false(fixture->by_coordinator);
    assert_string_equal(refusal_name(fixture->refusal), refusal_name(REFUSAL_PCR_NOT_ALLOWED));
    assert_int_equal(fixture->coordinator.evidences, 0);
}

TEST(a_host_whose_memory_is_not_locked_tells_a_real_perimeter_nothing)
{
    struct fixture *fixture = *state;

    fixture->is_swappable = true;
    start(fixture);
    wait_for(fixture, &fixture->failed);
    assert_false(fixture->by_coordinator);
    assert_string_equal(refusal_name(fixture->refusal), refusal_name(REFUSAL_DEVELOPMENT));
    assert_int_equal(fixture->coordinator.evidences, 0);
}

TEST(a_host_with_a_changed_pcr_is_refused)
{
    struct fixture *fixture = *state;
    struct digest digest = sha256(view_string("other software"));

    assert_ok(tpm_pcr_extend(host_tpm(fixture->host), 4, &digest));
    start(fixture);
    wait_for(fixture, &fixture->failed);
    assert_true(fixture->by_coordinator);
    assert_string_equal(refusal_name(fixture->refusal), refusal_name(REFUSAL_PCR_NOT_ALLOWED));
    assert_int_equal(fixture->coordinator.registrations, 0);
}

TEST(a_wrong_answer_ends_the_attempt_and_another_follows)
{
    struct fixture *fixture = *state;

    fixture->coordinator.answers_wrongly = true;
    start(fixture);
    wait_for(fixture, &fixture->failed);
    fixture->coordinator.answers_wrongly = false;
    wait_for(fixture, &fixture->registered);
}

static void set(void *argument)
{
    *(bool *)argument = true;
}

/* The TPM's job outlives the registrar: nothing of it may be touched afterwards. */
TEST(it_may_be_closed_while_the_tpm_works)
{
    struct fixture *fixture = *state;

    tpm_relay_watch(fixture->relay, RELAY_ACTIVATE_CREDENTIAL, set, &fixture->is_activating);
    start(fixture);
    wait_for(fixture, &fixture->is_activating);
    registrar_close(fixture->registrar);
    fixture->is_closed = true;
}

TEST(a_host_registers)
{
    struct fixture *fixture = *state;
    struct digest key;

    fixture->coordinator.not_leader_times = 1;
    start(fixture);
    wait_for(fixture, &fixture->registered);
    assert_int_equal(fixture->registration_id, fixture->coordinator.registration_id);
    assert_int_equal(fixture->lease_ms, LEASE_MS);
    key = sha256(trusted_key_public(&fixture->key).sign);
    assert_true(digest_equal(&key, &fixture->coordinator.tk_sign));
}

TEST(a_lost_connection_means_a_new_registration_with_a_new_key)
{
    struct fixture *fixture = *state;
    struct digest old_key;

    start(fixture);
    wait_for(fixture, &fixture->registered);
    old_key = fixture->coordinator.tk_sign;
    coordinator_disconnect(&fixture->coordinator);
    wait_for(fixture, &fixture->failed);
    wait_for(fixture, &fixture->registered);
    assert_int_equal(fixture->coordinator.registrations, 2);
    assert_false(digest_equal(&old_key, &fixture->coordinator.tk_sign));
}

/* When a member's seed is sealed anew, by a real software TPM. */
#include "tcd/keys/custody.h"

#include "tcd/core/codec/level.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/perimeter.h"
#include "tests/support/tpm/swtpm.h"
#include "tests/support/transport/loop.h"

struct look {
    const struct custody *custody;
    enum status status;
    bool is_done;
};

static enum status load(void *argument, struct tpm *tpm)
{
    struct look *look = argument;
    OWN(authority) struct authority *authority = NULL;

    look->status = authority_load(authority_scope(look->custody->keyring->authority), tpm,
                                  look->custody->state_directory, &authority);
    return STATUS_OK;
}

static void loaded(void *argument, UNUSED struct host_report *report)
{
    struct look *look = argument;

    look->is_done = true;
}

/* After all that the TPM was asked for before. */
static bool has_sealed_seed(uv_loop_t *loop, const struct custody *custody)
{
    struct look look = {.custody = custody, .status = STATUS_IO};

    assert_ok(host_send(custody->host, &(struct host_work){.run = load, .argument = &look}, loaded,
                        &look));
    assert_true(loop_until(loop, &look.is_done, CUSTODY_TIMEOUT_MS));
    assert_int_not_equal(look.status, STATUS_IO);
    return look.status != STATUS_NOT_FOUND;
}

TEST(a_seed_is_resealed_only_after_the_first_level_and_within_its_epoch)
{
    OWN(perimeter_test) struct perimeter_test *perimeter = perimeter_test_new();
    OWN(bytes) struct bytes bundle = perimeter_test_bundle(perimeter, 1, 1);
    OWN(in_force) struct in_force *in_force = NULL;
    const struct digest seed = sha256(view_string("a seed"));
    char directory[SWTPM_PATH_SIZE], error[HOST_ERROR_SIZE];
    struct keyring keyring = {0};
    struct custody custody = {.keyring = &keyring, .state_directory = directory, .member = "tc1"};
    struct swtpm swtpm;
    uv_loop_t loop;

    folder_make(directory);
    swtpm_new(directory, "tc1", "p256", &swtpm);
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_ok(
        host_open(&(struct host_config){.loop = &loop, .tcti = swtpm.tcti}, &custody.host, error));
    assert_ok(in_force_of_bundle(bytes_view(&bundle), &perimeter->root.id, PERIMETER_TEST_NOW_S,
                                 &in_force, NULL));
    assert_ok(authority_create(&(struct scope){perimeter->root.id, 1}, digest_view(&seed),
                               &keyring.authority));

    custody_follow(&custody, LEVEL_FIRST, in_force);
    assert_false(has_sealed_seed(&loop, &custody));
    custody_follow(&custody, LEVEL_LATEST, in_force);
    assert_true(has_sealed_seed(&loop, &custody));
    assert_int_equal(in_force->references, 1);

    authority_free(keyring.authority);
    assert_ok(authority_create(&(struct scope){perimeter->root.id, 2}, digest_view(&seed),
                               &keyring.authority));
    custody_follow(&custody, LEVEL_LATEST, in_force);
    assert_false(has_sealed_seed(&loop, &custody));

    host_close(custody.host);
    assert_true(loop_finish(&loop));
    authority_free(keyring.authority);
    swtpm_free(&swtpm);
    folder_remove(directory);
}

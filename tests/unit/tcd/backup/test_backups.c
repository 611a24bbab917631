/* Backups as a member writes them, and their way back through the key holders. */
#include "lib/base/protobuf.h"
#include "lib/crypto/entropy.h"
#include "lib/daemon/file.h"
#include "lib/perimeter/recovery.h"
#include "lib/perimeter/seed_shares.h"
#include "lib/transport/timer.h"
#include "tcd/admin/admin_backups.h"
#include "tcd/backup/backup_file.h"
#include "tcd/backup/catch_up.h"
#include "tests/support/base/test.h"
#include "tests/support/cluster/backup_fixture.h"
#include "tests/support/vm/guest_fixture.h"

#include <glob.h>

enum { MINUTE_MS = 60 * 1000, DAY_S = 86400 };

static struct fixture fixture;
static struct backup_member member;
static struct bytes file;
static struct cluster_backup backup;
static struct private_key *recipient;
static struct refusal refusal;

static void backup_load(void)
{
    cluster_backup_free(&backup);
    bytes_free(&file);
    assert_ok(file_read(member.path, CLUSTER_BACKUP_SIZE_MAX, &file));
    assert_ok(cluster_backup_verify(bytes_view(&file), &member.perimeter->root.id, &backup, NULL));
}

static enum status backup_write(void)
{
    struct stored_backup stored;

    TRY(backup_member_write(&member, &stored, &refusal));
    backup_load();
    return STATUS_OK;
}

static int begin(UNUSED void **state)
{
    fixture_start_guests(&fixture, 1);
    fixture_must(&fixture, fixture_network(&fixture, "dmz", "10.64.0.0/10", "10.64.0.1"));
    backup_member_start(&member, &fixture);
    assert_ok(private_key_generate(KEY_ECDSA_P256, &recipient));
    assert_ok(backup_write());
    return 0;
}

static int end(UNUSED void **state)
{
    cluster_backup_free(&backup);
    bytes_free(&file);
    private_key_free(recipient);
    backup_member_stop(&member);
    fixture_stop(&fixture);
    return 0;
}

#define BACKUP_TEST(name) TEST_WITH(name, begin, end)

static void launch(unsigned vm)
{
    static const uint8_t request[CORE_GUEST_REQUEST_SIZE_MAX] = {1};
    struct command command = fixture_guest_launch(&fixture, vm, 0);

    command.launch_authorized.request = VIEW_OF_ARRAY(request);
    command.launch_authorized.guest.networks[0] = (struct core_name){"dmz"};
    command.launch_authorized.ticket_expiry_s = PERIMETER_TEST_NOW_S + DAY_S;
    fixture_must(&fixture, command);
}

static struct recovery honest_order(void)
{
    struct recovery order = {.scope = bundle_scope(backup.bundle),
                             .era = 1,
                             .member = "tc1",
                             .raft_id = backup.content.raft_id,
                             .last_index = backup.content.revision,
                             .state_time_s = backup.content.state_time_s,
                             .manifest_version = backup.bundle->manifest->version,
                             .has_backup = true,
                             .backup = backup.id};

    private_key_point(recipient, order.recipient);
    return order;
}

static enum status release(unsigned holder, struct recovery order, struct bytes *ret_sealed)
{
    OWN(bytes) struct bytes document = {0};
    uint8_t entropy[HPKE_ENTROPY_SIZE];

    entropy_fill(entropy, sizeof entropy);
    assert_ok(recovery_build(&order, &document));
    return seed_share_release(&backup, member.perimeter->keys[holder], bytes_view(&document),
                              entropy, ret_sealed, &refusal);
}

/* `holders` has a digit for each share. `last`, unless it is NULL, replaces the last one. */
static enum status recover(const char *holders, const struct bytes *last)
{
    Tccp__ReleasedShare shares[PERIMETER_TEST_KEY_COUNT], *list[ARRAY_SIZE(shares)];
    Tccp__RestoreOrder released = {.n_shares = view_string(holders).size, .shares = list};
    OWN(authority) struct authority *authority = NULL;
    struct bytes sealed[ARRAY_SIZE(shares)] = {{0}};
    const struct recovery order = honest_order();
    OWN(bytes) struct bytes document = {0};
    OWN(secret) struct secret seed = {0};
    enum status status;

    for (size_t i = 0; holders[i]; i++) {
        const unsigned holder = (unsigned)(holders[i] - '0');

        assert_ok(release(holder, order, &sealed[i]));
        shares[i].key_id = protobuf_data(digest_view(&member.perimeter->root.keys[holder].id));
        shares[i].sealed = protobuf_data(bytes_view(last && !holders[i + 1] ? last : &sealed[i]));
        list[i] = &shares[i];
    }
    assert_ok(recovery_build(&order, &document));
    status =
        seed_shares_join(&backup, recipient, bytes_view(&document), &released, &seed, &refusal);
    for (size_t i = 0; i < ARRAY_SIZE(sealed); i++) {
        bytes_free(&sealed[i]);
    }
    TRY(status);
    return authority_of_recovered(backup.bundle, &seed, &authority);
}

static void assert_refusal(enum status status, const char *name)
{
    assert_status(status, STATUS_REFUSED);
    assert_string_equal(refusal_name(refusal.code), name);
}

TEST(a_member_keeps_a_former_file_that_it_cannot_verify)
{
    struct stored_backup stored;
    char pattern[PATH_MAX + 2];
    glob_t kept;

    fixture_start_guests(&fixture, 1);
    backup_member_start(&member, &fixture);
    assert_ok(file_replace(member.path, view_string("a later format")));
    assert_ok(backup_member_write(&member, &stored, &refusal));
    (void)snprintf(pattern, sizeof pattern, "%s.*", member.path);
    assert_int_equal(glob(pattern, 0, NULL, &kept), 0);
    assert_ok(file_read(kept.gl_pathv[0], CLUSTER_BACKUP_SIZE_MAX, &file));
    assert_true(view_equal(bytes_view(&file), view_string("a later format")));
    assert_int_equal(remove(kept.gl_pathv[0]), 0);
    globfree(&kept);
    bytes_free(&file);
    backup_member_stop(&member);
    fixture_stop(&fixture);
}

BACKUP_TEST(a_changed_byte_or_a_missing_end_is_refused_by_name)
{
    struct cluster_backup other;

    for (size_t i = 0; i < file.size; i += checks_all() ? 1 : 13) {
        file.data[i] ^= (uint8_t)(1U << i % 8);
        assert_refusal(cluster_backup_verify(bytes_view(&file), NULL, &other, &refusal),
                       "backup-damaged");
        file.data[i] ^= (uint8_t)(1U << i % 8);
        assert_refusal(cluster_backup_verify((struct view){file.data, i}, NULL, &other, &refusal),
                       "backup-damaged");
    }
    assert_refusal(cluster_backup_verify(bytes_view(&file), &backup.id, &other, &refusal),
                   "wrong-perimeter");
}

BACKUP_TEST(a_released_share_is_refused_with_any_changed_byte_or_for_another_order)
{
    OWN(bytes) struct bytes sealed = {0}, for_other = {0};
    struct recovery order = honest_order();

    assert_ok(release(1, order, &sealed));
    for (size_t i = 0; i < sealed.size; i++) {
        sealed.data[i] ^= 1;
        assert_refusal(recover("1", &sealed), "share-damaged");
        sealed.data[i] ^= 1;
    }
    assert_ok(recover("01", &sealed));
    order.era++;
    assert_ok(release(1, order, &for_other));
    assert_refusal(recover("01", &for_other), "share-damaged");
}

BACKUP_TEST(no_share_is_released_for_an_order_that_misstates_the_backup)
{
    struct recovery orders[] = {honest_order(), honest_order(), honest_order(), honest_order()};
    struct bytes sealed;

    orders[0].scope.epoch++;
    assert_refusal(release(0, orders[0], &sealed), "epoch-mismatch");
    orders[1].manifest_version--;
    assert_refusal(release(0, orders[1], &sealed), "old-version");
    orders[2].state_time_s++;
    assert_refusal(release(0, orders[2], &sealed), "backup-damaged");
    orders[3].backup.bytes[0]++;
    assert_refusal(release(0, orders[3], &sealed), "backup-damaged");
}

/* Whoever has another endorsed seed can sign a summary around this backup's shares. */
BACKUP_TEST(a_share_does_not_open_in_another_summary)
{
    uint8_t *const facts[] = {backup.content.salt.bytes,
                              (uint8_t *)&backup.content.is_closed,
                              backup.bundle->endorsement.tc_kem,
                              backup.bundle->manifest->digest.bytes,
                              (uint8_t *)&backup.bundle->manifest->epoch,
                              backup.bundle->root.keys[2].id.bytes};

    for (size_t i = 0; i < ARRAY_SIZE(facts); i++) {
        *facts[i] ^= 1;
        assert_refusal(seed_share_check(&backup, member.perimeter->keys[0], &refusal),
                       "share-damaged");
        *facts[i] ^= 1;
    }
    assert_ok(seed_share_check(&backup, member.perimeter->keys[0], NULL));
    assert_refusal(seed_share_check(&backup, recipient, &refusal), "not-found");
}

BACKUP_TEST(any_two_holders_recover_the_seed_and_one_does_not)
{
    assert_refusal(recover("2", NULL), "too-few-shares");
    assert_refusal(recover("22", NULL), "share-damaged");
    assert_ok(recover("01", NULL));
    assert_ok(recover("20", NULL));
    assert_ok(recover("12", NULL));
    assert_ok(recover("012", NULL));
}

BACKUP_TEST(a_backup_has_the_state_at_its_beginning_in_several_chunks)
{
    OWN(bytes) struct bytes expected = {0}, opened = {0};

    for (unsigned vm = 1; vm <= 60; vm++) {
        launch(vm);
    }
    assert_ok(registry_snapshot(fixture.registry, &expected));
    assert_true(expected.size / CLUSTER_BACKUP_CHUNK_SIZE >= 2);
    backups_tick(member.backups, time_boot_ms() + UINT64_C(60) * MINUTE_MS);
    launch(61);
    (void)uv_run(&member.loop, UV_RUN_ONCE);
    backup_load();
    assert_ok(backup_file_open(&backup, member.keyring.authority, &opened));
    assert_true(view_equal(bytes_view(&opened), bytes_view(&expected)));
}

static bool is_writing(void)
{
    struct stored_backup stored;

    return backups_demand(member.backups, 1, &stored, &refusal) == STATUS_BUSY;
}

BACKUP_TEST(a_launch_brings_the_next_backup_forward_and_a_renewal_does_not)
{
    const uint64_t later_ms = time_boot_ms() + UINT64_C(30) * MINUTE_MS;

    backups_applied(member.backups, COMMAND_RENEWAL_BATCH);
    backups_tick(member.backups, later_ms);
    assert_false(is_writing());
    backups_applied(member.backups, COMMAND_LAUNCH_AUTHORIZED);
    backups_tick(member.backups, time_boot_ms());
    assert_false(is_writing());
    backups_tick(member.backups, later_ms);
    assert_true(is_writing());
}

BACKUP_TEST(a_killed_child_does_not_pass_for_a_complete_state)
{
    static uint8_t buffer[CLUSTER_BACKUP_CHUNK_SIZE];
    struct state_stream stream;
    struct view read;

    /* The state does not fit into the pipe, so the child cannot finish. */
    launch(1);
    launch(2);
    assert_ok(state_stream_open(fixture.registry, false, &stream));
    state_stream_cancel(&stream);
    assert_status(state_stream_read(&stream, buffer, sizeof buffer, &read), STATUS_CLOSED);
    state_stream_close(&stream);
}

BACKUP_TEST(a_full_disk_is_reported_and_keeps_the_last_backup)
{
    const struct digest id = backup.id;

    launch(1);
    member.disk_free = 1 << 20;
    assert_refusal(backup_write(), "not-ready");
    assert_true(view_contains(view_string(refusal.detail), "No space left"));
    backup_load();
    assert_true(digest_equal(&backup.id, &id));
    member.disk_free = UINT64_MAX;
    assert_ok(backup_write());
    assert_false(digest_equal(&backup.id, &id));
}

BACKUP_TEST(none_is_written_while_the_log_replays_older_documents)
{
    launch(1);
    in_force_release(member.in_force);
    member.in_force = backup_member_documents(&member, 1, PERIMETER_TEST_NOW_S);
    assert_refusal(backup_write(), "not-ready");
}

BACKUP_TEST(a_recovery_uses_the_later_manifest_and_the_later_endorsement)
{
    const uint64_t now_s = PERIMETER_TEST_NOW_S;
    OWN(in_force) struct in_force *renewed = backup_member_documents(&member, 1, now_s + DAY_S);
    OWN(in_force) struct in_force *edited = backup_member_documents(&member, 3, now_s - DAY_S);
    OWN(bytes) struct bytes next_bundle = perimeter_test_bundle(member.perimeter, 3, 2);
    OWN(in_force) struct in_force *first = NULL, *second = NULL, *next_epoch = NULL;

    assert_ok(in_force_of_bundle(bytes_view(&next_bundle), &member.perimeter->root.id, now_s,
                                 &next_epoch, NULL));
    assert_refusal(catch_up_documents(member.in_force, next_epoch, now_s, &first, &refusal),
                   "old-epoch");
    assert_ok(catch_up_documents(member.in_force, renewed, now_s, &first, NULL));
    assert_int_equal(first->bundle->manifest->version, 2);
    assert_int_equal(first->bundle->endorsement.not_after_s, now_s + DAY_S);
    assert_ok(catch_up_documents(member.in_force, edited, now_s, &second, NULL));
    assert_int_equal(second->bundle->manifest->version, 3);
    assert_int_equal(second->bundle->endorsement.not_after_s, now_s);
}

static struct in_force *documents_after(uint64_t version, const char *thresholds)
{
    OWN(bytes)
    struct bytes bundle = perimeter_test_bundle_after(member.perimeter, version, 1, thresholds);
    struct in_force *documents = NULL;

    assert_ok(in_force_of_bundle(bytes_view(&bundle), &member.perimeter->root.id,
                                 PERIMETER_TEST_NOW_S, &documents, NULL));
    return documents;
}

BACKUP_TEST(a_recovery_refuses_a_rival_chain_of_successions)
{
    const uint64_t now_s = PERIMETER_TEST_NOW_S;
    OWN(in_force) struct in_force *saved = documents_after(2, "1"), *result = NULL;
    OWN(in_force) struct in_force *rival = documents_after(3, "22");
    OWN(in_force) struct in_force *later = documents_after(3, "12");

    assert_refusal(catch_up_documents(saved, rival, now_s, &result, &refusal), "old-succession");
    assert_refusal(catch_up_documents(rival, saved, now_s, &result, &refusal), "old-succession");
    assert_ok(catch_up_documents(saved, later, now_s, &result, NULL));
}

static Tccp__StatusReply status_on(uint64_t day)
{
    Tccp__StatusReply reply = {.now_s = PERIMETER_TEST_NOW_S + day * DAY_S};

    admin_backups_describe(fixture.registry, &reply);
    return reply;
}

BACKUP_TEST(status_warns_after_a_day_without_a_fetch_and_about_another_seed)
{
    struct command fetched = {.kind = COMMAND_BACKUP_FETCHED,
                              .time_s = PERIMETER_TEST_NOW_S + 2 * DAY_S,
                              .backup_fetched = {.id = backup.id, .epoch = 1}};

    assert_false(status_on(1).backup_old);
    assert_true(status_on(2).backup_old);
    fixture_must(&fixture, fetched);
    assert_false(status_on(3).backup_old || status_on(3).backup_outdated);
    assert_true(status_on(4).backup_old);
    fetched.backup_fetched.epoch = 2;
    fixture_must(&fixture, fetched);
    assert_true(status_on(2).backup_outdated);
}

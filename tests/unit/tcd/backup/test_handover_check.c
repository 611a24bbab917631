/* States that the holder of an old seed offers to a successor. Keys and signatures are real. */
#include "tcd/backup/handover_check.h"

#include "lib/daemon/file.h"
#include "lib/perimeter/era.h"
#include "tcd/backup/catch_up.h"
#include "tcd/keys/former_seeds.h"
#include "tcd/state/split_bundle.h"
#include "tests/support/base/test.h"
#include "tests/support/cluster/backup_fixture.h"
#include "tests/support/vm/guest_fixture.h"

enum { NEXT_EPOCH = 3, NEXT_VERSION = 4 };

static struct fixture fixture;
static struct backup_member old;
static struct authority *next_seed;
static struct in_force *next;
static struct bytes seeds;
static struct replica_import import;

static struct authority *seed_invent(uint64_t epoch)
{
    const struct digest seed = fixture_digest("another seed", epoch);
    struct authority *authority;

    assert_ok(authority_create(&(struct scope){old.perimeter->root.id, epoch}, digest_view(&seed),
                               &authority));
    return authority;
}

/* The fixture's own state has unsigned documents, so this one replaces it. */
static void state_found(void)
{
    OWN(split_bundle) struct split_bundle parts = {0};
    struct refusal refusal;
    struct command adopted;

    registry_free(fixture.registry);
    fixture.registry = registry_new();
    adopted = fixture_command(&fixture, COMMAND_PERIMETER_ADOPTED);
    adopted.time_s = PERIMETER_TEST_NOW_S;
    adopted.perimeter_adopted.root = bytes_view(&old.perimeter->root_bytes);
    assert_int_equal(fixture_do(&fixture, &adopted), REFUSAL_NONE);
    assert_ok(split_bundle_of(bytes_view(&old.in_force->bundle_bytes), &parts));
    assert_ok(catch_up_rehearse(&(struct catch_up){.bundle = old.in_force->bundle,
                                                   .documents = split_bundle_documents(&parts),
                                                   .member = "tc1",
                                                   .order = fixture_digest("founder", 0)},
                                fixture.registry, &refusal));
    old.consensus.raft_id = registry_member_by_name(fixture.registry, "tc1")->raft_id;
}

/* Anybody can seal a seed to the successor, and so extend the list. */
static void seeds_append(const struct authority *seed)
{
    OWN(writer) struct writer list = writer_new(FORMER_SEEDS_SIZE_MAX);
    OWN(bytes) struct bytes item = {0};

    assert_ok(former_seeds_pass_on((struct view){0}, seed, &next->bundle->endorsement, &item));
    writer_view(&list, bytes_view(&seeds));
    writer_view(&list, bytes_view(&item));
    bytes_free(&seeds);
    assert_ok(bytes_copy((struct view){list.data, list.size}, &seeds));
}

static int begin_unsigned(UNUSED void **state)
{
    fixture_start(&fixture, 1);
    backup_member_start(&old, &fixture);
    next_seed = seed_invent(NEXT_EPOCH);
    next = backup_documents_of(old.perimeter, next_seed, NEXT_VERSION, PERIMETER_TEST_NOW_S + 1);
    seeds_append(old.keyring.authority);
    return 0;
}

static int begin(void **state)
{
    (void)begin_unsigned(state);
    state_found();
    return 0;
}

static int end(UNUSED void **state)
{
    bytes_free(&seeds);
    in_force_release(next);
    authority_free(next_seed);
    backup_member_stop(&old);
    fixture_stop(&fixture);
    return 0;
}

TESTS_HAVE(.before_each = begin, .after_each = end);

static void hand_over(uint64_t epoch)
{
    struct command command = fixture_command(&fixture, COMMAND_HANDED_OVER);

    command.handed_over.epoch = epoch;
    command.handed_over.former_seeds = bytes_view(&seeds);
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_NONE);
}

static struct refusal offer(bool is_rehearsal)
{
    OWN(cluster_backup) struct cluster_backup backup = {0};
    OWN(split_bundle) struct split_bundle parts = {0};
    OWN(bytes) struct bytes file = {0}, state = {0};
    struct stored_backup stored;
    struct refusal refusal;
    enum status status;

    assert_ok(backup_member_write(&old, &stored, &refusal));
    assert_ok(file_read(old.path, CLUSTER_BACKUP_SIZE_MAX, &file));
    assert_ok(cluster_backup_verify(bytes_view(&file), &old.perimeter->root.id, &backup, NULL));
    assert_ok(split_bundle_of(bytes_view(&next->bundle_bytes), &parts));
    refusal = (struct refusal){0};
    status = handover_check(&(struct handover_successor){"tc2", next_seed, next,
                                                         split_bundle_documents(&parts),
                                                         PERIMETER_TEST_NOW_S},
                            &(struct handover_offer){&backup, bytes_view(&seeds), is_rehearsal},
                            &state, &import, &refusal);
    assert_status(status, refusal.code == REFUSAL_NONE ? STATUS_OK : STATUS_REFUSED);
    return refusal;
}

static void assert_offer_refused(const char *reason)
{
    const struct refusal refusal = offer(false);

    if (!view_contains(view_string(refusal.detail), reason)) {
        fail_msg("expected \"%s\", got \"%s\"", reason, refusal.detail);
    }
}

TEST(an_honest_state_continues_after_the_eras_of_skipped_epochs)
{
    hand_over(NEXT_EPOCH);
    assert_int_equal(offer(false).code, REFUSAL_NONE);
    assert_int_equal(import.raft_id, era_floor(NEXT_EPOCH - 1));
    assert_int_equal(import.revision, registry_revision(fixture.registry));
}

TEST(a_state_that_was_not_stopped_for_this_successor_is_only_rehearsed)
{
    assert_int_equal(offer(true).code, REFUSAL_NONE);
    assert_offer_refused("from before the handover");
    hand_over(NEXT_EPOCH - 1);
    assert_offer_refused("from before the handover");
}

TEST(the_state_must_keep_the_seeds_that_were_checked)
{
    hand_over(NEXT_EPOCH);
    bytes_free(&seeds);
    seeds_append(old.keyring.authority);
    assert_offer_refused("from before the handover");
}

TEST(an_invented_seed_for_a_later_epoch_is_refused)
{
    OWN(authority) struct authority *invented = seed_invent(NEXT_EPOCH - 1);

    seeds_append(invented);
    hand_over(NEXT_EPOCH);
    assert_offer_refused("not sealed for this member's seed");
}

TEST(a_closed_epochs_seed_cannot_come_with_the_state_of_a_skipped_epoch)
{
    OWN(authority) struct authority *skipped = seed_invent(NEXT_EPOCH - 1);
    OWN(authority) struct authority *opened = NULL;

    bytes_free(&seeds);
    assert_ok(former_seeds_hand_over((struct view){0}, old.keyring.authority,
                                     &next->bundle->endorsement, &seeds));
    hand_over(NEXT_EPOCH);
    assert_int_equal(offer(false).code, REFUSAL_NONE);
    seeds_append(skipped);
    assert_status(former_seeds_open(bytes_view(&seeds), next_seed, 1, &opened), STATUS_UNTRUSTED);
}

TEST(a_changed_or_missing_seed_is_refused)
{
    hand_over(NEXT_EPOCH);
    for (size_t i = 0; i < seeds.size; i += 7) {
        seeds.data[i] ^= 1;
        assert_offer_refused("not sealed for this member's seed");
        seeds.data[i] ^= 1;
    }
    bytes_free(&seeds);
    assert_offer_refused("not sealed for this member's seed");
}

/* The state does not verify signatures, so a member that lies can put any document into it. */
static void documents_forge(uint64_t version, struct view succession)
{
    struct command command = fixture_command(
        &fixture, succession.size > 0 ? COMMAND_SUCCESSION_APPLIED : COMMAND_MANIFEST_APPLIED);
    OWN(in_force) struct in_force *later = NULL;
    OWN(split_bundle) struct split_bundle parts = {0};

    later = backup_member_documents(&old, version, PERIMETER_TEST_NOW_S + 1);
    assert_ok(split_bundle_of(bytes_view(&later->bundle_bytes), &parts));
    command.manifest_applied = (struct perimeter_change){
        .manifest = bytes_view(&parts.manifest),
        .endorsement = bytes_view(&parts.endorsement),
        .successions = {succession},
        .succession_count = succession.size > 0,
    };
    assert_int_equal(fixture_do(&fixture, &command), REFUSAL_NONE);
}

TEST(a_state_cannot_keep_its_manifest_by_claiming_the_new_version)
{
    documents_forge(NEXT_VERSION, (struct view){0});
    hand_over(NEXT_EPOCH);
    assert_offer_refused("does not follow the coordinator's documents");
}

TEST(a_state_cannot_hide_other_key_holders_behind_an_honest_header)
{
    const struct view keys[] = {private_key_spki(old.perimeter->keys[0]),
                                private_key_spki(old.perimeter->keys[1])};
    OWN(bytes) struct bytes document = {0}, succession = {0};

    assert_ok(succession_build(&old.perimeter->root, keys, ARRAY_SIZE(keys), 2, &document));
    succession =
        perimeter_test_sign(old.perimeter, DOCUMENT_SUCCESSION, 0, bytes_view(&document), 3);
    documents_forge(NEXT_VERSION - 1, bytes_view(&succession));
    hand_over(NEXT_EPOCH);
    assert_offer_refused("other key holders");
}

TEST_WITH(a_state_without_the_statement_cannot_bring_a_protected_vm, begin_unsigned, end)
{
    struct command command = fixture_registration(&fixture, 0);

    fixture_raise_level(fixture.registry);
    command.node_registered.traits = 1U << TRAIT_HOST_PROFILE;
    fixture_must(&fixture, command);
    fixture_add_guests(&fixture);
    command = fixture_host(&fixture, 0);
    command.host_reported.health_version = HEALTH_VERSION_FIRST;
    fixture_must(&fixture, command);
    command = fixture_guest_launch(&fixture, 1, 0);
    command.launch_authorized.ticket_expiry_s = PERIMETER_TEST_NOW_S + 60;
    command.launch_authorized.policy.health.host_traits = 1U << TRAIT_HOST_PROFILE;
    fixture_must(&fixture, command);
    hand_over(NEXT_EPOCH);
    assert_int_equal(offer(false).code, REFUSAL_NOT_CLOSED);
}

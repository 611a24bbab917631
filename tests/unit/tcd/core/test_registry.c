/* Perimeter, users, members, versions, requests: slice by slice what the registry refuses, then
 * what it does. */
#include "tcd/core/registry.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/core_fixture.h"

#include <stdio.h>
#include <string.h>

#define assert_verdict(call, expected)                                                             \
    assert_string_equal(refusal_name(call), refusal_name(expected))

static enum refusal_code apply_documents(struct fixture *fixture, enum command_kind kind,
                                         const struct bytes *succession,
                                         const struct bytes *manifest,
                                         const struct bytes *endorsement)
{
    struct command command = fixture_command(fixture, kind);

    if (succession) {
        command.manifest_applied.succession_count = 1;
        command.manifest_applied.successions[0] = bytes_view(succession);
    }
    if (manifest) {
        command.manifest_applied.manifest = bytes_view(manifest);
    }
    if (endorsement) {
        command.manifest_applied.endorsement = bytes_view(endorsement);
    }
    return fixture_do(fixture, &command);
}

static enum refusal_code apply_manifest(struct fixture *fixture,
                                        const struct fixture_manifest *manifest)
{
    OWN(bytes) struct bytes document = fixture_manifest_document(manifest);

    return apply_documents(fixture, COMMAND_MANIFEST_APPLIED, NULL, &document, NULL);
}

static enum refusal_code apply_endorsement(struct fixture *fixture, uint64_t epoch, uint64_t until,
                                           unsigned keys)
{
    OWN(bytes) struct bytes document = fixture_endorsement_document(epoch, until, keys);

    return apply_documents(fixture, COMMAND_ENDORSEMENT_APPLIED, NULL, NULL, &document);
}

TEST(a_second_perimeter_is_refused)
{
    struct fixture fixture;
    struct command command;
    OWN(bytes) struct bytes root = fixture_root(7);

    fixture_start(&fixture, 1);
    command = fixture_command(&fixture, COMMAND_PERIMETER_ADOPTED);
    command.perimeter_adopted.root = bytes_view(&root);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_ALREADY_EXISTS);
    fixture_stop(&fixture);
}

TEST(a_manifest_before_a_perimeter_is_refused)
{
    struct fixture fixture = {.registry = registry_new()};
    const struct fixture_manifest manifest = {.version = 1, .epoch = 1, .members = 1};

    assert_verdict(apply_manifest(&fixture, &manifest), REFUSAL_NOT_READY);
    fixture_stop(&fixture);
}

TEST(a_manifest_of_another_perimeter_is_refused)
{
    struct fixture fixture;
    struct fixture_manifest manifest;

    fixture_start(&fixture, 1);
    manifest = fixture.manifest;
    manifest.version = 2;
    manifest.perimeter = 1;
    assert_verdict(apply_manifest(&fixture, &manifest), REFUSAL_WRONG_PERIMETER);
    fixture_stop(&fixture);
}

TEST(manifest_versions_only_grow)
{
    struct fixture fixture;
    struct fixture_manifest manifest;

    fixture_start(&fixture, 1);
    manifest = fixture.manifest;
    assert_verdict(apply_manifest(&fixture, &manifest), REFUSAL_OLD_VERSION);
    manifest.version = 5;
    assert_verdict(apply_manifest(&fixture, &manifest), REFUSAL_NONE);
    manifest.version = 4;
    assert_verdict(apply_manifest(&fixture, &manifest), REFUSAL_OLD_VERSION);
    assert_int_equal(registry_perimeter(fixture.registry)->manifest_version, 5);
    fixture_stop(&fixture);
}

TEST(epochs_only_grow_and_go_together)
{
    struct fixture fixture;
    struct fixture_manifest manifest;
    OWN(bytes) struct bytes endorsement = fixture_endorsement_document(3, 1600000000, 3);
    OWN(bytes) struct bytes document = {0};

    fixture_start(&fixture, 1);
    manifest = fixture.manifest;
    manifest.version = 2;
    manifest.epoch = 3;
    assert_verdict(apply_manifest(&fixture, &manifest), REFUSAL_EPOCH_MISMATCH);
    assert_verdict(apply_endorsement(&fixture, 3, 1600000000, 3), REFUSAL_EPOCH_MISMATCH);
    document = fixture_manifest_document(&manifest);
    assert_verdict(
        apply_documents(&fixture, COMMAND_MANIFEST_APPLIED, NULL, &document, &endorsement),
        REFUSAL_NONE);
    assert_int_equal(registry_perimeter(fixture.registry)->epoch, 3);
    assert_verdict(apply_endorsement(&fixture, 2, 1700000000, 1), REFUSAL_OLD_EPOCH);
    manifest.version = 3;
    manifest.epoch = 2;
    assert_verdict(apply_manifest(&fixture, &manifest), REFUSAL_OLD_EPOCH);
    fixture_stop(&fixture);
}

TEST(a_second_seed_for_an_epoch_is_refused)
{
    struct fixture fixture;

    fixture_start(&fixture, 1);
    assert_verdict(apply_endorsement(&fixture, 1, 1700000000, 2), REFUSAL_EPOCH_ENDORSED);
    assert_verdict(apply_endorsement(&fixture, 1, 1600000000, 1), REFUSAL_ALREADY_EXISTS);
    assert_verdict(apply_endorsement(&fixture, 1, 1700000000, 1), REFUSAL_NONE);
    assert_int_equal(registry_perimeter(fixture.registry)->endorsed_until_s, 1700000000);
    fixture_stop(&fixture);
}

TEST(a_succession_comes_with_all_that_is_in_force)
{
    struct fixture fixture;
    OWN(bytes) struct bytes first = fixture_succession_document(1);
    OWN(bytes) struct bytes second = fixture_succession_document(2);
    OWN(bytes) struct bytes endorsement = fixture_endorsement_document(1, 1600000000, 1);
    OWN(bytes) struct bytes manifest = {0};

    fixture_start(&fixture, 1);
    manifest = fixture_manifest_document(&fixture.manifest);
    assert_verdict(
        apply_documents(&fixture, COMMAND_SUCCESSION_APPLIED, &second, &manifest, &endorsement),
        REFUSAL_OLD_SUCCESSION);
    assert_verdict(
        apply_documents(&fixture, COMMAND_SUCCESSION_APPLIED, &first, NULL, &endorsement),
        REFUSAL_TOO_FEW_SIGNATURES);
    assert_verdict(apply_documents(&fixture, COMMAND_SUCCESSION_APPLIED, &first, &manifest, NULL),
                   REFUSAL_TOO_FEW_SIGNATURES);
    assert_verdict(
        apply_documents(&fixture, COMMAND_SUCCESSION_APPLIED, &first, &manifest, &endorsement),
        REFUSAL_NONE);
    assert_int_equal(registry_perimeter(fixture.registry)->succession_count, 1);
    assert_verdict(
        apply_documents(&fixture, COMMAND_SUCCESSION_APPLIED, &first, &manifest, &endorsement),
        REFUSAL_OLD_SUCCESSION);
    fixture_stop(&fixture);
}

TEST(only_listed_members_join_and_each_time_under_a_new_id)
{
    struct fixture fixture;
    struct command command;

    fixture_start(&fixture, 1);
    command = fixture_command(&fixture, COMMAND_MEMBER_JOINED);
    command.rests.policy = registry_perimeter(fixture.registry)->member_policy;
    strcpy(command.member_joined.name.text, "tc-1");
    command.member_joined.ek_name = fixture_tpm_name(109);
    command.member_joined.ak_name = fixture_tpm_name(201);
    command.member_joined.key = fixture_digest("member-key", 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_EK_NOT_IN_MANIFEST);
    command.member_joined.ek_name = fixture_tpm_name(101);
    command.member_joined.ak_name = fixture_tpm_name(202);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_AK_NAME);
    command.member_joined.ak_name = fixture_tpm_name(201);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_int_equal(fixture.outcome.id, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_KEY_REUSED);
    command.member_joined.key = fixture_digest("member-key", 2);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_int_equal(fixture.outcome.id, 2);
    assert_int_equal(registry_member_by_name(fixture.registry, "tc-1")->raft_id, 2);

    command = fixture_command(&fixture, COMMAND_MEMBER_REMOVED);
    command.member_removed.raft_id = 9;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NOT_FOUND);
    command.member_removed.raft_id = 1;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    command.member_removed.raft_id = 2;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_WRONG_STATE);
    fixture_stop(&fixture);
}

TEST(nobody_joins_under_an_expired_manifest)
{
    struct fixture fixture;
    struct command command;

    fixture_start(&fixture, 1);
    command = fixture_command(&fixture, COMMAND_MANIFEST_EXPIRED);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    command = fixture_command(&fixture, COMMAND_MEMBER_JOINED);
    command.rests.policy = registry_perimeter(fixture.registry)->member_policy;
    strcpy(command.member_joined.name.text, "tc-1");
    command.member_joined.ek_name = fixture_tpm_name(101);
    command.member_joined.ak_name = fixture_tpm_name(201);
    command.member_joined.key = fixture_digest("member-key", 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_MANIFEST_EXPIRED);
    fixture_stop(&fixture);
}

static struct command user_addition(const struct fixture *fixture, const char *name, uint64_t key,
                                    enum user_role role, uint8_t *storage)
{
    struct command command = fixture_command(fixture, COMMAND_USER_ADDED);

    strcpy(command.user_added.name.text, name);
    command.user_added.role = role;
    command.user_added.key = fixture_key(key, storage);
    return command;
}

TEST(only_operators_add_users)
{
    struct fixture fixture;
    struct command command;
    uint8_t storage[CORE_KEY_SIZE_MAX];

    fixture_start(&fixture, 1);
    command = user_addition(&fixture, "alice", 1, USER_CUSTOMER, storage);
    command.actor = fixture_key_id(4242);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NOT_AUTHORIZED);
    command.actor = fixture_key_id(FIXTURE_AUDITOR);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NOT_AUTHORIZED);
    assert_int_equal(fixture.outcome.leaf_count, 1); /* an authenticated refusal */
    command.actor = fixture_key_id(FIXTURE_OPERATOR);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    command = user_addition(&fixture, "bob", 2, USER_CUSTOMER, storage);
    command.actor = fixture_key_id(1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NOT_AUTHORIZED);
    fixture_stop(&fixture);
}

TEST(names_and_keys_of_users_are_unique)
{
    struct fixture fixture;
    struct command command;
    uint8_t storage[CORE_KEY_SIZE_MAX];

    fixture_start(&fixture, 1);
    command = user_addition(&fixture, "alice", 1, USER_CUSTOMER, storage);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    command = user_addition(&fixture, "alice", 2, USER_CUSTOMER, storage);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_ALREADY_EXISTS);
    command = user_addition(&fixture, "eve", 1, USER_OPERATOR, storage);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_ALREADY_EXISTS);
    fixture_stop(&fixture);
}

TEST(users_have_a_limit)
{
    struct fixture fixture;
    struct command command;
    uint8_t storage[CORE_KEY_SIZE_MAX];
    enum refusal_code verdict = REFUSAL_NONE;
    char name[32];
    uint64_t count = 2; /* of the manifest */

    fixture_start(&fixture, 1);
    for (; verdict == REFUSAL_NONE && count <= CORE_USER_COUNT_MAX; count++) {
        (void)snprintf(name, sizeof name, "user-%llu", (unsigned long long)count);
        command = user_addition(&fixture, name, 10000 + count, USER_CUSTOMER, storage);
        verdict = fixture_do(&fixture, &command);
    }
    assert_verdict(verdict, REFUSAL_LIMIT);
    assert_int_equal(count, CORE_USER_COUNT_MAX + 1);
    fixture_stop(&fixture);
}

TEST(successions_have_a_limit)
{
    struct fixture fixture = {.registry = registry_new()};
    struct command command = fixture_command(&fixture, COMMAND_PERIMETER_ADOPTED);
    enum refusal_code verdict = REFUSAL_NONE;
    OWN(bytes) struct bytes root = fixture_root(0);

    command.perimeter_adopted.root = bytes_view(&root);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    for (uint64_t number = 1; number <= CORE_SUCCESSION_COUNT_MAX + 1; number++) {
        OWN(bytes) struct bytes document = fixture_succession_document(number);

        assert_verdict(verdict, REFUSAL_NONE);
        verdict = apply_documents(&fixture, COMMAND_SUCCESSION_APPLIED, &document, NULL, NULL);
    }
    assert_verdict(verdict, REFUSAL_LIMIT);
    fixture_stop(&fixture);
}

TEST(users_of_the_manifest_go_only_with_it)
{
    struct fixture fixture;
    struct command command;

    fixture_start(&fixture, 1);
    command = fixture_command(&fixture, COMMAND_USER_REMOVED);
    strcpy(command.user_removed.name.text, "operator");
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_WRONG_STATE);
    strcpy(command.user_removed.name.text, "nobody");
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NOT_FOUND);
    fixture.manifest.version = 2;
    fixture.manifest.without_operator = true;
    fixture_apply_manifest(&fixture);
    assert_null(registry_user(fixture.registry, "operator"));
    fixture_stop(&fixture);
}

static uint64_t open_session(struct fixture *fixture, uint64_t actor)
{
    struct command command = fixture_command(fixture, COMMAND_SESSION_OPENED);

    command.actor = fixture_key_id(actor);
    assert_verdict(fixture_do(fixture, &command), REFUSAL_NONE);
    return fixture->outcome.id;
}

static struct command note(const struct fixture *fixture, uint64_t session, uint64_t number)
{
    struct command command = fixture_command(fixture, COMMAND_AUDIT_NOTE);

    command.actor = fixture_key_id(FIXTURE_OPERATOR);
    command.session = session;
    command.number = number;
    strcpy(command.audit_note.text, "note");
    return command;
}

TEST(a_request_is_executed_once)
{
    struct fixture fixture;
    struct command command;
    uint64_t session, size, leaf_index;

    fixture_start(&fixture, 1);
    session = open_session(&fixture, FIXTURE_OPERATOR);
    command = note(&fixture, session, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_false(fixture.outcome.repeated);
    leaf_index = fixture.outcome.leaf_index;
    size = registry_audit(fixture.registry)->size;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_true(fixture.outcome.repeated);
    assert_int_equal(fixture.outcome.leaf_index, leaf_index);
    assert_int_equal(registry_audit(fixture.registry)->size, size);
    fixture_stop(&fixture);
}

TEST(a_stored_result_is_found_without_asking_again)
{
    struct fixture fixture;
    struct command command;
    struct outcome outcome;
    uint64_t session;

    fixture_start(&fixture, 1);
    session = open_session(&fixture, FIXTURE_OPERATOR);
    assert_false(registry_result(fixture.registry, session, 1, &outcome));
    command = note(&fixture, session, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_true(registry_result(fixture.registry, session, 1, &outcome));
    assert_true(outcome.repeated);
    assert_int_equal(outcome.leaf_index, fixture.outcome.leaf_index);
    assert_false(registry_result(fixture.registry, session, 0, &outcome));
    assert_false(registry_result(fixture.registry, session, 2, &outcome));
    assert_false(registry_result(fixture.registry, session + 1, 1, &outcome));
    fixture_stop(&fixture);
}

TEST(a_number_used_for_something_else_is_unknown)
{
    struct fixture fixture;
    struct command command;
    uint64_t session;

    fixture_start(&fixture, 1);
    session = open_session(&fixture, FIXTURE_OPERATOR);
    command = note(&fixture, session, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    command.kind = COMMAND_USER_REMOVED;
    memset(&command.audit_note, 0, sizeof command.audit_note);
    strcpy(command.user_removed.name.text, "nobody");
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_UNKNOWN_REQUEST);
    fixture_stop(&fixture);
}

TEST(an_evicted_request_is_unknown_not_executed_again)
{
    struct fixture fixture;
    struct command command;
    uint64_t session, size;

    fixture_start(&fixture, 1);
    session = open_session(&fixture, FIXTURE_OPERATOR);
    for (uint64_t number = 1; number <= SESSION_RESULT_COUNT_MAX + 1; number++) {
        command = note(&fixture, session, number);
        assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    }
    size = registry_audit(fixture.registry)->size;
    command = note(&fixture, session, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_UNKNOWN_REQUEST);
    command = note(&fixture, session, 2);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_true(fixture.outcome.repeated);
    assert_int_equal(registry_audit(fixture.registry)->size, size);
    fixture_stop(&fixture);
}

TEST(numbers_may_come_in_any_order_within_the_window)
{
    struct fixture fixture;
    uint64_t session;

    fixture_start(&fixture, 1);
    session = open_session(&fixture, FIXTURE_OPERATOR);
    for (unsigned round = 0; round < 2; round++) {
        for (uint64_t i = 0; i < 700; i++) {
            struct command command = note(&fixture, session, 1 + i * 577 % 701);

            assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
            assert_int_equal(fixture.outcome.repeated, round == 1);
        }
    }
    fixture_stop(&fixture);
}

TEST(a_session_of_another_user_is_unknown)
{
    struct fixture fixture;
    struct command command;
    uint64_t session;

    fixture_start(&fixture, 1);
    session = open_session(&fixture, FIXTURE_AUDITOR);
    command = note(&fixture, session, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_UNKNOWN_REQUEST);
    command = note(&fixture, session + 1, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_UNKNOWN_REQUEST);
    fixture_stop(&fixture);
}

TEST(the_least_recently_used_session_is_forgotten)
{
    struct fixture fixture;
    struct command command;
    uint64_t first, second;

    fixture_start(&fixture, 1);
    first = open_session(&fixture, FIXTURE_OPERATOR);
    second = open_session(&fixture, FIXTURE_OPERATOR);
    command = note(&fixture, first, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    for (unsigned i = 0; i < SESSION_COUNT_MAX - 1; i++) {
        assert_true(open_session(&fixture, FIXTURE_OPERATOR) > second);
    }
    command = note(&fixture, second, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_UNKNOWN_REQUEST);
    command = note(&fixture, first, 1);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_true(fixture.outcome.repeated);
    fixture_stop(&fixture);
}

TEST(a_refusal_is_remembered_but_a_moved_version_is_not)
{
    struct fixture fixture;
    struct command command;
    uint64_t session;

    fixture_start(&fixture, 1);
    session = open_session(&fixture, FIXTURE_OPERATOR);
    command = fixture_command(&fixture, COMMAND_USER_REMOVED);
    command.actor = fixture_key_id(FIXTURE_OPERATOR);
    command.session = session;
    command.number = 1;
    strcpy(command.user_removed.name.text, "nobody");
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NOT_FOUND);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NOT_FOUND);
    assert_true(fixture.outcome.repeated);
    command.number = 2;
    command.rests.manifest_version++;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_STALE_VERSION);
    command.rests.manifest_version--;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NOT_FOUND);
    assert_false(fixture.outcome.repeated);
    fixture_stop(&fixture);
}

TEST(an_expired_manifest_stays_so_until_a_new_one)
{
    struct fixture fixture;
    struct command command;

    fixture_start(&fixture, 1);
    command = fixture_command(&fixture, COMMAND_MANIFEST_EXPIRED);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_WRONG_STATE);
    command = fixture_registration(&fixture, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_MANIFEST_EXPIRED);
    fixture.manifest.version = 2;
    fixture_apply_manifest(&fixture);
    command = fixture_registration(&fixture, 0);
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    fixture_stop(&fixture);
}

TEST(every_decision_is_a_leaf_and_the_frontier_is_their_tree)
{
    struct fixture fixture;
    struct digest hashes[256];
    struct digest root, expected;
    size_t count;
    struct command command;

    fixture_start(&fixture, 2);
    count = (size_t)registry_audit(fixture.registry)->size;
    /* The leaves of the start are not at hand: take them as given by a second run. */
    struct fixture again = {.registry = registry_new()};
    size_t have = 0;
    OWN(bytes) struct bytes document = fixture_root(0);

    command = fixture_command(&again, COMMAND_PERIMETER_ADOPTED);
    command.perimeter_adopted.root = bytes_view(&document);
    assert_verdict(fixture_do(&again, &command), REFUSAL_NONE);
    for (size_t i = 0; i < again.outcome.leaf_count; i++) {
        hashes[have++] = merkle_leaf_hash(again.outcome.leaves[i]);
    }
    assert_verdict(apply_manifest(&again, &fixture.manifest), REFUSAL_NONE);
    for (size_t i = 0; i < again.outcome.leaf_count; i++) {
        hashes[have++] = merkle_leaf_hash(again.outcome.leaves[i]);
    }
    assert_verdict(apply_endorsement(&again, 1, 1600000000, 1), REFUSAL_NONE);
    for (size_t i = 0; i < again.outcome.leaf_count; i++) {
        hashes[have++] = merkle_leaf_hash(again.outcome.leaves[i]);
    }
    assert_int_equal(have, count);
    for (unsigned i = 0; i < 20; i++) {
        command = note(&fixture, 0, 0);
        assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
        assert_int_equal(fixture.outcome.leaf_count, 1);
        assert_int_equal(fixture.outcome.leaf_index, count);
        hashes[count++] = merkle_leaf_hash(fixture.outcome.leaves[0]);
    }
    root = merkle_root(registry_audit(fixture.registry));
    expected = merkle_root_of(hashes, count);
    assert_memory_equal(&root, &expected, sizeof root);
    fixture_stop(&again);
    fixture_stop(&fixture);
}

TEST(the_digest_covers_verdicts_and_commands)
{
    struct fixture left, right;
    struct command command;
    struct digest digest, other;

    fixture_start(&left, 1);
    fixture_start(&right, 1);
    digest = registry_digest(left.registry);
    other = registry_digest(right.registry);
    assert_memory_equal(&digest, &other, sizeof digest);
    command = note(&left, 0, 0);
    assert_verdict(fixture_do(&left, &command), REFUSAL_NONE);
    strcpy(command.audit_note.text, "another");
    assert_verdict(fixture_do(&right, &command), REFUSAL_NONE);
    digest = registry_digest(left.registry);
    other = registry_digest(right.registry);
    assert_memory_not_equal(&digest, &other, sizeof digest);
    fixture_stop(&left);
    fixture_stop(&right);
}

TEST(time_never_goes_back)
{
    struct fixture fixture;
    struct command command;

    fixture_start(&fixture, 1);
    command = note(&fixture, 0, 0);
    command.time_s = 1600000000;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    command.time_s = 3;
    assert_verdict(fixture_do(&fixture, &command), REFUSAL_NONE);
    assert_int_equal(registry_time_s(fixture.registry), 1600000000);
    fixture_stop(&fixture);
}

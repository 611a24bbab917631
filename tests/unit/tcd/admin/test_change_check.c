/* Documents that a coordinator would not outlive. The state and the seed are real. */
#include "tcd/admin/change_check.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/leader_fixture.h"

#include <stdio.h>
#include <string.h>

enum { MEMBERS = 3, EPOCH = 1 };

static struct {
    struct fixture fixture;
    struct leader leader;
    /* What is to be in force: all three members, an operator, this epoch. */
    struct manifest manifest;
    struct manifest_member members[MEMBERS];
    struct manifest_operator people[1];
    struct bundle after;
} world;

static void endorse(const struct authority *authority, struct endorsement *endorsement)
{
    const struct view tc_sign = authority_tc_sign_public(authority);

    memcpy(endorsement->tc_sign.spki, tc_sign.data, tc_sign.size);
    endorsement->tc_sign.size = tc_sign.size;
    memcpy(endorsement->tc_kem, authority_tc_kem_point(authority).data, sizeof endorsement->tc_kem);
}

static int setup(void **state)
{
    (void)state;
    memset(&world, 0, sizeof world);
    fixture_start(&world.fixture, 1);
    for (unsigned i = 0; i < MEMBERS; i++) {
        struct command command = fixture_command(&world.fixture, COMMAND_MEMBER_JOINED);
        const struct member_entry *entry;
        size_t cursor = i;

        entry = registry_member_entry_next(world.fixture.registry, &cursor);
        command.rests.policy = registry_perimeter(world.fixture.registry)->member_policy;
        command.member_joined.name = entry->name;
        command.member_joined.ek_name = entry->ek_name;
        command.member_joined.ak_name = entry->ak_name;
        command.member_joined.key = fixture_digest("certificate", i);
        assert_int_equal(fixture_do(&world.fixture, &command), REFUSAL_NONE);
        world.members[i] = (struct manifest_member){.name = entry->name.text,
                                                    .ek_name = entry->ek_name,
                                                    .ak_name = entry->ak_name,
                                                    .raft_address = entry->raft_address};
    }
    leader_start(&world.leader, &world.fixture, (struct leader_hooks){0});
    world.people[0] = (struct manifest_operator){.name = "zoe", .role = OPERATOR_ROLE_OPERATOR};
    world.manifest = (struct manifest){
        .epoch = EPOCH,
        .member_count = MEMBERS,
        .members = world.members,
        .operator_count = 1,
        .operators = world.people,
        .development = true,
    };
    world.after = (struct bundle){.manifest = &world.manifest, .endorsed = true};
    endorse(world.leader.keyring.authority, &world.after.endorsement);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    leader_stop(&world.leader);
    return 0;
}

TESTS_HAVE(.before_each = setup, .after_each = teardown);

static enum refusal_code check(bool is_endorsement)
{
    struct refusal refusal = {0};
    enum status status = change_check(&world.leader.admin, &world.after, is_endorsement, &refusal);

    assert_true(status == (refusal.code == REFUSAL_NONE ? STATUS_OK : STATUS_REFUSED));
    return refusal.code;
}

/* --- refusals --- */

TEST(a_new_epoch_would_end_it)
{
    world.manifest.epoch = EPOCH + 1;
    assert_int_equal(check(true), REFUSAL_OTHER_SEED);
    assert_int_equal(check(false), REFUSAL_OTHER_SEED);
}

TEST(an_endorsement_of_another_seed_would_end_it)
{
    world.after.endorsement.tc_kem[1] ^= 1;
    assert_int_equal(check(true), REFUSAL_OTHER_SEED);
}

TEST(an_endorsement_that_does_not_hold_now_brings_nothing)
{
    world.after.endorsed = false;
    world.after.unendorsed.code = REFUSAL_NOT_YET_VALID;
    assert_int_equal(check(true), REFUSAL_NOT_YET_VALID);
    /* A manifest is applied whatever became of the endorsement in force. */
    assert_int_equal(check(false), REFUSAL_NONE);
}

TEST(a_word_that_older_members_cannot_read_waits_for_the_level)
{
    struct manifest_node node = {.accept_expired_ek = true};

    world.members[1].accept_expired_ek = true;
    assert_int_equal(check(false), REFUSAL_VERSION);
    world.members[1].accept_expired_ek = false;
    world.manifest.nodes = &node;
    world.manifest.node_count = 1;
    assert_int_equal(check(false), REFUSAL_VERSION);
    fixture_raise_level(world.fixture.registry);
    assert_int_equal(check(false), REFUSAL_NONE);
}

TEST(members_go_one_by_one)
{
    world.manifest.member_count = 2;
    assert_int_equal(check(false), REFUSAL_NONE);
    world.manifest.member_count = 1;
    assert_int_equal(check(false), REFUSAL_MEMBERS_DROPPED);
    /* Another TPM under an old name is another member. */
    world.manifest.member_count = MEMBERS;
    world.members[0].ak_name.bytes[5] ^= 1;
    assert_int_equal(check(false), REFUSAL_NONE);
    world.members[1].ek_name.bytes[5] ^= 1;
    assert_int_equal(check(false), REFUSAL_MEMBERS_DROPPED);
}

TEST(a_renamed_member_counts_as_dropped)
{
    assert_false(change_drops_members(world.fixture.registry, &world.manifest));
    world.members[0].name = "renamed";
    assert_true(change_drops_members(world.fixture.registry, &world.manifest));
}

TEST(renumbering_waits_until_all_members_can_follow_it)
{
    world.members[1].raft_address = "elsewhere:1";
    assert_int_equal(check(false), REFUSAL_LEVEL);
    fixture_raise_level(world.fixture.registry);
    assert_int_equal(check(false), REFUSAL_NONE);
}

TEST(an_operator_who_is_removed_with_its_sponsor_cannot_apply_the_next_manifest)
{
    struct command command = fixture_command(&world.fixture, COMMAND_USER_ADDED);
    uint8_t key[CORE_KEY_SIZE_MAX];

    fixture_raise_level(world.fixture.registry);
    command.actor = fixture_key_id(FIXTURE_OPERATOR);
    command.user_added.name = (struct core_name){"deputy"};
    command.user_added.role = USER_OPERATOR;
    command.user_added.key = fixture_key(7, key);
    assert_int_equal(fixture_do(&world.fixture, &command), REFUSAL_NONE);
    world.manifest.operator_count = 0;
    assert_int_equal(check(false), REFUSAL_NO_OPERATOR);
}

TEST(somebody_has_to_be_left_who_applies_the_next_manifest)
{
    struct command command = fixture_command(&world.fixture, COMMAND_USER_ADDED);
    uint8_t key[CORE_KEY_SIZE_MAX];

    world.people[0].role = OPERATOR_ROLE_AUDITOR;
    assert_int_equal(check(false), REFUSAL_NO_OPERATOR);
    world.manifest.operator_count = 0;
    assert_int_equal(check(false), REFUSAL_NO_OPERATOR);
    /* One that an operator let in stays, unless the manifest has another role for him. */
    (void)snprintf(command.user_added.name.text, sizeof command.user_added.name.text, "zoe");
    command.user_added.role = USER_OPERATOR;
    command.user_added.key = fixture_key(7, key);
    assert_int_equal(fixture_do(&world.fixture, &command), REFUSAL_NONE);
    assert_int_equal(check(false), REFUSAL_NONE);
    world.manifest.operator_count = 1;
    assert_int_equal(check(false), REFUSAL_NO_OPERATOR);
}

TEST(the_last_operator_is_not_removed)
{
    struct command command = fixture_command(&world.fixture, COMMAND_USER_ADDED);
    struct refusal refusal = {0};
    uint8_t key[CORE_KEY_SIZE_MAX];

    (void)snprintf(command.user_added.name.text, sizeof command.user_added.name.text, "zoe");
    command.user_added.role = USER_OPERATOR;
    command.user_added.key = fixture_key(7, key);
    assert_int_equal(fixture_do(&world.fixture, &command), REFUSAL_NONE);
    assert_ok(change_check_removal(&world.leader.admin, "zoe", &refusal));
    assert_ok(change_check_removal(&world.leader.admin, "nobody", &refusal));
    world.fixture.manifest.version++;
    world.fixture.manifest.without_operator = true;
    fixture_apply_manifest(&world.fixture);
    assert_int_equal(change_check_removal(&world.leader.admin, "zoe", &refusal), STATUS_REFUSED);
    assert_int_equal(refusal.code, REFUSAL_NO_OPERATOR);
}

TEST(members_without_locked_memory_would_halt)
{
    world.manifest.development = false;
    assert_int_equal(check(false), REFUSAL_DEVELOPMENT);
    world.leader.admin.memory_is_locked = true;
    assert_int_equal(check(false), REFUSAL_NONE);
}

TEST(a_leader_that_the_new_policy_shuts_out_says_so)
{
    struct manifest_policy policy = {.name = "members"};
    struct host_evidence evidence = {0};
    struct digest value = {{3}}, other = {{4}};
    struct refusal refusal = {0};

    world.manifest.member_policy = &policy;
    assert_ok(pcr_policy_allow(&policy.pcrs, 7, &other));
    assert_ok(bytes_copy(digest_view(&value), &evidence.pcr_values));
    assert_int_equal(change_check_leader(&world.leader.admin, &world.after, &evidence, &refusal),
                     STATUS_REFUSED);
    assert_int_equal(refusal.code, REFUSAL_MEMBER_UNFIT);
    assert_ok(pcr_policy_allow(&policy.pcrs, 7, &value));
    assert_ok(change_check_leader(&world.leader.admin, &world.after, &evidence, &refusal));
    bytes_free(&evidence.pcr_values);
    pcr_policy_free(&policy.pcrs);
}

/* The documents of EC2 endpoints. Every test ends by restoring the state from a snapshot. */
#include "tcd/core/tenant/team_documents.h"
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

static struct fixture fixture;

#define assert_verdict(command, name) assert_string_equal(fixture_try(&fixture, command), name)

static int set_up(UNUSED void **state)
{
    fixture_start_guests(&fixture, 1);
    return 0;
}

static int tear_down(UNUSED void **state)
{
    fixture_restore(&fixture);
    fixture_stop(&fixture);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

/* Alice's document, with her and Bob as its members. `former` is NULL for the first version. */
static struct command change(uint64_t actor, const char *former, const char *content)
{
    struct command command = fixture_command(&fixture, COMMAND_TEAM_DOCUMENT_SET);

    command.actor = fixture_key_id(actor);
    command.team_document.founder = command.team_document.members[0] =
        fixture_key_id(FIXTURE_ALICE);
    command.team_document.members[1] = fixture_key_id(FIXTURE_BOB);
    command.team_document.member_count = 2;
    command.team_document.content = view_string(content);
    if (former) {
        command.team_document.replaces = sha256(view_string(former));
    }
    return command;
}

static bool may_read(uint64_t key)
{
    const struct digest founder = fixture_key_id(FIXTURE_ALICE), key_id = fixture_key_id(key);

    return team_document_for(fixture.registry, &founder, &key_id) != NULL;
}

TEST(only_the_founder_creates_it_and_only_members_replace_the_version_that_they_have_seen)
{
    assert_verdict(change(FIXTURE_BOB, NULL, "one"), "not-authorized");
    assert_verdict(change(FIXTURE_ALICE, NULL, "one"), "none");
    fixture_restore(&fixture);
    assert_true(may_read(FIXTURE_BOB));
    assert_false(may_read(FIXTURE_CAROL));
    assert_verdict(change(FIXTURE_CAROL, "one", "two"), "not-authorized");
    assert_verdict(change(FIXTURE_ALICE, NULL, "two"), "out-of-order");
    assert_verdict(change(FIXTURE_BOB, "one", "two"), "none");
    assert_verdict(change(FIXTURE_ALICE, "one", "three"), "out-of-order");
}

TEST(a_firewall_from_an_outdated_version_is_refused)
{
    struct command allow;

    fixture_must(&fixture, fixture_guest_launch(&fixture, 1, 0));
    fixture_must(&fixture, change(FIXTURE_ALICE, NULL, "open"));
    fixture_must(&fixture, change(FIXTURE_BOB, "open", "closed"));
    allow = fixture_vm_command(&fixture, COMMAND_VM_ALLOWED, 1);
    allow.actor = allow.vm.team = fixture_key_id(FIXTURE_ALICE);
    allow.vm.allow = (struct firewall_text){"all"};
    allow.vm.team_version = sha256(view_string("open"));
    assert_verdict(allow, "out-of-order");
    allow.vm.team_version = sha256(view_string("closed"));
    assert_verdict(allow, "none");
}

/* The state's rules for owner lists and replaced keys. Every test ends by restoring a snapshot. */
#include "lib/base/text.h"
#include "lib/protocol/disk/disk_retention.h"
#include "tcd/core/cluster/lost_history.h"
#include "tcd/core/disk/disk_labels.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/tenant/quotas.h"
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

#include <string.h>

enum { WEB = 1, OTHER, DATA = 1 };
enum { ALICE = FIXTURE_ALICE, BOB = FIXTURE_BOB, CAROL = FIXTURE_CAROL };

static struct fixture fixture;

#define assert_verdict_as(actor, command, name)                                                    \
    assert_string_equal(fixture_try_as(&fixture, actor, command), name)

static const struct vm *web(void)
{
    return fixture_vm(&fixture, WEB);
}

/* Alice's VM runs, and Bob holds its second key. */
static int set_up(UNUSED void **state)
{
    struct command launch;

    fixture_start_guests(&fixture, 1);
    fixture_upgrade(&fixture, 0);
    launch = fixture_lasting_launch(&fixture, WEB, 0);
    launch.launch_authorized.guest.traits.second_key = fixture_key_id(BOB);
    fixture_must(&fixture, launch);
    fixture_bring_up(&fixture, WEB);
    return 0;
}

static int tear_down(UNUSED void **state)
{
    fixture_restore(&fixture);
    fixture_stop(&fixture);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static struct command owners(enum owner_role alice, enum owner_role bob, enum owner_role carol)
{
    return fixture_owners_change(&web()->disk, (const enum owner_role[]){alice, bob, carol});
}

static struct command about_web(enum command_kind kind)
{
    struct command command = fixture_vm_command(&fixture, kind, WEB);

    strcpy(command.vm.allow.text, "none");
    return command;
}

static enum owner_role role_of(uint64_t key)
{
    const struct digest key_id = fixture_key_id(key);

    return vm_role_of(web(), &key_id);
}

TEST(once_there_is_a_list_the_keys_of_the_launch_give_no_rights)
{
    assert_verdict_as(BOB, owners(OWNER_NONE, OWNER_NONE, OWNER_ADMIN), "none");
    assert_verdict_as(ALICE, about_web(COMMAND_VM_ALLOWED), "not-authorized");
    assert_verdict_as(BOB, about_web(COMMAND_VM_STOP_REQUESTED), "not-authorized");
    assert_verdict_as(CAROL, about_web(COMMAND_VM_ALLOWED), "none");
}

TEST(each_role_has_its_own_commands)
{
    assert_verdict_as(ALICE, owners(OWNER_ADMIN, OWNER_POWER, OWNER_VIEWER), "none");
    assert_verdict_as(CAROL, about_web(COMMAND_VM_REBOOT_REQUESTED), "not-authorized");
    assert_verdict_as(BOB, about_web(COMMAND_VM_ALLOWED), "not-authorized");
    assert_verdict_as(BOB, owners(OWNER_ADMIN, OWNER_POWER, OWNER_POWER), "not-authorized");
    assert_verdict_as(BOB, about_web(COMMAND_VM_REBOOT_REQUESTED), "none");
    assert_verdict_as(BOB, about_web(COMMAND_VM_STOP_REQUESTED), "none");
    fixture_must(&fixture, about_web(COMMAND_VM_STOPPED));
    assert_verdict_as(BOB, about_web(COMMAND_VM_DELETED), "not-authorized");
    assert_verdict_as(ALICE, about_web(COMMAND_VM_DELETED), "none");
    assert_int_equal(role_of(CAROL), OWNER_VIEWER);
}

TEST(neither_an_operator_nor_the_coordinator_changes_the_owners)
{
    struct command command = owners(OWNER_ADMIN, OWNER_ADMIN, OWNER_ADMIN);

    assert_verdict_as(FIXTURE_OPERATOR, command, "not-authorized");
    command.actor = (struct digest){{0}};
    assert_string_equal(fixture_try(&fixture, command), "not-authorized");
}

TEST(of_two_changes_from_one_list_only_the_first_counts)
{
    struct command command;

    assert_verdict_as(ALICE, owners(OWNER_ADMIN, OWNER_ADMIN, OWNER_VIEWER), "none");
    command = owners(OWNER_ADMIN, OWNER_ADMIN, OWNER_ADMIN);
    command.owners_changed.replaces = 0;
    assert_verdict_as(BOB, command, "stale-version");
}

TEST(an_operator_deletes_a_vm_only_if_no_administrator_is_a_customer)
{
    struct command removal = fixture_command(&fixture, COMMAND_USER_REMOVED);

    assert_verdict_as(ALICE, owners(OWNER_VIEWER, OWNER_NONE, OWNER_ADMIN), "none");
    fixture_must(&fixture, about_web(COMMAND_VM_STOPPED));
    assert_verdict_as(FIXTURE_OPERATOR, about_web(COMMAND_VM_DELETED), "not-authorized");
    removal.user_removed.name = (struct core_name){"carol"};
    fixture_must(&fixture, removal);
    assert_verdict_as(FIXTURE_OPERATOR, about_web(COMMAND_VM_DELETED), "none");
}

TEST(a_disk_that_is_added_after_a_removal_does_not_go_to_the_launchs_owners)
{
    assert_verdict_as(ALICE, owners(OWNER_ADMIN, OWNER_NONE, OWNER_NONE), "none");
    assert_verdict_as(ALICE, fixture_disk_command(&fixture, COMMAND_DISK_ADDED, WEB, 0, DATA),
                      "stale-version");
}

TEST(only_a_removal_that_the_leader_has_marked_raises_the_counter)
{
    struct command command = owners(OWNER_ADMIN, OWNER_NONE, OWNER_NONE);

    for (int is_anchored = 0; is_anchored <= 1; is_anchored++) {
        OWN(bytes) struct bytes bytes = {0};

        command.owners_changed.is_anchored = is_anchored;
        assert_ok(command_encode(&command, &bytes));
        assert_int_equal(command_takes_trust(bytes_view(&bytes)), is_anchored);
    }
}

/* --- after a recovery --- */

TEST(only_a_trusted_fact_brings_a_table_back_and_its_list_can_follow)
{
    struct command lost = owners(OWNER_ADMIN, OWNER_NONE, OWNER_NONE), recall;
    char text[HEX_SIZE(OWNER_TABLE_SIZE_MAX)];
    struct audit_fact fact = {.kind = FACT_OWNERS, .id = web()->id, .number = 1, .position = 1};
    struct command recovery = fixture_recovery(&fixture);
    struct owner_table table;

    recovery.recovered.lost =
        (struct lost_history){.since_s = 1, .end_era = recovery.recovered.era};
    fixture_must(&fixture, recovery);
    assert_ok(owner_table_of_list(lost.owners_changed.list, &table));
    hex_encode(table.document, text);
    fact.allow = view_string(text);
    assert_int_equal(lost_history_fate(fixture.registry, &fact), FATE_MANUAL);
    fact.is_trusted = true;
    recall = fixture_command(&fixture, COMMAND_FACTS_RECALLED);
    recall.facts_recalled = (struct fact_list){1, &fact};
    fixture_must(&fixture, recall);
    assert_int_equal(role_of(BOB), OWNER_NONE);
    assert_int_equal(disk_owner_list_number(&web()->disk), 0);
    fixture_restore(&fixture);

    lost.actor = (struct digest){{0}};
    lost.owners_changed.replaces = 1;
    fixture_must(&fixture, lost);
    assert_int_equal(disk_owner_list_number(&web()->disk), 1);
    assert_true(owner_number_floor(fixture.registry, &web()->disk) > UINT32_MAX);
}

TEST(a_deleted_vm_remembers_its_changed_owners_while_its_files_are_kept)
{
    struct command deletion;

    assert_verdict_as(ALICE, owners(OWNER_ADMIN, OWNER_NONE, OWNER_NONE), "none");
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_STOPPED, WEB));
    deletion = fixture_vm_command(&fixture, COMMAND_VM_DELETED, WEB);
    deletion.vm.keeps_files = true;
    deletion.time_s = web()->ticket_expiry_s;
    assert_verdict_as(ALICE, deletion, "none");
    fixture_must(&fixture, fixture_vm_command_at(&fixture, COMMAND_DISK_ERASED, WEB, 0));
    assert_false(registry_vm_is_purgeable(fixture.registry, web(),
                                          deletion.time_s + UINT64_C(86400) * DISK_KEPT_DAYS));
    assert_true(registry_vm_is_purgeable(fixture.registry, web(), UINT64_MAX));
}

static bool is_former(uint64_t key)
{
    const struct digest key_id = fixture_key_id(key);

    return former_owners_have(bytes_view(&web()->disk.owners.former), &key_id);
}

TEST(the_latest_keys_that_have_lost_a_role_are_remembered_beyond_a_deletion)
{
    struct command deletion;

    assert_verdict_as(ALICE, owners(OWNER_ADMIN, OWNER_POWER, OWNER_VIEWER), "none");
    assert_true(is_former(BOB));
    assert_false(is_former(ALICE) || is_former(CAROL));
    for (unsigned i = 0; i < FORMER_OWNERS_SIZE_MAX / FORMER_OWNER_SIZE; i++) {
        assert_true(is_former(BOB));
        assert_verdict_as(ALICE, owners(OWNER_ADMIN, OWNER_POWER, OWNER_NONE), "none");
        assert_verdict_as(ALICE, owners(OWNER_ADMIN, OWNER_POWER, OWNER_VIEWER), "none");
    }
    assert_false(is_former(BOB));
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_STOPPED, WEB));
    deletion = fixture_vm_command(&fixture, COMMAND_VM_DELETED, WEB);
    deletion.time_s = web()->ticket_expiry_s;
    assert_verdict_as(ALICE, deletion, "none");
    fixture_must(&fixture, fixture_vm_command_at(&fixture, COMMAND_DISK_ERASED, WEB, 0));
    fixture_restore(&fixture);
    assert_true(is_former(CAROL));
    assert_false(
        registry_vm_is_purgeable(fixture.registry, web(), deletion.time_s + UINT64_C(89) * 86400));
}

/* --- a new key --- */

static struct command replacement(uint64_t new_key)
{
    struct command command = fixture_command(&fixture, COMMAND_KEY_REPLACED);

    command.key_replaced.new_key = fixture_key_id(new_key);
    return command;
}

TEST(a_key_is_replaced_only_once_nothing_depends_on_it_alone)
{
    fixture_must(&fixture, fixture_disk_command(&fixture, COMMAND_DISK_ADDED, WEB, 0, DATA));
    assert_verdict_as(ALICE, replacement(ALICE), "already-exists");
    assert_verdict_as(ALICE, replacement(FIXTURE_OPERATOR), "not-found");
    assert_verdict_as(CAROL, replacement(ALICE), "already-exists");
    assert_verdict_as(FIXTURE_OPERATOR, replacement(CAROL), "not-authorized");
    assert_verdict_as(ALICE, replacement(CAROL), "wrong-state");
    assert_verdict_as(ALICE, owners(OWNER_NONE, OWNER_ADMIN, OWNER_ADMIN), "none");
    assert_verdict_as(ALICE, replacement(CAROL), "wrong-state");
    assert_verdict_as(ALICE,
                      fixture_owners_change(fixture_second_disk(&fixture, DATA),
                                            (const enum owner_role[]){0, 0, OWNER_ADMIN}),
                      "none");
    assert_verdict_as(ALICE, replacement(CAROL), "none");
}

/* The disk's label names the new key, but the recovered state has not seen the replacement. */
TEST(a_replacement_is_repeated_although_a_recovery_has_found_a_disk_of_the_new_key)
{
    const struct digest carol = fixture_key_id(CAROL);
    struct command found = fixture_node_command(&fixture, COMMAND_DISK_FOUND, 0);

    fixture_must(&fixture, fixture_disk_command(&fixture, COMMAND_DISK_ADDED, WEB, 0, DATA));
    disk_label_of(fixture_second_disk(&fixture, DATA), &found.disk_found);
    found.disk_found.id = fixture_disk_id(DATA + 1);
    found.disk_found.customer = carol;
    fixture_must(&fixture, fixture_recovery(&fixture));
    fixture_register(&fixture, 0);
    found.rests = fixture_node_command(&fixture, COMMAND_DISK_FOUND, 0).rests;
    fixture_must(&fixture, found);

    assert_verdict_as(ALICE, owners(OWNER_NONE, OWNER_NONE, OWNER_ADMIN), "none");
    assert_verdict_as(ALICE,
                      fixture_owners_change(fixture_second_disk(&fixture, DATA),
                                            (const enum owner_role[]){0, 0, OWNER_ADMIN}),
                      "none");
    assert_verdict_as(ALICE, replacement(CAROL), "none");
    assert_int_equal(registry_account(fixture.registry, &carol).second_disk_count, 2);
    assert_true(digest_equal(&web()->customer, &carol));
}

TEST(the_new_key_has_the_account_and_the_old_one_keeps_the_token_subject)
{
    const struct digest alice = fixture_key_id(ALICE), carol = fixture_key_id(CAROL);
    struct command again = fixture_guest_launch(&fixture, OTHER, 0);

    fixture_must(&fixture, fixture_quota(&fixture, ALICE, BOUND_VMS, 5));
    assert_verdict_as(ALICE, owners(OWNER_NONE, OWNER_NONE, OWNER_ADMIN), "none");
    assert_verdict_as(ALICE, replacement(CAROL), "none");
    fixture_restore(&fixture);
    assert_null(registry_user_by_key(fixture.registry, &alice));
    assert_string_equal(registry_user_by_key(fixture.registry, &carol)->name.text, "alice");
    assert_int_equal(registry_quota_limit(fixture.registry, &carol, BOUND_VMS), 5);
    assert_int_equal(registry_account(fixture.registry, &carol).used[BOUND_VMS], 1);
    assert_int_equal(registry_account(fixture.registry, &alice).used[BOUND_VMS], 0);
    assert_true(digest_equal(vm_launch_key(web()), &alice));
    again.launch_authorized.name = web()->name;
    again.actor = (struct digest){{0}};
    assert_string_equal(fixture_try(&fixture, again), "already-exists");
}

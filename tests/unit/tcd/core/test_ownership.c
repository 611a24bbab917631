/* What the state guarantees a customer against operators and other customers. */
#include "tcd/core/tenant/ownership.h"

#include "tcd/core/tenant/accounts.h"
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

#include <stdio.h>
#include <string.h>

enum { SPARE = 4000, SPARE_OF_SPARE, SPARE_AUDITOR, SPARE_CUSTOMER };

static struct fixture fixture;

static int start(void **state)
{
    (void)state;
    fixture_start_guests(&fixture, 2);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    fixture_stop(&fixture);
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

static const char *ask(uint64_t actor, enum command_kind kind, unsigned vm)
{
    return fixture_try_as(&fixture, actor, fixture_vm_command(&fixture, kind, vm));
}

/* Alice's VM, with Bob's key as the second one if `is_shared`. */
static void run(unsigned vm, bool is_shared)
{
    struct command launch = fixture_guest_launch(&fixture, vm, 0);

    launch.launch_authorized.policy.may_migrate = true;
    if (is_shared) {
        launch.launch_authorized.guest.traits.second_key = fixture_key_id(FIXTURE_BOB);
    }
    assert_string_equal(fixture_try_as(&fixture, FIXTURE_ALICE, launch), "none");
    fixture_bring_up(&fixture, vm);
}

static void stop_as(uint64_t actor, unsigned vm)
{
    assert_string_equal(ask(actor, COMMAND_VM_STOP_REQUESTED, vm), "none");
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_STOPPED, vm));
}

static void user_add_as(uint64_t actor, const char *name, uint64_t key, enum user_role role)
{
    struct command command = fixture_command(&fixture, COMMAND_USER_ADDED);
    uint8_t storage[CORE_KEY_SIZE_MAX];

    (void)snprintf(command.user_added.name.text, sizeof command.user_added.name.text, "%s", name);
    command.user_added.role = role;
    command.user_added.key = fixture_key(key, storage);
    assert_string_equal(fixture_try_as(&fixture, actor, command), "none");
}

static void user_remove(const char *name)
{
    struct command command = fixture_command(&fixture, COMMAND_USER_REMOVED);

    (void)snprintf(command.user_removed.name.text, sizeof command.user_removed.name.text, "%s",
                   name);
    fixture_must(&fixture, command);
}

static void purge(uint64_t horizon_s)
{
    struct command command = fixture_command(&fixture, COMMAND_TOMBSTONES_PURGED);

    command.tombstones_purged.horizon_s = horizon_s;
    fixture_must(&fixture, command);
}

static void assert_actions(unsigned number, const char *expected)
{
    const struct vm *vm = fixture_vm(&fixture, number);
    char text[512] = "";

    for (unsigned i = 0; i < vm->action_count; i++) {
        const size_t used = strlen(text);

        (void)snprintf(text + used, sizeof text - used, "%s%s:%s", used ? " " : "",
                       vm_action_name(vm->actions[i].kind),
                       vm->actions[i].by_operator ? "OPERATOR" : vm->actions[i].user);
    }
    assert_string_equal(text, expected);
}

TEST(an_operator_deletes_a_vm_only_after_all_its_owners_were_removed)
{
    run(1, true);
    stop_as(FIXTURE_OPERATOR, 1);
    assert_string_equal(ask(FIXTURE_OPERATOR, COMMAND_VM_DELETED, 1), "not-authorized");
    user_remove("alice");
    assert_string_equal(ask(FIXTURE_OPERATOR, COMMAND_VM_DELETED, 1), "not-authorized");
    assert_non_null(strstr(fixture.outcome.detail, "bob owns it"));
    user_remove("bob");
    assert_string_equal(ask(FIXTURE_OPERATOR, COMMAND_VM_DELETED, 1), "none");
}

TEST(a_log_of_an_earlier_level_replays_as_it_was_applied)
{
    struct command launch;

    fixture_stop(&fixture);
    fixture_start(&fixture, 1);
    fixture_register(&fixture, 0);
    user_add_as(FIXTURE_OPERATOR, "alice", FIXTURE_ALICE, USER_CUSTOMER);
    launch = fixture_launch(&fixture, 1, 0);
    launch.launch_authorized.customer = fixture_key_id(FIXTURE_ALICE);
    fixture_must(&fixture, launch);
    stop_as(FIXTURE_OPERATOR, 1);
    assert_string_equal(ask(FIXTURE_OPERATOR, COMMAND_VM_DELETED, 1), "none");
    assert_actions(1, "");
}

TEST(a_vm_remembers_who_last_did_what_to_it)
{
    run(1, true);
    assert_actions(1, "start:alice");
    assert_string_equal(ask(FIXTURE_BOB, COMMAND_VM_REBOOT_REQUESTED, 1), "none");
    stop_as(FIXTURE_OPERATOR, 1);
    assert_string_equal(ask(FIXTURE_BOB, COMMAND_RESTART_AUTHORIZED, 1), "none");
    fixture_restore(&fixture);
    assert_actions(1, "reboot:bob stop:OPERATOR start:bob");
    assert_int_equal(fixture_vm(&fixture, 1)->actions[2].time_s, registry_time_s(fixture.registry));
    /* A guest that powers itself off must not look as if the operator had stopped it. */
    fixture_bring_up(&fixture, 1);
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_STOPPED, 1));
    assert_string_equal(ask(FIXTURE_BOB, COMMAND_VM_DELETED, 1), "none");
    user_remove("bob");
    assert_actions(1, "reboot:bob start:bob stop: delete:bob");

    run(2, false);
    assert_string_equal(
        fixture_try_as(&fixture, FIXTURE_OPERATOR, fixture_migration(&fixture, 2, 1)), "none");
    assert_actions(2, "start:alice migrate:OPERATOR");
}

TEST(the_record_of_a_vm_that_somebody_else_deleted_outlasts_its_ticket)
{
    struct command later;

    run(1, true);
    run(2, true);
    stop_as(FIXTURE_ALICE, 1);
    stop_as(FIXTURE_ALICE, 2);
    later = fixture_vm_command(&fixture, COMMAND_VM_DELETED, 2);
    later.time_s += fixture_vm(&fixture, 1)->ticket_expiry_s;
    assert_string_equal(ask(FIXTURE_ALICE, COMMAND_VM_DELETED, 1), "none");
    assert_string_equal(fixture_try_as(&fixture, FIXTURE_BOB, later), "none");
    purge(later.time_s + DELETION_NOTICE_S - 1);
    assert_null(fixture_vm(&fixture, 1));
    assert_non_null(fixture_vm(&fixture, 2));
    purge(later.time_s + DELETION_NOTICE_S);
    assert_null(fixture_vm(&fixture, 2));
}

TEST(a_refusal_names_a_node_to_an_operator_and_not_to_a_customer)
{
    run(1, false);
    fixture_must(&fixture, fixture_node_command(&fixture, COMMAND_NODE_QUARANTINED, 1));
    assert_string_equal(fixture_try_as(&fixture, FIXTURE_ALICE, fixture_migration(&fixture, 1, 1)),
                        "node-quarantined");
    assert_string_equal(fixture.outcome.detail, "the node");
    assert_string_equal(
        fixture_try_as(&fixture, FIXTURE_OPERATOR, fixture_migration(&fixture, 1, 1)),
        "node-quarantined");
    assert_string_equal(fixture.outcome.detail, "node node-1");
}

static struct command plain_launch(unsigned vm, uint64_t customer)
{
    struct command launch = fixture_launch(&fixture, vm, 0);

    launch.launch_authorized.customer = fixture_key_id(customer);
    return launch;
}

TEST(a_customer_who_deletes_many_vms_blocks_only_its_own_launches)
{
    const struct digest alice = fixture_key_id(FIXTURE_ALICE);
    unsigned count = 0;

    while (strcmp(fixture_try(&fixture, plain_launch(count + 1, FIXTURE_ALICE)), "none") == 0) {
        count++;
        fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_STOPPED, count));
        fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_DELETED, count));
    }
    assert_int_equal(fixture.outcome.verdict, REFUSAL_LIMIT);
    assert_int_equal(count, CORE_VM_COUNT_MAX / 5 + 1);
    fixture_restore(&fixture);
    assert_string_equal(fixture_try(&fixture, plain_launch(count + 1, FIXTURE_ALICE)), "limit");
    assert_string_equal(fixture_try(&fixture, plain_launch(count + 2, FIXTURE_BOB)), "none");
    purge(fixture_vm(&fixture, 1)->ticket_expiry_s);
    assert_int_equal(registry_account(fixture.registry, &alice).tombstone_counts[TOMBSTONE_VM], 0);
}

TEST(operators_and_auditors_leave_with_the_operator_who_added_them)
{
    user_add_as(FIXTURE_OPERATOR, "spare", SPARE, USER_OPERATOR);
    user_add_as(SPARE, "spare-of-spare", SPARE_OF_SPARE, USER_OPERATOR);
    user_add_as(SPARE, "spare-auditor", SPARE_AUDITOR, USER_AUDITOR);
    user_add_as(SPARE, "spare-customer", SPARE_CUSTOMER, USER_CUSTOMER);
    /* Removing the link in between does not hide where the chain began. */
    user_remove("spare");
    fixture_restore(&fixture);
    fixture.manifest.version++;
    fixture_apply_manifest(&fixture);
    assert_non_null(registry_user(fixture.registry, "spare-of-spare"));
    fixture.manifest.version++;
    fixture.manifest.without_operator = true;
    fixture_apply_manifest(&fixture);
    assert_null(registry_user(fixture.registry, "spare-of-spare"));
    assert_null(registry_user(fixture.registry, "spare-auditor"));
    assert_non_null(registry_user(fixture.registry, "spare-customer"));
}

TEST(an_operator_of_unknown_origin_leaves_with_any_operator_of_the_manifest)
{
    fixture_stop(&fixture);
    fixture_start(&fixture, 1);
    user_add_as(FIXTURE_OPERATOR, "spare", SPARE, USER_OPERATOR);
    fixture_raise_level(fixture.registry);
    fixture.manifest.version++;
    fixture_apply_manifest(&fixture);
    assert_non_null(registry_user(fixture.registry, "spare"));
    fixture.manifest.version++;
    fixture.manifest.without_operator = true;
    fixture_apply_manifest(&fixture);
    assert_null(registry_user(fixture.registry, "spare"));
}

/* VMs of guest version 2: the second key, firewall, graceful stop, reboot and last words. */
#include "lib/perimeter/era.h"
#include "lib/protocol/vm/guest_machine.h"
#include "tcd/core/vm/pending.h"
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

#include <stdio.h>
#include <string.h>

enum { GUEST = 1, PLAIN = 2 }; /* VMs on node 0; bob has the second key of the guest */

static struct fixture fixture;

static int start(void **state)
{
    struct command launch;

    (void)state;
    fixture_start_guests(&fixture, 2);
    launch = fixture_guest_launch(&fixture, GUEST, 0);
    launch.launch_authorized.guest.traits.second_key = fixture_key_id(FIXTURE_BOB);
    launch.launch_authorized.policy.may_restart = false;
    fixture_must(&fixture, launch);
    fixture_bring_up(&fixture, GUEST);
    fixture_run(&fixture, PLAIN, 0);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    fixture_restore(&fixture);
    fixture_stop(&fixture);
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

#define assert_verdict(command, name) assert_string_equal(fixture_try(&fixture, command), name)
#define assert_verdict_as(actor, command, name)                                                    \
    assert_string_equal(fixture_try_as(&fixture, actor, command), name)
#define OF_GUEST(kind) fixture_vm_command(&fixture, kind, GUEST)

static const struct vm_guest *guest(void)
{
    return &fixture_vm(&fixture, GUEST)->guest;
}

static struct command with_grace(enum command_kind kind, unsigned vm, uint64_t grace_ms)
{
    struct command command = fixture_vm_command(&fixture, kind, vm);

    command.vm.grace_ms = grace_ms;
    return command;
}

static struct command allow(unsigned vm, const char *text)
{
    struct command command = fixture_vm_command(&fixture, COMMAND_VM_ALLOWED, vm);

    strcpy(command.vm.allow.text, text);
    return command;
}

static struct command resize(unsigned vm, uint32_t vcpu_count, uint64_t memory_mib)
{
    struct command command = fixture_vm_command(&fixture, COMMAND_VM_RESIZED, vm);

    command.vm.vcpu_count = vcpu_count;
    command.vm.memory_size = memory_mib << 20;
    return command;
}

static struct command rebooted(unsigned node, uint64_t count)
{
    struct command command = fixture_vm_command_at(&fixture, COMMAND_VM_REBOOTED, GUEST, node);

    command.vm.reboot_number = FIXTURE_NUMBER_FLOOR + count;
    return command;
}

static struct command ended(unsigned vm, enum stop_cause cause, const char *last_words)
{
    struct command command = fixture_vm_command(&fixture, COMMAND_VM_STOPPED, vm);

    command.vm.cause = cause;
    command.vm.last_words = view_string(last_words);
    return command;
}

static const char *pending_names(void)
{
    static char names[80];
    struct pending pending[PENDING_COUNT_MAX];
    const size_t count = pending_of_vm(fixture.registry, fixture_vm(&fixture, GUEST), pending);

    names[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(names + strlen(names), sizeof names - strlen(names), "%s%s", i ? " " : "",
                       pending_kind_name(pending[i].kind));
    }
    return names;
}

static uint64_t grace_now_ms(void)
{
    return pending_stop_grace_ms(fixture_vm(&fixture, GUEST), fixture_node(&fixture, 0));
}

TEST(below_its_level_nothing_of_it_is_applied)
{
    struct fixture old;
    struct command raise = {.kind = COMMAND_LEVEL_RAISED};

    fixture_start(&old, 1);
    fixture_register(&old, 0);
    for (raise.level_raised.level = 2; raise.level_raised.level < LEVEL_GUESTS;
         raise.level_raised.level++) {
        fixture_must(&old, raise);
    }
    fixture_run(&old, GUEST, 0);
    fixture_run(&old, PLAIN, 0);
    {
        const struct command commands[] = {
            fixture_network(&old, "lan", "", ""),
            fixture_quota(&old, 0, BOUND_VMS, 1),
            fixture_host(&old, 0),
            fixture_guest_launch(&old, 3, 0),
            with_grace(COMMAND_VM_STOP_REQUESTED, PLAIN, 1),
            with_grace(COMMAND_VM_REBOOT_REQUESTED, PLAIN, 0),
            allow(PLAIN, "none"),
            resize(PLAIN, 2, 64),
            ended(PLAIN, STOP_ENDED, "words"),
        };

        for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
            assert_string_equal(fixture_try(&old, commands[i]), "level");
        }
    }
    fixture_stop(&old);
}

/* --- the second key --- */

TEST(the_second_key_does_all_that_the_first_did_and_a_third_nothing)
{
    struct command removal = fixture_command(&fixture, COMMAND_USER_REMOVED);

    strcpy(removal.user_removed.name.text, "alice");
    fixture_must(&fixture, removal);
    fixture_restore(&fixture);
#define ONLY_BOB(command)                                                                          \
    assert_verdict_as(FIXTURE_CAROL, command, "not-authorized");                                   \
    assert_verdict_as(FIXTURE_BOB, command, "none")
    ONLY_BOB(allow(GUEST, "none"));
    ONLY_BOB(OF_GUEST(COMMAND_VM_REBOOT_REQUESTED));
    fixture_must(&fixture, rebooted(0, 1));
    ONLY_BOB(fixture_migration(&fixture, GUEST, 1));
    fixture_must(&fixture,
                 fixture_migration_command(&fixture, COMMAND_MIGRATION_ABORTED, GUEST, 0));
    ONLY_BOB(OF_GUEST(COMMAND_VM_STOP_REQUESTED));
    fixture_must(&fixture, ended(GUEST, STOP_LOST, ""));
    fixture_must(&fixture, fixture_vm_command_at(&fixture, COMMAND_COPY_DESTROYED, GUEST, 1));
    /* After a loss its policy leaves that to its owners. */
    assert_verdict_as(FIXTURE_OPERATOR, OF_GUEST(COMMAND_RESTART_AUTHORIZED), "no-placement");
    ONLY_BOB(OF_GUEST(COMMAND_RESTART_AUTHORIZED));
    fixture_must(&fixture, ended(GUEST, STOP_ENDED, ""));
    ONLY_BOB(resize(GUEST, 2, 64));
    ONLY_BOB(OF_GUEST(COMMAND_VM_DELETED));
}

TEST(a_vm_without_a_second_key_is_not_owned_by_who_has_no_key)
{
    assert_false(vm_is_owned_by(fixture_vm(&fixture, PLAIN), &(struct digest){{0}}));
}

/* --- the firewall --- */

TEST(no_operator_changes_who_reaches_a_vm)
{
    assert_verdict_as(FIXTURE_OPERATOR, allow(GUEST, "all"), "not-authorized");
    assert_string_equal(guest()->allow, FIREWALL_DEFAULT);
}

TEST(the_firewall_changes_in_every_state_but_deleted)
{
    const uint64_t generation = fixture_vm(&fixture, GUEST)->generation;

    assert_verdict(allow(PLAIN, "all"), "wrong-state");
    assert_verdict_as(FIXTURE_ALICE, allow(GUEST, "tcp/443"), "none");
    assert_int_equal(fixture_vm(&fixture, GUEST)->generation, generation);
    fixture_must(&fixture, ended(GUEST, STOP_ENDED, ""));
    assert_verdict(allow(GUEST, "none"), "none");
    fixture_restore(&fixture);
    assert_string_equal(guest()->allow, "none");
    assert_int_equal(guest()->allow_number, FIXTURE_NUMBER_FLOOR + 2);
    fixture_must(&fixture, OF_GUEST(COMMAND_VM_DELETED));
    assert_verdict(allow(GUEST, "all"), refusal_name(REFUSAL_TOMBSTONE));
}

TEST(after_a_recovery_no_number_is_one_that_a_node_has_heard)
{
    fixture_must(&fixture, OF_GUEST(COMMAND_VM_REBOOT_REQUESTED));
    fixture_must(&fixture, fixture_recovery(&fixture));
    assert_false(guest()->reboot_requested);
    assert_int_equal(guest()->allow_number, 0);
    assert_verdict(allow(GUEST, "none"), "none");
    assert_int_equal(guest()->allow_number, era_floor(1) + FIXTURE_NUMBER_FLOOR + 1);
    assert_int_equal(fixture_vm(&fixture, PLAIN)->guest.allow_number, 0);
}

/* --- CPUs and memory --- */

TEST(only_an_owner_resizes_and_only_a_vm_that_is_stopped)
{
    assert_verdict(resize(GUEST, 2, 64), "wrong-state");
    fixture_must(&fixture, ended(GUEST, STOP_ENDED, ""));
    fixture_must(&fixture, ended(PLAIN, STOP_ENDED, ""));
    assert_verdict(resize(PLAIN, 2, 64), "wrong-state");
    assert_verdict_as(FIXTURE_OPERATOR, resize(GUEST, 2, 64), "not-authorized");
    assert_verdict_as(FIXTURE_ALICE, resize(GUEST, 2, 64), "none");
    assert_verdict_as(FIXTURE_ALICE, OF_GUEST(COMMAND_RESTART_AUTHORIZED), "none");
    fixture_must(&fixture, ended(GUEST, STOP_LOST, ""));
    assert_verdict(resize(GUEST, 2, 64), "wrong-state"); /* its node may still have it */
}

TEST(a_size_is_one_that_nodes_serve_and_what_is_not_named_stays)
{
    struct command odd;

    fixture_must(&fixture, ended(GUEST, STOP_ENDED, ""));
    assert_verdict(resize(GUEST, GUEST_VCPUS_MAX + 1, 64), "malformed");
    assert_verdict(resize(GUEST, 1, GUEST_MEMORY_MIB_MIN - 1), "malformed");
    assert_verdict(resize(GUEST, 1, GUEST_MEMORY_MIB_MAX + 1), "malformed");
    odd = resize(GUEST, 1, 64);
    odd.vm.memory_size++;
    assert_verdict(odd, "malformed");
    fixture_must(&fixture, resize(GUEST, 0, 64));
    fixture_must(&fixture, resize(GUEST, 3, 0));
    fixture_restore(&fixture);
    assert_int_equal(fixture_vm(&fixture, GUEST)->vcpu_count, 3);
    assert_int_equal(fixture_vm(&fixture, GUEST)->memory_size, 64 << 20);
}

TEST(the_new_size_counts_for_the_next_start_and_on_a_node_that_holds_an_old_copy)
{
    const uint64_t others = fixture_vm(&fixture, PLAIN)->memory_size;

    fixture_must(&fixture, fixture_migration(&fixture, GUEST, 1));
    fixture_must(&fixture,
                 fixture_migration_command(&fixture, COMMAND_MIGRATION_ABORTED, GUEST, 0));
    fixture_must(&fixture, ended(GUEST, STOP_ENDED, ""));
    fixture_must(&fixture, resize(GUEST, 4, 64));
    assert_int_equal(fixture_node(&fixture, 1)->memory_taken, 64 << 20);
    fixture_must(&fixture, fixture_vm_command_at(&fixture, COMMAND_COPY_DESTROYED, GUEST, 1));
    assert_int_equal(fixture_node(&fixture, 1)->memory_taken, 0);
    fixture_must(&fixture, fixture_quota(&fixture, FIXTURE_ALICE, BOUND_VCPUS, 3));
    assert_verdict_as(FIXTURE_ALICE, OF_GUEST(COMMAND_RESTART_AUTHORIZED), "quota");
    fixture_must(&fixture, resize(GUEST, 2, 0));
    assert_verdict_as(FIXTURE_ALICE, OF_GUEST(COMMAND_RESTART_AUTHORIZED), "none");
    assert_int_equal(fixture_node(&fixture, 0)->memory_taken, others + (64 << 20));
}

/* --- stop --- */

TEST(a_later_stop_only_shortens_the_grace)
{
    static const uint64_t asked_ms[] = {5000, 9000, 2000, 0, 1000};
    static const uint64_t holds_ms[] = {5000, 5000, 2000, 0, 0};

    for (size_t i = 0; i < ARRAY_SIZE(asked_ms); i++) {
        fixture_must(&fixture, with_grace(COMMAND_VM_STOP_REQUESTED, GUEST, asked_ms[i]));
        fixture_restore(&fixture);
        assert_int_equal(grace_now_ms(), holds_ms[i]);
    }
    fixture_must(&fixture, with_grace(COMMAND_VM_STOP_REQUESTED, PLAIN, 5000));
    assert_int_equal(fixture_vm(&fixture, PLAIN)->guest.stop_grace_ms, 0);
}

TEST(a_stop_waits_for_the_disk_only_while_every_request_has_asked_for_that)
{
    static const bool asked[] = {true, true, false, true};
    static const bool holds[] = {true, true, false, false};
    struct command stop = with_grace(COMMAND_VM_STOP_REQUESTED, GUEST, 5000);

    for (size_t i = 0; i < ARRAY_SIZE(asked); i++) {
        stop.vm.waits_for_disk = asked[i];
        fixture_must(&fixture, stop);
        fixture_restore(&fixture);
        assert_int_equal(fixture_vm(&fixture, GUEST)->guest.waits_for_disk, holds[i]);
    }
}

TEST(a_guest_on_a_bad_node_has_no_grace)
{
    fixture_must(&fixture, with_grace(COMMAND_VM_STOP_REQUESTED, GUEST, 5000));
    fixture_must(&fixture, fixture_node_command(&fixture, COMMAND_NODE_QUARANTINED, 0));
    assert_int_equal(grace_now_ms(), 0);
    assert_string_equal(pending_names(), "stop");
}

TEST(a_guest_that_is_to_shut_down_is_let_run_for_it)
{
    fixture_must(&fixture, fixture_migration(&fixture, GUEST, 1));
    fixture_must(&fixture, with_grace(COMMAND_VM_STOP_REQUESTED, GUEST, 5000));
    assert_string_equal(pending_names(), "abort");
    fixture_must(&fixture,
                 fixture_migration_command(&fixture, COMMAND_MIGRATION_ABORTED, GUEST, 0));
    assert_string_equal(pending_names(), "grant");
    fixture_grant(&fixture, GUEST);
    assert_string_equal(pending_names(), "resume stop");
    fixture_must(&fixture, with_grace(COMMAND_VM_STOP_REQUESTED, GUEST, 0));
    assert_string_equal(pending_names(), "stop");
}

/* --- reboot --- */

TEST(only_a_running_guest_that_is_not_to_stop_is_rebooted)
{
    assert_verdict(with_grace(COMMAND_VM_REBOOT_REQUESTED, PLAIN, 0), "wrong-state");
    fixture_must(&fixture, fixture_guest_launch(&fixture, 3, 0));
    assert_verdict(with_grace(COMMAND_VM_REBOOT_REQUESTED, 3, 0), "wrong-state");
    fixture_bring_up(&fixture, 3);
    fixture_must(&fixture, fixture_migration(&fixture, 3, 1));
    assert_verdict(with_grace(COMMAND_VM_REBOOT_REQUESTED, 3, 0), "wrong-state");
    assert_verdict_as(FIXTURE_OPERATOR, OF_GUEST(COMMAND_VM_REBOOT_REQUESTED), "none");
    fixture_must(&fixture, OF_GUEST(COMMAND_VM_STOP_REQUESTED));
    assert_false(guest()->reboot_requested);
    assert_verdict(OF_GUEST(COMMAND_VM_REBOOT_REQUESTED), "wrong-state");
}

TEST(a_reboot_is_done_when_the_owners_node_names_the_last_one)
{
    fixture_must(&fixture, with_grace(COMMAND_VM_REBOOT_REQUESTED, GUEST, 5000));
    fixture_must(&fixture, with_grace(COMMAND_VM_REBOOT_REQUESTED, GUEST, 0));
    fixture_restore(&fixture);
    assert_int_equal(guest()->reboot_grace_ms, 0);
    assert_verdict(rebooted(0, 1), "wrong-state");
    assert_verdict(rebooted(1, 2), "registration");
    assert_verdict_as(FIXTURE_ALICE, rebooted(0, 2), "not-authorized");
    assert_verdict(rebooted(0, 2), "none");
    assert_false(guest()->reboot_requested);
    assert_verdict(rebooted(0, 2), "wrong-state");
}

TEST(the_reason_for_a_failed_migration_does_not_outlive_a_reboot)
{
    struct command command;

    fixture_migrate(&fixture, GUEST, 1);
    command = fixture_migration_command(&fixture, COMMAND_MIGRATION_ABORTED, GUEST, 0);
    (void)strcpy(command.migration.reason, "the link is gone");
    fixture_must(&fixture, command);
    fixture_grant(&fixture, GUEST);
    fixture_must(&fixture, OF_GUEST(COMMAND_RESUMED));
    fixture_must(&fixture, OF_GUEST(COMMAND_VM_REBOOT_REQUESTED));
    assert_string_equal(fixture_vm(&fixture, GUEST)->detail, "the link is gone");
    fixture_must(&fixture, rebooted(0, 1));
    assert_string_equal(fixture_vm(&fixture, GUEST)->detail, "");
}

TEST(a_reboot_does_not_outlive_the_run)
{
    fixture_must(&fixture, OF_GUEST(COMMAND_VM_REBOOT_REQUESTED));
    fixture_expire(&fixture, 0);
    fixture_must(&fixture, OF_GUEST(COMMAND_VM_FENCED));
    assert_false(guest()->reboot_requested);
}

TEST(a_migration_waits_for_a_reboot_but_an_evacuation_takes_it_along)
{
    fixture_must(&fixture, OF_GUEST(COMMAND_VM_REBOOT_REQUESTED));
    assert_verdict_as(FIXTURE_OPERATOR, fixture_migration(&fixture, GUEST, 1), "wrong-state");
    fixture_migrate(&fixture, GUEST, 1);
    fixture_must(&fixture, fixture_migration_command(&fixture, COMMAND_MIGRATION_DONE, GUEST, 0));
    assert_true(guest()->reboot_requested);
    assert_verdict(rebooted(1, 1), "none");
}

/* --- last words --- */

TEST(last_words_stay_from_the_end_to_the_next_start_or_the_deletion)
{
    fixture_must(&fixture, ended(PLAIN, STOP_ENDED, "none kept"));
    assert_int_equal(fixture_vm(&fixture, PLAIN)->guest.last_words.size, 0);
    fixture_must(&fixture, ended(GUEST, STOP_FAILED, "sealed"));
    fixture_restore(&fixture);
    assert_true(view_equal(bytes_view(&guest()->last_words), view_string("sealed")));
    assert_verdict_as(FIXTURE_ALICE, OF_GUEST(COMMAND_RESTART_AUTHORIZED), "none");
    assert_int_equal(guest()->last_words.size, 0);
    fixture_must(&fixture, ended(GUEST, STOP_ENDED, "sealed"));
    fixture_must(&fixture, OF_GUEST(COMMAND_VM_DELETED));
    assert_int_equal(guest()->last_words.size, 0);
}

TEST(no_number_that_a_rollback_has_forgotten_is_used_again)
{
    enum { FORGOTTEN_COUNT = 100 };

    for (unsigned rollback = 0; rollback < 2; rollback++) {
        const struct vm_guest before = *guest();

        assert_verdict(fixture_command(&fixture, COMMAND_ROLLBACK_SUSPECTED), "none");
        assert_verdict(allow(GUEST, "tcp/22"), "none");
        assert_verdict(OF_GUEST(COMMAND_VM_REBOOT_REQUESTED), "none");
        assert_true(guest()->allow_number > before.allow_number + FORGOTTEN_COUNT);
        assert_true(guest()->reboot_number > before.reboot_number + FORGOTTEN_COUNT);
        assert_int_equal(era_of(guest()->allow_number), 0);
    }
}

/* VMs after a crash, under an expired manifest, and once their grant has run out. */
#include "tcd/core/vm/pending.h"
#include "tcd/core/vm/restarts.h"
#include "tcd/core/vm/vm_observed.h"
#include "tests/support/base/test.h"
#include "tests/support/cluster/core_fixture.h"

#include <string.h>

#define assert_verdict(command, expected)                                                          \
    assert_string_equal(refusal_name(apply(command)), refusal_name(expected))

static struct fixture fixture;

static enum refusal_code apply(struct command command)
{
    return fixture_do(&fixture, &command);
}

static struct command vm_command(enum command_kind kind)
{
    return fixture_vm_command(&fixture, kind, 1);
}

/* VM 1 runs on node 0. Node 1 has no VM, and node 2 has never registered. */
static void start(uint32_t level)
{
    fixture_start(&fixture, 3);
    while (registry_level(fixture.registry) < level) {
        struct command raise = {.kind = COMMAND_LEVEL_RAISED};

        raise.level_raised.level = registry_level(fixture.registry) + 1;
        assert_verdict(raise, REFUSAL_NONE);
    }
    fixture_register(&fixture, 0);
    fixture_register(&fixture, 1);
    fixture_run(&fixture, 1, 0);
}

static bool restarts_after(enum stop_cause cause)
{
    struct command end = vm_command(COMMAND_VM_STOPPED);

    end.vm.cause = cause;
    assert_verdict(end, REFUSAL_NONE);
    return pending_is_to_restart(fixture.registry, fixture_vm(&fixture, 1));
}

static void manifest_expires(void)
{
    assert_verdict(fixture_command(&fixture, COMMAND_MANIFEST_EXPIRED), REFUSAL_NONE);
}

static bool is_down(void)
{
    return restarts_vm_is_down(fixture.registry, fixture_vm(&fixture, 1));
}

static void crash_and_restart(void)
{
    start(LEVEL_LATEST);
    assert_false(is_down());
    assert_true(restarts_after(STOP_FAILED));
    assert_true(is_down());
    assert_verdict(vm_command(COMMAND_RESTART_AUTHORIZED), REFUSAL_NONE);
}

TEST(a_restart_that_fails_is_repeated_on_another_node_and_the_vm_is_down_until_it_runs)
{
    struct pending pending[PENDING_COUNT_MAX];

    crash_and_restart();
    assert_true(restarts_after(STOP_FAILED));
    assert_int_equal(pending_of_vm(fixture.registry, fixture_vm(&fixture, 1), pending), 1);
    assert_int_equal(pending[0].kind, PENDING_RESTART);
    assert_ptr_equal(pending[0].node, fixture_node(&fixture, 1));
    assert_verdict(vm_command(COMMAND_RESTART_AUTHORIZED), REFUSAL_NONE);
    assert_true(is_down());
    assert_true(restarts_after(STOP_LOST));
    assert_verdict(vm_command(COMMAND_RESTART_AUTHORIZED), REFUSAL_NONE);
    fixture_grant(&fixture, 1);
    assert_verdict(vm_command(COMMAND_LAUNCHED), REFUSAL_NONE);
    assert_false(is_down());
    fixture_stop(&fixture);
}

TEST(a_restart_that_refuses_a_disk_or_may_still_run_is_not_repeated_but_the_vm_is_down)
{
    struct command end;

    crash_and_restart();
    end = vm_command(COMMAND_VM_STOPPED);
    end.vm.cause = STOP_FAILED;
    end.vm.refused = (struct disk_refusal){fixture_vm(&fixture, 1)->id, "disk-older"};
    assert_verdict(end, REFUSAL_NONE);
    assert_false(pending_is_to_restart(fixture.registry, fixture_vm(&fixture, 1)));
    assert_true(is_down());
    fixture_stop(&fixture);

    crash_and_restart();
    fixture_register(&fixture, 0);
    assert_false(restarts_after(STOP_FAILED));
    assert_true(is_down());
    fixture_stop(&fixture);
}

TEST(a_stop_ends_the_retries_and_the_alert)
{
    crash_and_restart();
    assert_verdict(vm_command(COMMAND_VM_STOP_REQUESTED), REFUSAL_NONE);
    assert_false(restarts_after(STOP_FAILED));
    assert_false(is_down());
    fixture_stop(&fixture);
}

TEST(a_launch_that_fails_is_neither_repeated_nor_an_alert)
{
    struct command end;

    start(LEVEL_LATEST);
    assert_verdict(fixture_launch(&fixture, 2, 0), REFUSAL_NONE);
    end = fixture_vm_command(&fixture, COMMAND_VM_STOPPED, 2);
    end.vm.cause = STOP_FAILED;
    assert_verdict(end, REFUSAL_NONE);
    assert_false(pending_is_to_restart(fixture.registry, fixture_vm(&fixture, 2)));
    assert_false(restarts_vm_is_down(fixture.registry, fixture_vm(&fixture, 2)));
    fixture_stop(&fixture);
}

TEST(an_earlier_level_does_not_repeat_a_restart_that_fails)
{
    start(LEVEL_RETRIES - 1);
    assert_true(restarts_after(STOP_FAILED));
    assert_verdict(vm_command(COMMAND_RESTART_AUTHORIZED), REFUSAL_NONE);
    assert_false(restarts_after(STOP_FAILED));
    fixture_stop(&fixture);
}

TEST(a_vm_that_powers_off_or_dies_while_it_is_stopped_stays_off)
{
    start(LEVEL_LATEST);
    assert_false(restarts_after(STOP_ENDED));
    fixture_stop(&fixture);
    start(LEVEL_LATEST);
    assert_verdict(vm_command(COMMAND_VM_STOP_REQUESTED), REFUSAL_NONE);
    assert_false(restarts_after(STOP_FAILED));
    fixture_stop(&fixture);
}

/* Such an agent has no launcher, and the VM may still run beside it. */
TEST(a_failure_reported_by_an_agent_that_never_held_the_vm_restarts_nothing)
{
    start(LEVEL_LATEST);
    fixture_register(&fixture, 0);
    assert_false(restarts_after(STOP_FAILED));
    assert_false(fixture_vm(&fixture, 1)->lost_with_node);
    fixture_stop(&fixture);
}

TEST(an_earlier_level_decides_as_its_release_did)
{
    start(LEVEL_CRASH_RESTART - 1);
    assert_false(restarts_after(STOP_FAILED));
    manifest_expires();
    assert_verdict(fixture_registration(&fixture, 0), REFUSAL_MANIFEST_EXPIRED);
    fixture_stop(&fixture);
}

TEST(a_node_keeps_its_vm_under_an_expired_manifest_even_after_it_was_fenced)
{
    start(LEVEL_LATEST);
    manifest_expires();
    for (unsigned is_fenced = 0; is_fenced < 2; is_fenced++) {
        if (is_fenced) {
            fixture_expire(&fixture, 0);
            assert_verdict(vm_command(COMMAND_VM_FENCED), REFUSAL_NONE);
        }
        fixture_register(&fixture, 0);
        assert_verdict(vm_command(COMMAND_VM_READOPTED), REFUSAL_NONE);
        assert_verdict(vm_command(COMMAND_KEY_REISSUED), REFUSAL_NONE);
        fixture_grant(&fixture, 1);
    }
    fixture_stop(&fixture);
}

TEST(an_expired_manifest_admits_no_other_node_and_no_other_boot)
{
    struct command command;

    start(LEVEL_LATEST);
    manifest_expires();
    assert_verdict(fixture_registration(&fixture, 1), REFUSAL_MANIFEST_EXPIRED);
    assert_verdict(fixture_registration(&fixture, 2), REFUSAL_MANIFEST_EXPIRED);
    command = fixture_registration(&fixture, 0);
    command.node_registered.boot.reset_count++;
    assert_verdict(command, REFUSAL_MANIFEST_EXPIRED);
    command = fixture_registration(&fixture, 0);
    command.node_registered.boot.restart_count++;
    assert_verdict(command, REFUSAL_MANIFEST_EXPIRED);
    command = fixture_registration(&fixture, 0);
    command.node_registered.ak_name = fixture_tpm_name(999);
    assert_verdict(command, REFUSAL_MANIFEST_EXPIRED);
    assert_verdict(fixture_node_command(&fixture, COMMAND_NODE_QUARANTINED, 0), REFUSAL_NONE);
    assert_verdict(fixture_registration(&fixture, 0), REFUSAL_MANIFEST_EXPIRED);
    fixture_stop(&fixture);
}

TEST(a_node_that_returned_under_an_expired_manifest_starts_and_moves_nothing)
{
    start(LEVEL_LATEST);
    assert_verdict(fixture_launch(&fixture, 2, 0), REFUSAL_NONE);
    manifest_expires();
    assert_verdict(fixture_vm_command(&fixture, COMMAND_KEY_REISSUED, 2), REFUSAL_MANIFEST_EXPIRED);
    fixture_register(&fixture, 0);
    assert_verdict(vm_command(COMMAND_VM_READOPTED), REFUSAL_NONE);
    fixture_grant(&fixture, 1);
    assert_verdict(fixture_launch(&fixture, 3, 0), REFUSAL_MANIFEST_EXPIRED);
    assert_verdict(fixture_migration(&fixture, 1, 1), REFUSAL_MANIFEST_EXPIRED);
    assert_true(restarts_after(STOP_FAILED));
    assert_verdict(vm_command(COMMAND_RESTART_AUTHORIZED), REFUSAL_MANIFEST_EXPIRED);
    fixture_stop(&fixture);
}

TEST(a_manifest_that_a_recovery_has_ruled_out_admits_nobody)
{
    struct command recovery;

    start(LEVEL_LATEST);
    recovery = fixture_recovery(&fixture);
    recovery.recovered.manifest_version++;
    assert_verdict(recovery, REFUSAL_NONE);
    assert_verdict(fixture_registration(&fixture, 0), REFUSAL_MANIFEST_EXPIRED);
    fixture_stop(&fixture);
}

static struct vm_observed observed_after(uint64_t seconds)
{
    return vm_observe(fixture.registry, fixture_vm(&fixture, 1),
                      fixture_node(&fixture, 0)->registration.renewed_at_s + seconds);
}

TEST(a_vm_is_shown_as_paused_as_soon_as_its_grant_has_run_out)
{
    enum { GRANT_S = FIXTURE_LEASE_S + 1 };
    static const struct {
        enum command_kind kind;
        const char *reason;
    } cases[] = {{COMMAND_NODE_REVOKED, "revoked"},
                 {COMMAND_NODE_QUARANTINED, "quarantine"},
                 {COMMAND_LEASE_EXPIRED, "lease"},
                 {COMMAND_NODE_REGISTERED, "lease"}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        start(LEVEL_LATEST);
        assert_int_equal(observed_after(GRANT_S + 1).state, VM_RUNNING);
        assert_false(observed_after(FIXTURE_LEASE_S / 2).is_unconfirmed);
        assert_non_null(strstr(observed_after(FIXTURE_LEASE_S).detail, "stopped answering"));
        assert_verdict(cases[i].kind == COMMAND_NODE_REGISTERED
                           ? fixture_registration(&fixture, 0)
                           : fixture_node_command(&fixture, cases[i].kind, 0),
                       REFUSAL_NONE);
        if (cases[i].kind != COMMAND_NODE_REGISTERED) {
            assert_true(observed_after(0).is_unconfirmed);
            assert_non_null(strstr(observed_after(0).detail, cases[i].reason));
        }
        assert_int_equal(observed_after(GRANT_S).state, VM_RUNNING);
        assert_int_equal(observed_after(GRANT_S + 1).state, VM_PAUSED);
        assert_non_null(strstr(observed_after(GRANT_S + 1).detail, cases[i].reason));
        fixture_stop(&fixture);
    }
}

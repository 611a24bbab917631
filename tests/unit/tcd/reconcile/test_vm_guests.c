/* What the leader tells nodes about guests, and what it makes of their answers. What it proposes is
 * committed at once here. */
#include "tests/support/base/test.h"
#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/vm/guest_fixture.h"

#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "tcd/reconcile/host/host_reports.h"
#include "tcd/reconcile/node_messages.h"
#include "tcd/reconcile/reconciler.h"
#include "tcd/reconcile/vm/guest_control.h"

#include <stdio.h>
#include <string.h>

enum { GUEST = 1, LATER_MS = 3000 };

static struct {
    struct fixture core;
    struct leader leader;
    uint64_t now_ms;
    char told[256]; /* "ACTION NUMBER GRACE TEXT;" of each command */
    unsigned woken;
} world;

static enum status on_send(uint64_t registration_id, Tccp__NodeMessageKind kind,
                           struct view payload)
{
    static const char *const actions[] = {"", "stop", "destroy", "pause", "reboot", "allow"};
    const struct vm *vm = fixture_vm(&world.core, GUEST);
    const size_t length = strlen(world.told);
    Tccp__VmCommand *command;

    if (kind != TCCP__NODE_MESSAGE_KIND__VM_COMMAND) {
        return STATUS_OK;
    }
    command = tccp__vm_command__unpack(NULL, payload.size, payload.data);
    assert_int_equal(command->generation, vm->generation);
    assert_int_equal(registration_id, vm->owner.registration);
    (void)snprintf(world.told + length, sizeof world.told - length, "%s %u %u %s;",
                   actions[command->action], (unsigned)command->number, (unsigned)command->grace_ms,
                   command->allow);
    tccp__vm_command__free_unpacked(command, NULL);
    return STATUS_OK;
}

/* What nodes have said; the test decides the rest. */
static void on_propose(struct command *command, proposal_done done, void *argument)
{
    if (command->kind != COMMAND_VM_REBOOTED && command->kind != COMMAND_VM_STOPPED &&
        command->kind != COMMAND_HOST_REPORTED) {
        done(argument, STATUS_BUSY, NULL);
        return;
    }
    assert_int_equal(fixture_do(&world.core, command), REFUSAL_NONE);
    done(argument, STATUS_OK, &world.core.outcome);
}

/* The fixture's launch requests do not parse, so any attempt to use a ticket is logged. */
static void forbid_tickets(enum log_level level, const char *line)
{
    (void)level;
    assert_null(strstr(line, "key-not-released"));
    assert_null(strstr(line, "vm-not-restarted"));
}

static int start(void **state)
{
    (void)state;
    memset(&world, 0, sizeof world);
    log_set_sink(forbid_tickets, LOG_DEBUG);
    world.now_ms = time_boot_ms();
    fixture_start_guests(&world.core, 2);
    fixture_must(&world.core, fixture_guest_launch(&world.core, GUEST, 0));
    fixture_bring_up(&world.core, GUEST);
    leader_start(&world.leader, &world.core,
                 (struct leader_hooks){.propose = on_propose, .send = on_send});
    reconciler_reset(world.leader.reconciler, world.now_ms);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    leader_stop(&world.leader);
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

static const char *told_after(uint64_t passed_ms)
{
    world.told[0] = '\0';
    world.now_ms += passed_ms;
    reconciler_tick(world.leader.reconciler, world.now_ms);
    return world.told;
}

static void ask(enum command_kind kind, uint64_t grace_ms, const char *allow)
{
    struct command command = fixture_vm_command(&world.core, kind, GUEST);

    command.actor =
        kind == COMMAND_RESTART_AUTHORIZED ? fixture_key_id(FIXTURE_ALICE) : command.actor;
    command.time_s = 0; /* Without a date, the numbers count from 1. */
    command.vm.grace_ms = grace_ms;
    strcpy(command.vm.allow.text, allow);
    fixture_must(&world.core, command);
}

static Tccp__GuestStatus status_now(void)
{
    Tccp__GuestStatus status = TCCP__GUEST_STATUS__INIT;

    status.vm = protobuf_data(digest_view(&fixture_vm(&world.core, GUEST)->id));
    status.generation = fixture_vm(&world.core, GUEST)->generation;
    return status;
}

static void say(unsigned node, const Tccp__GuestStatus *status)
{
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(protobuf_pack(&status->base, 65536, &bytes));
    node_messages_dispatch(world.leader.reconciler, fixture_node(&world.core, node),
                           TCCP__NODE_MESSAGE_KIND__GUEST_STATUS, bytes_view(&bytes));
}

static struct guest_condition condition(void)
{
    return guest_control_condition(world.leader.reconciler->guests, fixture_vm(&world.core, GUEST));
}

TEST(a_status_counts_only_from_the_owner_of_this_run_and_within_its_bounds)
{
    static uint8_t words[CORE_LAST_WORDS_SIZE_MAX + 1];
    Tccp__GuestStatus status = status_now();

    status.panicked_at_s = 77;
    say(1, &status);
    status.generation++;
    say(0, &status);
    status.generation -= 2;
    say(0, &status);
    status.generation++;
    status.last_words = protobuf_data(VIEW_OF_ARRAY(words));
    say(0, &status);
    node_messages_dispatch(world.leader.reconciler, fixture_node(&world.core, 0),
                           TCCP__NODE_MESSAGE_KIND__GUEST_STATUS, view_string("\xff"));
    assert_int_equal(condition().panicked_at_s, 0);
    status.last_words.len--;
    status.problem = protobuf_string("no bridge\x1b[2J");
    say(0, &status);
    assert_int_equal(condition().panicked_at_s, 77);
    assert_int_equal(condition().last_words.size, CORE_LAST_WORDS_SIZE_MAX);
    assert_string_equal(condition().problem, "no bridge?[2J");
}

TEST(a_panic_is_remembered_until_the_next_start)
{
    Tccp__GuestStatus status = status_now();

    status.panicked_at_s = 77;
    status.last_words = protobuf_data(view_string("panic"));
    status.problem = protobuf_string("no bridge");
    say(0, &status);
    status.panicked_at_s = 0;
    say(0, &status);
    ask(COMMAND_VM_STOPPED, 0, "");
    assert_int_equal(condition().panicked_at_s, 77);
    assert_true(view_equal(condition().last_words, view_string("panic")));
    assert_string_equal(condition().problem, "");
    ask(COMMAND_RESTART_AUTHORIZED, 0, "");
    assert_int_equal(condition().panicked_at_s + condition().last_words.size, 0);
    status = status_now();
    say(0, &status);
    assert_int_equal(condition().panicked_at_s + condition().last_words.size, 0);
}

TEST(a_firewall_is_told_until_the_node_has_it_at_the_present_generation)
{
    Tccp__GuestStatus status = status_now();

    assert_string_equal(told_after(0), "");
    ask(COMMAND_VM_ALLOWED, 0, "tcp/80");
    assert_string_equal(told_after(0), "allow 1 0 tcp/80;");
    assert_string_equal(told_after(100), "");
    ask(COMMAND_VM_ALLOWED, 0, "none");
    assert_string_equal(told_after(0), "allow 2 0 none;");
    status.allow_number = 1;
    say(0, &status);
    assert_true(condition().is_allow_pending);
    assert_string_equal(told_after(LATER_MS), "allow 2 0 none;");
    status.allow_number = 2;
    say(0, &status);
    assert_false(condition().is_allow_pending);
    assert_string_equal(told_after(0), "");
    /* The destination's order may be older than the change: it hears of it before its grant. */
    fixture_migrate(&world.core, GUEST, 1);
    fixture_must(&world.core,
                 fixture_migration_command(&world.core, COMMAND_MIGRATION_DONE, GUEST, 0));
    assert_string_equal(told_after(0), "allow 2 0 none;");
}

TEST(a_reboot_is_told_until_it_is_done_and_not_by_the_next_leader)
{
    Tccp__GuestStatus status = status_now();

    ask(COMMAND_VM_REBOOT_REQUESTED, 5000, "");
    assert_string_equal(told_after(0), "reboot 1 5000 ;");
    say(0, &status);
    assert_string_equal(told_after(LATER_MS), "reboot 1 5000 ;");
    status.reboot_number = 1;
    say(0, &status);
    reconciler_reset(world.leader.reconciler, world.now_ms);
    assert_string_equal(told_after(LATER_MS), "");
}

TEST(a_shorter_grace_is_told_at_once)
{
    ask(COMMAND_VM_STOP_REQUESTED, 5000, "");
    assert_string_equal(told_after(0), "stop 0 5000 ;");
    assert_string_equal(told_after(100), "");
    ask(COMMAND_VM_STOP_REQUESTED, 0, "");
    assert_string_equal(told_after(0), "stop 0 0 ;");
    assert_string_equal(told_after(LATER_MS), "stop 0 0 ;");
}

static size_t words_kept(size_t size)
{
    static uint8_t words[CORE_LAST_WORDS_SIZE_MAX + 1];
    const struct vm *vm = fixture_vm(&world.core, GUEST);
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;
    OWN(bytes) struct bytes bytes = {0};

    report.vm = protobuf_data(digest_view(&vm->id));
    report.generation = vm->generation;
    report.event = TCCP__VM_EVENT__VM_EVENT_ENDED;
    report.last_words = protobuf_data((struct view){words, size});
    assert_ok(protobuf_pack(&report.base, 65536, &bytes));
    node_messages_dispatch(world.leader.reconciler, fixture_node(&world.core, 0),
                           TCCP__NODE_MESSAGE_KIND__VM_REPORT, bytes_view(&bytes));
    assert_int_equal(vm->state, VM_STOPPED);
    return condition().last_words.size;
}

TEST(last_words_that_are_too_long_do_not_cost_the_report)
{
    assert_int_equal(words_kept(CORE_LAST_WORDS_SIZE_MAX + 1), 0);
    ask(COMMAND_RESTART_AUTHORIZED, 0, "");
    assert_int_equal(words_kept(CORE_LAST_WORDS_SIZE_MAX), CORE_LAST_WORDS_SIZE_MAX);
}

/* --- what nodes run --- */

static void count_waking(void *argument, enum status status)
{
    assert_status(status, *(enum status *)argument);
    world.woken++;
}

TEST(what_a_node_runs_enters_the_state_when_the_level_has_risen)
{
    struct command raise = {.kind = COMMAND_LEVEL_RAISED, .level_raised = {2}};
    char *networks[] = {protobuf_string("lan"), protobuf_string("no name"), protobuf_string("lan")};
    Tccp__HostReport report = TCCP__HOST_REPORT__INIT;
    const struct host_resources *host;
    enum status expected = STATUS_OK;

    fixture_stop(&world.core);
    fixture_start(&world.core, 1);
    fixture_register(&world.core, 0);
    fixture_must(&world.core, raise);
    host = &fixture_node(&world.core, 0)->host;
    report.accelerator = protobuf_string("kvm");
    report.guest_version = GUEST_VERSION_SETUP;
    report.cpu_level = report.firmwares = UINT32_MAX; /* of a later release */
    report.networks = networks;
    report.n_networks = ARRAY_SIZE(networks);
    host_reports_receive(world.leader.reconciler->hosts, fixture_node(&world.core, 0), &report);
    (void)told_after(LATER_MS);
    assert_string_equal(host->accelerator, "kvm");
    assert_int_equal(host->guest_version, 0);
    fixture_raise_level(world.core.registry);
    assert_true(host_reports_await(world.leader.reconciler->hosts, count_waking, &expected));
    (void)told_after(100);
    assert_int_equal(world.woken, 1);
    assert_true(host->guest_version == GUEST_VERSION_SETUP && host->cpu_level == CPU_V4);
    assert_int_equal(host->network_count, 1);
    expected = STATUS_NOT_LEADER;
    assert_true(host_reports_await(world.leader.reconciler->hosts, count_waking, &expected));
    reconciler_reset(world.leader.reconciler, world.now_ms);
    assert_int_equal(world.woken, 2);
    assert_false(host_reports_await(world.leader.reconciler->hosts, count_waking, &expected));
}

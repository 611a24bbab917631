/* Button, reboots and panics of a real guest; and the end of a launcher that has such guests. */
#include "tests/support/vm/node_guest.h"

#include "nodeagent/qemu/power.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The agent's part. */
static struct owner {
    struct power *power;
    bool is_held, holds_at_shutdown, rebooted, stop_is_due, panicked;
} owner;

static bool may_run(void *argument)
{
    return !((struct owner *)argument)->is_held;
}

static bool waits_for_disk(UNUSED void *argument)
{
    return false;
}

static void on_rebooted(void *argument)
{
    ((struct owner *)argument)->rebooted = true;
}

static void on_stop_due(void *argument)
{
    ((struct owner *)argument)->stop_is_due = true;
}

static void on_panicked(void *argument)
{
    ((struct owner *)argument)->panicked = true;
}

static void on_event(void *argument, const char *name, const struct qmp_value *data)
{
    struct owner *told = argument;

    (void)data;
    told->is_held |= told->holds_at_shutdown && strcmp(name, "SHUTDOWN") == 0;
    power_on_event(told->power, name);
}

static void owner_begin(struct world *world, enum qmp_start start)
{
    static const struct power_handlers handlers = {may_run, waits_for_disk, on_rebooted,
                                                   on_stop_due, on_panicked};

    owner = (struct owner){0};
    assert_ok(power_new(&world->loop, world->vm.vm, start, &handlers, &owner, &owner.power));
    world->vm.on_event = on_event;
    world->vm.argument = &owner;
}

static int each_close(void **state)
{
    power_free(TAKE(owner.power));
    return world_close(state);
}

TESTS_HAVE(.before_all = world_group_open, .after_all = world_group_close,
           .before_each = world_open, .after_each = each_close, .needs_root = true);

/* Its disk has no boot sector: it sits in the BIOS, and hears no button. */
static const struct guest_plan deaf = {.boots_from_disk = true};

static void await_state(struct world *world, const char *expected)
{
    for (unsigned waited = 0; strcmp(node_vm_state(&world->vm), expected) != 0; waited += 20) {
        assert_true(waited < GUEST_PATIENCE_MS);
        loop_run_for(&world->loop, 20);
    }
}

TEST(a_guest_that_ignores_its_button_is_reset_or_given_up_when_its_grace_is_over)
{
    struct world *world = *state;

    world_run_guest(world, &deaf);
    owner_begin(world, QMP_FRESH);
    power_reboot(owner.power, 100);
    assert_true(power_is_rebooting(owner.power));
    loop_wait(&world->loop, &owner.rebooted, NODE_PATIENCE_MS);
    assert_false(power_is_rebooting(owner.power));
    power_stop(owner.power, WORLD_LONG_MS);
    power_stop(owner.power, 100);
    loop_wait(&world->loop, &owner.stop_is_due, NODE_PATIENCE_MS);
    await_state(world, "running");
    assert_int_equal(world->node.notices, 0);
    assert_ok(node_ask(&world->node, LAUNCHER_DESTROY, &world->vm_id));
}

TEST(a_guest_that_may_not_run_is_not_resumed_by_a_reboot)
{
    struct world *world = *state;

    world_run_guest(world, &deaf);
    node_guest_command(&world->vm, "stop", NULL);
    assert_ok(node_ask(&world->node, LAUNCHER_SETTLE, &world->vm_id));
    owner_begin(world, QMP_FRESH);
    owner.is_held = true;
    power_reboot(owner.power, 0);
    assert_false(loop_turn(&world->loop, &owner.rebooted, 500));
    await_state(world, "paused");
    assert_ok(world_grant(world, 2, WORLD_LONG_MS));
    owner.is_held = false;
    loop_wait(&world->loop, &owner.rebooted, NODE_PATIENCE_MS);
    assert_int_equal(world->node.notices, 0);
    assert_ok(node_ask(&world->node, LAUNCHER_DESTROY, &world->vm_id));
}

LONG_TEST(a_guest_reboots_by_its_button_and_after_a_panic_and_a_stop_ends_it)
{
    struct world *world = *state;
    struct node_vm *vm = &world->vm;
    const char *count;

    world_run_guest(world, &(struct guest_plan){0});
    owner_begin(world, QMP_FRESH);
    /* It misses the first press. */
    power_reboot(owner.power, WORLD_LONG_MS);
    (void)node_guest_expect(vm, "guest: shutting down");
    loop_wait(&world->loop, &owner.rebooted, GUEST_PATIENCE_MS);
    count = node_guest_expect(vm, "counting from ");
    (void)node_guest_expect(vm, "guest# ");
    assert_int_not_equal(*count, '0');
    node_guest_type(vm, "echo c >/proc/sysrq-trigger");
    loop_wait(&world->loop, &owner.panicked, GUEST_PATIENCE_MS);

    /* It boots again by itself, and hears nothing for a while. */
    power_reboot(owner.power, WORLD_LONG_MS);
    loop_run_for(&world->loop, 50);
    power_stop(owner.power, WORLD_LONG_MS);
    (void)node_guest_expect(vm, "guest: shutting down");
    loop_wait(&world->loop, &vm->closed, GUEST_PATIENCE_MS);
    assert_false(owner.stop_is_due);
}

LONG_TEST(a_new_agent_ends_the_reboot_that_it_finds_and_then_a_poweroff_ends_the_vm)
{
    struct world *world = *state;
    struct node_vm *vm = &world->vm;

    world_run_guest(world, &(struct guest_plan){0});
    owner_begin(world, QMP_FRESH);
    /* Otherwise the first agent could finish the reboot before the test has read the console. */
    owner.holds_at_shutdown = true;
    power_reboot(owner.power, WORLD_LONG_MS);
    (void)node_guest_expect(vm, "guest: shutting down");
    power_free(TAKE(owner.power));
    vm->on_event = NULL;
    await_state(world, "shutdown");

    world_replace_agent(world);
    owner_begin(world, QMP_RESUMED);
    owner.is_held = true;
    /* Answered after the power's own look. */
    loop_run_for(&world->loop, 20);
    await_state(world, "shutdown");
    assert_ok(node_vm_run(vm, NULL));
    owner.is_held = false;
    loop_wait(&world->loop, &owner.rebooted, NODE_PATIENCE_MS);
    (void)node_guest_expect(vm, "guest# ");
    node_guest_type(vm, "poweroff -f");
    loop_wait(&world->loop, &vm->closed, GUEST_PATIENCE_MS);
    node_expect_gone(&world->node);
    assert_false(world->node.last_notice.was_killed);
}

/* --- the launcher's end --- */

static void on_shutdown(void *argument, const char *name, const struct qmp_value *data)
{
    if (strcmp(name, "SHUTDOWN") == 0) {
        assert_true(qmp_value_flag(data, "guest", argument));
    }
}

static void on_press(void *argument, const char *name, const struct qmp_value *data)
{
    (void)data;
    *(bool *)argument |= strcmp(name, "POWERDOWN") == 0;
}

LONG_TEST(a_launcher_that_ends_lets_a_guest_shut_down_however_much_it_says)
{
    /* It ignores its button until it has said more than the socket holds. */
    const struct guest_plan plan = {
        .user_data = "#!/bin/sh\n"
                     "killall dd; echo deaf\n"
                     "button=$(grep -l Power /sys/class/input/event*/device/name | cut -d/ -f5)\n"
                     "dd if=/dev/input/$button of=/dev/null bs=24 count=1\n"
                     "seq 12000; poweroff -f\n"};
    struct world *world = *state;
    struct qmp_arguments *pause;
    bool by_guest = false;

    world_run_guest(world, &plan);
    (void)node_guest_expect(&world->vm, "deaf");
    pause = qmp_arguments_new();
    qmp_arguments_string(pause, "shutdown", "pause");
    node_guest_command(&world->vm, "set-action", pause);
    world->vm.on_event = on_shutdown;
    world->vm.argument = &by_guest;
    assert_int_equal(kill(world->node.launcher, SIGTERM), 0);
    process_wait_state(&world->loop, world->node.launcher, "Z", GUEST_PATIENCE_MS);
    loop_wait(&world->loop, &world->vm.closed, NODE_PATIENCE_MS);
    assert_true(by_guest);
    assert_int_equal(world->node.notices, 0);
}

TEST(the_button_is_pressed_when_the_agent_is_gone_and_a_second_signal_ends_the_wait)
{
    struct world *world = *state;
    pid_t stub = process_child_named(world->node.launcher, "agent_stub");
    bool was_pressed = false;

    world_run_guest(world, &deaf);
    world->vm.on_event = on_press;
    world->vm.argument = &was_pressed;
    assert_int_equal(kill(stub, SIGSTOP), 0);
    process_wait_state(&world->loop, stub, "T", NODE_PATIENCE_MS);
    assert_int_equal(kill(world->node.launcher, SIGTERM), 0);
    loop_wait(&world->loop, &was_pressed, NODE_PATIENCE_MS);
    assert_int_equal(process_state(stub), 0);
    assert_int_equal(kill(world->node.launcher, SIGTERM), 0);
    process_wait_state(&world->loop, world->node.launcher, "Z", NODE_PATIENCE_MS);
    assert_int_equal(process_state(world->vm.qemu), 0);
}

TEST(a_launcher_that_ends_gives_no_guest_more_time_than_its_grant)
{
    struct world *world = *state;

    world_run_guest(world, &deaf);
    (void)world_grant_shortly(world, 2, ON_LOST_LEASE_STOP);
    assert_int_equal(kill(world->node.launcher, SIGTERM), 0);
    process_wait_state(&world->loop, world->node.launcher, "Z", NODE_PATIENCE_MS);
    assert_int_equal(process_state(world->vm.qemu), 0);
}

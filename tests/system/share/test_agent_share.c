/* What the agent does while a VM's key share is missing, and with orders that do not fit a VM. */
#include "tests/support/vm/agent_world.h"

#include "lib/protocol/disk/disk_message.h"
#include "lib/protocol/health/health_message.h"
#include "lib/protocol/share/share_keys.h"
#include "lib/transport/timer.h"
#include "nodeagent/vm/vms_internal.h"

#include <poll.h>

#define EVENT(name) TCCP__VM_EVENT__VM_EVENT_##name

TESTS_HAVE(.before_each = agent_world_open, .after_each = agent_world_close, .needs_root = true);

BEFORE_MAIN(choose_users)
{
    agent_world_uid_first = 977500;
}

/* It checks after each turn of the loop, so it also catches a state that lasts for one only. */
#define WAIT(world, condition)                                                                     \
    for (const uint64_t end_ms = time_boot_ms() + GUEST_PATIENCE_MS; !(condition);) {              \
        assert_true(time_boot_ms() < end_ms);                                                      \
        (void)poll(NULL, 0, 1);                                                                    \
        (void)uv_run(&(world)->loop, UV_RUN_NOWAIT);                                               \
    }

[[gnu::nonstring]] static const uint8_t made_up[VM_KEY_SIZE] = "the coordinator has made this up";

static struct vm_entry *entry_of(const struct agent_world *world)
{
    return table_find(&world->vms->table, &world->vm->vm);
}

static void command(struct agent_world *world, Tccp__VmAction action)
{
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;

    message.action = action;
    agent_world_command(world, message);
}

static void order_again(struct agent_world *world, enum order_purpose purpose)
{
    world->generation--;
    agent_world_order(world, purpose);
}

static void release(struct agent_world *world)
{
    agent_world_release(world, secret_view(&world->share));
}

static void start(struct agent_world *world)
{
    agent_world_order(world, ORDER_LAUNCH);
    release(world);
    agent_world_finish_start(world);
}

static struct agent_world *suspendable(struct agent_world *world)
{
    world->vm->policy.may_suspend = true;
    world->first.memory_size = world->vm->manifest.memory_size;
    agent_world_require_share(world);
    start(world);
    return world;
}

TEST(each_start_waits_for_a_release_of_the_true_share)
{
    struct agent_world *world = *state;

    agent_world_require_share(world);
    agent_world_order(world, ORDER_LAUNCH);
    agent_world_grant(world);
    order_again(world, ORDER_LAUNCH);
    agent_world_release(world, VIEW_OF_ARRAY(made_up));
    /* The evidence for this release follows the activation of the false one. */
    release(world);
    assert_int_equal(entry_of(world)->record.state, RECORD_AWAITING_KEY);
    assert_int_equal(world->report_count, 0);
    agent_world_finish_start(world);

    order_again(world, ORDER_LAUNCH);
    assert_true(world->runs);
    agent_world_stop(world);
    assert_int_equal(node_shares_find(world->vms->shares, &world->vm->vm).size, 0);
    agent_world_order(world, ORDER_LAUNCH);
    assert_true(entry_awaits_share(entry_of(world)));
}

static void await(struct agent_world *world)
{
    WAIT(world, world->asked.count == 0)
    agent_world_order(world, ORDER_LAUNCH);
    WAIT(world, world->asked.count == 1)
}

TEST(a_waiting_start_can_be_stopped_destroyed_replaced_and_dropped)
{
    struct agent_world *world = *state;

    agent_world_require_share(world);
    await(world);
    command(world, TCCP__VM_ACTION__VM_ACTION_STOP);
    (void)agent_world_expect(world, EVENT(ENDED));
    await(world);
    command(world, TCCP__VM_ACTION__VM_ACTION_DESTROY);
    (void)agent_world_expect(world, EVENT(DESTROYED));
    await(world);
    agent_world_order(world, ORDER_LAUNCH);
    await(world);
    vms_registration_lost(world->vms);
    WAIT(world, world->asked.count == 0)
    assert_int_equal(world->report_count, 0);
    assert_false(agent_world_has_files(world, &world->vm->vm));
}

static void health_order(struct agent_world *world)
{
    const struct health_order order = {.vm = world->vm->vm,
                                       .generation = world->generation,
                                       .registration = world->registration,
                                       .wants[PROPERTY_STARTUP] = true,
                                       .nonce = {{1}}};
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(health_order_make(&order, &bytes));
    assert_true(vms_message(world->vms, TCCP__NODE_MESSAGE_KIND__HEALTH_ORDER, bytes_view(&bytes)));
}

static void snapshot(struct agent_world *world)
{
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;
    struct disk_order_message room;

    message.action = TCCP__VM_ACTION__VM_ACTION_SNAPSHOT;
    message.number = 1;
    message.disk = disk_order_to_message(&world->first, &room);
    agent_world_command(world, message);
    (void)agent_world_expect(world, EVENT(SNAPSHOT_TAKEN));
}

TEST(a_guest_runs_on_under_a_new_agent_and_only_what_needs_the_key_waits)
{
    struct agent_world *world = suspendable(*state);
    struct second_disk_order *disk;

    agent_world_replace_agent(world);
    (void)agent_world_expect(world, EVENT(RESUMED));
    world->first.size *= 2;
    agent_world_settle(world);
    snapshot(world);
    disk = agent_world_attach(world, "data");
    agent_world_tell(world);
    health_order(world);
    command(world, TCCP__VM_ACTION__VM_ACTION_SUSPEND);
    assert_int_equal(entry_of(world)->record.state, RECORD_RUNNING);
    assert_int_equal(world->health_answer_count, 0);
    assert_false(world->runs);
    for (unsigned i = 0; i < world->report_count; i++) {
        assert_int_not_equal(world->reports[i]->event, EVENT(ATTACH_FAILED));
    }

    release(world);
    WAIT(world, world->runs)
    agent_world_tell(world);
    agent_world_commit(disk, agent_world_expect(world, EVENT(DISK_OPENED))->disk);
    agent_world_settle(world);
    health_order(world);
    WAIT(world, world->health_answer_count == 1)
}

/* The answer would be an unknown verdict, for which a policy may terminate the VM. */
TEST(a_new_agent_does_not_answer_a_health_order_that_has_overtaken_the_key)
{
    struct agent_world *world = suspendable(*state);

    agent_world_restart_agent(world);
    health_order(world);
    assert_int_equal(world->health_answer_count, 0);
}

TEST(a_paused_guest_resumes_and_stops_without_its_share)
{
    struct agent_world *world = suspendable(*state);

    world->generation++;
    command(world, TCCP__VM_ACTION__VM_ACTION_PAUSE);
    (void)agent_world_expect(world, EVENT(PAUSED));
    agent_world_replace_agent(world);
    (void)agent_world_expect(world, EVENT(RESUMED));
    agent_world_stop(world);
}

static bool lacks_only_keys(const struct vm_entry *entry)
{
    return entry->runs_when_ready && entry->qemu.is_ready && disk_set_may_run(entry->disks);
}

/* QEMU would drop the disk for good if it had to open it again without its keys. */
TEST(a_guest_that_was_left_in_a_save_waits_for_its_keys_through_further_restarts)
{
    struct agent_world *world = suspendable(*state);

    command(world, TCCP__VM_ACTION__VM_ACTION_SUSPEND);
    WAIT(world, entry_of(world)->needs_keys)
    for (unsigned i = 0; i < 2; i++) {
        agent_world_replace_agent(world);
        WAIT(world, lacks_only_keys(entry_of(world)))
    }
    release(world);
    (void)agent_world_expect(world, EVENT(RESUMED));
    agent_world_settle(world);
}

TEST(a_host_that_shuts_down_saves_the_memory_without_the_share)
{
    struct agent_world *world = suspendable(*state);

    agent_world_replace_agent(world);
    (void)agent_world_expect(world, EVENT(RESUMED));
    vms_shut_down(world->vms);
    world->first.saved_generation = agent_world_ended(world)->saved_generation;
    assert_int_equal(world->first.saved_generation, world->generation);
    world->first.must_resume = true;
    agent_world_restart_agent(world);
    start(world);
}

/* An order is handled within its call, so this needs no wait. */
static void assert_refused_without_trace(struct agent_world *world)
{
    const struct vm_entry before = *entry_of(world);

    order_again(world, ORDER_READOPT);
    assert_memory_equal(entry_of(world), &before, sizeof before);
    assert_false(world->runs);
}

static void assert_only_the_true_order_is_accepted(struct agent_world *world)
{
    const unsigned format = world->format;
    OWN(bytes) struct bytes request = {0};
    OWN(secret) struct secret part = {0};

    world->hides_request = true;
    assert_refused_without_trace(world);
    world->hides_request = false;

    world->format = format == GUEST_VERSION_LATEST ? GUEST_VERSION_DISPLAY : GUEST_VERSION_LATEST;
    assert_refused_without_trace(world);
    world->format = format;

    /* Its owner has signed this one too, for the same id. */
    request = TAKE(world->request);
    part = TAKE(world->part);
    agent_world_sign_request(world, "", world->share.size == 0);
    assert_refused_without_trace(world);
    bytes_free(&world->request);
    secret_free(&world->part);
    world->request = TAKE(request);
    world->part = TAKE(part);

    order_again(world, ORDER_READOPT);
    assert_true(entry_of(world)->guest->is_ordered);
}

TEST(an_order_that_differs_from_the_start_is_refused_by_this_agent_and_the_next)
{
    struct agent_world *world = *state;

    world->format = GUEST_VERSION_LATEST;
    agent_world_start(world);
    assert_only_the_true_order_is_accepted(world);
    agent_world_restart_agent(world);
    world->false_key = VIEW_OF_ARRAY(made_up);
    assert_refused_without_trace(world);
    world->false_key = (struct view){0};
    assert_only_the_true_order_is_accepted(world);
}

TEST(a_vm_with_a_share_accepts_no_order_without_it_and_no_false_part)
{
    struct agent_world *world = suspendable(*state);

    world->false_key = VIEW_OF_ARRAY(made_up);
    assert_refused_without_trace(world);
    world->false_key = (struct view){0};
    agent_world_restart_agent(world);
    assert_only_the_true_order_is_accepted(world);

    /* A new agent cannot check the part, but the true share does not complete it. */
    world->false_key = VIEW_OF_ARRAY(made_up);
    order_again(world, ORDER_READOPT);
    release(world);
    release(world);
    assert_true(entry_awaits_share(entry_of(world)));
    world->false_key = (struct view){0};
    order_again(world, ORDER_READOPT);
    WAIT(world, !entry_awaits_share(entry_of(world)))
}

/* Without a request, the coordinator chooses the kernel that runs under the VM's id. */
TEST(a_vm_that_was_begun_without_a_request_never_gets_one)
{
    struct agent_world *world = *state;

    agent_world_require_share(world);
    world->hides_request = true;
    agent_world_order(world, ORDER_LAUNCH);
    world->hides_request = false;
    assert_int_equal(entry_of(world)->record.state, RECORD_FETCHING);
    assert_refused_without_trace(world);
    (void)agent_world_expect(world, EVENT(FAILED));
}

/* The policy in the order's ticket names no private network. Only the signed one does. */
static void member_order(struct agent_world *world)
{
    agent_world_require_share(world);
    agent_world_order(world, ORDER_LAUNCH);
    release(world);
}

TEST(a_member_with_a_share_does_not_start_without_a_preshared_key)
{
    struct agent_world *world = *state;

    agent_world_join(world, "acme");
    member_order(world);
    assert_non_null(strstr(agent_world_expect(world, EVENT(FAILED))->detail, "no preshared key"));
}

TEST(a_member_does_not_start_on_a_nic_without_an_address)
{
    struct agent_world *world = *state;

    agent_world_join(world, "acme");
    world->preshared_key = VIEW_OF_ARRAY(made_up);
    world->card.ip4 = (struct card_address){0};
    member_order(world);
    assert_non_null(strstr(agent_world_expect(world, EVENT(FAILED))->detail, "private network"));
}

TEST(the_signed_policy_gives_a_member_its_filter_and_its_token_port)
{
    struct agent_world *world = *state;

    agent_world_join(world, "acme");
    world->preshared_key = VIEW_OF_ARRAY(made_up);
    member_order(world);
    WAIT(world, entry_of(world)->guest && entry_of(world)->guest->volume_fd >= 0)
    assert_true(entry_of(world)->guest->cards[0].drops_private_range);
    assert_true(entry_of(world)->tokens.is_enabled);
}

/* What the agent does with second disks, also where a coordinator seldom or never asks for it. */
#include "tests/support/vm/agent_world.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/disk/second_disk_message.h"
#include "nodeagent/vm/vms_internal.h"

#include <stdio.h>
#include <stdlib.h>

#define EVENT(name) TCCP__VM_EVENT__VM_EVENT_##name

TESTS_HAVE(.before_each = agent_world_open, .after_each = agent_world_close, .needs_root = true);

static const char not_remembered[] = "its disks are not those that the coordinator remembers";

static void assert_is_about(const Tccp__VmReport *report, const struct second_disk_order *disk)
{
    assert_true(view_equal(protobuf_view(report->disk_id), digest_view(&disk->id)));
}

static void assert_says(const Tccp__VmReport *report, const char *words)
{
    if (!strstr(report->detail, words)) {
        fail_msg("\"%s\" is not in: %s", words, report->detail);
    }
}

/* Of a VM that runs. Reports about earlier openings are overlooked, as the coordinator does. */
static const Tccp__VmReport *expect_opening(struct agent_world *world, Tccp__VmEvent event,
                                            const struct second_disk_order *disk)
{
    const Tccp__VmReport *report;

    agent_world_tell(world);
    do {
        report = agent_world_expect(world, event);
    } while (report->number != disk->opening ||
             !view_equal(protobuf_view(report->disk_id), digest_view(&disk->id)));
    return report;
}

static void open_and_commit(struct agent_world *world, struct second_disk_order *disk)
{
    agent_world_commit(disk, expect_opening(world, EVENT(DISK_OPENED), disk)->disk);
}

static void erase(struct agent_world *world, const struct second_disk_order *disk)
{
    Tccp__VmCommand command = TCCP__VM_COMMAND__INIT;
    struct disk_order_message room;

    command.vm = protobuf_data(digest_view(&disk->id));
    command.generation = 1;
    command.action = TCCP__VM_ACTION__VM_ACTION_ERASE;
    command.disk = disk_order_to_message(&disk->order, &room);
    agent_world_command(world, command);
}

TEST(a_disk_whose_key_no_owner_has_boxed_for_this_vm_and_name_is_not_opened)
{
    struct agent_world *world = *state;
    struct second_disk_order *disk = agent_world_attach(world, "data");

    disk->name[0] = 'b';
    agent_world_order(world, ORDER_LAUNCH);
    assert_says(agent_world_expect(world, EVENT(FAILED)), "no owner of the VM");
    world->seconds.count = 0;
    agent_world_start(world);
    disk = agent_world_attach(world, "data");
    disk->id.bytes[0] ^= 1;
    assert_says(expect_opening(world, EVENT(ATTACH_FAILED), disk), "no owner of the VM");
    assert_false(agent_world_has_files(world, &disk->id));
}

TEST(a_refused_disk_fails_a_start_by_name_and_costs_a_running_vm_nothing)
{
    struct agent_world *world = *state;
    struct second_disk_order *disk = agent_world_attach(world, "data"), kept;
    const Tccp__VmReport *failed;

    agent_world_start(world);
    agent_world_stop(world);
    kept = *disk;
    disk->order.state.sequence++;
    agent_world_order(world, ORDER_LAUNCH);
    failed = agent_world_expect(world, EVENT(FAILED));
    assert_says(failed, "its disk data: disk-older");
    assert_is_about(failed, disk);
    assert_int_equal(failed->found->sequence, kept.order.state.sequence);

    world->seconds.count = 0;
    agent_world_start(world);
    world->seconds.count = 1;
    assert_says(expect_opening(world, EVENT(ATTACH_FAILED), disk), "disk-older");
    *disk = kept;
    open_and_commit(world, disk);
    agent_world_settle(world);
}

TEST(the_guest_gets_a_disk_only_after_its_commit_and_none_that_was_called_off)
{
    struct agent_world *world = *state;
    struct second_disk_order *disk, gone;

    agent_world_start(world);
    disk = agent_world_attach(world, "data");
    (void)expect_opening(world, EVENT(DISK_OPENED), disk);
    /* QEMU answers in order: it has done all that was asked before this. */
    world->first.size *= 2;
    while (world->status->disk_size != world->first.size) {
        (void)expect_opening(world, EVENT(DISK_OPENED), disk);
        loop_run_for(&world->loop, 10);
    }
    assert_int_equal(world->status->n_second_disks, 1);
    assert_int_equal(world->status->second_disks[0]->size, 0);
    disk->opening++;
    assert_int_equal(expect_opening(world, EVENT(DISK_OPENED), disk)->disk->sequence, 0);

    gone = *disk;
    world->seconds.count = 0;
    agent_world_settle(world);
    erase(world, &gone);
    (void)agent_world_expect(world, EVENT(DISK_ERASED));
    assert_false(agent_world_has_files(world, &gone.id));
    open_and_commit(world, agent_world_attach(world, "in-its-slot"));
    agent_world_settle(world);
}

TEST(files_that_a_vm_has_are_not_erased)
{
    struct agent_world *world = *state;
    const struct second_disk_order *disk = agent_world_attach(world, "data");

    agent_world_start(world);
    erase(world, disk);
    agent_world_stop(world);
    agent_world_start(world);
}

TEST(a_guest_does_not_run_with_a_disk_whose_opening_is_not_committed)
{
    struct agent_world *world = *state;
    struct second_disk_order *disk = agent_world_attach(world, "data");
    const Tccp__VmReport *opened;

    agent_world_order(world, ORDER_LAUNCH);
    opened = agent_world_expect(world, EVENT(DISK_OPENED));
    world->first.state.writer = world->generation;
    agent_world_grant(world);
    assert_false(loop_turn(&world->loop, &world->runs, checks_all() ? 5000 : 500));
    agent_world_commit(disk, opened->second_disks[0]->state);
    agent_world_tell(world);
    loop_wait(&world->loop, &world->runs, NODE_PATIENCE_MS);
}

TEST(a_new_agent_finishes_what_the_last_began_and_closes_all)
{
    struct agent_world *world = *state;
    struct second_disk_order *opened;

    (void)agent_world_attach(world, "from-the-start");
    agent_world_start(world);
    open_and_commit(world, agent_world_attach(world, "committed"));
    opened = agent_world_attach(world, "opened");
    world->seconds.at[1].opening = 1; /* That commit is not told yet. */
    (void)expect_opening(world, EVENT(DISK_OPENED), opened);
    world->seconds.at[1].opening = 0;
    agent_world_replace_agent(world);
    open_and_commit(world, opened);
    world->seconds.at[0].order.size *= 2;
    agent_world_settle(world);
    agent_world_stop(world);
    agent_world_start(world);
}

static void on_paused(void *argument, const struct qmp_reply *reply)
{
    *(bool *)argument = reply->status == STATUS_OK;
}

TEST(a_new_agent_continues_a_paused_guest_only_after_the_order_that_would_bring_its_keys)
{
    struct agent_world *world = *state;
    const struct vm_entry *entry;
    bool is_paused = false;

    agent_world_start(world);
    entry = table_find(&world->vms->table, &world->vm->vm);
    qmp_execute(vm_qmp(entry->qemu.handle), "stop", NULL, -1, NODE_PATIENCE_MS, on_paused,
                &is_paused);
    loop_wait(&world->loop, &is_paused, NODE_PATIENCE_MS);
    agent_world_restart_agent(world);
    entry = table_find(&world->vms->table, &world->vm->vm);
    world->generation++; /* The order of this generation is lost, and comes again below. */
    agent_world_grant(world);
    loop_wait(&world->loop, &entry->qemu.is_ready, NODE_PATIENCE_MS);
    while (entry->calls > 0 || !disk_set_may_run(entry->disks)) {
        (void)uv_run(&world->loop, UV_RUN_ONCE);
    }
    assert_true(entry->runs_when_ready);
    world->generation--;
    agent_world_order(world, ORDER_READOPT);
    (void)agent_world_expect(world, EVENT(RESUMED));
}

TEST(a_vm_ends_that_has_written_to_a_disk_which_the_coordinator_does_not_name)
{
    struct agent_world *world = *state;

    (void)agent_world_attach(world, "data");
    agent_world_start(world);
    world->seconds.count = 0;
    agent_world_replace_agent(world);
    assert_says(agent_world_expect(world, EVENT(FAILED)), not_remembered);
    assert_int_equal(world->taken->n_second_disks, 1);
}

TEST(an_opening_of_a_disk_that_the_guest_has_written_to_is_refused_and_not_left_waiting)
{
    struct agent_world *world = *state;
    struct second_disk_order *disk = agent_world_attach(world, "data");

    agent_world_start(world);
    disk->opening = 7;
    assert_says(expect_opening(world, EVENT(ATTACH_FAILED), disk), "has it already");
    agent_world_replace_agent(world);
    agent_world_settle(world);
    assert_says(expect_opening(world, EVENT(ATTACH_FAILED), disk), "has it already");
    world->seconds.count = 0;
    agent_world_tell(world);
    assert_says(agent_world_expect(world, EVENT(FAILED)), not_remembered);
}

TEST(a_vm_ends_that_lacks_a_disk_which_the_coordinator_believes_open)
{
    struct agent_world *world = *state;

    agent_world_start(world);
    agent_world_attach(world, "data")->opening = 0;
    agent_world_tell(world);
    assert_says(agent_world_expect(world, EVENT(FAILED)), not_remembered);
}

/* --- detaching. No guest runs here, so the test writes to the eject register. --- */

static const Tccp__VmReport *expect_closing(struct agent_world *world, Tccp__VmEvent event,
                                            struct second_disk_order *disk, uint64_t grace_ms)
{
    disk->closing_grace_ms = grace_ms;
    agent_world_tell(world);
    assert_is_about(agent_world_expect(world, event), disk);
    assert_int_equal(world->taken->number, disk->closing);
    return world->taken;
}

static void on_executed(void *argument, UNUSED const struct qmp_reply *reply)
{
    *(bool *)argument = true;
}

/* Ejects the first data disk as a guest's ACPI code does. The register has a bit per PCI slot. */
static void device_release(struct agent_world *world)
{
    const struct vm_entry *entry = table_find(&world->vms->table, &world->vm->vm);
    const struct disk_address address = guest_machine_disk_address(&(struct guest_machine){0}, 1);
    bool is_done = false;
    char command[32];

    (void)snprintf(command, sizeof command, "o /w 0xae08 %#x",
                   1U << strtoul(address.text, NULL, 0));
    qmp_execute(vm_qmp(entry->qemu.handle), "human-monitor-command",
                qmp_arguments_of("command-line", command), -1, NODE_PATIENCE_MS, on_executed,
                &is_done);
    loop_wait(&world->loop, &is_done, NODE_PATIENCE_MS);
}

TEST(a_disk_that_the_guest_releases_too_late_is_not_closed_and_comes_back)
{
    struct agent_world *world = *state;
    struct second_disk_order *disk = agent_world_attach(world, "data");

    agent_world_start(world);
    agent_world_settle(world);
    disk->closing = 5;
    assert_says(expect_closing(world, EVENT(DETACH_FAILED), disk, 0), "did not release");
    device_release(world);
    /* QEMU announces the eject some time after it has happened. The agent then repeats its report,
     * and only from then on does its status show that the guest lacks the disk. */
    assert_int_equal(agent_world_expect(world, EVENT(DETACH_FAILED))->number, 5);
    (void)expect_closing(world, EVENT(DETACH_FAILED), disk, 0);
    assert_int_equal(world->status->second_disks[0]->size, 0);
    disk->closing = 0;
    agent_world_settle(world);
    /* This fails only if the guest has the device again. */
    disk->closing = 6;
    (void)expect_closing(world, EVENT(DETACH_FAILED), disk, 0);
}

static void obstacle_await(struct agent_world *world, const struct vm_entry *entry, bool is_wanted)
{
    for (unsigned waited_ms = 0; (disk_set_migration_obstacle(entry->disks) != NULL) != is_wanted;
         waited_ms += 5) {
        assert_true(waited_ms < NODE_PATIENCE_MS);
        loop_run_for(&world->loop, 5);
    }
}

TEST(a_disk_that_is_ejected_unasked_comes_back_without_a_command)
{
    struct agent_world *world = *state;
    const struct vm_entry *entry;

    (void)agent_world_attach(world, "data");
    agent_world_start(world);
    agent_world_settle(world);
    device_release(world);
    entry = table_find(&world->vms->table, &world->vm->vm);
    /* The VM cannot migrate from the eject until the guest has the disk again. */
    obstacle_await(world, entry, true);
    obstacle_await(world, entry, false);
    world->seconds.at[0].closing = 5;
    (void)expect_closing(world, EVENT(DETACH_FAILED), &world->seconds.at[0], 0);
}

TEST(a_migration_that_is_requested_before_a_new_agent_has_resumed_finds_the_disks_ready)
{
    struct agent_world *world = *state;

    (void)agent_world_attach(world, "data");
    agent_world_start(world);
    agent_world_replace_agent(world);
    /* A migration raises the generation, and brings no grant for the source. */
    world->generation++;
    agent_world_tell(world);
    (void)agent_world_expect(world, EVENT(RESUMED));
    obstacle_await(world, table_find(&world->vms->table, &world->vm->vm), false);
}

TEST(a_released_disk_is_reported_closed_and_again_by_a_new_agent)
{
    struct agent_world *world = *state;
    struct second_disk_order *disk = agent_world_attach(world, "data");

    agent_world_start(world);
    agent_world_settle(world);
    disk->closing = 5;
    disk->closing_grace_ms = DETACH_GRACE_MAX_MS;
    agent_world_replace_agent(world);
    (void)agent_world_expect(world, EVENT(RESUMED));
    device_release(world);
    assert_true(agent_world_expect(world, EVENT(DISK_RELEASED))->disk->closed);
    assert_true(disk_state_of_message(world->taken->disk, &disk->order.state));
    agent_world_replace_agent(world);
    assert_null(expect_closing(world, EVENT(DISK_RELEASED), disk, 0)->disk);
    disk->closing = 0;
    disk->opening = 6;
    open_and_commit(world, disk);
    agent_world_settle(world);
}

TEST(q35_takes_disks_at_its_start_and_refuses_one_while_it_runs)
{
    struct agent_world *world = *state;

    agent_world_choose_vm(world, BOARD_Q35_7_2, NULL);
    (void)agent_world_attach(world, "data");
    agent_world_start(world);
    agent_world_settle(world);
    assert_says(expect_opening(world, EVENT(ATTACH_FAILED), agent_world_attach(world, "more")),
                "stop the VM first");
}

/* Each round gives the agent a little longer, before the commit or after it. */
LONG_TEST(a_disk_comes_wherever_an_agent_ends)
{
    struct agent_world *world = *state;

    for (unsigned round = 0; round < 4 * SECOND_DISK_COUNT_MAX; round++) {
        const char name[] = {(char)('a' + round / 2), (char)('0' + round % 2), '\0'};
        struct second_disk_order *disk;

        if (round % SECOND_DISK_COUNT_MAX == 0) {
            if (round > 0) {
                agent_world_stop(world);
            }
            world->seconds.count = 0;
            agent_world_start(world);
        }
        disk = agent_world_attach(world, name);
        if (round % 2 == 1) {
            open_and_commit(world, disk);
        }
        agent_world_tell(world);
        for (unsigned turn = 0; turn < round / 2; turn++) {
            loop_run_for(&world->loop, 1);
        }
        agent_world_replace_agent(world);
        if (disk->opening != 0) {
            open_and_commit(world, disk);
        }
        agent_world_settle(world);
    }
    agent_world_stop(world);
}

/* Its guest writes its name to each disk, and says what it has found there. */
static void assert_guest_finds(struct agent_world *world, const char *words)
{
    OWN(bytes) struct bytes log = {0};

    agent_world_start(world);
    assert_ok(vm_box_open(VIEW_OF_ARRAY(world->vm->key), BOX_LAST_WORDS, &world->vm->vm,
                          protobuf_view(agent_world_ended(world)->last_words), &log));
    if (!memmem(log.data, log.size, words, strlen(words))) {
        fail_msg("it has said: %.*s", (int)log.size, (const char *)log.data);
    }
}

LONG_TEST(a_guest_on_q35_has_seven_disks_by_their_names_and_keeps_what_it_wrote)
{
    struct agent_world *world = *state;

    agent_world_choose_vm(world, BOARD_Q35_7_2,
                          "#!/bin/sh\ncd /dev/disk/by-id; printf found:\n"
                          "for disk in *; do\n"
                          "    printf ' %s=%s' $disk $(head -c 8 $disk | tr -d '\\0')\n"
                          "    printf $disk | dd of=$disk conv=fsync 2>/dev/null\n"
                          "done\necho; poweroff -f\n");
    for (unsigned i = 0; i < SECOND_DISK_COUNT_MAX; i++) {
        (void)agent_world_attach(world, (char[]){(char)('a' + i), '\0'});
    }
    assert_guest_finds(world, "found: virtio-a= virtio-b= virtio-c= virtio-d= virtio-e= virtio-f= "
                              "virtio-g=");
    assert_guest_finds(world, "virtio-f=virtio-f virtio-g=virtio-g");
}

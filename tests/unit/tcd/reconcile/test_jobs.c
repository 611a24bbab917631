/* The leader's storage jobs: their timing, their witnesses and their outcomes. */
#include "tests/support/base/test.h"
#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/vm/guest_fixture.h"

#include "lib/base/message.h"
#include "tcd/core/disk/pool_moves.h"
#include "tcd/reconcile/disk/pool_move_jobs.h"
#include "tcd/reconcile/disk/transfer_jobs.h"
#include "tcd/reconcile/inventory/copy_requests.h"
#include "tcd/reconcile/node_messages.h"
#include "tcd/reconcile/reconciler.h"

#include <stdio.h>
#include <string.h>

enum { VM = 1, OTHER_VM, DATA = 1 };
enum { SOURCE, DESTINATION, STRANGER, NODE_COUNT };

static struct {
    struct fixture core;
    struct leader leader;
    uint64_t now_ms;
    unsigned order_counts[NODE_COUNT]; /* of moves, since the last tick */
    char offered[32];                  /* the address in the last of them */
    unsigned reply_count;
    enum status reply_status;
} world;

static uint64_t clock_now(void)
{
    return world.now_ms;
}

static const struct node *node(unsigned number)
{
    return fixture_node(&world.core, number);
}

static enum status on_send(uint64_t registration, Tccp__NodeMessageKind kind, struct view payload)
{
    OWN(message)
    Tccp__VmCommand *command = kind == TCCP__NODE_MESSAGE_KIND__VM_COMMAND
                                   ? tccp__vm_command__unpack(NULL, payload.size, payload.data)
                                   : NULL;

    if (command && (command->action == TCCP__VM_ACTION__VM_ACTION_TRANSFER ||
                    command->action == TCCP__VM_ACTION__VM_ACTION_COPY_TO_POOL)) {
        for (unsigned i = 0; i < NODE_COUNT; i++) {
            world.order_counts[i] += node(i)->registration.id == registration;
        }
        (void)snprintf(world.offered, sizeof world.offered, "%s",
                       command->transfer ? command->transfer->address : "");
    }
    return STATUS_OK;
}

static struct reconcile_context *context(void)
{
    return world.leader.reconciler->context;
}

static const struct vm *vm(void)
{
    return fixture_vm(&world.core, VM);
}

static const struct disk *data(void)
{
    return fixture_second_disk(&world.core, DATA);
}

static void tick(uint64_t passed_ms)
{
    memset(world.order_counts, 0, sizeof world.order_counts);
    world.now_ms += passed_ms;
    reconciler_tick(world.leader.reconciler, world.now_ms);
}

static void say(unsigned from, Tccp__NodeMessageKind kind, const ProtobufCMessage *message)
{
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(protobuf_pack(message, 1 << 20, &bytes));
    assert_true(
        node_messages_dispatch(world.leader.reconciler, node(from), kind, bytes_view(&bytes)));
}

/* The VM has stopped on SOURCE with a local boot disk and a local data disk. */
static int start(UNUSED void **state)
{
    struct command stopped;

    memset(&world, 0, sizeof world);
    world.now_ms = 1000000;
    fixture_start_guests(&world.core, NODE_COUNT);
    leader_start(&world.leader, &world.core,
                 (struct leader_hooks){.send = on_send, .now_ms = clock_now});
    for (unsigned i = 0; i < NODE_COUNT; i++) {
        fixture_must(&world.core, fixture_storage(&world.core, i, "", 0));
        fixture_upgrade(&world.core, i);
    }
    stopped = fixture_lasting_launch(&world.core, VM, SOURCE);
    (void)fixture_add_to_launch(&stopped, DATA);
    fixture_must(&world.core, stopped);
    fixture_bring_up(&world.core, VM);
    stopped = fixture_vm_command(&world.core, COMMAND_VM_STOPPED, VM);
    stopped.vm.cause = STOP_ENDED;
    stopped.vm.disk = vm()->disk.state;
    stopped.vm.disk.closed = true;
    stopped.vm.seconds = fixture_second_states(vm(), true);
    fixture_must(&world.core, stopped);
    tick(0);
    return 0;
}

static int stop(UNUSED void **state)
{
    leader_stop(&world.leader);
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

TEST(each_kind_repeats_its_order_at_its_own_interval)
{
    static const struct {
        enum job_kind kind;
        uint64_t interval_ms;
    } kinds[] = {{JOB_SNAPSHOT, 1000},  {JOB_COLLECT, 2500},  {JOB_ERASE, 5000}, {JOB_EXPORT, 1000},
                 {JOB_POOL_MOVE, 1000}, {JOB_TRANSFER, 1000}, {JOB_BACKUP, 1000}};

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        struct job *job = job_pursue(context(), data(), kinds[i].kind, (struct job_attempt){0});

        assert_true(job_order_is_due(context(), job, node(SOURCE)));
        tick(kinds[i].interval_ms - 1);
        assert_false(job_order_is_due(context(), job, node(SOURCE)));
        tick(1);
        assert_true(job_order_is_due(context(), job, node(SOURCE)));
        job = job_pursue(context(), data(), kinds[i].kind, (struct job_attempt){.number = 1});
        assert_true(job_order_is_due(context(), job, node(SOURCE)));
    }
}

/* --- moves of detached disks --- */

static void transfer_begin(void)
{
    fixture_must(&world.core,
                 fixture_disk_command(&world.core, COMMAND_DISK_DETACHED, VM, SOURCE, DATA));
    fixture_must(&world.core, fixture_lasting_launch(&world.core, OTHER_VM, DESTINATION));
    fixture_bring_up(&world.core, OTHER_VM);
    fixture_must(&world.core, fixture_disk_command(&world.core, COMMAND_DISK_MOVE_REQUESTED,
                                                   OTHER_VM, DESTINATION, DATA));
    tick(0);
    assert_int_equal(world.order_counts[DESTINATION], 1);
}

struct transfer_news {
    const char *address, *failure;
    bool has_arrived, may_retry, is_stale;
    uint64_t copied_size;
};

static void say_of_transfer(unsigned from, struct transfer_news news)
{
    Tccp__DiskTransfer transfer = TCCP__DISK_TRANSFER__INIT;
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    transfer.address = protobuf_string(news.address ? news.address : "");
    transfer.arrived = news.has_arrived;
    transfer.may_retry = news.may_retry;
    report.vm = protobuf_data(digest_view(&data()->id));
    report.generation = data()->generation - news.is_stale;
    report.detail = protobuf_string(news.failure ? news.failure : "");
    report.copied_size = news.copied_size;
    report.transfer = &transfer;
    say(from, TCCP__NODE_MESSAGE_KIND__VM_REPORT, &report.base);
}

TEST(only_the_destination_of_a_transfer_can_make_the_offer_and_report_the_arrival)
{
    transfer_begin();
    say_of_transfer(SOURCE, (struct transfer_news){.address = "source"});
    say_of_transfer(STRANGER, (struct transfer_news){.address = "stranger"});
    assert_int_equal(world.order_counts[SOURCE], 0);
    say_of_transfer(DESTINATION, (struct transfer_news){.address = "destination"});
    assert_int_equal(world.order_counts[SOURCE], 1);
    assert_string_equal(world.offered, "destination");

    say_of_transfer(SOURCE, (struct transfer_news){.has_arrived = true});
    say_of_transfer(STRANGER, (struct transfer_news){.has_arrived = true});
    say_of_transfer(STRANGER, (struct transfer_news){.failure = "no"});
    say_of_transfer(DESTINATION, (struct transfer_news){.has_arrived = true, .is_stale = true});
    assert_int_equal(data()->destination, node(DESTINATION)->id);

    /* The new leader has not asked anybody yet. */
    reconciler_reset(world.leader.reconciler, world.now_ms);
    say_of_transfer(DESTINATION, (struct transfer_news){.has_arrived = true});
    assert_int_equal(data()->node, node(DESTINATION)->id);
}

TEST(a_transfer_is_given_up_two_minutes_after_the_last_progress_of_its_source)
{
    transfer_begin();
    tick(100000);
    say_of_transfer(SOURCE, (struct transfer_news){.copied_size = 7});
    tick(100000);
    say_of_transfer(SOURCE, (struct transfer_news){.copied_size = 7});
    say_of_transfer(DESTINATION, (struct transfer_news){.copied_size = 8});
    assert_int_equal(transfer_jobs_progress(context(), data()).size, 7);
    tick(20000);
    assert_int_not_equal(data()->destination, 0);
    tick(1);
    assert_true(data()->destination == 0 && data()->node == node(SOURCE)->id);
    assert_non_null(strstr(data()->detail, "stalled"));
}

TEST(a_transfer_fails_at_its_twentieth_interruption)
{
    transfer_begin();
    for (unsigned i = 0; i < 20; i++) {
        assert_int_not_equal(data()->destination, 0);
        say_of_transfer(i % 2, (struct transfer_news){.failure = "cut off", .may_retry = true});
    }
    assert_true(data()->destination == 0 && data()->node == node(SOURCE)->id);
    assert_non_null(strstr(data()->detail, "cut off"));
}

TEST(a_transfer_fails_at_once_if_the_failure_will_not_pass)
{
    transfer_begin();
    say_of_transfer(DESTINATION, (struct transfer_news){.failure = "full", .has_arrived = true});
    assert_true(data()->destination == 0 && data()->node == node(SOURCE)->id);
}

/* --- moves into a pool --- */

static enum job_outcome pool_move_ask(uint64_t passed_ms)
{
    tick(passed_ms);
    return pool_move_jobs_ask(context(), vm()).outcome;
}

static void say_of_pool_move(unsigned from, const struct disk *disk, bool is_in_pool,
                             const char *failure)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    report.vm = protobuf_data(digest_view(&vm()->id));
    report.generation = vm()->generation;
    report.event = TCCP__VM_EVENT__VM_EVENT_POOL_COPY;
    report.number = pool_move_number(world.core.registry, vm());
    if (disk->is_data) {
        report.disk_id = protobuf_data(digest_view(&disk->id));
    }
    report.is_in_pool = is_in_pool;
    report.detail = protobuf_string(failure);
    say(from, TCCP__NODE_MESSAGE_KIND__VM_REPORT, &report.base);
}

TEST(a_move_into_a_pool_is_done_while_the_asked_node_last_said_so_of_every_disk)
{
    say_of_pool_move(SOURCE, data(), true, "");
    assert_int_equal(pool_move_ask(0), JOB_RUNNING);
    assert_int_equal(world.order_counts[SOURCE], 2);
    say_of_pool_move(SOURCE, &vm()->disk, true, "");
    say_of_pool_move(STRANGER, data(), true, "");
    assert_int_equal(pool_move_ask(1000), JOB_RUNNING);
    assert_int_equal(world.order_counts[SOURCE], 1);
    say_of_pool_move(SOURCE, data(), true, "");
    assert_int_equal(pool_move_ask(0), JOB_DONE);
    say_of_pool_move(SOURCE, data(), false, "");
    assert_int_equal(pool_move_ask(0), JOB_RUNNING);
}

TEST(a_move_into_a_pool_starts_over_after_five_seconds_without_a_request)
{
    (void)pool_move_ask(0);
    say_of_pool_move(SOURCE, &vm()->disk, true, "");
    say_of_pool_move(SOURCE, data(), true, "");
    assert_int_equal(pool_move_ask(5000), JOB_DONE);
    assert_int_equal(pool_move_ask(5001), JOB_RUNNING);
    assert_int_equal(world.order_counts[SOURCE], 2);
}

TEST(the_failure_of_a_move_into_a_pool_is_kept_until_it_was_returned_once)
{
    (void)pool_move_ask(0);
    say_of_pool_move(SOURCE, data(), true, "full\033");
    say_of_pool_move(SOURCE, data(), false, "");
    assert_string_equal(pool_move_jobs_ask(context(), vm()).detail, "full ");
    assert_int_equal(pool_move_ask(0), JOB_RUNNING);
}

/* --- backups and requests --- */

static const struct job *upload_begin(uint64_t time_s)
{
    return job_pursue(context(), &vm()->disk, JOB_BACKUP,
                      (struct job_attempt){.number = time_s,
                                           .step = TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_UPLOAD,
                                           .node = node(SOURCE)->id,
                                           .registration = node(SOURCE)->registration.id});
}

/* Returns whether the report counts. */
static bool outage_receive(unsigned from, uint64_t time_s, Tccp__VmBackupStep step, uint64_t size)
{
    Tccp__VmBackupReport message = TCCP__VM_BACKUP_REPORT__INIT;
    struct storage_report report;

    message.time_s = time_s;
    message.step = step;
    message.uploaded_size = size;
    message.has_failed = message.is_outage = true;
    report = disk_commands_read_backup_report(&message);
    return job_receive(context(), &vm()->disk, node(from), &report.job) != NULL;
}

TEST(a_backup_survives_an_outage_for_an_hour_but_only_if_its_upload_has_begun)
{
    const Tccp__VmBackupStep upload = TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_UPLOAD;
    const struct job *job = upload_begin(1);

    assert_true(outage_receive(SOURCE, 1, upload, 0));
    assert_int_equal(job->outcome, JOB_FAILED);
    assert_false(outage_receive(SOURCE, 1, upload, 5));

    job = upload_begin(2);
    assert_true(outage_receive(SOURCE, 2, upload, 5));
    context()->now_ms += UINT64_C(3600) * 1000;
    assert_true(outage_receive(SOURCE, 2, upload, 4));
    assert_true(job->outcome == JOB_INTERRUPTED && job->copy.progress.copied_size == 5);
    context()->now_ms++;
    assert_true(outage_receive(SOURCE, 2, upload, 5));
    assert_int_equal(job->outcome, JOB_FAILED);
}

TEST(a_backup_believes_only_the_registration_that_was_asked_about_that_step)
{
    const Tccp__VmBackupStep upload = TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_UPLOAD;

    (void)upload_begin(1);
    assert_false(outage_receive(STRANGER, 1, upload, 5));
    assert_false(outage_receive(SOURCE, 2, upload, 5));
    assert_false(outage_receive(SOURCE, 1, TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_FINISH, 5));
    assert_true(outage_receive(SOURCE, 1, upload, 5));
    fixture_register(&world.core, SOURCE);
    assert_false(outage_receive(SOURCE, 1, upload, 5));
}

static void on_reply(UNUSED void *argument, enum status status, UNUSED const Tccp__CopyReply *reply)
{
    world.reply_count++;
    world.reply_status = status;
}

TEST(a_request_ends_once_with_the_reply_of_its_node_or_after_fifteen_seconds)
{
    struct copy_requests *requests = world.leader.reconciler->copy_requests;
    Tccp__CopyRequest request = TCCP__COPY_REQUEST__INIT;
    Tccp__CopyReply reply = TCCP__COPY_REPLY__INIT;

    assert_true(copy_requests_send(requests, node(SOURCE), &request, on_reply, NULL));
    reply.number = request.number;
    say(STRANGER, TCCP__NODE_MESSAGE_KIND__COPY_REPLY, &reply.base);
    assert_int_equal(world.reply_count, 0);
    say(SOURCE, TCCP__NODE_MESSAGE_KIND__COPY_REPLY, &reply.base);
    assert_true(world.reply_count == 1 && world.reply_status == STATUS_OK);

    assert_true(copy_requests_send(requests, node(SOURCE), &request, on_reply, NULL));
    say(SOURCE, TCCP__NODE_MESSAGE_KIND__COPY_REPLY, &reply.base);
    tick(15000);
    assert_int_equal(world.reply_count, 1);
    tick(1);
    assert_true(world.reply_count == 2 && world.reply_status == STATUS_BUSY);
}

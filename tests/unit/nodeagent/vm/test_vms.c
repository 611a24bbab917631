/* The VMs of a node, with this test as their launcher and their coordinator. */
#include "nodeagent/vm/vms.h"

#include "lib/base/protobuf.h"
#include "nodeagent/host/resources.h"
#include "nodeagent/launcher/agent_config.h"
#include "nodeagent/launcher/channel.h"
#include "nodeagent/launcher/message.h"
#include "nodeagent/vm/vms_internal.h"
#include "tests/support/base/test.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

struct world {
    uv_loop_t loop;
    char folder[32];
    int launcher;
    struct vms *vms;
    unsigned reports;
    struct digest first_reported;
    Tccp__VmEvent last_event;
    uint64_t last_generation;
};

static enum status identity(void *argument, struct registrant_identity *ret_identity)
{
    (void)argument;
    *ret_identity = (struct registrant_identity){.registration_id = 1};
    return STATUS_OK;
}

static enum status take(void *argument, Tccp__NodeMessageKind kind, struct view payload)
{
    struct world *world = argument;
    Tccp__VmReport *report;

    if (kind == TCCP__NODE_MESSAGE_KIND__VM_REPORT) {
        report = tccp__vm_report__unpack(NULL, payload.size, payload.data);
        assert_non_null(report);
        if (world->reports++ == 0) {
            assert_ok(digest_of_view(protobuf_view(report->vm), &world->first_reported));
        }
        world->last_event = report->event;
        world->last_generation = report->generation;
        tccp__vm_report__free_unpacked(report, NULL);
    }
    return STATUS_OK;
}

static void launcher_says(struct world *world, const struct launcher_notice *notice)
{
    const int null = open("/dev/null", O_RDWR | O_CLOEXEC), fds[VM_FD_COUNT] = {null, null, null};
    OWN(bytes) struct bytes message = {0};

    assert_ok(launcher_notice_encode(notice, &message));
    assert_ok(channel_send(world->launcher, bytes_view(&message), fds,
                           notice->kind == LAUNCHER_INVENTORY ? VM_FD_COUNT_FIRST : 0));
    (void)close(null);
    (void)uv_run(&world->loop, UV_RUN_NOWAIT);
}

static struct digest vm_id(unsigned number)
{
    return (struct digest){{(uint8_t)(number >> 8), (uint8_t)number, 1}};
}

static void world_open(struct world *world)
{
    char error[256];
    int ends[2];

    *world = (struct world){.folder = "/tmp/tccp-vms-XXXXXX"};
    assert_non_null(mkdtemp(world->folder));
    assert_int_equal(uv_loop_init(&world->loop), 0);
    assert_ok(channel_pair(ends));
    world->launcher = ends[0];
    assert_ok(
        vms_open(&(struct vms_config){.loop = &world->loop,
                                      .port_fd = -1,
                                      .launcher_fd = ends[1],
                                      .folder = world->folder,
                                      .images = {.folder = world->folder, .download.networks = ""},
                                      .callbacks = {identity, take, NULL},
                                      .argument = world},
                 &world->vms, error));
}

static void world_close(struct world *world)
{
    vms_close(world->vms);
    (void)uv_run(&world->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&world->loop), 0);
    (void)close(world->launcher);
    assert_int_equal(rmdir(world->folder), 0);
}

TEST(the_last_ends_are_told_on_every_connection_and_older_ones_once)
{
    const unsigned count = VMS_ENDED_MAX + 3;
    const struct digest first = vm_id(0), fourth = vm_id(3);
    struct world world;

    world_open(&world);
    for (unsigned i = 0; i < count; i++) {
        struct launcher_notice notice = {.kind = LAUNCHER_INVENTORY,
                                         .vm = vm_id(i),
                                         .generation = 1,
                                         .state = GUEST_STOPPED,
                                         .memory_mib = 64,
                                         .has_run = true};

        launcher_says(&world, &notice);
        notice.kind = LAUNCHER_GONE;
        launcher_says(&world, &notice);
    }
    assert_int_equal(world.reports, count);
    /* What was said so far may have been lost. */
    world.reports = 0;
    vms_renewed(world.vms, 1, true);
    assert_int_equal(world.reports, count);
    assert_true(digest_equal(&world.first_reported, &first));
    world.reports = 0;
    vms_renewed(world.vms, 2, true);
    assert_int_equal(world.reports, VMS_ENDED_MAX);
    assert_true(digest_equal(&world.first_reported, &fourth));
    world_close(&world);
}

/* The VM has left this node, and a migration that was to bring it back has been called off or has
 * failed. A rollback may have forgotten both migrations. */
TEST(a_copy_that_never_ran_is_reported_as_gone_on_a_new_connection)
{
    static const enum record_outcome outcomes[] = {RECORD_NO_OUTCOME, RECORD_NOT_MOVED};
    const struct digest id = vm_id(0);

    for (size_t i = 0; i < ARRAY_SIZE(outcomes); i++) {
        const struct vm_record record = record_new(&id, 7, 1);
        struct world world;

        world_open(&world);
        entry_end(entry_new(world.vms, &record), outcomes[i], "the migration is over");
        vms_renewed(world.vms, 1, true);
        assert_int_equal(world.last_event, TCCP__VM_EVENT__VM_EVENT_DESTROYED);
        assert_int_equal(world.last_generation, record.generation);
        world_close(&world);
    }
}

TEST(vms_get_what_the_host_can_spare)
{
    const uint64_t gib = 1 << 30, mib = 1 << 20;
    struct resources resources;

    assert_int_equal(resources_memory(512 * mib, 0), 384 * mib);
    assert_int_equal(resources_memory(4 * gib, 0), 3584 * mib);
    assert_int_equal(resources_memory(64 * gib, 0), 60 * gib);
    /* The launcher says less, or more than there is. */
    assert_int_equal(resources_memory(64 * gib, 1024), gib);
    assert_int_equal(resources_memory(4 * gib, 65536), 3584 * mib);
    assert_int_equal(resources_memory(4 * gib, UINT64_MAX), 3584 * mib);
    assert_int_equal(setenv(AGENT_ACCELERATOR_ENVIRONMENT, "kvm", 1), 0);
    assert_int_equal(setenv(AGENT_MEMORY_ENVIRONMENT, "1", 1), 0);
    resources_read(&resources);
    assert_int_equal(resources.memory_size, mib);
    assert_in_range(resources.cpu_count, 1, 100000);
    assert_string_equal(resources.accelerator, "kvm");
    assert_int_not_equal(resources.cpu_model[0], '\0');
}

TEST(what_is_not_about_vms_is_left_to_the_registrant)
{
    assert_true(vms_message(NULL, TCCP__NODE_MESSAGE_KIND__RUN_GRANT, (struct view){0}));
    assert_false(vms_message(NULL, TCCP__NODE_MESSAGE_KIND__VM_REPORT, (struct view){0}));
    assert_false(vms_message(NULL, TCCP__NODE_MESSAGE_KIND__RENEW_ACCEPTED, (struct view){0}));
}

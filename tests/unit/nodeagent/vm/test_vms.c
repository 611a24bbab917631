/* The VMs of a node, with this test as their launcher and their coordinator. */
#include "nodeagent/vm/vms.h"

#include "lib/base/protobuf.h"
#include "nodeagent/host/resources.h"
#include "nodeagent/launcher/agent_config.h"
#include "nodeagent/launcher/channel.h"
#include "nodeagent/launcher/message.h"
#include "tests/support/base/test.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

struct world {
    uv_loop_t loop;
    int launcher;
    struct vms *vms;
    unsigned reports;
    struct digest first_reported;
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

TEST(the_last_ends_are_told_on_every_connection_and_older_ones_once)
{
    char folder[] = "/tmp/tccp-vms-XXXXXX", error[256];
    const unsigned count = VMS_ENDED_MAX + 3;
    const struct digest first = vm_id(0), fourth = vm_id(3);
    struct world world = {0};
    int ends[2];

    assert_non_null(mkdtemp(folder));
    assert_int_equal(uv_loop_init(&world.loop), 0);
    assert_ok(channel_pair(ends));
    world.launcher = ends[0];
    assert_ok(vms_open(&(struct vms_config){.loop = &world.loop,
                                            .port_fd = -1,
                                            .launcher_fd = ends[1],
                                            .folder = folder,
                                            .images = {.folder = folder, .download.networks = ""},
                                            .callbacks = {identity, take, NULL},
                                            .argument = &world},
                       &world.vms, error));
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

    vms_close(world.vms);
    (void)uv_run(&world.loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&world.loop), 0);
    (void)close(world.launcher);
    assert_int_equal(rmdir(folder), 0);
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

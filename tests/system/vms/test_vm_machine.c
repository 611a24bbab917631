/* The machine of guest version 2 on a real launcher and real QEMU: cards, boot data, console. The
 * test has a network namespace of its own. */
#include "tests/support/vm/node_guest.h"

#include "nodeagent/launcher/agent_config.h"

#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

static int group_open(void **state)
{
    /* The guest may have to be fetched first. */
    (void)world_group_open(state);
    return unshare(CLONE_NEWNET);
}

TESTS_HAVE(.before_all = group_open, .after_all = world_group_close, .before_each = world_open,
           .after_each = world_close, .needs_root = true);

static const struct guest_card cards[] = {
    {.mac = {2, 0, 0, 0, 0, 1}, .ip4 = {.own = {{IP4_SIZE, {10, 9, 0, 10}}, 24}}},
    {.mac = {2, 0, 1, 0, 0, 2},
     .ip4 = {.own = {{IP4_SIZE, {10, 9, 1, 10}}, 24}, .gateway = {IP4_SIZE, {10, 9, 1, 1}}},
     .ip6 = {.own = {{IP6_SIZE, {0xfd, 9, [15] = 10}}, 64}},
     .mtu = 1400},
};

/* name NULL: of no interface. */
static int tun_open(const char *name, short kind)
{
    struct ifreq request = {.ifr_flags = (short)(kind | IFF_NO_PI | IFF_VNET_HDR)};
    int fd = open("/dev/net/tun", O_RDWR | O_CLOEXEC | O_NONBLOCK);

    assert_true(fd >= 0);
    if (name) {
        (void)snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
        assert_int_equal(ioctl(fd, TUNSETIFF, &request), 0);
    }
    return fd;
}

TEST(a_card_that_is_no_tap_is_refused)
{
    struct world *world = *state;
    const int others[] = {open("/dev/null", O_RDWR | O_CLOEXEC), tun_open(NULL, 0),
                          tun_open("tun0", IFF_TUN), memfd_create("card", MFD_CLOEXEC)};

    for (unsigned i = 0; i < ARRAY_SIZE(others); i++) {
        const struct guest_plan plan = {.cards = cards, .taps = &others[i], .card_count = 1};
        int fds[LAUNCHER_FDS_MAX], volume;
        struct launcher_request request = node_guest_request(&world->files, &plan, fds, &volume);

        assert_refused(node_request(&world->node, &request, fds), world->node.refusal,
                       REFUSAL_MALFORMED);
        assert_string_equal(world->node.refusal.detail, "NIC 0 must be a tap");
        (void)close(volume);
        (void)close(others[i]);
    }
}

TEST(boot_data_that_can_still_change_is_refused)
{
    struct world *world = *state;
    int fds[LAUNCHER_FDS_MAX], volume;
    struct launcher_request request =
        node_guest_request(&world->files, &(struct guest_plan){0}, fds, &volume);

    fds[2] = memfd_create("volume", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    assert_refused(node_request(&world->node, &request, fds), world->node.refusal,
                   REFUSAL_MALFORMED);
    (void)close(fds[2]);
    (void)close(volume);
}

TEST(a_guest_of_the_first_version_has_neither_console_nor_notes)
{
    struct world *world = *state;

    world_start(world, 1);
    assert_true(world->vm.fds[VM_FD_CONSOLE] < 0 && world->vm.fds[VM_FD_NOTES] < 0);
    world_replace_agent(world);
    assert_true(world->vm.fds[VM_FD_CONSOLE] < 0 && world->vm.fds[VM_FD_NOTES] < 0);
}

/* It would take more descriptors for a broken launcher, and end: and with it, in time, all VMs. */
TEST(an_older_agent_is_given_no_descriptor_that_it_does_not_know)
{
    struct world *world = *state;

    world_run_guest(world, &(struct guest_plan){0});
    assert_int_equal(unsetenv(AGENT_VERSION_ENVIRONMENT), 0);
    world_replace_agent(world);
    assert_true(world->vm.fds[VM_FD_CONSOLE] < 0 && world->vm.fds[VM_FD_NOTES] < 0);
    assert_ok(node_ask(&world->node, LAUNCHER_DESTROY, &world->vm_id));
}

TEST(the_next_agent_finds_the_notes_whose_size_nobody_changes)
{
    struct world *world = *state;
    struct node_vm *vm = &world->vm;
    struct stat about;
    char note[5] = "";

    world_run_guest(world, &(struct guest_plan){0});
    assert_int_equal(fstat(vm->fds[VM_FD_NOTES], &about), 0);
    assert_int_equal(about.st_size, VM_NOTES_SIZE);
    assert_int_equal(ftruncate(vm->fds[VM_FD_NOTES], VM_NOTES_SIZE - 1), -1);
    assert_int_equal(ftruncate(vm->fds[VM_FD_NOTES], VM_NOTES_SIZE + 1), -1);
    assert_int_equal(pwrite(vm->fds[VM_FD_NOTES], "note", 4, VM_NOTES_SIZE - 4), 4);
    world_replace_agent(world);
    assert_int_equal(pread(vm->fds[VM_FD_NOTES], note, 4, VM_NOTES_SIZE - 4), 4);
    assert_string_equal(note, "note");
    assert_ok(node_ask(&world->node, LAUNCHER_DESTROY, &world->vm_id));
}

LONG_TEST(a_guest_says_20_kib_that_no_agent_reads_and_nothing_is_lost)
{
    const struct guest_plan plan = {.user_data = "#!/bin/sh\n# tccp.quiet\nseq 4500\npoweroff -f"};
    struct world *world = *state;

    world_run_guest(world, &plan);
    world_replace_agent(world);
    loop_wait(&world->loop, &world->vm.closed, GUEST_PATIENCE_MS);
    (void)node_guest_expect(&world->vm, "guest: ready");
    (void)node_guest_expect(&world->vm, "\n3700\r\n");
}

TEST(a_guest_has_its_cards_and_boot_data_and_its_taps_end_with_it)
{
    const int taps[] = {tun_open("tap0", IFF_TAP), tun_open("tap1", IFF_TAP)};
    const struct guest_plan plan = {.cards = cards, .taps = taps, .card_count = 2};
    struct world *world = *state;
    struct node_vm *vm = &world->vm;

    assert_int_equal(system("ip address add 10.9.0.1/24 dev tap0 && ip link set tap0 up && "
                            "ip address add fd09::1/64 dev tap1 nodad && ip link set tap1 up"),
                     0);
    world_run_guest(world, &plan);
    (void)close(taps[0]);
    (void)close(taps[1]);
    (void)node_guest_expect(vm, "guest# ");
    assert_int_equal(system("for host in 10.9.0.10 '[fd09::a]'; do curl -gsS --noproxy '*' -m 60 "
                            "--retry 5 --retry-all-errors \"http://$host/\" | "
                            "grep -q '^Hello from web, ' || exit; done"),
                     0);
    node_guest_type(vm, "echo $(cat /sys/class/net/eth?/mtu /sys/block/vd?/ro) $(ip route)");
    (void)node_guest_expect(vm, "1500 1400 0 1 default via 10.9.1.1 dev eth1");
    assert_ok(node_ask(&world->node, LAUNCHER_DESTROY, &world->vm_id));
    node_expect_gone(&world->node);
    assert_int_equal(system("! ip link show | grep -q tap"), 0);
}

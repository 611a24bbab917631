/* tccp-port and its client: what they make, refuse, mend and remove, and who dies when. */
#include "nodeagent/helpers/port/wiring.h"
#include "nodeagent/launcher/channel.h"

#include "tests/support/net/port_frames.h"

#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

TESTS_HAVE(.before_each = port_world_open, .after_each = port_world_close, .needs_root = true);

#define HOST(...) PORT_RUN(world, world->home, __VA_ARGS__)
#define HOST_WAIT(...) PORT_WAIT(world, port_world_try(world, world->home, __VA_ARGS__))
#define NOTHING_IS_LEFT "[ -z \"$(nft list tables; ip -o link | grep ': t[gr]')\" ]"

static const struct frame_shape honest = {FROM_GUEST, .protocol = 6, .body = TCP_SYN("0050")};
static const struct frame_shape forged = {FROM_GUEST, .from = "10.9.0.11", .protocol = 6,
                                          .body = TCP_SYN("0050")};
static const struct frame_shape to_ssh = {TO_GUEST, .protocol = 6, .body = TCP_SYN("0016")};
static const struct frame_shape to_web = {TO_GUEST, .protocol = 6, .body = TCP_SYN("0050")};

/* Of a VM that allows tcp/22. */
static void assert_works(const struct test_vm *vm, int wire)
{
    PORT_WAIT(vm->node->world, frame_passes(vm, wire, &honest));
    PORT_WAIT(vm->node->world, frame_passes(vm, wire, &to_ssh));
    assert_false(frame_passes(vm, wire, &forged));
    assert_false(frame_passes(vm, wire, &to_web));
}

static void assert_is_refused(struct test_node *node, struct guest_card card, const char *why)
{
    struct test_vm *vm = test_vm_add(node, test_card(20));

    vm->cards[vm->card_count++] = card;
    test_vm_ask(vm, "none", 0, false);
    PORT_WAIT(node->world, vm->is_answered);
    assert_int_equal(vm->refusal.code, REFUSAL_CARD);
    assert_string_equal(vm->refusal.detail, why);
    assert_false(vm->has_status);
}

/* Without turning the loop, so that the client does not read it. */
static void wait_for_datagram(int end)
{
    assert_int_equal(poll(&(struct pollfd){end, POLLIN, 0}, 1, PORT_WORLD_PATIENCE_MS), 1);
}

/* Once it has answered, nothing else is on its way. */
static struct test_node *node_ready(struct port_world *world)
{
    (void)test_vm_make(&world->nodes[0], test_card(99), "none");
    return &world->nodes[0];
}

static pid_t responder_of(const struct test_node *node)
{
    char command[64], line[32] = "";
    FILE *children;

    (void)snprintf(command, sizeof command, "pgrep -P %d", node->port);
    children = popen(command, "r");
    assert_non_null(fgets(line, sizeof line, children));
    assert_int_equal(pclose(children), 0);
    return (pid_t)strtol(line, NULL, 10);
}

TEST(a_card_without_a_fit_bridge_is_refused_and_leaves_nothing)
{
    struct port_world *world = *state;
    struct guest_card card = test_card(10);

    strcpy(card.network, "other");
    assert_is_refused(world->nodes, card,
                      "the NIC on network other is not connected: this node does not have the "
                      "network");
    strcpy(card.network, "dmz");
    HOST("ip link add br1 up type veth");
    assert_is_refused(world->nodes, card,
                      "the NIC on network dmz is not connected: the network's bridge is missing on "
                      "this node");
    HOST("ip link del br1; ip link add br1 mtu 1450 type bridge");
    assert_is_refused(world->nodes, card,
                      "the NIC on network dmz is not connected: the network's bridge is down on "
                      "this node");
    HOST("ip link set br1 up");
    assert_is_refused(world->nodes, card,
                      "the NIC on network dmz has a larger MTU than the network's bridge on this "
                      "node");
    HOST_WAIT(NOTHING_IS_LEFT);
}

TEST(a_vm_gets_a_tap_on_each_bridge_and_all_goes_with_the_taps)
{
    struct port_world *world = *state;
    struct test_vm *vm = test_vm_add(world->nodes, test_card(10));

    HOST("ip link add br1 up type bridge");
    vm->cards[vm->card_count++] = test_card(11);
    strcpy(vm->cards[1].network, "dmz");
    vm->cards[1].rate = CARD_RATE_MIN;
    test_vm_ask(vm, "tcp/22", 7, false);
    test_vm_wait_for_taps(vm);
    assert_int_equal(vm->status.allow_number, 7);
    for (unsigned i = 0; i < 2; i++) {
        struct ifreq tap = {0};

        assert_int_equal(ioctl(vm->taps[i], TUNGETIFF, &tap), 0);
        assert_true(tap.ifr_flags & IFF_VNET_HDR);
        HOST("ip link show %s | grep -q ',UP.* master br%u '", tap.ifr_name, i);
    }
    HOST("[ -z \"$(ip -o address | grep ': t[gr]')\" ]");
    test_vm_end(vm);
    HOST_WAIT(NOTHING_IS_LEFT);
    HOST_WAIT("[ $(wc -l </proc/net/packet) = 1 ]");
}

TEST(a_tap_leaves_mac_and_mtu_of_its_bridge_alone)
{
    struct port_world *world = *state;
    struct ifreq before = {.ifr_name = "br0"}, after = before;
    const int fd = port_world_socket(world, world->home, AF_INET, SOCK_DGRAM);
    struct test_vm *vm;

    assert_int_equal(ioctl(fd, SIOCGIFHWADDR, &before), 0);
    vm = test_vm_make(world->nodes, test_card(10), "none");
    assert_int_equal(ioctl(fd, SIOCGIFHWADDR, &after), 0);
    assert_memory_equal(&before, &after, sizeof before);
    test_vm_end(vm);

    HOST("ip link del br0; ip link add br0 up type bridge; "
         "ip link add up0 address fe:ff:ff:ff:ff:f0 mtu 9000 master br0 type veth");
    (void)test_vm_make(world->nodes, test_card(10), "none");
    HOST("ip -o link show br0 | grep -q 'mtu 9000 .* fe:ff:ff:ff:ff:f0 '");
}

TEST(a_vm_starts_anew_while_its_last_tap_is_still_open)
{
    struct port_world *world = *state;
    const int wire = frames_wire(world);
    struct test_vm *last = test_vm_make(world->nodes, test_card(10), "all"), *next;
    const struct frame_shape answer = {TO_GUEST, .protocol = 17, .body = UDP("007b", "9c41")};

    assert_true(frame_passes(
        last, wire,
        &(struct frame_shape){FROM_GUEST, .protocol = 17, .body = UDP("9c41", "007b")}));
    next = test_vm_make(world->nodes, test_card(10), "tcp/22");
    assert_false(frame_send(last, wire, &honest));
    test_vm_end(last);
    assert_works(next, wire);
    assert_false(frame_passes(next, wire, &answer));
    test_vm_end(next);
    assert_works(test_vm_make(world->nodes, test_card(10), "tcp/22"), wire);
}

TEST(two_nodes_share_a_bridge_and_a_mac)
{
    struct port_world *world = *state;
    const int wire = frames_wire(world);
    struct test_vm *source = test_vm_make(world->nodes, test_card(10), "tcp/22");
    struct test_vm *destination =
        test_vm_make(test_node_add(world, world->home), test_card(10), "tcp/22");

    assert_works(source, wire);
    test_vm_end(source);
    HOST_WAIT("[ $(nft list tables | wc -l) = 2 ]");
    assert_works(destination, wire);
}

TEST(what_a_killed_launcher_left_is_removed_by_the_next_and_nothing_else)
{
    struct port_world *world = *state;
    struct guest_card card = test_card(10);
    struct test_vm *vm;

    card.rate = CARD_RATE_MIN;
    vm = test_vm_make(world->nodes, card, "none");
    (void)test_node_end_port(world->nodes, SIGKILL);
    test_vm_end(vm);
    HOST("nft add table netdev tccp_tgother; ip link add trunk type ifb");
    assert_false(port_world_try(world, world->home, "[ $(nft list tables | wc -l) = 1 ]"));
    (void)test_node_add(world, world->home);
    HOST_WAIT("[ $(nft list tables | wc -l) = 1 ] && [ $(ip -o link | grep -c ': tr') = 1 ]");
    HOST("nft delete table netdev tccp_tgother; ip link del trunk");
}

TEST(it_tidies_up_when_it_is_told_to_end)
{
    struct port_world *world = *state;
    struct test_vm *vm = test_vm_make(world->nodes, test_card(10), "none");

    test_node_freeze_port(world->nodes);
    test_vm_end(vm);
    assert_int_equal(kill(world->nodes->port, SIGTERM), 0);
    assert_int_equal(test_node_end_port(world->nodes, SIGCONT), 0);
    HOST(NOTHING_IS_LEFT);
}

TEST(after_a_flush_nothing_passes_until_the_filter_is_back)
{
    struct port_world *world = *state;
    const int wire = frames_wire(world);
    struct test_vm *vm = test_vm_make(world->nodes, test_card(10), "tcp/22");

    test_node_freeze_port(world->nodes);
    HOST("nft flush ruleset");
    assert_false(frame_passes(vm, wire, &forged));
    assert_false(frame_passes(vm, wire, &to_web));
    assert_int_equal(kill(world->nodes->port, SIGCONT), 0);
    assert_works(vm, wire);

    HOST("nft insert rule netdev %s to_ip4 accept", test_vm_name(vm, CARD_FILTER).text);
    PORT_WAIT(world, !frame_passes(vm, wire, &to_web));
    assert_works(vm, wire);
}

/* That is the state of a filter while the kernel commits the transaction that creates it. */
TEST(a_filter_whose_policy_is_not_set_yet_passes_no_more)
{
    struct port_world *world = *state;
    const int wire = frames_wire(world);
    struct test_vm *vm = test_vm_make(world->nodes, test_card(10), "tcp/22");

    test_node_freeze_port(world->nodes);
    HOST("for chain in from_guest to_guest; do "
         "nft chain netdev %s $chain '{ policy accept; }' || exit; done",
         test_vm_name(vm, CARD_FILTER).text);
    assert_works(vm, wire);
    assert_int_equal(kill(world->nodes->port, SIGCONT), 0);
}

TEST(more_vms_than_one_transaction_takes_get_their_filters_back)
{
    struct port_world *world = *state;

    _Static_assert(WIRINGS_AT_ONCE < sizeof world->vms / sizeof *world->vms, "room for the VMs");
    for (unsigned i = 0; i <= WIRINGS_AT_ONCE; i++) {
        test_vm_ask(test_vm_add(world->nodes, test_card((uint8_t)(10 + i))), "none", 0, false);
    }
    test_vm_wait_for_taps(&world->vms[WIRINGS_AT_ONCE]);
    HOST("nft flush ruleset");
    HOST_WAIT("[ $(nft list tables | wc -l) = %u ]", 2 * world->vm_count);
}

TEST(the_host_sees_no_mark_on_a_guests_frames)
{
    struct port_world *world = *state;
    const int wire = frames_wire(world);

    HOST("nft 'table netdev marks { chain look { type filter hook egress device wire priority 0; "
         "meta mark != 0 drop; }; }'");
    assert_works(test_vm_make(world->nodes, test_card(10), "tcp/22"), wire);
}

TEST(a_tap_that_lost_filter_and_guard_is_off_until_the_agent_speaks)
{
    struct port_world *world = *state;
    const int wire = frames_wire(world);
    struct test_vm *vm = test_vm_make(world->nodes, test_card(10), "tcp/22");

    (void)test_node_end_port(world->nodes, SIGKILL);
    test_node_replace_agent(world->nodes);
    HOST("nft flush ruleset");
    test_node_start_port(world->nodes);
    PORT_WAIT(world, !frame_send(vm, wire, &forged));
    test_vm_ask(vm, "tcp/22", 3, true);
    test_vm_wait_for_allow(vm, 3);
    assert_works(vm, wire);
}

TEST(a_tap_whose_filter_cannot_be_loaded_is_off_and_reported_and_holds_up_no_other)
{
    struct port_world *world = *state;
    const int wire = frames_wire(world);
    struct test_vm *vm = test_vm_make(world->nodes, test_card(10), "tcp/22");
    const struct card_name table = test_vm_name(vm, CARD_FILTER);
    const struct test_vm *other = test_vm_make(world->nodes, test_card(11), "none");

    HOST("nft 'flush ruleset; table netdev %s { set peers4 { type mark; }; }'", table.text);
    HOST_WAIT("nft list tables | grep -q %s", test_vm_name(other, CARD_FILTER).text);
    PORT_WAIT(world, strstr(vm->status.problem, "its filter cannot be loaded"));
    assert_false(frame_send(vm, wire, &honest));
    HOST("nft delete table netdev %s", table.text);
    test_vm_wait_for_allow(vm, 0);
    assert_works(vm, wire);
}

TEST(a_tap_returns_to_its_bridge_also_to_a_new_one)
{
    struct port_world *world = *state;
    const int wire = frames_wire(world);
    struct test_vm *vm = test_vm_make(world->nodes, test_card(10), "tcp/22");

    HOST("ip link set %s nomaster down", test_vm_name(vm, CARD_TAP).text);
    assert_works(vm, wire);
    HOST("ip link del br0");
    PORT_WAIT(world, strstr(vm->status.problem, "bridge is missing"));
    assert_false(frame_send(vm, wire, &honest));
    HOST("ip link add br0 up type bridge; ip link set wire master br0");
    test_vm_wait_for_allow(vm, 0);
    assert_works(vm, wire);
}

TEST(a_rate_that_somebody_removes_is_set_again)
{
    struct port_world *world = *state;
    const int wire = frames_wire(world);
    struct guest_card card = test_card(10);
    struct test_vm *vm;

    card.rate = 50000000;
    vm = test_vm_make(world->nodes, card, "tcp/22");
    HOST("tc qdisc del dev %s root", test_vm_name(vm, CARD_TAP).text);
    HOST_WAIT("[ $(tc qdisc | grep -c 'tbf .* rate 50Mbit') = 2 ]");
    HOST("ip link del %s", test_vm_name(vm, CARD_IFB).text);
    HOST_WAIT("[ $(tc qdisc | grep -c 'tbf .* rate 50Mbit') = 2 ]");
    assert_works(vm, wire);
}

TEST(a_tap_that_somebody_deletes_is_reported)
{
    struct port_world *world = *state;
    struct test_vm *vm = test_vm_make(world->nodes, test_card(10), "none");

    HOST("ip link del %s", test_vm_name(vm, CARD_TAP).text);
    PORT_WAIT(world, strstr(vm->status.problem, "is gone"));
}

TEST(a_card_works_without_tccp_port_and_its_successor_takes_over)
{
    struct port_world *world = *state;
    const int wire = frames_wire(world);
    struct test_vm *vm = test_vm_make(world->nodes, test_card(10), "tcp/22");

    (void)test_node_end_port(world->nodes, SIGKILL);
    assert_works(vm, wire);
    test_vm_allow(vm, "tcp/80", 2);
    test_vm_allow(vm, "all", 1);
    test_node_start_port(world->nodes);
    test_vm_wait_for_allow(vm, 2);
    PORT_WAIT(world, frame_passes(vm, wire, &to_web));
    assert_false(frame_passes(vm, wire, &to_ssh));
}

TEST(a_firewall_that_changes_before_the_taps_come_is_not_lost)
{
    struct port_world *world = *state;
    const int wire = frames_wire(world);
    struct test_vm *vm = test_vm_add(node_ready(world), test_card(10));

    test_vm_ask(vm, "all", 0, false);
    test_vm_allow(vm, "tcp/22", 1);
    test_vm_wait_for_allow(vm, 1);
    assert_works(vm, wire);
}

/* The steps are its calls that send: to the kernel, to the responder and to the agent. */
static bool port_dies_at_step(struct test_node *node, struct test_vm *vm, unsigned step)
{
    const pid_t port = node->port;
    struct __ptrace_syscall_info call;
    int status;

    assert_int_equal(ptrace(PTRACE_SEIZE, port, 0, PTRACE_O_TRACESYSGOOD), 0);
    assert_int_equal(ptrace(PTRACE_INTERRUPT, port, 0, 0), 0);
    test_vm_ask(vm, "tcp/22", 0, false);
    while (waitpid(port, &status, 0) == port && WIFSTOPPED(status)) {
        const bool is_answered = poll(&(struct pollfd){node->agent_end, POLLIN, 0}, 1, 0) == 1;

        assert_true(ptrace(PTRACE_GET_SYSCALL_INFO, port, sizeof call, &call) > 0);
        if (is_answered ||
            (call.op == PTRACE_SYSCALL_INFO_ENTRY &&
             (call.entry.nr == SYS_sendto || call.entry.nr == SYS_sendmsg) && step-- == 0)) {
            (void)test_node_end_port(node, SIGKILL);
            return !is_answered;
        }
        assert_int_equal(ptrace(PTRACE_SYSCALL, port, 0, 0), 0);
    }
    fail();
    return false;
}

TEST(a_card_is_made_wherever_tccp_port_is_killed)
{
    struct port_world *world = *state;
    const int wire = frames_wire(world);
    const unsigned stride = checks_all() ? 1 : 9;
    struct test_node *node = node_ready(world);
    struct guest_card card = test_card(10);
    bool was_early = true;

    card.rate = CARD_RATE_MAX;
    for (unsigned step = 0; was_early; step += stride) {
        struct test_vm *vm = test_vm_add(node, card);

        was_early = port_dies_at_step(node, vm, step);
        test_node_start_port(node);
        test_vm_wait_for_taps(vm);
        /* When this is answered, all that came before is. */
        test_vm_allow(vm, "tcp/22,udp/1", 1);
        test_vm_wait_for_allow(vm, 1);
        assert_works(vm, wire);
        test_vm_end(vm);
        world->vm_count--;
    }
}

/* Takes the request out of the socket of a frozen tccp-port, and puts it back so many times. */
static void request_repeat(struct test_node *node, struct channel_message *request, unsigned times)
{
    assert_ok(channel_message_new(request));
    assert_ok(channel_receive(node->port_end, request));
    while (times-- > 0) {
        assert_ok(
            channel_send(node->agent_end, (struct view){request->data, request->size}, NULL, 0));
    }
}

TEST(a_repeated_request_takes_no_tap_from_a_guest)
{
    struct port_world *world = *state;
    const int wire = frames_wire(world);
    struct test_node *node = node_ready(world);
    struct test_vm *vm = test_vm_add(node, test_card(10));
    OWN(channel_message) struct channel_message request = {0};

    test_node_freeze_port(node);
    test_vm_ask(vm, "tcp/22", 0, false);
    request_repeat(node, &request, 2);
    assert_int_equal(kill(node->port, SIGCONT), 0);
    test_vm_wait_for_taps(vm);

    /* ... nor where a successor finds it. */
    test_node_freeze_port(node);
    assert_ok(channel_send(node->agent_end, (struct view){request.data, request.size}, NULL, 0));
    (void)test_node_end_port(node, SIGKILL);
    test_node_start_port(node);
    test_vm_allow(vm, "tcp/22,udp/1", 1);
    test_vm_wait_for_allow(vm, 1);
    assert_works(vm, wire);
}

TEST(a_request_that_is_lost_is_sent_again)
{
    struct test_node *node = node_ready(*state);
    struct test_vm *vm = test_vm_add(node, test_card(10));
    OWN(channel_message) struct channel_message request = {0};

    test_node_freeze_port(node);
    test_vm_ask(vm, "none", 0, false);
    request_repeat(node, &request, 0);
    assert_int_equal(kill(node->port, SIGCONT), 0);
    test_vm_wait_for_taps(vm);
}

TEST(a_new_agent_keeps_running_cards_and_closes_taps_meant_for_the_last)
{
    struct port_world *world = *state;
    const int wire = frames_wire(world);
    struct test_vm *running = test_vm_make(world->nodes, test_card(10), "all");
    struct test_vm *unborn = test_vm_add(world->nodes, test_card(11));

    test_vm_ask(unborn, "none", 0, false);
    wait_for_datagram(world->nodes->agent_end);
    test_node_replace_agent(world->nodes);
    test_vm_ask(running, "tcp/22", 1, true);
    test_vm_wait_for_allow(running, 1);
    assert_works(running, wire);
    HOST_WAIT("[ $(ip -o link | grep -c ': tg') = 1 ]");
}

LONG_TEST(silence_refuses_a_new_card_and_is_a_problem_of_a_running_one)
{
    struct port_world *world = *state;
    struct test_vm *running;

    running = test_vm_make(world->nodes, test_card(10), "none");
    test_node_freeze_port(world->nodes);
    test_vm_allow(running, "all", 1);
    assert_is_refused(world->nodes, test_card(11), "the node's service for NICs does not answer");
    PORT_WAIT(world, strstr(running->status.problem, "does not answer"));
    assert_int_equal(running->status.allow_number, 0);
    assert_int_equal(kill(world->nodes->port, SIGCONT), 0);
    test_vm_wait_for_allow(running, 1);
    HOST_WAIT("[ $(ip -o link | grep -c ': tg') = 1 ]");
}

TEST(nonsense_and_descriptors_from_the_agent_are_dropped)
{
    struct port_world *world = *state;
    struct test_node *node = node_ready(world);
    int ends[2];

    assert_ok(channel_pair(ends));
    assert_ok(channel_send(node->agent_end, view_string(""), NULL, 0));
    assert_ok(channel_send(node->agent_end, view_string("nonsense"), &ends[1], 1));
    (void)close(ends[1]);
    wait_for_datagram(port_world_own(world, ends[0]));
    (void)test_vm_make(node, test_card(10), "none");
}

TEST(both_processes_have_given_up_what_they_do_not_need)
{
    struct port_world *world = *state;
    const struct test_node *node = node_ready(world);
    const pid_t pids[] = {node->port, responder_of(node)};

    for (unsigned i = 0; i < 2; i++) {
        HOST_WAIT(
            "[ $(grep -cE '^([UG]id:(.%d){4}|Cap(Prm|Eff):.0*%s|Cap(Inh|Bnd|Amb):.0*|Seccomp:.2|"
            "NoNewPrivs:.1)$' /proc/%d/status) = 9 ]",
            PORT_WORLD_UID + (int)i, i ? "" : "3000", pids[i]);
    }
    HOST_WAIT("[ $(ls /proc/%d/fd | wc -l) = 2 ]", pids[1]);
}

TEST(it_ends_with_its_responder_so_that_both_are_started_anew)
{
    struct test_node *node = node_ready(*state);

    assert_int_equal(kill(responder_of(node), SIGKILL), 0);
    assert_int_equal(WEXITSTATUS(test_node_end_port(node, 0)), 1);
}

/* Cards with a real network stack behind them: each guest is a network namespace. */
#include "tests/support/net/dhcp_frames.h"
#include "tests/support/net/port_frames.h"

#include <arpa/inet.h>
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

TESTS_HAVE(.before_each = port_world_open, .after_each = port_world_close, .needs_root = true);

#define HOST(...) PORT_RUN(world, world->home, __VA_ARGS__)

union socket_address {
    struct sockaddr any;
    struct sockaddr_in ip4;
    struct sockaddr_in6 ip6;
};

struct call {
    int listener, caller, callee;
};

static union socket_address address_of(const char *text, uint16_t port)
{
    union socket_address address = {.ip6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)}};

    if (inet_pton(AF_INET6, text, &address.ip6.sin6_addr) != 1) {
        address.ip4.sin_family = AF_INET;
        assert_int_equal(inet_pton(AF_INET, text, &address.ip4.sin_addr), 1);
    }
    return address;
}

static struct call call_begin(struct port_world *world, int type, int from, int to,
                              const char *text, uint16_t port)
{
    const union socket_address address = address_of(text, port);
    const struct call call = {port_world_socket(world, to, address.any.sa_family, type),
                              port_world_socket(world, from, address.any.sa_family, type), -1};

    assert_int_equal(bind(call.listener, &address.any, sizeof address), 0);
    assert_true(type == SOCK_DGRAM || listen(call.listener, 1) == 0);
    assert_true(connect(call.caller, &address.any, sizeof address) == 0 || errno == EINPROGRESS);
    return call;
}

static bool call_is_taken(struct port_world *world, struct call *call)
{
    const int fd = accept4(call->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

    if (fd >= 0) {
        call->callee = port_world_own(world, fd);
    }
    return fd >= 0;
}

static void transfer(struct port_world *world, int from, int to, size_t size)
{
    const uint64_t deadline_ms = time_boot_ms() + PORT_WORLD_PATIENCE_MS;
    static char buffer[1 << 16];

    for (size_t unsent = size, missing = size; missing > 0;) {
        ssize_t count = send(from, buffer, unsent < sizeof buffer ? unsent : sizeof buffer, 0);

        unsent -= count > 0 ? (size_t)count : 0;
        port_world_turn(world, deadline_ms, "the bytes");
        count = recv(to, buffer, sizeof buffer, 0);
        missing -= count > 0 ? (size_t)count : 0;
    }
}

static void call_talk(struct port_world *world, const struct call *call)
{
    transfer(world, call->caller, call->callee, 5000);
    transfer(world, call->callee, call->caller, 5000);
}

static struct call call_make(struct port_world *world, int from, int to, const char *text,
                             uint16_t port)
{
    struct call call = call_begin(world, SOCK_STREAM, from, to, text, port);

    PORT_WAIT(world, call_is_taken(world, &call));
    call_talk(world, &call);
    return call;
}

/* A later call to a port that is open has overtaken it. */
static void assert_is_closed(struct port_world *world, int from, int to, const char *text,
                             uint16_t port, uint16_t open_port)
{
    struct call call = call_begin(world, SOCK_STREAM, from, to, text, port);

    (void)call_make(world, from, to, text, open_port);
    assert_false(call_is_taken(world, &call));
}

static struct test_vm *guest_start(struct test_node *node, struct guest_card card,
                                   const char *allow)
{
    struct test_vm *vm = test_vm_make(node, card, allow);

    test_vm_boot(vm, true);
    return vm;
}

static void host_take_addresses(struct port_world *world)
{
    HOST("ip address add 10.9.0.1/24 dev br0; ip address add fd00::1/64 dev br0 nodad");
}

/* With a bridge of its own, and a cable to the first. */
static struct test_node *second_host(struct port_world *world)
{
    const int space = port_world_new_space(world);

    PORT_RUN(world, space,
             "ip link add br0 up type bridge; "
             "ip link add cable master br0 type veth peer name cable netns %d; "
             "ip link set cable up",
             getpid());
    HOST("ip link set cable master br0 up");
    return test_node_add(world, space);
}

TEST(the_host_itself_reaches_only_what_is_allowed)
{
    struct port_world *world = *state;
    const struct test_vm *vm = guest_start(world->nodes, test_card_with_ip6(10), "tcp/22");

    host_take_addresses(world);
    assert_is_closed(world, world->home, vm->space, "10.9.0.10", 80, 22);
    assert_is_closed(world, world->home, vm->space, "fd00::a", 80, 22);
}

TEST(a_guest_gets_answers_to_all_that_it_begins)
{
    struct port_world *world = *state;
    const struct test_vm *vm = guest_start(world->nodes, test_card_with_ip6(10), "none");
    const char *const hosts[] = {"10.9.0.1", "fd00::1"};

    host_take_addresses(world);
    for (unsigned i = 0; i < ARRAY_SIZE(hosts); i++) {
        union socket_address guest;
        socklen_t size = sizeof guest;
        struct call udp;

        (void)call_make(world, vm->space, world->home, hosts[i], 80);
        udp = call_begin(world, SOCK_DGRAM, vm->space, world->home, hosts[i], 53);
        assert_int_equal(getsockname(udp.caller, &guest.any, &size), 0);
        assert_int_equal(connect(udp.listener, &guest.any, size), 0);
        udp.callee = udp.listener;
        call_talk(world, &udp); /* in fragments */
        PORT_RUN(world, vm->space, "busybox ping -q -c 1 -W 50 %s >/dev/null", hosts[i]);
    }
}

TEST(neighbours_are_outside_unless_the_network_is_open_on_one_host_as_on_two)
{
    struct port_world *world = *state;
    struct test_node *nodes[] = {world->nodes, second_host(world)};
    const struct test_vm *caller = guest_start(world->nodes, test_card(10), "none");

    for (uint8_t i = 0; i < 2; i++) {
        struct guest_card closed = test_card(20 + i), open = test_card(30 + i);

        open.is_open = true;
        assert_is_closed(world, caller->space, guest_start(nodes[i], closed, "tcp/22")->space,
                         ip_address_show(&closed.ip4.own.address).text, 80, 22);
        (void)call_make(world, caller->space, guest_start(nodes[i], open, "none")->space,
                        ip_address_show(&open.ip4.own.address).text, 80);
    }
}

TEST(a_connection_outlives_a_new_firewall_and_a_migration)
{
    struct port_world *world = *state;
    struct test_vm *vm = guest_start(world->nodes, test_card(10), "tcp/22,tcp/80"), *moved;
    struct call call;

    host_take_addresses(world);
    call = call_make(world, world->home, vm->space, "10.9.0.10", 22);
    test_vm_allow(vm, "tcp/22,tcp/443", 1);
    PORT_WAIT(world, (call_talk(world, &call), vm->status.allow_number == 1));
    assert_is_closed(world, world->home, vm->space, "10.9.0.10", 80, 443);

    moved = test_vm_make(second_host(world), test_card(10), "tcp/22");
    call_talk(world, &call);
    test_vm_migrate(vm, moved);
    call_talk(world, &call);
}

/* A busy machine only makes it slower. */
TEST(a_rate_holds_both_ways)
{
    struct port_world *world = *state;
    struct guest_card card = test_card(10);
    struct test_vm *vm;
    struct call call;

    card.rate = 8000000;
    vm = guest_start(world->nodes, card, "tcp/22");
    host_take_addresses(world);
    call = call_make(world, world->home, vm->space, "10.9.0.10", 22);
    for (unsigned i = 0; i < 2; i++) {
        const uint64_t start_ms = time_boot_ms();

        transfer(world, i ? call.caller : call.callee, i ? call.callee : call.caller, 500000);
        assert_true(time_boot_ms() - start_ms >= 450);
    }
}

TEST(a_guest_that_asks_by_dhcp_is_told_its_card)
{
    struct port_world *world = *state;
    struct guest_card card = test_card(10);
    struct test_vm *vm;

    card.mtu = 1400;
    card.dns[card.dns_count++] = (struct ip_address){IP6_SIZE, {0xfd}};
    card.dns[card.dns_count++] = (struct ip_address){IP4_SIZE, {10, 9, 0, 53}};
    vm = test_vm_make(world->nodes, card, "none");
    test_vm_boot(vm, false);
    for (unsigned round = 0; round < 2; round++) {
        PORT_RUN(world, vm->space,
                 "busybox udhcpc -i eth0 -fqn -t 40 -T 1 %s -s /bin/true 2>&1 | "
                 "grep -q 'lease of 10.9.0.10 obtained from 10.9.0.1, lease time 604800'",
                 round ? "-B -r 10.9.0.77" : "");
        (void)test_node_end_port(world->nodes, SIGKILL);
        test_node_start_port(world->nodes);
    }
}

TEST(a_guest_that_asks_all_the_time_gets_ten_answers_a_second)
{
    const struct frame_shape discover = {FROM_GUEST, .to_mac = EVERY_MAC,
                                         .raw = DHCP_AFTER_MACS(OWN_MAC, "350101ff")};
    struct port_world *world = *state;
    const int wire = frames_wire(world);
    const struct test_vm *vm = test_vm_make(world->nodes, test_card(10), "none");
    const uint64_t start_ms = time_boot_ms();
    uint8_t frame[2048];

    for (unsigned answers = 0; answers<31; answers += read(vm->taps[0], frame, sizeof frame)> 300) {
        assert_false(frame_passes(vm, wire, &discover));
        port_world_turn(world, start_ms + PORT_WORLD_PATIENCE_MS, "the answers");
    }
    assert_true(time_boot_ms() - start_ms >= 1900);
}

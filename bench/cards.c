/*
 * What a card's filter costs: one TCP connection between the host and a guest, through a card and
 * through a bare tap, in turns. The guest is a network namespace and this program copies its
 * frames, with less work than QEMU has, so the filter's share is larger than in a VM. As root, in
 * the build folder:
 *
 *     TOP_BUILDDIR=. bench/cards
 *
 * It prints the median Gbit/s of each and their ratio, for each direction; first alone, then beside
 * OTHER_COUNT more cards on the bridge. The rounds are short, so that both meet the same machine.
 */
#include "tests/support/net/port_world.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { ROUND_COUNT = 41, ROUND_SIZE = 32 * 1024 * 1024, OTHER_COUNT = 200 };

TESTS_HAVE(.before_each = port_world_open, .after_each = port_world_close, .needs_root = true);

struct ends {
    int fds[2]; /* the host's, the guest's */
};

static struct ends connect_to(struct port_world *world, const struct test_vm *vm)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET,
        .sin_port = htons(22),
        .sin_addr.s_addr = inet_addr(ip_address_show(&vm->cards[0].ip4.own.address).text)};
    const int listener = port_world_socket(world, vm->space, AF_INET, SOCK_STREAM);
    struct ends ends = {{port_world_socket(world, world->home, AF_INET, SOCK_STREAM), -1}};

    assert_int_equal(bind(listener, (const struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(connect(ends.fds[0], (const struct sockaddr *)&address, sizeof address), -1);
    PORT_WAIT(world, (ends.fds[1] = accept4(listener, NULL, NULL, SOCK_NONBLOCK)) >= 0);
    (void)port_world_own(world, ends.fds[1]);
    return ends;
}

/* In Gbit/s. */
static double round_run(struct port_world *world, int from, int to)
{
    const uint64_t start_ns = uv_hrtime();
    static char buffer[1 << 18];

    for (size_t unsent = ROUND_SIZE, missing = ROUND_SIZE; missing > 0;) {
        ssize_t count = send(from, buffer, unsent < sizeof buffer ? unsent : sizeof buffer, 0);

        unsent -= count > 0 ? (size_t)count : 0;
        (void)uv_run(&world->loop, UV_RUN_NOWAIT);
        count = recv(to, buffer, sizeof buffer, 0);
        missing -= count > 0 ? (size_t)count : 0;
        assert_true(uv_hrtime() - start_ns < UINT64_C(1000000) * PORT_WORLD_PATIENCE_MS);
    }
    return 8.0 * ROUND_SIZE / (double)(uv_hrtime() - start_ns);
}

static int speed_compare(const void *left, const void *right)
{
    return (*(const double *)left > *(const double *)right) -
           (*(const double *)left < *(const double *)right);
}

static void compare(struct port_world *world, const struct ends both[2], const char *name)
{
    for (unsigned from = 0; from < 2; from++) {
        double speeds[2][ROUND_COUNT];

        for (unsigned round = 0; round < 2 * ROUND_COUNT; round++) {
            const int *fds = both[round % 2].fds;

            speeds[round % 2][round / 2] = round_run(world, fds[from], fds[!from]);
        }
        qsort(speeds[0], ROUND_COUNT, sizeof **speeds, speed_compare);
        qsort(speeds[1], ROUND_COUNT, sizeof **speeds, speed_compare);
        (void)printf("%s, %s the guest: bare %.2f Gbit/s, card %.2f Gbit/s, ratio %.3f\n", name,
                     from ? "from" : "to", speeds[0][ROUND_COUNT / 2], speeds[1][ROUND_COUNT / 2],
                     speeds[1][ROUND_COUNT / 2] / speeds[0][ROUND_COUNT / 2]);
    }
}

TEST(a_card_and_a_bare_tap)
{
    struct port_world *world = *state;
    struct test_vm *bare = test_vm_add(world->nodes, test_card(10));
    struct test_vm *filtered = test_vm_make(world->nodes, test_card(11), FIREWALL_DEFAULT);
    static struct test_vm others[OTHER_COUNT];
    struct ends both[2];

    bare->taps[0] = dup(port_world_tap(world, world->home, "bare"));
    PORT_RUN(world, world->home,
             "ip link set bare master br0 up; ip address add 10.9.0.1/24 dev br0");
    test_vm_boot(bare, true);
    test_vm_boot(filtered, true);
    both[0] = connect_to(world, bare);
    both[1] = connect_to(world, filtered);
    compare(world, both, "alone");
    for (unsigned i = 0; i < OTHER_COUNT; i++) {
        others[i] = (struct test_vm){
            world->nodes, {test_card((uint8_t)(20 + i))}, .card_count = 1, .taps = {-1, -1}};
        test_vm_ask(&others[i], FIREWALL_DEFAULT, 0, false);
        test_vm_wait_for_taps(&others[i]);
    }
    compare(world, both, "beside others");
    for (unsigned i = 0; i < OTHER_COUNT; i++) {
        test_vm_end(&others[i]);
    }
}

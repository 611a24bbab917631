#include "tests/support/net/port_world.h"

#include "nodeagent/launcher/agent_config.h"
#include "nodeagent/launcher/channel.h"

#include "tests/support/transport/loop.h"

#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { FRAME_SIZE_MAX = 70000 };

int port_world_own(struct port_world *world, int fd)
{
    assert_true(fd >= 0 && world->fd_count < ARRAY_SIZE(world->fds));
    return world->fds[world->fd_count++] = fd;
}

static void enter(int space)
{
    assert_int_equal(setns(space, CLONE_NEWNET), 0);
}

static int space_make(struct port_world *world)
{
    assert_int_equal(unshare(CLONE_NEWNET), 0);
    return port_world_own(world, open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC));
}

int port_world_new_space(struct port_world *world)
{
    const int space = space_make(world);

    enter(world->home);
    return space;
}

void port_world_turn(struct port_world *world, uint64_t deadline_ms, const char *awaited)
{
    if (time_boot_ms() > deadline_ms) {
        fail_msg("waited in vain for %s", awaited);
    }
    (void)poll(&(struct pollfd){uv_backend_fd(&world->loop), POLLIN, 0}, 1, 5);
    (void)uv_run(&world->loop, UV_RUN_NOWAIT);
}

bool port_world_try(struct port_world *world, int space, const char *format, ...)
{
    char line[2048];
    va_list arguments;
    int status = 0;
    pid_t shell;

    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    shell = fork();
    if (shell == 0) {
        if (setns(space, CLONE_NEWNET) == 0 && dup2(STDERR_FILENO, STDOUT_FILENO) >= 0) {
            (void)execl("/bin/sh", "sh", "-ec", line, (char *)NULL);
        }
        _exit(127);
    }
    assert_true(shell > 0);
    PORT_WAIT(world, waitpid(shell, &status, WNOHANG) == shell);
    return status == 0;
}

int port_world_tap(struct port_world *world, int space, const char *name)
{
    struct ifreq request = {.ifr_flags = IFF_TAP | IFF_NO_PI | IFF_VNET_HDR};
    int fd;

    enter(space);
    fd = port_world_own(world, open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC));
    (void)snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
    assert_int_equal(ioctl(fd, TUNSETIFF, &request), 0);
    enter(world->home);
    return fd;
}

int port_world_socket(struct port_world *world, int space, int family, int type)
{
    int fd;

    enter(space);
    fd = socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    enter(world->home);
    return port_world_own(world, fd);
}

void test_node_start_port(struct test_node *node)
{
    const char *built = getenv("TOP_BUILDDIR"), *level = getenv("TCCP_TEST_LOG_LEVEL");
    char path[4096], fd[16], uid[16], instance[16];

    (void)snprintf(path, sizeof path, "%s/nodeagent/port/tccp-port", built ? built : ".");
    (void)snprintf(uid, sizeof uid, "%d", PORT_WORLD_UID);
    (void)snprintf(instance, sizeof instance, "%u", node->instance);
    node->port = fork();
    if (node->port == 0) {
        (void)snprintf(fd, sizeof fd, "%d", dup(node->port_end));
        if (setns(node->space, CLONE_NEWNET) == 0 && setenv(AGENT_PORT_ENVIRONMENT, fd, 1) == 0) {
            (void)execl(path, path, "--uid", uid, "--instance", instance, "--log-level",
                        level ? level : "error", "lan=br0", "dmz=br1", (char *)NULL);
        }
        _exit(127);
    }
    assert_true(node->port > 0);
}

int test_node_end_port(struct test_node *node, int signal)
{
    int status;

    assert_true(node->port > 0);
    assert_int_equal(kill(node->port, signal), 0);
    assert_int_equal(waitpid(node->port, &status, 0), node->port);
    node->port = 0;
    return status;
}

void test_node_freeze_port(struct test_node *node)
{
    assert_true(node->port > 0);
    assert_int_equal(kill(node->port, SIGSTOP), 0);
    assert_int_equal(waitpid(node->port, NULL, WUNTRACED), node->port);
}

struct test_node *test_node_add(struct port_world *world, int space)
{
    struct test_node *node = &world->nodes[world->node_count++];
    int ends[2];

    assert_ok(channel_pair(ends));
    *node = (struct test_node){.world = world,
                               .space = space,
                               .instance = 1000 + world->node_count,
                               .agent_end = port_world_own(world, ends[0]),
                               .port_end = port_world_own(world, ends[1])};
    assert_ok(port_client_new(&world->loop, node->agent_end, &node->client));
    test_node_start_port(node);
    return node;
}

void test_node_replace_agent(struct test_node *node)
{
    struct port_world *world = node->world;

    for (struct test_vm *vm = world->vms; vm < world->vms + world->vm_count; vm++) {
        if (vm->node == node) {
            port_cards_free(TAKE(vm->handle));
        }
    }
    port_client_free(TAKE(node->client));
    assert_ok(port_client_new(&world->loop, node->agent_end, &node->client));
}

int port_world_open(void **state)
{
    struct port_world *world = *state = calloc(1, sizeof *world);

    assert_int_equal(uv_loop_init(&world->loop), 0);
    world->home = space_make(world);
    PORT_RUN(world, world->home, "ip link add br0 up type bridge mcast_snooping 0");
    (void)test_node_add(world, world->home);
    return 0;
}

int port_world_close(void **state)
{
    struct port_world *world = *state;

    for (unsigned i = 0; i < world->vm_count; i++) {
        test_vm_end(&world->vms[i]);
    }
    for (struct test_node *node = world->nodes; node < world->nodes + world->node_count; node++) {
        if (node->port) {
            (void)test_node_end_port(node, SIGKILL);
        }
        port_client_free(node->client);
    }
    assert_true(loop_finish(&world->loop));
    for (unsigned i = 0; i < world->fd_count; i++) {
        (void)close(world->fds[i]);
    }
    free(world);
    return 0;
}

struct guest_card test_card(uint8_t number)
{
    return (struct guest_card){
        .network = "lan",
        .mac = {2, 0, 1, 0, 0, number},
        .ip4 = {{{IP4_SIZE, {10, 9, 0, number}}, 24}, {IP4_SIZE, {10, 9, 0, 1}}},
    };
}

struct guest_card test_card_with_ip6(uint8_t number)
{
    struct guest_card card = test_card(number);

    card.ip6 = (struct card_address){{{IP6_SIZE, {0xfd, [15] = number}}, 64},
                                     {IP6_SIZE, {0xfd, [15] = 1}}};
    return card;
}

static void on_taps(void *argument, const int *taps, const struct refusal *refusal)
{
    struct test_vm *vm = argument;

    assert_false(vm->is_answered);
    vm->is_answered = true;
    if (taps) {
        memcpy(vm->taps, taps, vm->card_count * sizeof *taps);
    } else {
        vm->refusal = *refusal;
    }
}

static void on_status(void *argument, uint64_t allow_number, const char *problem)
{
    struct test_vm *vm = argument;

    vm->has_status = true;
    vm->status.allow_number = allow_number;
    (void)snprintf(vm->status.problem, sizeof vm->status.problem, "%s", problem);
}

struct test_vm *test_vm_add(struct test_node *node, struct guest_card card)
{
    struct test_vm *vm = &node->world->vms[node->world->vm_count++];

    *vm = (struct test_vm){.node = node, .cards = {card}, .card_count = 1, .taps = {-1, -1}};
    return vm;
}

void test_vm_ask(struct test_vm *vm, const char *allow, uint64_t allow_number, bool has_taps)
{
    struct firewall firewall;
    const struct port_plan plan = {vm->cards, vm->card_count, &firewall, allow_number, has_taps};

    vm->has_status = false;
    assert_ok(firewall_parse(allow, &firewall, NULL));
    assert_ok(port_cards_new(vm->node->client, &plan, &(struct port_events){on_taps, on_status, vm},
                             &vm->handle));
}

void test_vm_wait_for_taps(struct test_vm *vm)
{
    PORT_WAIT(vm->node->world, vm->is_answered);
    assert_string_equal(vm->refusal.detail, "");
    assert_true(vm->has_status);
}

struct test_vm *test_vm_make(struct test_node *node, struct guest_card card, const char *allow)
{
    struct test_vm *vm = test_vm_add(node, card);

    test_vm_ask(vm, allow, 0, false);
    test_vm_wait_for_taps(vm);
    return vm;
}

void test_vm_allow(struct test_vm *vm, const char *allow, uint64_t allow_number)
{
    struct firewall firewall;

    assert_ok(firewall_parse(allow, &firewall, NULL));
    port_cards_allow(vm->handle, &firewall, allow_number);
}

void test_vm_wait_for_allow(struct test_vm *vm, uint64_t allow_number)
{
    PORT_WAIT(vm->node->world,
              vm->has_status && vm->status.allow_number == allow_number && !vm->status.problem[0]);
}

struct card_name test_vm_name(const struct test_vm *vm, enum card_part part)
{
    struct card_id id = {.instance = vm->node->instance};

    memcpy(id.mac, vm->cards[0].mac, MAC_SIZE);
    return card_name(&id, part);
}

static void on_frames(uv_poll_t *poll, UNUSED int error, UNUSED int events)
{
    const struct test_vm *vm = poll->data;
    const int ends[2] = {vm->taps[0], vm->inside}, from = poll == vm->polls[1];
    static uint8_t frame[FRAME_SIZE_MAX];
    ssize_t size;

    while ((size = read(ends[from], frame, sizeof frame)) > 0 &&
           write(ends[!from], frame, (size_t)size) == size) {
    }
}

/* As with QEMU, TCP comes in frames of up to 64 KiB, and without checksums. */
static void relay_start(struct test_vm *vm)
{
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(ioctl(i ? vm->inside : vm->taps[0], TUNSETOFFLOAD,
                               TUN_F_CSUM | TUN_F_TSO4 | TUN_F_TSO6),
                         0);
        vm->polls[i] = malloc(sizeof *vm->polls[i]);
        assert_int_equal(
            uv_poll_init(&vm->node->world->loop, vm->polls[i], i ? vm->inside : vm->taps[0]), 0);
        vm->polls[i]->data = vm;
        assert_int_equal(uv_poll_start(vm->polls[i], UV_READABLE, on_frames), 0);
    }
}

static void on_closed(uv_handle_t *handle)
{
    free(handle);
}

void test_vm_boot(struct test_vm *vm, bool has_addresses)
{
    struct port_world *world = vm->node->world;
    const struct guest_card *card = &vm->cards[0];

    vm->space = port_world_new_space(world);
    vm->inside = port_world_tap(world, vm->space, "eth0");
    relay_start(vm);
    PORT_RUN(world, vm->space, "ip link set eth0 address %s up", mac_show(card->mac).text);
    if (has_addresses) {
        PORT_RUN(world, vm->space, "ip address add %s dev eth0",
                 ip_prefix_show(&card->ip4.own).text);
    }
    if (has_addresses && card->ip6.own.length > 0) {
        PORT_RUN(world, vm->space, "ip address add %s dev eth0 nodad",
                 ip_prefix_show(&card->ip6.own).text);
    }
}

void test_vm_end(struct test_vm *vm)
{
    port_cards_free(TAKE(vm->handle));
    for (unsigned i = 0; i < 2; i++) {
        if (vm->polls[i]) {
            uv_close((uv_handle_t *)TAKE(vm->polls[i]), on_closed);
        }
        if (vm->taps[i] >= 0) {
            (void)close(vm->taps[i]);
        }
        vm->taps[i] = -1;
    }
}

void test_vm_migrate(struct test_vm *from, struct test_vm *to)
{
    test_vm_end(from);
    to->space = from->space;
    to->inside = from->inside;
    relay_start(to);
}

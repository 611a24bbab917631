/*
 * Nodes without QEMU and without a launcher: the real tccp-port, and the real client in the test's
 * own loop. Each test runs in a network namespace of its own, which has the bridge br0 for the
 * network "lan". Whatever goes wrong fails the test.
 */
#ifndef TCCP_TESTS_SUPPORT_PORT_WORLD_H
#define TCCP_TESTS_SUPPORT_PORT_WORLD_H

#include "nodeagent/net/card_name.h"
#include "nodeagent/net/port_client.h"

#include "lib/transport/timer.h"
#include "tests/support/base/test.h"

#include <uv.h>

enum { PORT_WORLD_UID = 61900, PORT_WORLD_PATIENCE_MS = 60 * 1000, PORT_WORLD_COUNT_MAX = 8 };

struct port_world;

struct test_node {
    struct port_world *world;
    int space; /* its network namespace */
    uint32_t instance;
    int agent_end, port_end;
    pid_t port; /* 0: it does not run */
    struct port_client *client;
};

struct test_vm {
    struct test_node *node;
    struct guest_card cards[2];
    unsigned card_count;
    struct port_cards *handle;
    int taps[2];
    bool is_answered, has_status;
    struct refusal refusal;
    struct port_status status;
    /* After test_vm_boot(): a namespace whose device eth0 is the first card. */
    int space, inside;
    uv_poll_t *polls[2];
};

struct port_world {
    uv_loop_t loop;
    int home; /* the namespace in which the test runs */
    unsigned node_count, vm_count, fd_count;
    struct test_node nodes[PORT_WORLD_COUNT_MAX]; /* the first is there from the start */
    struct test_vm vms[4 * PORT_WORLD_COUNT_MAX];
    int fds[8 * PORT_WORLD_COUNT_MAX];
};

int port_world_open(void **state);
int port_world_close(void **state);
/* Returns it, and closes it when the test ends. */
int port_world_own(struct port_world *world, int fd);
int port_world_new_space(struct port_world *world);
/* Whether a line of the shell succeeds there. The loop turns meanwhile. */
PRINTF_LIKE(3, 4) bool port_world_try(struct port_world *world, int space, const char *format, ...);
#define PORT_RUN(world, ...) assert_true(port_world_try(world, __VA_ARGS__))
/* Turns the loop for a moment; fails the test after the deadline. */
void port_world_turn(struct port_world *world, uint64_t deadline_ms, const char *awaited);
#define PORT_WAIT(world, condition)                                                                \
    for (const uint64_t deadline_ms = time_boot_ms() + PORT_WORLD_PATIENCE_MS; !(condition);)      \
    port_world_turn(world, deadline_ms, #condition)
/* A non-blocking tap of the test's own in that namespace, with a header of virtio before frames. */
int port_world_tap(struct port_world *world, int space, const char *name);
int port_world_socket(struct port_world *world, int space, int family, int type);

/* With its tccp-port running. */
struct test_node *test_node_add(struct port_world *world, int space);
void test_node_start_port(struct test_node *node);
/* With a signal that ends it; returns what waitpid() says. */
int test_node_end_port(struct test_node *node, int signal);
void test_node_freeze_port(struct test_node *node);
/* The agent dies, and another starts, which knows of no VM. */
void test_node_replace_agent(struct test_node *node);

/* On "lan", with the MAC 02:00:01:00:00:NUMBER, and 10.9.0.NUMBER/24 behind 10.9.0.1. */
struct guest_card test_card(uint8_t number);
/* Also fd00::NUMBER/64 (in hex) behind fd00::1. */
struct guest_card test_card_with_ip6(uint8_t number);

struct test_vm *test_vm_add(struct test_node *node, struct guest_card card);
void test_vm_ask(struct test_vm *vm, const char *allow, uint64_t allow_number, bool has_taps);
/* Both of these, and waits for its taps. */
struct test_vm *test_vm_make(struct test_node *node, struct guest_card card, const char *allow);
void test_vm_wait_for_taps(struct test_vm *vm);
void test_vm_allow(struct test_vm *vm, const char *allow, uint64_t allow_number);
void test_vm_wait_for_allow(struct test_vm *vm, uint64_t allow_number);
struct card_name test_vm_name(const struct test_vm *vm, enum card_part part);
/* The loop plays QEMU from now on. */
void test_vm_boot(struct test_vm *vm, bool has_addresses);
/* The guest of `from` goes on behind the tap of `to`. */
void test_vm_migrate(struct test_vm *from, struct test_vm *to);
/* Its QEMU ends, and the agent forgets it. */
void test_vm_end(struct test_vm *vm);

#endif

/* A guest of version 2 on a node for tests (node_world.h): the demo guest with a shell. */
#ifndef TCCP_TESTS_SUPPORT_NODE_GUEST_H
#define TCCP_TESTS_SUPPORT_NODE_GUEST_H

#include "tests/support/vm/node_world.h"

/* All zeroes: the demo guest's kernel, on the first platform, without a card. */
struct guest_plan {
    unsigned version; /* 0 means 2 */
    struct guest_platform platform;
    bool boots_from_disk;
    bool is_incoming;
    const char *user_data; /* NULL: it asks for a shell */
    const struct guest_card *cards;
    const int *taps;
    unsigned card_count;
};

/* The START of such a guest. ret_fds has room for LAUNCHER_FDS_MAX; *ret_volume is the caller's. */
struct launcher_request node_guest_request(const struct guest_files *files,
                                           const struct guest_plan *plan, int *ret_fds,
                                           int *ret_volume);
/* Starts QEMU and plugs in its disk. Not yet granted. */
void node_guest_start(struct node_vm *vm, struct node *node, const struct guest_files *files,
                      const struct digest *id, uint64_t generation, const struct guest_plan *plan);
/* The same in a world, at generation 1, granted for long and running. */
void world_run_guest(struct world *world, const struct guest_plan *plan);
/* Kills the agent, and takes the world's guest from the launcher as the next one does. */
void world_replace_agent(struct world *world);

/* Waits for this text on the console, after what the last call found. Returns what follows it. */
const char *node_guest_expect(struct node_vm *vm, const char *text);
void node_guest_type(struct node_vm *vm, const char *line);
/* One command of QMP that has to succeed. */
void node_guest_command(struct node_vm *vm, const char *command, struct qmp_arguments *arguments);

#endif

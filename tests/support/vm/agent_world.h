/*
 * The agent's VMs (nodeagent/vm/vms.h) under a real launcher, with real QEMU and tccp-disk. The
 * test plays the coordinator of one VM whose disk lasts. Its image is empty, so no guest takes time
 * to boot. Everything waits for what it is about.
 */
#ifndef TCCP_TESTS_SUPPORT_AGENT_WORLD_H
#define TCCP_TESTS_SUPPORT_AGENT_WORLD_H

#include "tests/support/cluster/perimeter.h"
#include "tests/support/tpm/share_sender.h"
#include "tests/support/tpm/swtpm.h"
#include "tests/support/vm/node_world.h"
#include "tests/support/vm/vm.h"

#include "nodeagent/vm/vms.h"

enum { AGENT_DISK_SIZE = 4 << 20, AGENT_REPORTS_MAX = 64 };

struct agent_world {
    uv_loop_t loop;
    struct vm_fixture *vm;
    struct perimeter_test *perimeter;
    struct bytes ca_certificate, request;
    char folder[32], paths[4][64];
    struct storage storage;
    struct node node;
    int channel; /* to the launcher, which would wait before it starts an agent again */
    struct vms *vms;

    /* Only after agent_world_require_share(). */
    struct swtpm swtpm;
    struct host *host;
    struct secret share, part;

    /* Only after agent_world_join(). Nobody answers for tccp-port, so the VM does not start. */
    unsigned card_count;
    struct guest_card card;
    struct view preshared_key;
    int port[2];

    /* What the coordinator remembers. */
    uint64_t registration, generation, start_generation;
    struct disk_order first;
    struct second_disk_orders seconds;
    unsigned format;
    /* Its lies. */
    bool hides_request;
    struct view false_key;

    /* What came; reports until they are taken. */
    Tccp__VmReport *reports[AGENT_REPORTS_MAX];
    unsigned report_count;
    Tccp__VmReport *taken;
    Tccp__GuestStatus *status; /* the last */
    bool has_inventory, runs;
    struct share_vms asked; /* the last */
    unsigned evidence_count, health_answer_count;
};

/* Two programs that may run at once need different users for their VMs. */
extern int agent_world_uid_first;

/* For TESTS_HAVE(). The VM is of an i440fx board and boots from its disk. */
int agent_world_open(void **state);
int agent_world_close(void **state);
/* Another VM in its place, before any order. With user data it boots the demo guest's kernel. */
void agent_world_choose_vm(struct agent_world *world, enum board_type board, const char *user_data);
/* Replaces the VM's request. A share gets the policy of `vm`, on closed hosts. */
void agent_world_sign_request(struct agent_world *world, const char *user_data, bool has_share);
/* Gives the VM a key share and the node a TPM, before any order. */
void agent_world_require_share(struct agent_world *world);
/* Gives the VM a NIC and a private network, before agent_world_require_share(). */
void agent_world_join(struct agent_world *world, const char *network);
/* Challenges the node, waits for its evidence, and sends this share. */
void agent_world_release(struct agent_world *world, struct view share);

/* A new disk behind those in `seconds`, with an owner's box; its opening is not committed. */
struct second_disk_order *agent_world_attach(struct agent_world *world, const char *name);
/* As DisksOpened would. */
void agent_world_commit(struct second_disk_order *disk, const Tccp__DiskState *opened);

/* ORDER_LAUNCH or ORDER_READOPT, at the next generation. */
void agent_world_order(struct agent_world *world, enum order_purpose purpose);
/* VM_ACTION_DISK, with all that is remembered. */
void agent_world_tell(struct agent_world *world);
/* Any other; VM and generation are filled in where they are missing. */
void agent_world_command(struct agent_world *world, Tccp__VmCommand command);
/* After VM_ACTION_DISK. */
void agent_world_grant(struct agent_world *world);

/* From the order until it runs. */
void agent_world_start(struct agent_world *world);
/* The same, after the order. */
void agent_world_finish_start(struct agent_world *world);
/* Waits for its end, and remembers the closed states. The report is as agent_world_expect()'s. */
const Tccp__VmReport *agent_world_ended(struct agent_world *world);
/* The same, of an end that is asked for. */
void agent_world_stop(struct agent_world *world);
/* The agent ends wherever it is; another registers. */
void agent_world_restart_agent(struct agent_world *world);
/* The same, and the new one gets its order and a grant. */
void agent_world_replace_agent(struct agent_world *world);

/* Takes the first such report, and all before it. It is valid until the next is taken. An end that
 * was not expected fails the test. */
const Tccp__VmReport *agent_world_expect(struct agent_world *world, Tccp__VmEvent event);
/* Repeats VM_ACTION_DISK until the guest has just the remembered disks, in their sizes. */
void agent_world_settle(struct agent_world *world);
bool agent_world_has_files(const struct agent_world *world, const struct digest *disk);

#endif

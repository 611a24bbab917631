/* The agent's part in health, on a real launcher, QEMU and tccp-monitor (node_world.h). The test
 * plays the coordinator, and the rest of the agent. */
#ifndef TCCP_TESTS_SUPPORT_HEALTH_WORLD_H
#define TCCP_TESTS_SUPPORT_HEALTH_WORLD_H

#include "tests/support/vm/node_guest.h"

#include "lib/protocol/health/health_message.h"
#include "nodeagent/health/health_checker.h"

struct health_world {
    struct world *world;
    struct image_manifest manifest; /* its platform, CPUs, memory and profile count */
    struct digest published;        /* the file of a profile */
    struct private_key *tk_sign;
    struct uplink uplink;
    struct image_jobs *image_jobs;
    struct health_service *service;
    struct health_checker *checker;
    struct vm_record record;
    struct qemu_session qemu;
    struct checked_vm vm;
    unsigned order_count;
    /* What came from the agent, and from QEMU. */
    bool is_answered;
    unsigned answer_count;
    struct bytes answer;
    struct health_measurement measurement;
    bool was_reset;
    unsigned stop_count;        /* that the rest of the agent heard of */
    unsigned hidden_stop_count; /* and that it did not */
};

/* For TESTS_HAVE(), below world_group_open(): one CPU, 96 MiB, no profile. */
int health_world_open(void **state);
int health_world_close(void **state);

/* Puts this file where the image lies, and names it in the manifest. */
void health_world_publish(struct health_world *health, struct view profile);
/* The same with the profile of the guest's kernel. */
void health_world_publish_kernel(struct health_world *health);
/* As an owner would add that file to the running VM; the manifest stays. */
struct added_profile health_world_add(struct health_world *health, struct view profile);
/* Starts the guest, grants it for long, and lets it run. */
void health_world_run(struct health_world *health, const struct guest_plan *plan);
/* The agent is killed, and the next takes the guest over. */
void health_world_replace_agent(struct health_world *health);

/* A new one each time. */
struct health_order health_world_order(struct health_world *health, enum health_property property);
void health_world_send(struct health_world *health, const struct health_order *order);
/* Waits for an answer, which has to be to this order. What is returned lasts until the next. */
const struct health_measured *health_world_await(struct health_world *health,
                                                 const struct health_order *order,
                                                 enum health_property property);
/* All three. */
const struct health_measured *health_world_measure(struct health_world *health,
                                                   enum health_property property);
/* Asks for runtime-integrity until the guest has booted. */
const struct health_measured *health_world_await_boot(struct health_world *health);
/* The newest; 0: there is none. */
pid_t health_world_monitor(const struct health_world *health);

#endif

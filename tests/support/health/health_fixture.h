/* On top of guest_fixture.h: a VM whose health is watched. */
#ifndef TCCP_TESTS_SUPPORT_HEALTH_FIXTURE_H
#define TCCP_TESTS_SUPPORT_HEALTH_FIXTURE_H

#include "tests/support/vm/guest_fixture.h"

/* The node says that it measures health. */
static inline void fixture_host_measures(struct fixture *fixture, unsigned node)
{
    struct command command = fixture_host(fixture, node);

    command.host_reported.health_version = HEALTH_VERSION_SWITCHES;
    fixture_must(fixture, command);
}

/* Alice's VM runs on node 0 under this policy; all nodes measure. */
static inline void fixture_start_health(struct fixture *fixture, unsigned nodes, unsigned vm,
                                        struct health_policy policy)
{
    struct command launch;

    fixture_start_guests(fixture, nodes);
    for (unsigned node = 0; node < nodes; node++) {
        fixture_host_measures(fixture, node);
    }
    launch = fixture_guest_launch(fixture, vm, 0);
    launch.launch_authorized.policy.health = policy;
    fixture_must(fixture, launch);
    fixture_bring_up(fixture, vm);
}

/* By a measurement of the VM's owner. */
static inline struct command fixture_verdict(const struct fixture *fixture, unsigned vm,
                                             enum health_property property,
                                             enum health_verdict verdict)
{
    struct command command = fixture_command(fixture, COMMAND_HEALTH_JUDGED);
    const struct vm *record = fixture_vm(fixture, vm);

    command.rests.generation = record->generation;
    command.health_judged = (struct health_judgement){
        .vm = record->id,
        .count = 1,
        .items = {{.property = property, .result.verdict = verdict}},
        .measurement = fixture_digest("measurement", vm),
        .registration = record->owner.registration,
    };
    return command;
}

/* Alice's. */
static inline struct command fixture_subscription(const struct fixture *fixture, unsigned vm,
                                                  enum health_property property, uint32_t period_s)
{
    struct command command = fixture_command(fixture, COMMAND_HEALTH_WATCHED);

    command.actor = fixture_key_id(FIXTURE_ALICE);
    command.rests.generation = fixture_vm(fixture, vm)->generation;
    command.health_watched = (struct health_subscription){
        fixture_vm(fixture, vm)->id, 1U << property, period_s, fixture_digest("nonce", period_s)};
    return command;
}

#endif

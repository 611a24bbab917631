/* What the leader does by itself about VMs, and when. What it proposes is committed at once here.
 */
#include "tests/support/base/test.h"
#include "tests/unit/tcd/reconcile/tickets.h"

#include "tcd/reconcile/fence/fencing.h"
#include "tcd/reconcile/reconciler.h"

enum { MINUTE_MS = 60000 };

struct fixture_orders {
    struct fixture core;
    struct leader leader;
    uint64_t now_ms;
    unsigned restarts, orders_sent;
};

/* The hooks have no argument that leads to the test. */
static struct fixture_orders *played;

static enum status on_send(uint64_t registration_id, Tccp__NodeMessageKind kind,
                           struct view payload)
{
    if (kind == TCCP__NODE_MESSAGE_KIND__LAUNCH_ORDER) {
        assert_int_equal(purpose_of_order(&played->leader, registration_id, payload), ORDER_LAUNCH);
        played->orders_sent++;
    }
    return STATUS_OK;
}

/* Only new starts: the test does the rest. */
static void on_propose(struct command *command, proposal_done done, void *argument)
{
    if (command->kind != COMMAND_RESTART_AUTHORIZED) {
        done(argument, STATUS_BUSY, NULL);
        return;
    }
    assert_int_equal(fixture_do(&played->core, command), REFUSAL_NONE);
    played->restarts++;
    done(argument, STATUS_OK, &played->core.outcome);
}

static void do_vm(struct fixture_orders *fixture, enum command_kind kind)
{
    struct command command = fixture_vm_command(&fixture->core, kind, 1);

    assert_int_equal(fixture_do(&fixture->core, &command), REFUSAL_NONE);
}

/* The VM's node is lost, whichever it is, and some time passes. */
static void lose(struct fixture_orders *fixture)
{
    const struct node *owner =
        registry_node(fixture->core.registry, fixture_vm(&fixture->core, 1)->owner.node);

    for (unsigned node = 0; node < 4; node++) {
        if (fixture_node(&fixture->core, node) == owner) {
            fixture_expire(&fixture->core, node);
        }
    }
    do_vm(fixture, COMMAND_VM_FENCED);
}

static unsigned restarts_after(struct fixture_orders *fixture, uint64_t passed_ms)
{
    fixture->now_ms += passed_ms;
    reconciler_tick(fixture->leader.reconciler, fixture->now_ms);
    return fixture->restarts;
}

TEST(a_vm_that_breaks_its_nodes_rests_between_its_starts)
{
    struct fixture_orders fixture = {0};

    played = &fixture;
    fixture.now_ms = time_boot_ms();
    fixture_start(&fixture.core, 4);
    for (unsigned node = 0; node < 4; node++) {
        register_with_real_key(&fixture.core, node);
    }
    fixture_raise_level(fixture.core.registry);
    leader_start(&fixture.leader, &fixture.core,
                 (struct leader_hooks){.propose = on_propose, .send = on_send});
    launch_with_real_ticket(&fixture.leader, fixture_launch(&fixture.core, 1, 0));
    fixture_grant(&fixture.core, 1);
    do_vm(&fixture, COMMAND_LAUNCHED);
    for (unsigned lost = 1; lost <= 3; lost++) {
        const struct vm *vm = fixture_vm(&fixture.core, 1);

        assert_false(fencing_is_restarting(fixture.leader.reconciler->fencing, vm));
        lose(&fixture);
        assert_int_equal(fencing_is_restarting(fixture.leader.reconciler->fencing, vm), lost == 1);
        /* The first time at once; then half a minute to a minute later, then twice that. */
        if (lost > 1) {
            assert_int_equal(restarts_after(&fixture, (lost - 1) * MINUTE_MS / 2 - 5000), lost - 1);
        }
        assert_int_equal(restarts_after(&fixture, lost > 1 ? lost * MINUTE_MS : 0), lost);
        assert_int_equal(fixture.orders_sent, lost);
        fixture_grant(&fixture.core, 1);
        do_vm(&fixture, COMMAND_LAUNCHED);
    }
    leader_stop(&fixture.leader);
}

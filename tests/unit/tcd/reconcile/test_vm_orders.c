/* What the leader does by itself about VMs, and when. What it proposes is committed at once here.
 */
#include "tests/support/base/test.h"
#include "tests/support/cluster/core_fixture.h"

#include "tcd/nodes/node_server.h"
#include "tcd/reconcile/vm_orders_internal.h"
#include "tcd/replication/replica.h"
#include "tcd/state/proposals.h"

enum { MINUTE_MS = 60000 };

struct fixture_orders {
    struct fixture core;
    struct tcd tcd;
    struct vm_orders *orders;
    uint64_t now_ms;
    unsigned restarts;
};

/* The functions that are played have no argument that leads to the test. */
static struct fixture_orders *played;

const struct registry *machine_registry(const struct machine *machine)
{
    (void)machine;
    return played->core.registry;
}

bool replica_is_leader(const struct replica *replica)
{
    (void)replica;
    return true;
}

bool node_server_reaches(const struct node_server *server, uint64_t registration_id)
{
    (void)server;
    (void)registration_id;
    return true;
}

enum status node_server_send(struct node_server *server, uint64_t registration_id,
                             Tccp__NodeMessageKind kind, struct view payload)
{
    (void)server;
    (void)registration_id;
    (void)kind;
    (void)payload;
    return STATUS_OK;
}

/* Only new starts: the test does the rest. */
void propose(struct replica *replica, struct command *command, proposal_done done, void *argument)
{
    (void)replica;
    if (command->kind != COMMAND_RESTART_AUTHORIZED) {
        done(argument, STATUS_BUSY, NULL);
        return;
    }
    assert_int_equal(fixture_do(&played->core, command), REFUSAL_NONE);
    played->restarts++;
    done(argument, STATUS_OK, &played->core.outcome);
}

void vm_orders_release(struct vm_orders *orders, const struct digest *vm,
                       enum order_purpose purpose)
{
    (void)orders;
    (void)vm;
    assert_int_equal(purpose, ORDER_LAUNCH);
}

void vm_orders_try_ticket(const struct vm_orders *orders, const struct vm *vm, ticket_tried done,
                          void *argument)
{
    (void)orders;
    (void)vm;
    done(argument, STATUS_OK);
}

void vm_reports_take_copy(struct vm_orders *orders, const struct digest *id,
                          const struct node *node, const Tccp__VmCopy *copy)
{
    (void)orders, (void)id, (void)node, (void)copy;
    fail();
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
    vm_orders_tick(fixture->orders, fixture->now_ms);
    return fixture->restarts;
}

TEST(a_vm_that_breaks_its_nodes_rests_between_its_starts)
{
    struct fixture_orders fixture = {.tcd = {.replica = (struct replica *)&fixture}};

    played = &fixture;
    fixture.now_ms = time_boot_ms();
    fixture_start(&fixture.core, 4);
    for (unsigned node = 0; node < 4; node++) {
        fixture_register(&fixture.core, node);
    }
    fixture_raise_level(fixture.core.registry);
    assert_ok(vm_orders_new(&fixture.tcd, &fixture.orders));
    fixture_run(&fixture.core, 1, 0);
    for (unsigned lost = 1; lost <= 3; lost++) {
        lose(&fixture);
        /* The first time at once; then half a minute to a minute later, then twice that. */
        if (lost > 1) {
            assert_int_equal(restarts_after(&fixture, (lost - 1) * MINUTE_MS / 2 - 5000), lost - 1);
        }
        assert_int_equal(restarts_after(&fixture, lost > 1 ? lost * MINUTE_MS : 0), lost);
        fixture_grant(&fixture.core, 1);
        do_vm(&fixture, COMMAND_LAUNCHED);
    }
    vm_orders_free(fixture.orders);
    fixture_stop(&fixture.core);
}

/* What goes wrong. Each seed has only some kinds of fault, because a run with all of them gets too
 * little done to reach the rare states. */
#include "tests/simulation/storage/world.h"

enum fault {
    FAULT_CONNECTION,
    FAULT_RESTART,
    FAULT_ELECTION,
    FAULT_FULL_DRIVE,
    FAULT_FAILING_DRIVE,
    FAULT_BUCKET,
    FAULT_LOST_PART,
    FAULT_DATE,
    FAULT_UNNOTICED_ROLLBACK,
    FAULT_SUSPECTED_ROLLBACK,
    FAULT_RECOVERY,
    FAULT_COUNT
};

enum { PAUSE_MAX_MS = 8000, SAVE_PAUSE_MAX_MS = 40000 };

static unsigned weights[FAULT_COUNT];
static bool has_ended;

/* Most outages are short, but some outlast a lease. */
static uint64_t draw_outage(void)
{
    return draw(chance(15) ? 50000 : 5000);
}

static void drive_repair(void *argument)
{
    drive_set_state(*(const unsigned *)argument, DRIVE_IS_HEALTHY);
}

static void drive_break(enum drive_state condition)
{
    unsigned *drive = scheduler_allocate(sizeof *drive);

    *drive = draw(DRIVE_COUNT);
    drive_set_state(*drive, condition);
    later(2 * draw_outage(), drive_repair, drive);
}

static void history_lose(enum history_loss loss)
{
    for (unsigned node = 0; node < NODE_COUNT; node++) {
        /* Only a recovery looks for the guests whose start it has forgotten. */
        if (loss != LOSS_RECOVERY || chance(30)) {
            agent_end(node, AGENT_LOSES_POWER, draw_outage());
        }
        network_break(node, chance(20) ? draw_outage() : 0);
        agent_lose_registration(node);
    }
    coordinator_lose_history(loss);
}

static void strike(enum fault fault, unsigned node)
{
    switch (fault) {
    case FAULT_CONNECTION:
        trace("node %u is cut off", node);
        network_break(node, draw_outage());
        break;
    case FAULT_RESTART: {
        const enum agent_end how = (enum agent_end)draw(AGENT_LOSES_POWER + 1);

        trace("node %u restarts%s", node, how == AGENT_LOSES_POWER ? " with its host" : "");
        tally(TALLY_RESTART);
        agent_end(node, how, draw_outage());
        break;
    }
    case FAULT_ELECTION:
        trace("the leader changes");
        tally(TALLY_ELECTION);
        coordinator_elect();
        break;
    case FAULT_FULL_DRIVE:
        drive_break(DRIVE_IS_FULL);
        break;
    case FAULT_FAILING_DRIVE:
        drive_break(chance(70) ? DRIVE_IS_FAILING : DRIVE_IS_AWAY);
        break;
    case FAULT_BUCKET:
        bucket_set_outage(draw_outage());
        break;
    case FAULT_DATE:
        dates_strike();
        break;
    case FAULT_LOST_PART:
        bucket_lose_parts();
        break;
    case FAULT_UNNOTICED_ROLLBACK:
        history_lose(LOSS_UNNOTICED_ROLLBACK);
        break;
    case FAULT_SUSPECTED_ROLLBACK:
        history_lose(LOSS_SUSPECTED_ROLLBACK);
        break;
    case FAULT_RECOVERY:
        history_lose(LOSS_RECOVERY);
        break;
    case FAULT_COUNT:
        break;
    }
}

static void on_fault_due(UNUSED void *argument)
{
    if (!has_ended) {
        const enum fault fault = (enum fault)draw_weighted(weights, FAULT_COUNT);

        strike(fault, draw(NODE_COUNT));
        later(draw(fault >= FAULT_UNNOTICED_ROLLBACK ? 6 * PAUSE_MAX_MS : PAUSE_MAX_MS),
              on_fault_due, NULL);
    }
}

static void on_save_due(UNUSED void *argument)
{
    if (!has_ended) {
        trace("the state is saved");
        coordinator_save();
        later(draw(SAVE_PAUSE_MAX_MS), on_save_due, NULL);
    }
}

void faults_begin(void)
{
    has_ended = false;
    for (unsigned i = 0; i < FAULT_COUNT; i++) {
        weights[i] = chance(i < FAULT_UNNOTICED_ROLLBACK ? 50 : 30) ? 1 + draw(4) : 0;
    }
    network_set_losses(chance(50) ? draw(10) : 0);
    scheduler_set_stalls(chance(50) ? draw(4) : 0);
    later(draw(PAUSE_MAX_MS), on_save_due, NULL);
    later(draw(3 * PAUSE_MAX_MS), on_fault_due, NULL);
}

void faults_end(void)
{
    trace("the faults end");
    has_ended = true;
    network_set_losses(0);
    scheduler_set_stalls(0);
    bucket_set_outage(0);
    for (unsigned drive = 0; drive < DRIVE_COUNT; drive++) {
        drive_set_state(drive, DRIVE_IS_HEALTHY);
    }
}

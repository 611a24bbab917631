/*
 * Sends libraft's messages through tcd's corrections, and changes the set of voters during the
 * faults. Each member's idea of the configuration is compared with its own log.
 */
#include "tests/simulation/world.h"

enum { CHANGE_EACH_TICKS = 40 };

/* An inner function of libraft, whose API does not show the log. */
const struct raft_entry *log_entry(struct raft_log *log, raft_index index) __asm__("logGet");

static void on_message(struct raft_io *io, struct raft_message *message)
{
    struct raft *raft = io->data;
    struct world *world = ((struct raft_inbox *)raft->data)->owner;
    const raft_index next = raft_last_index(raft) + 1;

    raft_inbox_deliver(raft, message, true);
    /* Uncorrected, libraft files a configuration under the first new index of the message. */
    if (raft->configuration_uncommitted_index > next ||
        raft->configuration_committed_index > next) {
        world->corrected_configurations++;
    }
}

static int io_start(struct raft_io *io, unsigned tick_ms, raft_io_tick_cb on_tick,
                    raft_io_recv_cb on_received)
{
    struct raft_inbox *inbox = ((struct raft *)io->data)->data;
    const struct world *world = inbox->owner;

    inbox->on_message = on_received;
    return world->fixture_io.start(io, tick_ms, on_tick, on_message);
}

void membership_attach(struct world *world, unsigned index)
{
    struct raft *raft = raft_fixture_get(&world->fixture, index);

    world->replicas[index].inbox.owner = world;
    raft->data = &world->replicas[index].inbox;
    world->fixture_io = *raft->io;
    raft->io->start = io_start;
}

/* The simulation never shortens the log, whose first entry is a configuration. */
static raft_index configuration_before(struct raft *raft, raft_index index)
{
    do {
        index--;
    } while (log_entry(raft->legacy.log, index)->type != RAFT_CHANGE);
    return index;
}

static bool entry_holds(struct raft *raft, raft_index index,
                        const struct raft_configuration *configuration)
{
    const struct raft_buffer logged = log_entry(raft->legacy.log, index)->buf;
    struct raft_buffer encoded;
    bool is_equal;

    ASSERT(raft_configuration_encode(configuration, &encoded) == 0);
    is_equal = view_equal((struct view){logged.base, logged.len},
                          (struct view){encoded.base, encoded.len});
    raft_free(encoded.base);
    return is_equal;
}

static bool agrees_with_log(struct raft *raft)
{
    const raft_index latest = configuration_before(raft, raft_last_index(raft) + 1);
    const raft_index pending = raft->configuration_uncommitted_index;
    const raft_index committed = pending ? configuration_before(raft, latest) : latest;

    return (pending ? pending == latest : latest <= raft->commit_index) &&
           raft->configuration_committed_index == committed &&
           entry_holds(raft, latest, &raft->configuration) &&
           entry_holds(raft, committed, &raft->configuration_committed);
}

static void on_changed(struct raft_change *change, int error)
{
    (void)error;
    *(bool *)change->data = false;
}

/* A member without a vote still follows the log, so the other oracles apply to it as well. */
static void vote_toggle(struct world *world, struct replica *replica, struct raft *raft)
{
    const struct raft_server *server =
        &raft->configuration.servers[world_draw(world, raft->configuration.n)];

    if (server->id != raft->id) {
        replica->change.data = &replica->is_changing;
        replica->is_changing =
            raft_assign(raft, &replica->change, server->id,
                        server->role == RAFT_VOTER ? RAFT_STANDBY : RAFT_VOTER, on_changed) == 0;
    }
}

void membership_tick(struct world *world, unsigned index)
{
    struct replica *replica = &world->replicas[index];
    struct raft *raft = raft_fixture_get(&world->fixture, index);

    if (!world->broken.changes_voters) {
        return;
    }
    if (!agrees_with_log(raft)) {
        world_fail(world, "the configuration of replica %u differs from its log", index);
    }
    /* Like tcd, a leader changes nothing before it has committed an entry of its own term. */
    if (replica->leads && !replica->is_changing && world_chance(world, CHANGE_EACH_TICKS) &&
        log_entry(raft->legacy.log, raft->commit_index)->term == raft->current_term) {
        vote_toggle(world, replica, raft);
    }
}

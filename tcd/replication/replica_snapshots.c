#include "tcd/replication/replica_internal.h"

#include "lib/base/log.h"

#include <stdlib.h>

/*
 * Snapshots on their way to members that join or lag, one at a time for each. libraft takes a
 * snapshot for lost when the member rejects a heartbeat of before, or is silent while it reads, and
 * loads and sends all of it again. So it is given an empty one instead, at once: what it then sends
 * only says who needs one. The real one is loaded and sent from here.
 */
struct delivery {
    struct delivery *next;
    struct replica *replica;
    struct raft_message message;
    struct raft_io_snapshot_get get;
    struct raft_io_send send;
    bool is_under_way;
    uint64_t sent_ms; /* 0: it was not, or did not arrive */
};

/* In which a member writes down and takes over what it got. */
enum { TAKING_MS = 30000 };

static struct delivery *delivery_of(struct replica *replica, uint64_t raft_id)
{
    struct delivery *delivery = replica->deliveries;

    while (delivery && delivery->message.server_id != raft_id) {
        delivery = delivery->next;
    }
    return delivery;
}

static void delivery_end(struct delivery *delivery, bool is_sent)
{
    struct raft_install_snapshot *install = &delivery->message.install_snapshot;

    raft_configuration_close(&install->conf);
    raft_free(install->data.base);
    delivery->is_under_way = false;
    delivery->sent_ms = is_sent ? time_boot_ms() : 0;
}

static void on_sent(struct raft_io_send *request, int error)
{
    delivery_end(request->data, error == 0);
}

static void on_loaded(struct raft_io_snapshot_get *request, struct raft_snapshot *snapshot,
                      int error)
{
    struct delivery *delivery = request->data;
    struct replica *replica = delivery->replica;
    struct raft_install_snapshot *install = &delivery->message.install_snapshot;

    if (error != 0) {
        raft_free(snapshot);
        delivery->is_under_way = false;
        if (error != RAFT_NOMEM) {
            replica_fatal(replica, REPLICA_FAULT_DISK, "the last snapshot cannot be read");
        }
        return;
    }
    if (replica_is_authenticated(replica)) {
        replica_open_snapshot(replica, snapshot);
    }
    install->last_index = snapshot->index;
    install->last_term = snapshot->term;
    install->conf = snapshot->configuration;
    install->conf_index = snapshot->configuration_index;
    install->data = snapshot->bufs[0];
    raft_free(snapshot->bufs);
    raft_free(snapshot);
    if (replica->is_closing || !replica_leads_in(replica, install->term)) {
        delivery_end(delivery, false);
        return;
    }
    log_event(LOG_INFO, "snapshot-sent", "raft_id=%llu index=%llu size=%zu",
              (unsigned long long)delivery->message.server_id,
              (unsigned long long)install->last_index, install->data.len);
    if (replica_send(replica, &delivery->send, &delivery->message, on_sent) != 0) {
        delivery_end(delivery, false);
    }
}

/* Whether the member has, or is about to have, what it was sent last. */
static bool is_being_taken(const struct delivery *delivery)
{
    raft_index taken = 0;

    return delivery->sent_ms != 0 && time_boot_ms() - delivery->sent_ms < TAKING_MS &&
           raft_match_index(&delivery->replica->raft, delivery->message.server_id, &taken) == 0 &&
           taken < delivery->message.install_snapshot.last_index;
}

static void delivery_begin(struct replica *replica, const struct raft_message *message)
{
    struct delivery *delivery = delivery_of(replica, message->server_id);

    if (!delivery) {
        delivery = calloc(1, sizeof *delivery);
        if (!delivery) {
            return; /* libraft asks again. */
        }
        delivery->replica = replica;
        delivery->get.data = delivery->send.data = delivery;
        delivery->next = replica->deliveries;
        replica->deliveries = delivery;
    } else if (delivery->is_under_way || is_being_taken(delivery)) {
        return;
    }
    delivery->message = *message;
    delivery->is_under_way =
        replica->inner.snapshot_get(&replica->io, &delivery->get, on_loaded) == 0;
}

static int send_watch(struct raft_io *io, struct raft_io_send *request,
                      const struct raft_message *message, raft_io_send_cb done)
{
    struct replica *replica = replica_of(io);

    if (message->type != RAFT_INSTALL_SNAPSHOT) {
        replica->has_sent = true;
        return replica_send(replica, request, message, done);
    }
    delivery_begin(replica, message);
    done(request, 0);
    return 0;
}

static int snapshot_get_empty(struct raft_io *io, struct raft_io_snapshot_get *request,
                              raft_io_snapshot_get_cb done)
{
    const struct raft *raft = io->data;
    struct raft_snapshot *snapshot = raft_calloc(1, sizeof *snapshot);
    struct raft_buffer *buffer = raft_calloc(1, sizeof *buffer);

    if (!snapshot || !buffer) {
        raft_free(snapshot);
        raft_free(buffer);
        return RAFT_NOMEM;
    }
    snapshot->index = raft->trail.snapshot.index;
    snapshot->term = raft->trail.snapshot.term;
    snapshot->bufs = buffer;
    snapshot->n_bufs = 1;
    done(request, snapshot, 0);
    return 0;
}

void replica_watch_snapshots(struct replica *replica)
{
    replica->io.send = send_watch;
    replica->io.snapshot_get = snapshot_get_empty;
}

void replica_connected(struct replica *replica, uint64_t raft_id)
{
    struct delivery *delivery = delivery_of(replica, raft_id);

    if (delivery) {
        delivery->sent_ms = 0;
    }
}

void replica_forget_deliveries(struct replica *replica)
{
    while (replica->deliveries) {
        struct delivery *delivery = replica->deliveries;

        replica->deliveries = delivery->next;
        free(delivery);
    }
}

#include "tcd/replication/replica_internal.h"

#include <stdlib.h>

/*
 * An entry that this member is about to acknowledge. One that matters is acknowledged only when no
 * older copy of the directory can make the member forget it; the others wait behind it, because
 * libraft wants to hear of them in order.
 */
struct promise {
    struct promise *next;
    struct replica *replica; /* NULL: closed; whoever keeps it frees it */
    struct raft_io_append request;
    struct raft_io_append *outer;
    raft_io_append_cb done;
    uint64_t term; /* of its last entry */
    bool matters, is_on_disk, is_kept;
};

static void promise_unlink(struct replica *replica, const struct promise *promise)
{
    struct promise **at = &replica->promises;

    while (*at != promise) {
        at = &(*at)->next;
    }
    *at = promise->next;
}

static void promises_flush(struct replica *replica)
{
    struct promise *first;

    while ((first = replica->promises) && first->is_on_disk && first->is_kept) {
        struct raft_io_append *outer = first->outer;
        raft_io_append_cb done = first->done;

        if (replica->acknowledged_term != first->term) {
            replica->acknowledged_term = first->term;
            replica->said_ms = 0; /* A new leader waits to hear this. */
        }
        replica->promises = first->next;
        free(first);
        done(outer, 0);
    }
}

static void on_kept(void *argument)
{
    struct promise *promise = argument;

    if (!promise->replica) {
        free(promise);
        return;
    }
    promise->is_kept = true;
    promises_flush(promise->replica);
}

static void on_stored(struct raft_io_append *request, int error)
{
    struct promise *promise = request->data;
    struct replica *replica = promise->replica;
    const struct replica_memory *memory = &replica->config.memory;

    if (error != 0 || replica->is_closing) {
        struct raft_io_append *outer = promise->outer;
        raft_io_append_cb done = promise->done;

        promise_unlink(replica, promise);
        free(promise);
        done(outer, error);
        return;
    }
    promise->is_on_disk = true;
    if (promise->matters) {
        memory->keep(memory->argument, on_kept, promise);
        return;
    }
    promise->is_kept = true;
    promises_flush(replica);
}

static bool entry_matters(const struct replica_memory *memory, const struct raft_entry *entry)
{
    struct entry_header header;
    struct reader commands;

    if (entry->type != RAFT_COMMAND || entry_read((struct view){entry->buf.base, entry->buf.len},
                                                  &header, &commands) != STATUS_OK) {
        return entry->type == RAFT_CHANGE;
    }
    for (uint32_t i = 0; i < header.count; i++) {
        if (memory->matters(memory->argument, entry_read_command(&commands))) {
            return true;
        }
    }
    return false;
}

static int append_promise(struct raft_io *io, struct raft_io_append *outer,
                          const struct raft_entry entries[], unsigned count, raft_io_append_cb done)
{
    struct replica *replica = replica_of(io);
    struct promise *promise = calloc(1, sizeof *promise), **last = &replica->promises;
    int error;

    if (!promise) {
        return RAFT_NOMEM;
    }
    *promise = (struct promise){.replica = replica, .outer = outer, .done = done};
    promise->request.data = promise;
    promise->term = entries[count - 1].term;
    if (replica_is_authenticated(replica)) {
        promise->matters = entries[count - 1].term != replica->promised_term;
        replica->promised_term = entries[count - 1].term;
    }
    for (unsigned i = 0; i < count && !promise->matters; i++) {
        promise->matters = entry_matters(&replica->config.memory, &entries[i]);
    }
    if (promise->matters) {
        replica->mattering_index = raft_last_index(&replica->raft);
    }
    while (*last) {
        last = &(*last)->next;
    }
    *last = promise;
    error = replica->append_stored(io, &promise->request, entries, count, on_stored);
    if (error != 0) {
        promise_unlink(replica, promise);
        free(promise);
    }
    return error;
}

bool replica_awaits_what_matters(const struct replica *replica)
{
    struct replica_statistics now;

    replica_statistics(replica, &now);
    /* A new leader may have cut the log shorter. */
    return now.applied_index < replica->mattering_index && now.applied_index < now.last_index;
}

void replica_watch_promises(struct replica *replica)
{
    if (replica->config.memory.keep) {
        replica->append_stored = replica->io.append;
        replica->io.append = append_promise;
    }
}

void replica_drop_promises(struct replica *replica)
{
    struct promise *each = replica->promises, *next;

    for (; each; each = next) {
        struct raft_io_append *outer = each->outer;
        raft_io_append_cb done = each->done;

        next = each->next;
        if (!each->is_on_disk) {
            continue; /* libraft's files end it. */
        }
        promise_unlink(replica, each);
        if (each->matters && !each->is_kept) {
            each->replica = NULL;
        } else {
            free(each);
        }
        done(outer, RAFT_CANCELED);
    }
}

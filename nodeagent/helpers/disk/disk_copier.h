/*
 * Lies between a store and its files, and has the one copy that there may be: to local files, to
 * another tccp-disk, or from one. Beside that, it maintains the last thin snapshot that was cut.
 * disk_client.h says what the requests do. Neither a copy nor a thin snapshot ever fails a call of
 * the store.
 */
#ifndef TCCP_NODEAGENT_DISK_COPIER_H
#define TCCP_NODEAGENT_DISK_COPIER_H

#include "nodeagent/helpers/disk/disk_receiver.h"
#include "nodeagent/helpers/disk/disk_sender.h"
#include "nodeagent/storage/thin_snapshot.h"

struct disk_copier {
    struct disk_copy copy;
    struct disk_cargo cargo; /* `own` are the store's files */
    bool is_partial;         /* those began to arrive, and are not whole */

    struct disk_mirror *mirror; /* NULL: nothing is copied to `target` */
    struct disk_files target;

    uint64_t cut_number; /* of a snapshot that the storage itself is to cut; 0: none */
    bool is_cutting;     /* The storage is making that snapshot. */

    /* These two own only their side files, which are -1 if there is no such snapshot. */
    struct thin_snapshot next_thin, thin;
    enum status thin_failure; /* why one was given up, until that is logged */

    struct disk_channel *channel; /* NULL: the disk does not move */
    struct disk_sender *sender;   /* NULL, with a channel: the receiver has it */
    struct disk_receiver receiver;
};

/* What the store is to be given in the place of `files`. The result refers to both. */
struct store_files disk_copier_init(struct disk_copier *copier, struct disk_files *files);

/* These four take the descriptors when they succeed. STATUS_BUSY: there is a copy. STATUS_EXISTS:
 * files that are to be written are not empty. */
WARN_UNUSED enum status disk_copier_copy(struct disk_copier *copier,
                                         const int fds[STORE_FILE_COUNT]);
WARN_UNUSED enum status disk_copier_add(struct disk_copier *copier, uint64_t number,
                                        const int fds[STORE_FILE_COUNT]);
WARN_UNUSED enum status disk_copier_send(struct disk_copier *copier, int fd, struct view key);
WARN_UNUSED enum status disk_copier_receive(struct disk_copier *copier, int fd, struct view key,
                                            uint64_t limit);

/* For storage that cuts snapshots itself. This copy is in step at once. */
WARN_UNUSED enum status disk_copier_mark(struct disk_copier *copier, uint64_t number);
/* The same for a thin snapshot. It takes the descriptor when it succeeds. */
WARN_UNUSED enum status disk_copier_thin(struct disk_copier *copier, int side_fd);

bool disk_copier_may_cut(const struct disk_copier *copier);
/* The store is closed, and writes nothing between these two. After the second the copy is over, and
 * durable unless that fails. */
void disk_copier_cut_begin(struct disk_copier *copier);
WARN_UNUSED enum status disk_copier_cut_end(struct disk_copier *copier);
/* The store is closed. A disk that is being sent arrives or fails within some steps. `state` goes
 * with it, unless it is NULL. */
void disk_copier_release(struct disk_copier *copier, const struct disk_state *state);
bool disk_copier_is_releasing(const struct disk_copier *copier);
/* Also frees all that the copy holds. A thin snapshot that was cut stays. */
void disk_copier_cancel(struct disk_copier *copier);
/* The store writes no more, so the thin snapshot stays valid without being maintained. */
void disk_copier_close(struct disk_copier *copier);

/* The guest's next request is to wait. */
bool disk_copier_is_behind(const struct disk_copier *copier);
/* When the next step is due: what poll() is to wait for, and its timeout. */
int disk_copier_watch(const struct disk_copier *copier, struct pollfd *ret_end);
/* A bounded part of the copy; nothing where there is none. */
void disk_copier_step(struct disk_copier *copier);

#endif

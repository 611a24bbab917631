/*
 * What a thread that runs a transfer shares with the event loop: why the transfer is waiting, and
 * its question for the image store and the nodes' login, which only the leader knows.
 */
#ifndef TCCP_NODEAGENT_TRANSFER_WATCH_H
#define TCCP_NODEAGENT_TRANSFER_WATCH_H

#include "lib/protocol/image/image_store.h"

#include <pthread.h>
#include <stdatomic.h>

struct wait_reason {
    char text[160]; /* "": it is not waiting */
};

struct transfer_watch {
    /* A VM would be lost if this download failed, so it waits for the image store without limit. */
    atomic_bool is_vital;
    atomic_bool asks_for_store; /* The thread sets it, and an answer clears it. */

    pthread_mutex_t mutex; /* for the rest */
    struct wait_reason reason;
    struct image_store store;
};
#define TRANSFER_WATCH_INIT ((struct transfer_watch){.mutex = PTHREAD_MUTEX_INITIALIZER})

/* These two accept NULL for the watch. */
void transfer_watch_set_reason(struct transfer_watch *watch, const char *reason);
struct wait_reason transfer_watch_reason(struct transfer_watch *watch);

/* Does nothing unless the thread is asking. */
void transfer_watch_answer(struct transfer_watch *watch, const struct image_store *store);
/* Copies the latest answer, which names no store if there was none. */
void transfer_watch_store(struct transfer_watch *watch, struct image_store *ret_store);

#endif

#include "nodeagent/image/transfer_watch.h"

#include <stdio.h>

void transfer_watch_set_reason(struct transfer_watch *watch, const char *reason)
{
    if (watch) {
        (void)pthread_mutex_lock(&watch->mutex);
        (void)snprintf(watch->reason.text, sizeof watch->reason.text, "%s", reason);
        (void)pthread_mutex_unlock(&watch->mutex);
    }
}

struct wait_reason transfer_watch_reason(struct transfer_watch *watch)
{
    struct wait_reason reason = {""};

    if (watch) {
        (void)pthread_mutex_lock(&watch->mutex);
        reason = watch->reason;
        (void)pthread_mutex_unlock(&watch->mutex);
    }
    return reason;
}

void transfer_watch_answer(struct transfer_watch *watch, const struct image_store *store)
{
    (void)pthread_mutex_lock(&watch->mutex);
    if (atomic_exchange(&watch->asks_for_store, false)) {
        watch->store = *store;
    }
    (void)pthread_mutex_unlock(&watch->mutex);
}

void transfer_watch_store(struct transfer_watch *watch, struct image_store *ret_store)
{
    (void)pthread_mutex_lock(&watch->mutex);
    *ret_store = watch->store;
    (void)pthread_mutex_unlock(&watch->mutex);
}

#include "cli/ec2/service/queue.h"

#include "lib/base/table.h"

#include <pthread.h>
#include <stdlib.h>

struct queue_entry {
    struct ec2_id id;
    bool is_taken, was_added;
};

struct ec2_queue {
    pthread_mutex_t lock;
    pthread_cond_t has_work;
    struct table entries; /* the oldest first */
};

struct ec2_queue *ec2_queue_new(void)
{
    struct ec2_queue *queue = malloc(sizeof *queue);

    ASSERT(queue);
    *queue =
        (struct ec2_queue){.lock = PTHREAD_MUTEX_INITIALIZER, .has_work = PTHREAD_COND_INITIALIZER};
    TABLE_INIT(&queue->entries, struct queue_entry, id);
    return queue;
}

void ec2_queue_add(struct ec2_queue *queue, struct ec2_id id)
{
    struct queue_entry *entry;

    pthread_mutex_lock(&queue->lock);
    entry = table_find(&queue->entries, &id);
    if (!entry) {
        entry = calloc(1, sizeof *entry);
        ASSERT(entry);
        entry->id = id;
        table_insert(&queue->entries, entry);
    }
    entry->was_added = true;
    pthread_cond_signal(&queue->has_work);
    pthread_mutex_unlock(&queue->lock);
}

struct ec2_id ec2_queue_take(struct ec2_queue *queue)
{
    struct queue_entry *entry;
    size_t cursor = 0;

    pthread_mutex_lock(&queue->lock);
    while (!(entry = table_next(&queue->entries, &cursor)) || entry->is_taken) {
        if (!entry) {
            pthread_cond_wait(&queue->has_work, &queue->lock);
            cursor = 0;
        }
    }
    entry->is_taken = true;
    entry->was_added = false;
    pthread_mutex_unlock(&queue->lock);
    return entry->id;
}

void ec2_queue_return(struct ec2_queue *queue, struct ec2_id id, bool has_more_work)
{
    struct queue_entry *entry;

    pthread_mutex_lock(&queue->lock);
    entry = table_remove(&queue->entries, &id);
    entry->is_taken = false;
    if (has_more_work || entry->was_added) {
        table_insert(&queue->entries, entry);
    } else {
        free(entry);
    }
    pthread_mutex_unlock(&queue->lock);
}

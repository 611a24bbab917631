#include "tcd/replication/raft_heap.h"

#include <pthread.h>
#include <raft.h>
#include <stdlib.h>

/* Larger blocks hold entries, messages and snapshots, which are filled completely before use. */
enum { ZEROED_SIZE_MAX = 4096 };

static void *block_allocate(void *data, size_t size)
{
    (void)data;
    return size <= ZEROED_SIZE_MAX ? calloc(1, size) : malloc(size);
}

/* libraft zeroes its aligned blocks itself, and reallocates only arrays that stay in memory. */
static void heap_replace(void)
{
    static struct raft_heap heap;

    heap = *raft_heap_get();
    heap.malloc = block_allocate;
    raft_heap_set(&heap);
}

void raft_heap_install(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, heap_replace);
}

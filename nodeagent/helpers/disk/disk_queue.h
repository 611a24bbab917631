/*
 * Keeps the drive busy while the one thread does other things: writes that are behind their calls,
 * and reads that are ahead of theirs, by the kernel's asynchronous I/O. Whoever reads through it
 * sees every write that it has taken. It never gives such a write up: one that fails is tried again
 * by each call that has to wait for it, and fails that call.
 */
#ifndef TCCP_NODEAGENT_DISK_QUEUE_H
#define TCCP_NODEAGENT_DISK_QUEUE_H

#include "lib/disk/store.h"

enum { DISK_QUEUE_SIZE = 4 << 20 }; /* bytes that it holds; no one write has more than half */

struct disk_queue;

/* direct: reads and writes these descriptors, and waits. STATUS_UNSUPPORTED: the kernel has no
 * asynchronous I/O, or none left. */
WARN_UNUSED enum status disk_queue_new(const int fds[STORE_FILE_COUNT],
                                       const struct store_files *direct,
                                       struct disk_queue **ret_queue);
/* Waits for what is at the drive, and begins nothing. NULL is fine. */
void disk_queue_free(struct disk_queue *queue);

/* Copies the data. A failure is that of an earlier write, and this one was not taken. */
WARN_UNUSED enum status disk_queue_write(struct disk_queue *queue, enum store_file file,
                                         uint64_t offset, struct view data);
/* Just this will be read, after what was foreseen before, except that leaves are read in any order.
 * It may be overlooked. */
void disk_queue_foresee(struct disk_queue *queue, enum store_file file, uint64_t offset,
                        size_t size);
WARN_UNUSED enum status disk_queue_read(struct disk_queue *queue, enum store_file file,
                                        uint64_t offset, void *ret_data, size_t size);

/* Hands the kernel what has gathered. Due before an answer, and before the thread sleeps. */
void disk_queue_submit(struct disk_queue *queue);
/* When it succeeds, all writes are in the files, and nothing that was read ahead is left. */
WARN_UNUSED enum status disk_queue_drain(struct disk_queue *queue);

/* A background sync, as sync_begin and sync_end of struct store_files. It makes progress only
 * in the second call. */
void disk_queue_sync_begin(struct disk_queue *queue, unsigned files);
WARN_UNUSED enum status disk_queue_sync_end(struct disk_queue *queue, bool may_wait);
/* An eventfd that counts the requests which the kernel has ended. To wait for a sync with poll():
 * reset it, submit, and go to sleep only if disk_queue_sync_end() then says STATUS_BUSY. */
int disk_queue_event_fd(const struct disk_queue *queue);
/*
 * Waits for the syncs that the kernel has. Returns 0, or the errno and the file of one that has
 * ever failed. It is due before every other sync, because the kernel reports a loss only once.
 */
int disk_queue_sync_error(struct disk_queue *queue, enum store_file *ret_file);

#endif

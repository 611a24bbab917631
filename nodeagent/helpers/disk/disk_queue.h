/*
 * Keeps the drive busy while the one thread does other things: writes that are behind their calls,
 * and reads that are ahead of theirs. Whoever reads through it
 * sees every write that it has taken. It never gives such a write up: one that fails is tried again
 * by each call that has to wait for it, and fails that call.
 */
#ifndef TCCP_NODEAGENT_DISK_QUEUE_H
#define TCCP_NODEAGENT_DISK_QUEUE_H

#include "nodeagent/helpers/disk/disk_drive.h"

struct disk_queue;

/* Takes the drive. `direct` reads and writes the same files, and waits. No one write may be larger
 * than half of the drive's ring. */
struct disk_queue *disk_queue_new(const struct disk_drive *drive, const struct store_files *direct);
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

/* Whether the next read that was foreseen would have to wait. */
bool disk_queue_is_reading(struct disk_queue *queue);
/* How many bytes of reads are worth foreseeing. */
size_t disk_queue_read_ahead_size(const struct disk_queue *queue);

/* Hands the drive what has gathered. Due before an answer, and before the thread sleeps. */
void disk_queue_submit(struct disk_queue *queue);
/* When it succeeds, all writes are in the files, and nothing that was read ahead is left. */
WARN_UNUSED enum status disk_queue_drain(struct disk_queue *queue);

/* A background sync, as sync_begin and sync_end of struct store_files. It makes progress only
 * in the second call. */
void disk_queue_sync_begin(struct disk_queue *queue, unsigned files);
WARN_UNUSED enum status disk_queue_sync_end(struct disk_queue *queue, bool may_wait);
/* To wait for a sync or a read with poll(): the first says what to wait for and returns a timeout,
 * and the second is due when poll() has returned for that reason. */
int disk_queue_watch(const struct disk_queue *queue, struct pollfd *ret_end);
void disk_queue_rearm(struct disk_queue *queue);
/*
 * Waits for the syncs that the kernel has. Returns 0, or the errno and the file of one that has
 * ever failed. It is due before every other sync, because the kernel reports a loss only once.
 */
int disk_queue_sync_error(struct disk_queue *queue, enum store_file *ret_file);

#endif

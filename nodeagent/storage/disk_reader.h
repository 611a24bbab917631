/* Reads a snapshot or a disk that nobody writes, from any storage. It blocks, and verifies
 * nothing. */
#ifndef TCCP_NODEAGENT_DISK_READER_H
#define TCCP_NODEAGENT_DISK_READER_H

#include "lib/disk/store_archive.h"
#include "lib/protocol/disk/stored_copy.h"
#include "nodeagent/storage/disk_handle.h"

struct disk_reader;
struct pool_link;

/* The handle's descriptors stay the caller's, and have to outlive the reader. */
WARN_UNUSED enum status disk_reader_new(const struct disk_handle *handle,
                                        struct disk_reader **ret_reader);
/* The same for a link that has not been passed on. */
WARN_UNUSED enum status disk_reader_of_link(struct pool_link *link,
                                            struct disk_reader **ret_reader);
/* The same for what disk_open_for_backup() has opened: a handle, and the side file of a thin
 * snapshot or /dev/null. This reader cannot walk, and fails once a thin snapshot has ended. */
enum { DISK_BACKUP_FD_COUNT = STORE_FILE_COUNT + 1 };
WARN_UNUSED enum status disk_reader_for_backup(const int fds[DISK_BACKUP_FD_COUNT],
                                               struct disk_reader **ret_reader);
/* Accepts NULL. */
void disk_reader_free(struct disk_reader *reader);
DEFINE_OWN_POINTER(disk_reader, disk_reader_free)

/* The `read` of a struct store_files, whose argument is the reader. Any offset and size will do. */
WARN_UNUSED enum status disk_reader_read(void *argument, enum store_file file, uint64_t offset,
                                         void *ret_data, size_t size);
/* Reports each run of whole blocks that is no hole, in order, until the callback fails. */
WARN_UNUSED enum status disk_reader_walk(struct disk_reader *reader,
                                         enum status (*on_extent)(void *argument,
                                                                  struct store_extent extent),
                                         void *argument);

/* One step of a copy that the receiver drives. */
struct copy_piece {
    uint64_t offset;
    size_t size; /* 0: only holes follow */
    uint8_t data[STORED_COPY_PIECE_SIZE];
};
/* Fills an empty piece with the first data at or after its offset. */
WARN_UNUSED enum status copy_piece_read(struct copy_piece *piece, struct disk_reader *reader,
                                        enum store_file file);
/* The same for a small file that is in memory. */
void copy_piece_take(struct copy_piece *piece, struct view file);

#endif

/* Reads the files of a store that nobody writes, from descriptors or through a link to a pool. It
 * blocks, and verifies nothing. */
#ifndef TCCP_NODEAGENT_DISK_READER_H
#define TCCP_NODEAGENT_DISK_READER_H

#include "lib/disk/store_archive.h"

struct disk_reader;
struct pool_link;

/* The descriptors are four files or a passed link (pool_link.h). They stay the caller's. */
WARN_UNUSED enum status disk_reader_new(const int fds[STORE_FILE_COUNT],
                                        struct disk_reader **ret_reader);
/* The link stays the caller's. */
WARN_UNUSED enum status disk_reader_of_link(struct pool_link *link,
                                            struct disk_reader **ret_reader);
/* Accepts NULL. */
void disk_reader_free(struct disk_reader *reader);
DEFINE_OWN_POINTER(disk_reader, disk_reader_free)

/* The `read` of a struct store_files, whose argument is the reader. Any offset and size will do. */
WARN_UNUSED enum status disk_reader_read(void *argument, enum store_file file, uint64_t offset,
                                         void *ret_data, size_t size);
/* Replaces `extent` by the next run of whole blocks that is no hole, or by an empty one if there is
 * none. Begin with an extent that has only its file. */
WARN_UNUSED enum status disk_reader_next(struct disk_reader *reader, struct store_extent *extent);

#endif

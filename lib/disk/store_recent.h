/* The ciphertext that the latest writes have put into the log, so that a round need not read it. */
#ifndef TCCP_DISK_STORE_RECENT_H
#define TCCP_DISK_STORE_RECENT_H

#include "lib/disk/store_log.h"

/* All zeroes: it has nothing. */
struct store_recent {
    uint8_t *blocks;      /* a ring, by the number of the log's entry */
    uint64_t first_entry; /* that it has been given */
};

void store_recent_free(struct store_recent *recent);

/* Of every write, right after store_log_add(). logged: the blocks that follow its header. */
void store_recent_add(struct store_recent *recent, const struct store_log *log,
                      const struct store_record *record, const uint8_t *logged);
/* Of an entry whose block lies in the log. NULL: it has to be read. */
const uint8_t *store_recent_find(const struct store_recent *recent, const struct store_log *log,
                                 uint64_t entry);

#endif

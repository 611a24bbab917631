/* What a suspension needs of a VM's disks. */
#ifndef TCCP_NODEAGENT_SAVED_MEMORY_H
#define TCCP_NODEAGENT_SAVED_MEMORY_H

#include "nodeagent/disk/disk_client.h"
#include "nodeagent/disk/disk_set.h"

/* The store that holds the memory, or NULL if tccp-disk has ended. */
struct disk_client *disk_set_memory_store(const struct disk_set *set);
/* Stops the data disks' writes. They have answered before any later request to tccp-disk has. */
void disk_set_release_data(struct disk_set *set);
/* Hashes the data disks' slots, ids and contents, as they were released or else as they were
 * opened. Returns false if one of them could not be released. */
bool disk_set_hash_data(const struct disk_set *set, bool as_released, struct sha256 *hash);

#endif

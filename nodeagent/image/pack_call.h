/*
 * What the agent, `tccp-disk --pack` and `tccp-fetch --parts` have to agree on
 * (docs/man/tccp-disk.8). Both sockets are of the type SOCK_SEQPACKET.
 *
 * The packer writes part n into slot n % PACK_SLOT_COUNT of the shared memory, and sends its size
 * as a uint64_t. The uploader sends that back once it has stored the part, which frees the slot.
 */
#ifndef TCCP_NODEAGENT_PACK_CALL_H
#define TCCP_NODEAGENT_PACK_CALL_H

#include "lib/disk/store_part.h"
#include "lib/protocol/disk/backup_layout.h"

#define PACK_PROGRAM "tccp-disk"

enum { PACK_SLOT_COUNT = 2, PACK_MEMORY_SIZE = PACK_SLOT_COUNT * STORE_PART_SIZE_MAX };

/* The packer's descriptors. Those of disk_open_for_backup() come last. */
enum { PACK_FD_CONTROL = 3, PACK_FD_PARTS, PACK_FD_MEMORY, PACK_FD_DISK };

/* The one message on the control socket, and its answer. */
struct pack_order {
    uint8_t key[STORE_KEY_SIZE]; /* of the layer */
    struct disk_state state;
    uint64_t since;
    struct backup_name archive; /* Empty: the parts are authenticated, and then dropped. */
};
struct pack_result {
    enum status status; /* STATUS_OK only after the uploader has confirmed every part */
    struct refusal refusal;
    uint64_t next_since, stored_size;
    struct digest digest; /* of the parts' checksums */
    uint32_t part_count;
};

#endif

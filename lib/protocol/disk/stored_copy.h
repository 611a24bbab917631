/*
 * One directory of a disk's files, as the node that stores it describes it
 * (docs/internals/disk-protocol.md, "Copies"). Pure.
 *
 * Nothing in a description is authenticated. It helps to find files, and whoever opens them
 * verifies them.
 */
#ifndef TCCP_PROTOCOL_STORED_COPY_H
#define TCCP_PROTOCOL_STORED_COPY_H

#include "lib/protocol/disk/copy_area.h"
#include "lib/protocol/types/second_disk_name.h"
#include "lib/protocol/vm/launch_request.h"

#include "proto/vm.pb-c.h"

enum {
    STORED_COPY_FILE_COUNT = 5,
    STORED_COPY_KEYS_FILE = 4,
    STORED_COPY_SNAPSHOT_MAX = 64,
    STORED_COPY_PIECE_SIZE = 384 * 1024, /* bytes of a file in one message */
    STORED_COPY_PAGE_COUNT = 1024,       /* descriptions in one message */
};

struct stored_copy {
    struct digest id; /* It changes when the files are written or moved. */
    struct digest disk;
    enum copy_area area;
    uint32_t number; /* tells a disk's copies in one area apart */
    uint64_t file_size, changed_at_s;

    /* The rest comes from the file `keys`, and is zero without it. */
    struct digest vm;    /* that last ran with the disk */
    struct digest image; /* of that VM, which a rescue needs */
    struct digest customer, second_key;
    struct digest launcher; /* the key that launched that VM; it is in no message */
    char vm_name[REQUEST_NAME_LENGTH_MAX + 1];
    char disk_name[SECOND_DISK_NAME_LENGTH_MAX + 1]; /* empty for a boot disk */
    uint64_t writer, sequence;
};

/* The files that a rescue needs: "0.data" and so on, and then "keys". A request adds
 * N * STORED_COPY_FILE_COUNT to the number to get the same file of the Nth newest snapshot. */
const char *stored_copy_file_name(unsigned file);
/* Fills in what the file `keys` says. A file that is damaged or another disk's changes nothing. */
void stored_copy_parse_keys(struct stored_copy *copy, struct view file);
/* Whether `copy` claims a later write than `other`. */
bool stored_copy_is_later(const struct stored_copy *copy, const struct stored_copy *other);

/* Returns `room`, which then points into `copy`. */
Tccp__StoredCopy *stored_copy_to_message(const struct stored_copy *copy, Tccp__StoredCopy *room);
/* Returns false if the message is absent or malformed. */
bool stored_copy_decode(const Tccp__StoredCopy *message, struct stored_copy *ret_copy);

#endif

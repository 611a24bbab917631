/*
 * The messages between tccp-rbd and its one client: a request or a reply in each datagram, and bulk
 * data in shared memory. Pure.
 *
 * Invariants:
 * - Replies and the shared memory are hostile. A client copies bytes out of that memory before it
 *   looks at them, and parses them only with the functions here.
 * - Both programs are on one machine, so the structures are sent as they are. An upgrade can pair
 *   two releases, so kinds and fields are only ever added at the end.
 */
#ifndef TCCP_NODEAGENT_POOL_MESSAGE_H
#define TCCP_NODEAGENT_POOL_MESSAGE_H

#include "lib/disk/store.h"
#include "lib/protocol/disk/copy_area.h"

#define POOL_PROGRAM "tccp-rbd"

enum { POOL_SOCKET_FD = 3, POOL_MEMORY_FD = 4 }; /* as tccp-rbd gets them */

enum {
    /* The memory has the disk engine's ring, and then the data of the one call that waits. */
    POOL_RING_SIZE = 16 << 20,
    POOL_CALL_SIZE = 1 << 20,
    POOL_MEMORY_SIZE = POOL_RING_SIZE + POOL_CALL_SIZE,
    POOL_PIECES_MAX = 128,
    /* A slot has one request at a time. Those below POOL_SLOT_CALL are the ring's. */
    POOL_SLOT_CALL = 128,
    POOL_SLOT_SNAPSHOT,
    POOL_SLOT_COUNT,
    POOL_NAME_SIZE = 96, /* bytes, with the NUL */
    POOL_NAME_PAGE_COUNT = 4096,
    POOL_SNAPSHOT_COUNT_MAX = 256,
};

/* "The data" is the call's part of the memory. Each comment ends with the reply's two values. */
enum pool_request_kind {
    /* These are about the open image, and remain after POOL_REQUEST_SEAL. */
    POOL_REQUEST_READ = 1, /* `file` from the offset `number` on, into the pieces */
    POOL_REQUEST_WRITE,    /* The reply comes when the write is durable. */
    POOL_REQUEST_DISCARD,  /* `size` bytes there. Later requests wait for it. */
    POOL_REQUEST_FIND,     /* the first data from there on: its offset and size, or size 0 */
    POOL_REQUEST_LOCK,     /* `number` is an enum pool_lock. EBUSY: another client has it. */
    POOL_REQUEST_UNLOCK,
    POOL_REQUEST_SNAPSHOT, /* creates the snapshot `number`. Later requests wait for it. */

    POOL_REQUEST_CONNECT, /* The data is a struct pool_login. */
    POOL_REQUEST_SEAL,    /* From now on only the requests above are accepted. */
    POOL_REQUEST_CREATE,  /* the empty image `name` */
    POOL_REQUEST_OPEN,    /* `name`, to be written */
    POOL_REQUEST_INSPECT, /* opens `name` or its snapshot `number`, to be read */
    POOL_REQUEST_CLOSE,
    POOL_REQUEST_MEASURE,   /* the open image: its allocated bytes, and when it was created */
    POOL_REQUEST_SNAPSHOTS, /* writes their numbers into the data: the count */
    POOL_REQUEST_FORGET,    /* removes the snapshot `number` */
    POOL_REQUEST_ROLL_BACK, /* to the snapshot `number`. The data is a struct pool_progress. */
    POOL_REQUEST_COPY,      /* the open image to the new image `name` */
    POOL_REQUEST_RENAME,    /* the image `name` to the name in the data */
    POOL_REQUEST_REMOVE,    /* the image `name`, which has no snapshots */
    POOL_REQUEST_LIST,      /* writes the images' names after `name` into the data: the count */
    POOL_REQUEST_GET,       /* the object `name` into the data: its size, and its time */
    POOL_REQUEST_PUT,       /* replaces the object `name` by `size` bytes of the data */
    POOL_REQUEST_DELETE,    /* the object `name` */
    POOL_REQUEST_SPACE,     /* the pool's size and its free space */
};

/* What to do about another client that has the image's lock. To fence it is to have Ceph refuse
 * all its requests from then on. */
enum pool_lock { POOL_LOCK_IF_FREE, POOL_LOCK_FENCE_IF_SILENT, POOL_LOCK_FENCE };

struct pool_request {
    uint32_t kind, slot, file, piece_count;
    uint64_t number, size;
    char name[POOL_NAME_SIZE];
    struct pool_piece {
        uint32_t at, size; /* in the shared memory */
    } pieces[POOL_PIECES_MAX];
};

struct pool_reply {
    uint32_t slot;
    uint32_t error; /* an errno. ESHUTDOWN means that this client was fenced. */
    uint64_t values[2];
};

struct pool_login {
    char monitors[1024], pool[128], user[128], key[128];
};

struct pool_progress {
    uint64_t done, total;
};

/* Only the pieces that are used are sent. */
struct view pool_request_view(const struct pool_request *request);
/* STATUS_MALFORMED, also for a piece outside the memory. */
WARN_UNUSED enum status pool_request_parse(struct view message, struct pool_request *ret_request);
/* STATUS_MALFORMED. */
WARN_UNUSED enum status pool_reply_parse(struct view message, struct pool_reply *ret_reply);

/* --- the names of images --- */

/* The image of a disk in use is named by its id. Others are `deleted.N.ID` or `set-aside.N.ID`. */
struct pool_image {
    struct digest disk;
    enum copy_area area;
    uint32_t number;
};

struct pool_name {
    char text[POOL_NAME_SIZE];
};
/* With a suffix such as ".keys", this is the name of an object that belongs to the image. */
struct pool_name pool_image_name(const struct pool_image *image, const char *suffix);
/* STATUS_MALFORMED unless pool_image_name() writes just this name. It need not have a NUL. */
WARN_UNUSED enum status pool_image_parse(const struct pool_name *name,
                                         struct pool_image *ret_image);

#endif

/*
 * What agent and tccp-disk say to each other over the control socket (SOCK_SEQPACKET): one message
 * a datagram, integers big-endian. disk_client.h says what the requests do. PURE.
 *
 * A store runs as long as its VM, so either side may be of another release: these messages stay,
 * and a request that a store does not understand is answered with STATUS_MALFORMED. Only messages
 * about second disks have bytes that a release without those does not know.
 */
#ifndef TCCP_NODEAGENT_DISK_CONTROL_H
#define TCCP_NODEAGENT_DISK_CONTROL_H

#include "lib/base/secret.h"
#include "lib/disk/store.h"

enum {
    DISK_CONTROL_SIZE_MAX = 1024, /* bytes, of a message */
    DISK_KEY_SIZE = 32,           /* bytes */
    DISK_PROBLEM_SIZE = 128,      /* characters, with the NUL */
    DISK_SECOND_STORES_MAX = 7,   /* in one tccp-disk, beside that of the first disk */
    /* Beside a SETUP: the files in their order or a link to a pool, then the socket to QEMU. */
    DISK_SETUP_FD_NBD = STORE_FILE_COUNT,
    DISK_SETUP_FD_COUNT,
};

enum disk_request_kind {
    DISK_REQUEST_SETUP = 1,
    DISK_REQUEST_RUN,
    DISK_REQUEST_NOTE,
    DISK_REQUEST_RELEASE,
    DISK_REQUEST_COPY,
    DISK_REQUEST_LOOK,
    DISK_REQUEST_CUT,
    DISK_REQUEST_CANCEL,
    DISK_REQUEST_ADD,
    DISK_REQUEST_SEND,
    DISK_REQUEST_RECEIVE,
    DISK_REQUEST_LIST, /* never about a second disk */
    DISK_REQUEST_DROP, /* always */
    DISK_REQUEST_CUT_ALL,
    DISK_REQUEST_TPM,
    DISK_REQUEST_MEMORY_RESERVE,
    DISK_REQUEST_MEMORY_SAVE,
    DISK_REQUEST_MEMORY_WATCH,
    DISK_REQUEST_MEMORY_SEAL,
    DISK_REQUEST_MEMORY_FIND,
    DISK_REQUEST_MEMORY_LOAD,
    DISK_REQUEST_MEMORY_DROP,
    DISK_REQUEST_RUN_EPHEMERAL,
    DISK_REQUEST_MARK,
    DISK_REQUEST_THIN,
    DISK_REQUEST_ADOPT_TPM,
};
/* How many descriptors come beside it. */
unsigned disk_request_fd_count(enum disk_request_kind kind);
bool disk_request_has_label(enum disk_request_kind kind);

struct disk_request {
    enum disk_request_kind kind;
    uint64_t tag;            /* returned with the reply */
    struct digest disk;      /* the id of a second disk; zeroes: it is about the first */
    uint64_t size;           /* SETUP, RUN, ADOPT_TPM */
    struct disk_state state; /* SETUP, RUN, ADOPT_TPM */
    bool is_incoming;        /* SETUP: nothing is remembered, and `state` is zeroes */
    struct view key;         /* SETUP, SEND, RECEIVE, TPM: DISK_KEY_SIZE bytes */
    uint64_t number;         /* ADD, MARK, MEMORY_RESERVE */
    struct digest label;     /* MEMORY_SEAL, MEMORY_FIND, MEMORY_LOAD; never zeroes */
};

enum disk_copy_state {
    DISK_COPY_NONE,
    DISK_COPY_UNDER_WAY,
    DISK_COPY_IN_STEP, /* it has caught up, and is kept so: ending it takes a moment */
    DISK_COPY_FAILED,  /* until the next is begun, or it is cancelled */
    DISK_COPY_ARRIVED, /* a disk that moves is whole and durable there; until the next write */
};
struct disk_copy {
    enum disk_copy_state state;
    enum status failure;        /* with DISK_COPY_FAILED; STATUS_FULL: no room for it */
    uint64_t copied_size, size; /* bytes; both may rise */
};

struct disk_list {
    unsigned count;
    struct digest ids[DISK_SECOND_STORES_MAX];
};

struct disk_reply {
    uint64_t tag;
    enum status status;
    struct refusal refusal; /* with STATUS_REFUSED */
    struct disk_state state;
    struct disk_copy copy;
    char problem[DISK_PROBLEM_SIZE];
    struct disk_list seconds; /* LIST */
};

/* STATUS_MALFORMED. The key points into `message`. */
WARN_UNUSED enum status disk_request_parse(struct view message, struct disk_request *ret_request);
/* Also of one that is malformed. */
uint64_t disk_request_tag(struct view message);
/* The key is copied to no other place than *ret_message. */
WARN_UNUSED enum status disk_request_encode(const struct disk_request *request,
                                            struct secret *ret_message);

/* STATUS_MALFORMED. Texts come out as printable ASCII. */
WARN_UNUSED enum status disk_reply_parse(struct view message, struct disk_reply *ret_reply);
WARN_UNUSED enum status disk_reply_encode(const struct disk_reply *reply,
                                          struct bytes *ret_message);

#endif

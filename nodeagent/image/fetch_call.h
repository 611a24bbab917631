/* What the agent and tccp-fetch have to agree on (docs/man/tccp-fetch.8). */
#ifndef TCCP_NODEAGENT_FETCH_FETCH_CALL_H
#define TCCP_NODEAGENT_FETCH_FETCH_CALL_H

#include "lib/base/sha256.h"

#define FETCH_PROGRAM "tccp-fetch"
/* Not an argument, which everybody on the host could read: a location may hold a password. */
#define FETCH_LOCATION_ENVIRONMENT "TCCP_FETCH_LOCATION"

/* With --notify, a line on standard error that begins like this says why the transfer is waiting.
 * Without a reason it says that the transfer is moving. */
#define FETCH_WAITING_PREFIX "waiting:"

/* With --export, --unexport and --store, the first input has three lines: the store's URL, region
 * and login. With --export the four files of the snapshot follow. */
enum { FETCH_INPUT_FD = 3, FETCH_INPUT_COUNT = 5 };
/* What --export keeps at the beginning of its output, in bytes. */
struct fetch_progress {
    uint64_t done, total;
};

/* In the modes for backups, the second input is the PEM of the CAs to trust, or empty. The file to
 * upload follows it, or with --changes the snapshot's descriptors, with --parts the socket and the
 * memory of pack_call.h, and with --check an array of struct fetch_expected. */
enum { FETCH_BACKUP_CA_FD = FETCH_INPUT_FD + 1 };
/* A file, or a directory whose files have this size together. */
struct fetch_expected {
    char name[80]; /* relative to the argument NAME */
    uint64_t size; /* 0: any */
    bool is_directory;
};
/* Their output. Only --changes and --check write more than the progress. */
struct fetch_backup {
    struct fetch_progress progress;
    uint64_t next_since, sequence; /* as in lib/disk/store_changes.h */
    struct digest digest;          /* of the parts' checksums */
    uint32_t part_count;
    uint64_t
        found_count; /* --check stops at the first entry that is missing or has another size. */
};

enum fetch_exit {
    FETCH_WHOLE = 0,
    FETCH_FAILED = 1,     /* what was written is worth going on from */
    FETCH_OTHER_SIZE = 3, /* the server's file is not the blob, or --has finds none */
    /* Without --notify, these two are FETCH_FAILED. */
    FETCH_UNAVAILABLE = 4, /* the outage has outlasted the patience */
    FETCH_DENIED = 5,      /* the server wants a login, or another one */
    FETCH_USAGE = 64,
};

#endif

/* Begins a log from a state that comes from outside it, such as a backup. */
#ifndef TCCP_TCD_REPLICA_IMPORT_H
#define TCCP_TCD_REPLICA_IMPORT_H

#include "tcd/replication/replica.h"

struct replica_import {
    const char *directory; /* It exists, and has no log. */
    uint64_t raft_id;      /* Of the only voter. */
    const char *address;
    struct replica_authentication authentication;
    struct view state; /* For replica_machine's restore(). */
    uint64_t revision; /* The state's position. This is also the index at which the log ends. */
    struct digest digest;
};

/* Writes the state as libraft's snapshot, durably, and moves the anchor to it. It blocks. If it is
 * interrupted, the directory must not be used. */
WARN_UNUSED enum status replica_import(const struct replica_import *import);

#endif

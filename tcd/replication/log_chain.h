/*
 * The chain of MACs over a closed member's log (docs/internals/member-state.md). Pure.
 *
 * Every index has a link: the MAC of its entry and of the link before it. So a link stands for the
 * whole log up to its index. These trailers exist only on the member's own disk:
 *
 *     entry      content | previous link (32) | link (32)
 *     snapshot   content | link at its index (32) | run (32) | MAC (32)
 */
#ifndef TCCP_TCD_LOG_CHAIN_H
#define TCCP_TCD_LOG_CHAIN_H

#include "lib/base/sha256.h"

struct raft_entry;
struct raft_snapshot;

enum { CHAIN_ENTRY_TRAILER_SIZE = 2 * SHA256_SIZE };

/* What the log must contain at the next start. It is stored with the TPM's number. */
struct log_anchor {
    uint64_t index; /* The log is on the disk at least up to here. */
    struct digest link;
    uint64_t term, vote;
    struct digest run;         /* Random at each start. It marks the snapshots of this run. */
    uint64_t installing_index; /* Of a leader's snapshot that is replacing the log, or 0. */
    bool is_intact;            /* See tcd/members/rollback.h. Only a clean stop stores it. */
};

struct snapshot_trailer {
    struct digest link, run, mac;
};

struct log_chain {
    struct view key;      /* Borrowed. */
    uint64_t first, last; /* The indexes whose links are known. */
    struct digest *links;
    size_t room;
};
void log_chain_free(struct log_chain *chain);

/* Forgets all links, and starts with this one. */
WARN_UNUSED enum status log_chain_begin(struct log_chain *chain, uint64_t index,
                                        const struct digest *link);
/* The index must be known. */
struct digest log_chain_link(const struct log_chain *chain, uint64_t index);
/* Adds the next entry, and writes its CHAIN_ENTRY_TRAILER_SIZE bytes. */
WARN_UNUSED enum status log_chain_add(struct log_chain *chain, const struct raft_entry *entry,
                                      uint8_t *ret_trailer);
/* Forgets the links before `index`. */
void log_chain_trim(struct log_chain *chain, uint64_t index);

/* Covers the snapshot's position, members and content. */
struct digest log_chain_snapshot_digest(const struct raft_snapshot *snapshot);
/* Covers that digest, and the trailer's link and run. */
struct digest log_chain_snapshot_mac(const struct log_chain *chain, struct digest content,
                                     const struct snapshot_trailer *trailer);
/* Verifies a snapshot from the disk, and cuts its trailer off. Otherwise STATUS_UNTRUSTED. */
WARN_UNUSED enum status log_chain_open_snapshot(const struct log_chain *chain,
                                                struct raft_snapshot *snapshot,
                                                struct snapshot_trailer *ret_trailer);

/* What libraft has read from the disk. */
struct loaded_log {
    uint64_t term, vote, start_index;
    struct raft_snapshot *snapshot; /* May be NULL. */
    struct raft_entry *entries;
    size_t count;
};

/* Verifies the log against the anchor, cuts all trailers off, and takes its links. With
 * STATUS_UNTRUSTED, *ret_why says what is wrong. The trailer is zero if there is no snapshot. */
WARN_UNUSED enum status log_chain_open(struct log_chain *chain, const struct log_anchor *anchor,
                                       const struct loaded_log *log,
                                       struct snapshot_trailer *ret_trailer, const char **ret_why);

#endif

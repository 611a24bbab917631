/* Shared by the replica's files: replica.c (life, turns, rounds), replica_machine.c (what the log
 * drives), replica_members.c (membership), replica_disk.c, replica_snapshots.c (to others),
 * replica_elections.c, replica_files.c (what a start finds), replica_witness.c (what the next one
 * is to find). */
#ifndef TCCP_TCD_REPLICA_INTERNAL_H
#define TCCP_TCD_REPLICA_INTERNAL_H

#include "lib/transport/timer.h"
#include "tcd/replication/ballast.h"
#include "tcd/replication/entry.h"
#include "tcd/replication/raft_inbox.h"
#include "tcd/replication/raft_transport.h"
#include "tcd/replication/replica_queue.h"
#include "tcd/replication/witness.h"

#include <raft.h>
#include <raft/uv.h>
#include <uv.h>

enum { TRAILING_ENTRIES_MAX = 8192, DISK_CHECK_INTERVAL_MS = 250 };
#define REPLICA_WITNESS_NAME "witness"

enum round_kind {
    ROUND_NONE,
    ROUND_FIRST,   /* the barrier with which a term begins */
    ROUND_BARRIER, /* reads only */
    ROUND_BATCH,   /* commands, and the reads that came before it was closed */
};

/* What is in flight. Taking the next one only when this is done is what makes the groups. */
struct round {
    enum round_kind kind;
    uint64_t term, number;
    bool was_applied_as_ours;
    struct raft_apply apply;
    struct raft_barrier barrier;
    struct proposals proposals;
    struct reads reads;
};

struct change {
    bool is_active;
    uint64_t removed_id;
    struct raft_change request;
    replica_done done;
    void *argument;
};

struct transfer {
    bool is_active;
    struct raft_transfer request;
    replica_done done;
    void *argument;
};

/* All zeroes unless this member has voted and has not heard of a leader since. */
struct election {
    unsigned votes;                    /* that were kept */
    raft_time voted_at, patient_until; /* of the latest */
};

/* What a leader knows about how a follower keeps up. */
struct follower {
    uint64_t raft_id, term;
    uint64_t target_index; /* which it has to acknowledge next */
    uint64_t acknowledged_ms, confirmed_ms;
};

/* A committed entry that a follower applies once it has acknowledged the next. */
struct postponed {
    struct bytes entry; /* empty: there is none */
    uint64_t index;
    bool is_due;
};

/* The state of replica_macs.c. */
struct replica_macs {
    struct raft_io files; /* libraft's own functions */
    struct log_chain chain;
    struct log_anchor anchor;
    struct snapshot_trailer loaded; /* of the snapshot that the start found */
    struct linked_append *appends;  /* under way */
};

struct replica_writer {
    struct worker *worker;                               /* NULL before the first snapshot */
    struct snapshot_job *job;                            /* NULL unless a snapshot is being taken */
    __typeof__(((struct raft_io *)0)->snapshot_put) put; /* of the next lower layer */
    struct deferred_install *deferred; /* NULL unless the leader's snapshot waits for the job */
    unsigned failures;                 /* since the last complete snapshot */
    uint64_t retry_ms;                 /* 0 unless a failed snapshot waits for its next attempt */
};

struct replica {
    struct replica_config config;
    struct raft_transport *transport;
    struct raft_io io;    /* what libraft calls; some of it is ours, and calls... */
    struct raft_io inner; /* ... libraft's own, with `io` */
    struct raft_fsm fsm;
    struct raft raft;
    uint64_t incarnation;
    struct replica_macs macs;

    uv_prepare_t prepare;
    uv_check_t check;
    uv_idle_t wake; /* active while there is work for the next turn */
    uv_timer_t guard;
    unsigned handles_open;
    bool is_started, raft_is_closed, is_closing;
    bool is_applying; /* inside libraft, which takes no other order then */
    bool applies_own; /* This process has proposed the entry that it is applying. */
    void (*on_closed)(void *argument);
    void *on_closed_argument;

    uint64_t led_term;   /* in which this member leads; 0: it does not */
    uint64_t led_ms;     /* time_boot_ms() when it began to */
    uint64_t ready_term; /* ... and has applied all that came before; 0: not yet */
    uint64_t turn_ms;    /* CLOCK_BOOTTIME of the loop's last turn */
    bool has_slept;      /* before that turn */
    uint64_t said_ms;    /* when replica_talk had its say last */
    struct round round;
    struct proposals waiting;
    struct reads waiting_reads;
    struct reads roll_calls;
    uint64_t roll_call_ms; /* of the latest */
    struct change change;
    struct transfer transfer;
    struct follower followers[REPLICA_MEMBER_MAX];
    struct postponed postponed;
    bool has_sent; /* since the transport was flushed */

    struct replica_writer writer;
    uint64_t log_bytes, log_entries; /* since the last snapshot */
    uint64_t entries_proposed, commands_proposed, snapshots_taken, snapshots_restored;
    uint64_t batch_began_us;
    struct histogram commits, syncs;

    unsigned appends;            /* under way */
    uint64_t append_progress_ms; /* when one began with none before it, or ended, or could not */
    bool holds_append;           /* the next one begins with replica_release_append() */
    struct append *held_append;
    uint64_t disk_size, disk_free;
    struct ballast ballast;
    bool is_disk_low;

    struct promise *promises;   /* entries that are not acknowledged yet, in order */
    uint64_t mattering_index;   /* no entry after it matters */
    uint64_t promised_term;     /* of the last entry that this run has appended */
    uint64_t acknowledged_term; /* as in replica_statistics */
    int (*append_stored)(struct raft_io *io, struct raft_io_append *request,
                         const struct raft_entry entries[], unsigned count, raft_io_append_cb done);

    struct raft_inbox inbox;
    struct held_vote *held_vote; /* NULL: no vote is waiting for replica_memory */
    uint64_t kept_vote_term;
    struct election election;
    raft_io_tick_cb raft_tick;
    int (*send_other)(struct raft_io *io, struct raft_io_send *request,
                      const struct raft_message *message, raft_io_send_cb done);

    uint64_t opened_index; /* of the last entry in the files, when they were opened */
    struct bytes last_loaded;
    int witness_file;
    struct witness witness;
    struct delivery *deliveries; /* one a member that was ever sent a snapshot */
};

/* Whether the files carry MACs. */
static inline bool replica_is_authenticated(const struct replica *replica)
{
    return replica->config.authentication.key.size > 0;
}

/* Whose `io` libraft calls. */
struct replica *replica_of(struct raft_io *io);
/* libraft's own send(). The message's address is not read: the transport finds the member. */
int replica_send(struct replica *replica, struct raft_io_send *request,
                 const struct raft_message *message, raft_io_send_cb done);
/* What an error of libraft means to a caller. */
enum status status_of_raft(int error);
/* Ends the process. */
_Noreturn void replica_fatal(struct replica *replica, enum replica_fault fault, const char *detail);
/*
 * A process that slept (SIGSTOP, a suspended machine) finds the events of before its sleep waiting
 * for it. What they tell is true of the log, but others may lead since: it must not act on them.
 */
bool replica_is_awake(const struct replica *replica);
bool replica_leads_in(const struct replica *replica, uint64_t term);
/* STATUS_OK when the replica takes proposals; else what to tell the caller. */
enum status replica_check_leader(const struct replica *replica);

/* replica_machine.c: writes what stands before the machine's bytes in a snapshot. */
enum { REPLICA_SNAPSHOT_HEADER_SIZE = 4 + 8 + SHA256_SIZE + 8 };
void replica_snapshot_header(uint64_t revision, const struct digest *digest, size_t state_size,
                             uint8_t *at);
/* replica_machine.c: for raft_init(); applies the entry that was postponed, if there is one. */
struct raft_fsm replica_fsm(struct replica *replica);

/* replica_writer.c */
void replica_watch_writer(struct replica *replica);
WARN_UNUSED enum status replica_writer_begin(struct replica *replica);
void replica_writer_end(struct replica *replica);
/* Logs a failed snapshot and schedules the next attempt, which replica_writer_retry() starts. */
void replica_writer_failed(struct replica *replica, enum status status);
void replica_writer_retry(struct replica *replica, uint64_t now_ms);
/* Returns true if it has kept the message, which replica_writer_resume() then delivers. */
bool replica_writer_defer(struct replica *replica, const struct raft_message *message);
void replica_writer_resume(struct replica *replica);
/* Call it after raft_close(). */
void replica_writer_close(struct replica *replica);
struct snapshot_checksum {
    struct digest digest; /* for the MAC, if the log is authenticated */
    uint64_t size, sum;   /* for the witness, if it is not */
};
/* This costs nothing for the member's own snapshot. */
struct snapshot_checksum replica_snapshot_checksum(const struct replica *replica,
                                                   const struct raft_snapshot *snapshot);
void replica_apply_postponed(struct replica *replica);
/* replica_elections.c: passes a received message on to libraft. */
void replica_deliver(struct replica *replica, struct raft_message *message);
/* replica_disk.c: watches the appends of replica->io, and the free space. */
void replica_watch_disk(struct replica *replica);
void replica_check_disk(struct replica *replica);
void replica_release_append(struct replica *replica);
/* replica_elections.c: sees the messages about votes. */
void replica_watch_elections(struct replica *replica);
void replica_drop_held_vote(struct replica *replica);
/* replica_macs.c, only for an authenticated log. It goes below all other layers. */
void replica_watch_macs(struct replica *replica);
/* The term and vote have been written. */
void replica_anchor_vote(struct replica *replica, uint64_t term, uint64_t vote);
/* Verifies a snapshot that was read for another member, and cuts its trailer off; or halts. */
void replica_open_snapshot(struct replica *replica, struct raft_snapshot *snapshot);
/* replica_promises.c: holds back what must not be forgotten; cancels what is held back. */
void replica_watch_promises(struct replica *replica);
void replica_drop_promises(struct replica *replica);
/* replica_files.c: as replica_check_files(); what the files hold, for the next witness. */
enum status replica_examine_files(const char *directory, struct witness *ret_witness,
                                  uint64_t *ret_last_index, char *ret_error);
enum status replica_read_metadata(const char *directory, struct raft_metadata *ret_metadata);
/* replica_witness.c: opens the file; sees what libraft writes; takes note of how far the log is. */
enum status replica_open_witness(struct replica *replica, char *ret_error);
void replica_watch_files(struct replica *replica);
void replica_follow_log(struct replica *replica);
/* replica_snapshots.c: sends snapshots itself. */
void replica_watch_snapshots(struct replica *replica);
/* There is a new connection to the member: it may not have got what was sent on the one before. */
void replica_connected(struct replica *replica, uint64_t raft_id);
void replica_forget_deliveries(struct replica *replica);
/* replica_members.c: ends a change of membership that cannot come to an end. */
void replica_check_change(struct replica *replica);
/* Answers the roll calls once they are complete. */
void replica_check_roll_calls(struct replica *replica);
/* After libraft has handled a follower's acknowledgement. */
void replica_note_acknowledgement(struct replica *replica, uint64_t raft_id);

#endif

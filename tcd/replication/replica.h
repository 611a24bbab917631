/*
 * One member of the replicated log (libraft): commands go in with replica_propose(), come out on
 * every member, in the same order, in machine.apply. Knows nothing of what commands mean.
 *
 * Group commit: what is proposed while an entry is being written goes into the next one; one entry
 * is in flight. Each entry carries its proposer's position in the state (revision, digest); a
 * member whose state is another one at that point halts. A follower that is writing an entry puts
 * off applying the one before (replica_machine.c).
 *
 * Everything runs on the loop's thread. Callbacks never run inside a call of this header, except
 * machine.restore inside replica_start(), and on_fatal.
 */
#ifndef TCCP_TCD_REPLICA_H
#define TCCP_TCD_REPLICA_H

#include "lib/base/histogram.h"
#include "lib/base/sha256.h"
#include "lib/transport/tls.h"
#include "tcd/replication/log_chain.h"

struct uv_loop_s;
struct replica;

enum {
    REPLICA_COMMAND_SIZE_MAX = 1024 * 1024, /* bytes of one command */
    REPLICA_MEMBER_MAX = 16,
    REPLICA_ADDRESS_SIZE = 300, /* with NUL */
    REPLICA_BEHIND_MS = 3000,   /* without confirming the log, until a voter counts as behind */
};

/* The application protocol of connections between members. */
#define REPLICA_ALPN "tccp-raft/1"

/* The state as bytes: the parts one after the other, which stay until release(owner). */
struct replica_snapshot {
    size_t part_count;
    const struct view *parts;
    void *owner;
    void (*release)(void *owner); /* on the loop, once the parts are on disk or have failed */
    /* A state that takes long to serialize has these two instead of parts. wait() runs on a thread,
     * and if it fails, a new snapshot is taken later. cancel() runs on the loop, and makes wait()
     * return soon. */
    enum status (*wait)(void *owner, struct view *ret_state);
    void (*cancel)(void *owner);
};

/* What the log drives. */
struct replica_machine {
    void *context;
    /*
     * Applies a committed command. proposer_slot is what replica_propose() was given, where this
     * very member proposed the command in the term in which it leads now and still waits for it;
     * NULL otherwise. Only with a slot may the member act on the command in the outside world.
     * It may propose, read and ask from here; changes of membership and stepping down are
     * STATUS_BUSY, closing is a mistake.
     */
    void (*apply)(void *context, struct view command, void *proposer_slot);
    /* The whole state as it is now. This runs on the loop, so it has to be quick. */
    enum status (*snapshot)(void *context, struct replica_snapshot *ret_snapshot);
    /* Replaces the state. */
    enum status (*restore)(void *context, struct view snapshot);
    /* Where the state is: equal on two members exactly if they applied the same. */
    void (*position)(void *context, uint64_t *ret_revision, struct digest *ret_digest);
    /* May the command be proposed? Anything but STATUS_OK is what replica_propose() returns. NULL:
     * every one may. What it finds out it may leave in the slot, for apply(). */
    enum status (*check)(void *context, struct view command, void *proposer_slot);
    /* Whether the command that was just checked is proposed even on a full disk. May be NULL. */
    bool (*is_urgent)(const void *proposer_slot);
    /* Makes the effects of applied commands durable. It runs on a thread after snapshot(), before
     * the log is shortened, and a failure is fatal. May be NULL. */
    enum status (*sync)(void *context);
};

/* Whose certificate is it? Called for the peer of every connection, after the TLS context's verify
 * function has accepted it. Anything but STATUS_OK ends the connection. */
typedef enum status (*replica_identify)(void *argument, struct view certificate,
                                        uint64_t *ret_raft_id, struct refusal *ret_refusal);

/* What members say to each other beside the log; the replica does not know what it means. Optional.
 */
struct replica_talk {
    /* What this member says now, empty for nothing: to each that dials it, and every second. It is
     * read before the next call. */
    struct view (*say)(void *argument);
    /* Something came from that member, now. said: what it says itself; empty: only the log's. */
    void (*hear)(void *argument, uint64_t raft_id, struct view said);
    void *argument;
};

/* Why a member must not go on. */
enum replica_fault {
    REPLICA_FAULT_DISK,
    REPLICA_FAULT_LOG,
    REPLICA_FAULT_DIVERGED,
    REPLICA_FAULT_ENTRY,
    REPLICA_FAULT_SNAPSHOT,
};
const char *replica_fault_name(enum replica_fault fault);

struct replica_callbacks {
    /* This member leads from now on, everything that was committed before is applied, and reads and
     * proposals are taken; or it leads no longer. */
    void (*on_leadership)(void *argument, bool is_leader, uint64_t term);
    /* The function ends the process (after a log line); if it returns, the replica aborts. */
    void (*on_fatal)(void *argument, enum replica_fault fault, const char *detail);
    void *argument;
};

/*
 * What this member must remember once it has acknowledged it, even if somebody puts an older copy
 * of its directory back: changes of membership, and entries with a command that matters. It
 * acknowledges such an entry after keep() has called done(), which it does in any case, perhaps
 * before it returns, perhaps when the replica is closed. Optional.
 */
struct replica_memory {
    bool (*matters)(void *argument, struct view command);
    void (*keep)(void *argument, void (*done)(void *done_argument), void *done_argument);
    void *argument;
};

/*
 * With a key, the files carry MACs (log_chain.h), and replica_start() returns STATUS_MALFORMED
 * unless they match the anchor. Votes and the first entry of each term then wait for
 * replica_memory too, because a member that forgot them could help to overwrite a committed entry.
 */
struct replica_authentication {
    struct view key; /* It outlives the replica. Empty on an ordinary member. */
    struct log_anchor anchor;
    /* Takes the next anchor. It is stored at once if `durably`, and otherwise by the next keep().
     */
    enum status (*on_anchor)(void *argument, const struct log_anchor *anchor, bool durably);
    void *argument;
};

/* Milliseconds and bytes; a field left 0 gets the default. */
struct replica_config {
    struct uv_loop_s *loop;
    const char *directory;      /* exists; nothing else writes there */
    uint64_t raft_id;           /* never used before by a member that lost its directory */
    const char *address;        /* host:port for the other members */
    const char *listen_address; /* NULL: address */
    struct tls_context *server_tls, *client_tls; /* ALPN REPLICA_ALPN, peer certificate required */
    replica_identify identify;
    void *identify_argument;
    struct replica_machine machine;
    struct replica_callbacks callbacks;
    struct replica_memory memory;
    struct replica_authentication authentication;
    struct replica_talk talk;
    unsigned election_timeout_ms;  /* 250 */
    unsigned heartbeat_timeout_ms; /* 50 */
    unsigned disk_timeout_ms;      /* 10,000: a write that takes longer is fatal, unless the disk is
                                      full */
    uint64_t disk_free_min;        /* 64 MiB: with less, it proposes only what is urgent */
    uint64_t snapshot_bytes;       /* 31 MiB of log between snapshots */
    uint64_t trailing_bytes;       /* 8 MiB of log kept behind a snapshot, for members that lag */
    size_t queue_max;              /* 65,536 proposals waiting */
};

/*
 * Looks at a member's files, and changes nothing. STATUS_MALFORMED, from this and no other cause:
 * they are damaged, entries that the member acknowledged may be gone, and it must join again
 * without them, under a new id. STATUS_NOT_FOUND: no such folder; STATUS_IO, STATUS_NO_MEMORY.
 * ret_error holds REPLICA_ERROR_SIZE characters.
 */
enum { REPLICA_ERROR_SIZE = 512 };
WARN_UNUSED enum status replica_check_files(const char *directory, char *ret_error);

/* Before replica_check_files(), for an authenticated log: finishes a truncation, or the
 * installation of a snapshot, that a power cut has interrupted. Fails as replica_check_files(). */
WARN_UNUSED enum status replica_finish_removal(const char *directory,
                                               const struct log_anchor *anchor, char *ret_error);

/* Before replica_open() for replica_bootstrap(): removes what a bootstrap left that was cut off
 * before there was a log, and that libraft takes for one. Anything else stays. As
 * replica_check_files(). */
WARN_UNUSED enum status replica_clear_founding(const char *directory, char *ret_error);

/* Checks and reads the member's files; takes no part yet. As replica_check_files(), and
 * STATUS_DENIED. */
WARN_UNUSED enum status replica_open(const struct replica_config *config,
                                     struct replica **ret_replica, char *ret_error);
/* Makes this member the first and only one of a new cluster; before replica_start(). STATUS_EXISTS
 * when the directory holds a log already. */
WARN_UNUSED enum status replica_bootstrap(struct replica *replica, char *ret_error);
/* Makes this member the only one of the cluster whose log it has, if that ends at last_index; else
 * it was done before, and nothing happens. Before replica_start(). */
WARN_UNUSED enum status replica_recover(struct replica *replica, uint64_t last_index,
                                        char *ret_error);
/* Listens, restores the last snapshot and takes part. A member that is in no cluster yet waits to
 * be added by the leader. STATUS_EXISTS: the address is in use; else as replica_open(). After a
 * failure there is only replica_close(). */
WARN_UNUSED enum status replica_start(struct replica *replica, char *ret_error);
/* Waiting proposals and reads end with STATUS_CLOSED, one in flight with STATUS_UNKNOWN; then
 * on_closed runs and the memory is gone. */
void replica_close(struct replica *replica, void (*on_closed)(void *argument), void *argument);

/* Certificates for connections from now on. */
void replica_set_tls(struct replica *replica, struct tls_context *server_tls,
                     struct tls_context *client_tls);

/* Where a member should be now (tcd/replication/address_book.h). */
struct replica_address {
    uint64_t raft_id; /* 0: it is not known which member is there */
    char address[REPLICA_ADDRESS_SIZE];
};
/* At most REPLICA_MEMBER_MAX. This member announces its own entry from now on. */
void replica_set_addresses(struct replica *replica, const struct replica_address *addresses,
                           size_t count);
/* After replica_start(): also listens on this address. As listener_group_add(). */
WARN_UNUSED enum status replica_listen_on(struct replica *replica, const char *address,
                                          char *ret_error);

typedef void (*replica_done)(void *argument, enum status status);

/*
 * Proposes a command of 1 to REPLICA_COMMAND_SIZE_MAX bytes (copied). STATUS_OK: done() will tell:
 *
 *     STATUS_OK           committed in the term in which it was proposed, and applied here
 *     STATUS_NOT_LEADER   not committed, and never will be
 *     STATUS_UNKNOWN      leadership was lost on the way: it may have been or may yet be committed
 *     STATUS_BUSY         not proposed: the disks are full
 *     STATUS_CLOSED       not proposed: the replica is closing
 *
 * Otherwise nothing was proposed and done() is not called: STATUS_NOT_LEADER, STATUS_NOT_READY (it
 * leads but has not applied everything yet), STATUS_BUSY (queue or disk full), STATUS_TOO_LARGE,
 * STATUS_NO_MEMORY, or what machine.check says. Proposals are committed in the order of the calls.
 */
WARN_UNUSED enum status replica_propose(struct replica *replica, struct view command,
                                        void *proposer_slot, replica_done done, void *argument);

/*
 * done(STATUS_OK): a majority still followed this leader after the call, and the state here holds
 * everything that was committed before the call. Many reads share one round. STATUS_NOT_LEADER,
 * STATUS_NOT_READY, STATUS_BUSY, STATUS_CLOSED as above.
 */
WARN_UNUSED enum status replica_read(struct replica *replica, replica_done done, void *argument);

/*
 * done(STATUS_OK): every voter has confirmed the log since the call, or REPLICA_ROLL_CALL_MS have
 * passed; replica_members() says which have. Otherwise as replica_read().
 */
enum { REPLICA_ROLL_CALL_MS = 2000 };
WARN_UNUSED enum status replica_call_roll(struct replica *replica, replica_done done,
                                          void *argument);

/* Values as in libraft. A standby takes the log but does not vote; a spare is only known. */
enum replica_role { REPLICA_STANDBY = 0, REPLICA_VOTER = 1, REPLICA_SPARE = 2 };

/*
 * Membership, on the leader, one change at a time (STATUS_BUSY). done(): STATUS_OK committed;
 * STATUS_UNKNOWN leadership lost; STATUS_TIMEOUT: the member that was to vote did not catch up. At
 * once: STATUS_NOT_LEADER, STATUS_NOT_READY, STATUS_EXISTS (id or address taken), STATUS_NOT_FOUND,
 * STATUS_CONFLICT (has that role already), STATUS_DENIED (the leader does not remove itself: step
 * down first), STATUS_MALFORMED (address). A member that is added with the address NULL is found
 * only by replica_set_addresses().
 */
WARN_UNUSED enum status replica_add(struct replica *replica, uint64_t raft_id, const char *address,
                                    replica_done done, void *argument);
WARN_UNUSED enum status replica_assign(struct replica *replica, uint64_t raft_id,
                                       enum replica_role role, replica_done done, void *argument);
/* The removed member is not told; the connections with it are dropped. */
WARN_UNUSED enum status replica_remove(struct replica *replica, uint64_t raft_id, replica_done done,
                                       void *argument);
/* Hands the leadership over, to raft_id or (0) to whoever is most up to date. done(): STATUS_OK
 * another one leads; STATUS_TIMEOUT: nobody took it, this one still leads. While it is under way
 * proposals get STATUS_NOT_LEADER. STATUS_NOT_FOUND: there is nobody to hand over to. */
WARN_UNUSED enum status replica_step_down(struct replica *replica, uint64_t raft_id,
                                          replica_done done, void *argument);

/* Leads, and takes proposals and reads. */
bool replica_is_leader(const struct replica *replica);
/* Inside machine.apply: this process has proposed the command, whether or not it still leads. That
 * is true on at most one member, and never when a log is replayed after a restart. */
bool replica_applies_own_proposal(const struct replica *replica);
uint64_t replica_term(const struct replica *replica);
/* Raft id of the leader as far as known here; 0 while nobody leads. */
uint64_t replica_leader(const struct replica *replica);

/* It has an entry that matters (replica_memory) and has not applied it: the leader may have. */
bool replica_awaits_what_matters(const struct replica *replica);

/* For an authenticated log: sets log_anchor.is_intact, until entries are removed from its end. */
void replica_mark_intact(struct replica *replica);

struct replica_member {
    uint64_t raft_id;
    char address[REPLICA_ADDRESS_SIZE]; /* under which it was added */
    enum replica_role role;
    bool is_self;
    /* Only the leader knows these two. A follower confirms the log when it acknowledges all that
     * the leader had at its previous confirmation, so a busy follower does, and a stuck one does
     * not. */
    uint64_t confirmed_ms; /* time_boot_ms(); 0: not in this term */
    bool is_behind;
};
/* The members as known here, uncommitted changes included; returns their number. */
size_t replica_members(const struct replica *replica,
                       struct replica_member ret_members[REPLICA_MEMBER_MAX]);

/* A command of the last entry that the start found, committed or not; empty: there was none. */
struct view replica_last_loaded(const struct replica *replica);

struct replica_statistics {
    uint64_t applied_index, last_index, term;
    /* The last entry that this member has acknowledged. Its term is 0 where it is not known. */
    uint64_t stored_index, acknowledged_term;
    bool is_intact; /* A log without authentication is taken on trust. */
    uint64_t entries_proposed, commands_proposed; /* since the start */
    uint64_t snapshots_taken, snapshots_restored;
    uint64_t disk_size, disk_free; /* bytes; the space that it holds in reserve counts as free */
    bool is_disk_low;
    struct histogram commits, syncs; /* of its own batches, and of all writes to its log */
};
void replica_statistics(const struct replica *replica, struct replica_statistics *ret_statistics);

#endif

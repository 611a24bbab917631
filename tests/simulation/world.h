/*
 * The simulation: coordinators over libraft's in-memory fixture, hosts with launcher, agent and
 * copies of VMs, clients, and a network that loses, repeats, delays and reorders. All of it is
 * drawn from one seed; the same seed gives the same run.
 *
 * What is real: the core, the log entries, raft. What is played: the coordinators' shell
 * (coordinator.c), launcher and agent (host.c), stores and their files (disks.c), their
 * owner (owner.c), looks at health (health.c), clients (client.c), all after
 * docs/internals/protocol.md, sections 3 to 6. What must never happen is watched by oracle.c.
 */
#ifndef TCCP_TESTS_SIMULATION_WORLD_H
#define TCCP_TESTS_SIMULATION_WORLD_H

#include "tcd/core/registry.h"
#include "tcd/replication/raft_inbox.h"

#include <raft.h>
#include <raft/fixture.h>

enum {
    REPLICA_MAX = 5,
    HOST_COUNT = 4,
    VM_MAX = 12,    /* launched in the course of a run */
    SECOND_MAX = 3, /* second disks that are added in the course of a run */
    /* A VM's part 0 is its first disk; its part n is second disk n, while that is attached to it.
     */
    PART_MAX = 1 + SECOND_MAX,
    DISK_MAX = VM_MAX + SECOND_MAX, /* see disk_number() */
    CLIENT_COUNT = 2,
    MESSAGE_MAX = 1024,
    PROPOSAL_MAX = 256,
    HISTORY_MAX = 20000,
    REQUEST_MAX = 400, /* of a client */
    WRITE_MAX = 600,   /* to one disk */
    SNAPSHOT_NAME_COUNT = 2,

    STORM_MS = 40000, /* then the faults end */
    LEASE_MS = 2000,
    SCAN_MS = 150,
    RETRY_MS = 400,
    FENCE_MS = 100,
};

/* Rules of section 5 that the played parts can be told to break, to see that it is noticed. */
struct broken {
    bool generations;    /* (a) the launcher does not keep the highest generation */
    bool local_resume;   /* (b) a source resumes by itself */
    bool early_destroy;  /* (c) the losing copy is destroyed before the winner resumed */
    bool no_pause;       /* a withdrawn grant is not heeded: the launcher forgets the freeze */
    bool no_deadline;    /* (e) the launcher does not enforce deadlines */
    bool executes_again; /* requests lose their numbers on the way */
    bool early_mark;     /* a store marks the files as it opens them, before that is committed */
    bool no_first_look;  /* a new leader does not take up the looks of the one before */
    bool loses_members;  /* This breaks no rule: all members are lost once (disaster.c). */
    bool no_search;      /* After that, the leader does not wait for the hosts. */
    bool rotates;        /* This breaks no rule either (rotation.c). */
    bool suspends;       /* Nor does this (suspension.c). */
    bool changes_voters; /* Nor does this (membership.c). */
    bool no_label;       /* Saved memory is loaded whatever its label is. */
};

enum message_kind {
    MESSAGE_NONE,
    /* to a host */
    MESSAGE_REGISTERED,
    MESSAGE_CHALLENGE,
    MESSAGE_RENEWED,
    MESSAGE_ORDER, /* with the key */
    MESSAGE_GRANT,
    MESSAGE_TICKET_SOURCE,
    MESSAGE_TICKET_DESTINATION, /* with the key */
    MESSAGE_DESTROY,
    MESSAGE_STOP,
    MESSAGE_PAUSE,
    MESSAGE_SUSPEND,
    MESSAGE_ERASE,
    MESSAGE_SNAPSHOT,
    MESSAGE_TIDY,
    MESSAGE_DISKS, /* which a VM that runs is to have */
    MESSAGE_LOOK,  /* at its health */
    /* to a coordinator */
    MESSAGE_REGISTER,
    MESSAGE_RENEW,
    MESSAGE_READY,   /* holds a complete copy that waits for a grant */
    MESSAGE_RUNNING, /* runs it by a grant of that generation */
    MESSAGE_REPORTED,
    MESSAGE_DESTROYED,
    MESSAGE_STOPPED,
    MESSAGE_PAUSED, /* frozen, as asked at that generation */
    MESSAGE_OPENED, /* its disks, or the second one that is being attached */
    MESSAGE_NOT_ATTACHED,
    MESSAGE_NOT_SAVED,
    MESSAGE_ERASED,
    MESSAGE_TAKEN,
    MESSAGE_NOT_TAKEN,
    MESSAGE_TIDIED,
    MESSAGE_MEASURED,
    MESSAGE_REQUEST,
    /* to a client */
    MESSAGE_ANSWER,
};

enum copy_state { COPY_ABSENT, COPY_INCOMING, COPY_FROZEN, COPY_RUNNING };

/* A struct disk_state, but small. */
struct stamp {
    uint32_t writer, sequence, chain;
    bool closed;
};

/* What is said of one disk of a VM. */
struct part {
    bool is_there, is_opening;
    uint32_t generation;
    struct stamp state;
    uint64_t snapshots; /* a bit for each that is ready */
};

struct memory_image {
    uint64_t generation; /* its label; 0: there is none */
    uint64_t run;        /* the VM's entry in run_counts when it was saved */
    uint32_t chains[PART_MAX];
};

struct files {
    struct memory_image memory;
    uint32_t mark; /* the writer that began last */
    uint32_t sequence, flushed;
    uint32_t chains[WRITE_MAX + 1]; /* after each write */
};

struct folder {
    bool is_made;
    struct files disk;
    uint64_t snapshots; /* as in struct part */
};

struct store {
    struct part told; /* is_there: the copy holds this disk */
    bool is_opened;   /* and has not begun */
    bool has_begun;   /* to write, as state.writer */
    bool has_memory;  /* its guest has seen the disk, at state.sequence */
    struct stamp state;
    uint64_t write_at_ms;
};

struct inventory_item {
    enum copy_state state;
    uint64_t seen, granted;
    bool was_handed_on;
};

/* What the hosts have shown to a leader in its term. */
struct search {
    uint64_t since_ms;
    bool has_shown[HOST_COUNT];
    struct inventory_item inventories[HOST_COUNT][VM_MAX];
};

struct message {
    enum message_kind kind;
    uint64_t due_ms;
    uint64_t order; /* in which it was sent */
    unsigned to;    /* host, replica or client */
    unsigned from;
    unsigned vm;
    uint64_t generation, registration, migration, number, time_ms;
    unsigned peer; /* host */
    enum migration_side side;
    enum stop_cause cause;
    uint64_t key; /* number of the trusted key */
    struct boot_counters boot;
    enum refusal_code verdict;
    uint64_t id;
    uint64_t start_generation, saved_generation;
    bool must_resume;
    uint64_t revision; /* of the state that it was made of */
    struct part parts[PART_MAX];
    unsigned part; /* that it is about, or that was found so: */
    struct stamp found;
    struct inventory_item inventory[VM_MAX];
    struct stamp notes[DISK_MAX];
    enum health_property property;
    enum health_verdict health;
    struct digest nonce; /* of the subscription */
};

/* A host's copy of one VM, with what its launcher keeps of it. */
struct copy {
    enum copy_state state;
    uint64_t seen; /* highest generation */
    uint64_t grant_generation, grant_registration;
    uint64_t run_until_ms;
    uint64_t migration; /* that it is part of, on either side */
    unsigned peer;      /* host */
    uint64_t freeze_at_ms, transfer_at_ms;
    bool frozen_by_migration, transferred;
    uint64_t lost_generation; /* it died; to be reported */
    enum stop_cause cause;
    uint64_t started;    /* no order to start at this generation, or an earlier one, is new */
    uint64_t loaded_run; /* of the memory that it is to resume from; 0: none */
    uint64_t unsaved_generation; /* at which a save has failed */
    struct store stores[PART_MAX];
    uint64_t revision; /* of the last word on which disks it has */
    /* To be reported with its end. */
    struct part last[PART_MAX];
    uint64_t saved_generation;
    unsigned refused_part;
    struct stamp found;
};

struct host {
    bool up, agent;
    uint64_t up_at_ms, agent_at_ms;
    uint64_t reset_count, booted_at_ms;
    uint64_t key;          /* trusted key of the agent */
    uint64_t registration; /* 0: none */
    uint64_t lease_until_ms;
    uint64_t next_register_ms, register_sent_ms, next_report_ms;
    unsigned rate_percent; /* its clock against the world's */
    struct copy copies[VM_MAX];
    uint64_t revisions[PART_MAX]; /* of the last word on whether it has files of a second disk */
};

struct proposal {
    struct bytes command;
    enum command_kind kind;
    enum { BY_ITSELF, BY_HOST, BY_CLIENT } origin;
    unsigned from;
    uint64_t number;        /* of the client's request */
    struct message message; /* of the host */
};

struct replica {
    unsigned index;
    struct raft_fsm fsm;
    struct raft_inbox inbox;
    struct raft_change change;
    bool is_changing;
    struct registry *registry;
    bool leads;
    raft_term term;
    uint64_t term_began_ms, next_scan_ms;
    size_t queue_count;
    struct proposal queue[PROPOSAL_MAX];
    bool in_flight;
    uint64_t entry_number;
    struct digest flight_digest;
    size_t flight_count;
    struct proposal flight[PROPOSAL_MAX];
    bool flight_applied;
    struct outcome flight_outcomes[PROPOSAL_MAX];
    uint64_t renewed_at_ms[HOST_COUNT];
    uint64_t challenged_at_ms[HOST_COUNT];
    uint64_t without_lease_since_ms[HOST_COUNT];
    uint64_t released_at_ms[VM_MAX]; /* when its key was sent last */
    uint64_t paused_generation[VM_MAX];
    uint64_t migration_began_ms[VM_MAX]; /* when this leader saw it first; 0: none is open */
    uint64_t looked_at_ms[VM_MAX][PROPERTY_COUNT];
    struct search search;
};

/* What a number of a client's session asks for. */
struct request {
    enum command_kind kind;
    unsigned vm, host;
    bool revert, on;
};

struct client {
    uint64_t session;
    uint64_t number;
    bool waiting;
    uint64_t next_ms;
    struct request requests[REQUEST_MAX + 1];
    uint64_t answered_count;
    struct {
        uint64_t session, number;
        enum refusal_code verdict;
    } answered[REQUEST_MAX];
};

struct world;

struct health_account {
    struct health_subscription subscription; /* the last one; all are to memory-isolation */
    uint64_t sequence;
    uint32_t in_a_row;        /* of bad verdicts on its kernel */
    enum health_response due; /* for those */
    bool is_held;
    uint64_t held_generation; /* at which that began */
};

struct policy_account {
    uint64_t number, released_generation;
    bool is_pinned;
};

/* What must hold; see oracle.c. */
struct oracle {
    struct digest history[HISTORY_MAX], roots[HISTORY_MAX];
    uint64_t history_count; /* revisions 1 to history_count are known */
    /* A second, simpler account of who may be given a key. */
    bool lease_live[HISTORY_MAX]; /* by registration */
    uint64_t registration[HOST_COUNT];
    bool was_admitted[HOST_COUNT]; /* even if a manifest has left it out since */
    bool revoked[HOST_COUNT], quarantined[HOST_COUNT], listed[HOST_COUNT], expired;
    uint64_t manifest_version;
    uint64_t generations[VM_MAX];
    unsigned migration_vm[HISTORY_MAX];
    unsigned executed[CLIENT_COUNT][REQUEST_MAX + 1];
    uint64_t stopped_generation[VM_MAX]; /* at which its policy ended it on a bad node */
    uint64_t ended_generation[VM_MAX];   /* at which its last run was over */
    bool is_opened[VM_MAX], is_local[DISK_MAX];
    bool has_given_up[DISK_MAX]; /* writes, by its owner's word */
    bool was_out[HOST_COUNT];    /* revoked, or not in the manifest */
    struct stamp remembered[DISK_MAX];
    uint64_t openings, handovers, acceptances, erasures;
    uint64_t snapshots, moves, spares;
    uint64_t attachments, plugs; /* of second disks; of those, to VMs that ran */
    uint64_t disk_steps;         /* commands about a VM whose disk lasts, accepted or refused */
    uint64_t withdrawals, evacuations, resumes;
    uint64_t located;             /* VMs that were found after a recovery */
    uint64_t launched_in[VM_MAX]; /* the epoch */
    uint64_t carried_over;        /* readoptions of VMs from an earlier epoch */
    struct health_account health[VM_MAX];
    struct policy_account policies[VM_MAX];
    uint64_t policy_changes;
    uint64_t subscriptions, verdicts, holds, releases_of_held;
    uint64_t releases, migrations, reverts, restarts, readoptions, refusals, repeats;
};

struct disaster {
    uint64_t due_ms; /* Of the backup, and then of the loss. */
    struct bytes backup;
    struct oracle oracle; /* As it was at the backup. */
    bool has_struck;
    bool was_running[VM_MAX][HOST_COUNT];
};

struct world {
    uint64_t seed, random;
    struct broken broken;
    unsigned replica_count;
    struct raft_fixture fixture;
    struct raft_io fixture_io; /* The functions that the fixture gave to each member. */
    uint64_t corrected_configurations;
    struct replica replicas[REPLICA_MAX];
    struct host hosts[HOST_COUNT];
    struct client clients[CLIENT_COUNT];
    struct message messages[MESSAGE_MAX];
    size_t message_end; /* none lies there or beyond */
    uint64_t sent;
    struct folder folders[DISK_MAX][HOST_COUNT + 1]; /* the last one is the shared one */
    bool is_turned_back[DISK_MAX];                   /* and not opened since */
    uint32_t write_count;
    bool memory_misfits[VM_MAX]; /* A resume has failed for that, and its owner has yet to act. */
    uint64_t run_counts[VM_MAX]; /* how often a copy has begun to run */
    uint64_t keys;               /* numbers of trusted keys and nonces given so far */
    unsigned vm_count;
    bool trace; /* say what is committed and what happens to copies */
    bool calm;  /* no more faults, nothing lost, no new requests */
    uint32_t manifest_hosts;
    uint64_t manifest_version;
    unsigned policy_revision;
    struct oracle oracle;
    struct disaster disaster;
    char failure[256];
};

/* membership.c. A member must be attached before it starts. */
void membership_attach(struct world *world, unsigned index);
void membership_tick(struct world *world, unsigned index);

uint64_t world_now(const struct world *world); /* ms */
uint32_t world_draw(struct world *world, uint32_t bound);
/* True once in `of` times, never in calm times. */
bool world_chance(struct world *world, uint32_t of);
void world_fail(struct world *world, const char *format, ...) __attribute__((format(printf, 2, 3)));
struct digest world_vm_id(unsigned vm);
/* D of the VM's policy; the launcher knows it from the order. */
uint64_t world_patience_ms(unsigned vm);
/* VM_MAX when it is none of ours. */
unsigned world_vm_number(const struct digest *id);
/* NULL when the manifest does not name it and it was forgotten. */
const struct node *world_node(const struct registry *registry, unsigned host);
/* HOST_COUNT when there is none. */
unsigned world_host_number(const struct registry *registry, uint64_t node_id);

/* Destroys all replicas and their logs, and starts new ones with this state. */
void world_replace_members(struct world *world, struct view snapshot);

/* disaster.c */
void disaster_tick(struct world *world);
/* Whether the replica must serve nobody, and call disaster_recover() instead of scanning. */
bool disaster_holds_up(const struct world *world, const struct replica *replica);
void disaster_recover(struct world *world, struct replica *replica);
void disaster_search(struct world *world, struct replica *replica, const struct vm *vm);

/* rotation.c */
void rotation_scan(struct world *world, struct replica *replica);
void rotation_propose(struct world *world, struct replica *replica);
void rotation_check_release(struct world *world, const struct command *command,
                            uint64_t registration);

/* network.c: takes a copy. Lost, doubled and delayed as it happens. */
void network_send(struct world *world, const struct message *message);
void network_deliver(struct world *world);

/* host.c */
void host_start(struct world *world, unsigned host);
void host_receive(struct world *world, const struct message *message);
void host_tick(struct world *world, unsigned host);
void host_disturb(struct world *world, unsigned host);

/* disks.c */
bool disk_lasts(unsigned vm);
const char *disk_storage_of(unsigned host);
struct disk_state disk_state_of(struct stamp stamp);
struct stamp disk_stamp_of(const struct disk_state *state);
/* From 0 to DISK_MAX: first disks, then second ones. */
unsigned disk_number(unsigned vm, unsigned part);
unsigned disk_number_of(const struct disk *disk);
unsigned disk_part_of(const struct disk *disk);
struct digest disk_id(unsigned number);
struct part disk_tell(const struct disk *disk);
/* A store that refuses the files ends its copy: then disk_run() is false. So it is for a message
 * that a later one has overtaken. */
void disk_open(struct world *world, const struct message *order);
bool disk_run(struct world *world, const struct message *grant);
/* For a copy that runs. False: it is refused. */
bool disk_open_part(struct world *world, const struct message *message, unsigned part);
void disk_write(struct world *world, unsigned host, unsigned vm);
/* Zeroes of a store that has not begun. */
struct stamp disk_flush(struct world *world, unsigned host, unsigned vm, unsigned part,
                        bool closes);
void disks_flush(struct world *world, unsigned host, unsigned vm, bool closes,
                 struct part ret_parts[PART_MAX]);
void disk_lose_power(struct world *world, unsigned host, unsigned vm);
/* Whoever holds the files of a disk that is not in use puts an older state back. */
void disk_turn_back(struct world *world, unsigned disk);

/* suspension.c */
void memory_save(struct world *world, unsigned host, unsigned vm);
/* After disk_open(). It ends a copy that has not found what the order expects. */
void memory_load(struct world *world, const struct message *order);
/* Sometimes ends a copy that has loaded memory and has its grant, before its guest runs. */
bool memory_stays_unused(struct world *world, unsigned host, unsigned vm);
void memory_runs(struct world *world, struct copy *copy, unsigned vm);

/* owner.c */
void owner_prepare(struct world *world, struct replica *replica);
void owner_acts(struct world *world, struct replica *replica, const struct vm *vm);
void owner_minds_health(struct world *world, struct replica *replica, const struct vm *vm);

/* health.c */
bool health_is_watched(unsigned vm);
struct health_policy health_policy_of(unsigned vm);
void health_look(struct world *world, struct replica *replica, const struct vm *vm);
enum health_verdict health_measure(struct world *world, const struct copy *copy);
void health_propose(struct world *world, struct replica *replica,
                    const struct message *measurement);
/* The response that holds it has been carried out. */
bool health_is_obeyed(const struct world *world, const struct vm *vm);
/* For the oracle. about: the VM on which the command was executed; VM_MAX: none. */
void health_follow(struct world *world, const struct registry *registry,
                   const struct command *command, unsigned about);
void health_copy_runs(struct world *world, unsigned host, unsigned vm);
/* Of a VM that runs. */
bool health_is_settled(const struct world *world, const struct vm *vm);

/* disks.c: where files are */
struct folder *folder_of(struct world *world, unsigned host, unsigned disk);
void folder_erase(struct world *world, unsigned host, unsigned disk);
/* The destination of a migration makes room for a local disk; the source sends it. */
void folder_expect(struct world *world, unsigned host, unsigned disk);
void folder_send(struct world *world, unsigned host, unsigned vm, unsigned part);
/* Returns false if it has failed. */
bool folder_snapshot(struct world *world, const struct message *command);
/* Each ready snapshot lies with the disk. */
void folders_check(struct world *world, const struct registry *registry, const struct disk *disk);
/* Nothing lies anywhere that nobody needs, and nothing is still to be done there. */
bool folders_are_tidy(const struct world *world, const struct registry *registry,
                      const struct disk *disk);

/* coordinator.c, proposals.c */
void replica_start(struct world *world, unsigned replica);
void replica_stop(struct replica *replica);
void replica_receive(struct world *world, const struct message *message);
void replica_tick(struct world *world, unsigned replica);
void replica_restart(struct world *world, unsigned replica); /* from its snapshot */
void replica_propose(struct replica *replica, const struct command *command,
                     const struct proposal *origin);
/* Scans the state for what is pending, and acts. */
void replica_scan(struct world *world, struct replica *replica);
/* The command was committed, this replica had proposed it and leads in the same term. */
void replica_committed(struct world *world, struct replica *replica,
                       const struct proposal *proposal, const struct outcome *outcome);

/* client.c */
void client_tick(struct world *world, unsigned client);
void client_receive(struct world *world, const struct message *message);
/* The leader's part: makes a command of the request; false when it makes no sense now. */
bool client_command(struct world *world, struct replica *replica, const struct message *message,
                    struct command *ret_command);

/* oracle.c */
/* The index of a registration or a migration. A run has at most two eras, which share the arrays.
 */
size_t oracle_slot(uint64_t number);
void oracle_applied(struct world *world, const struct replica *replica,
                    const struct command *command, const struct outcome *outcome);
void oracle_copy_runs(struct world *world, unsigned host, unsigned vm);
void oracle_copy_paused(struct world *world, unsigned host, unsigned vm, uint64_t generation);
void oracle_copy_goes(struct world *world, unsigned host, unsigned vm);
/* The newest state, and a disk that it knows. */
const struct registry *oracle_registry(const struct world *world);
const struct disk *oracle_disk(const struct world *world, unsigned disk);
/* By the newest state: the message is of the generations of the VM and of that part; so is this
 * record. */
bool oracle_is_current(const struct world *world, const struct message *message, unsigned part);
bool oracle_is_at_rest(const struct world *world, const struct disk *disk);
void oracle_at_the_end(struct world *world);
bool oracle_is_settled(const struct world *world);

/* simulate.c: runs one seed; false when something was violated, with the reason in world->failure.
 */
bool world_run(struct world *world, uint64_t seed, unsigned replica_count, struct broken broken,
               bool trace);

/* policies.c */
bool policy_host_is_old(const struct world *world, unsigned host);
struct command policy_change_draw(struct world *world, const struct vm *vm);
void policy_follow_change(struct world *world, unsigned vm, const struct new_policy *change);
void policy_follow_release(struct world *world, unsigned vm, unsigned host, bool is_migration);

/* indexes.c */
void indexes_check(struct world *world, const struct registry *registry);

#endif

/* Internal to the core: the registry's insides, and what its nouns share while applying. */
#ifndef TCCP_CORE_STATE_H
#define TCCP_CORE_STATE_H

#include "lib/base/table.h"
#include "tcd/core/registry.h"

struct session;

struct registry {
    uint32_t level;
    uint64_t revision;
    struct digest digest;
    uint64_t time_s; /* the greatest date; use registry_now() instead */
    struct state_clock clock;
    struct merkle_frontier audit;
    struct digest audit_salt;
    uint64_t audit_linked_from, audit_last_purge;
    struct audit_pruning audit_pruning;
    struct registry_counters counters;
    uint64_t next_raft_id, next_session, next_node, next_registration, next_migration;
    uint64_t tombstone_horizon_s;
    uint32_t network_turn;

    struct perimeter perimeter;
    unsigned member_entry_count;
    struct member_entry member_entries[CORE_MEMBER_COUNT_MAX];

    struct table members; /* by raft id */
    struct table users, users_by_key;
    struct table nodes; /* by id */
    struct table nodes_by_ek, nodes_by_name, nodes_by_registration;
    struct table sessions; /* least recently used first */
    size_t result_slots;   /* over all sessions */
    struct table seen;
    struct table vms;
    struct table migrations;  /* VMs with an open one, by its id */
    struct table references;  /* in the order in which their uploads began */
    uint64_t reference_bytes; /* their sizes, of incomplete ones too */
    struct table networks, networks_by_number;
    struct table quotas;
    struct table team_documents;  /* by founder */
    uint64_t team_documents_size; /* of their contents */
    struct table second_disks;
    struct table cpus; /* struct cpu_record */

    /* Follows from the VMs and the second disks. */
    struct table cards_by_mac, cards_by_address[FAMILY_COUNT];
    struct table disks; /* of both kinds, by id */
    struct table accounts, vm_names, vm_groups, second_disks_by_name;
    uint64_t request_excess_size, last_words_size, disk_snapshot_count;
    struct registry_index *index;

    /* Of a snapshot that is being restored: the set whose data are to come. */
    struct {
        struct reference_blob *blob; /* NULL: none */
        uint64_t received;
        struct digest prefix;
    } restoring;

    /* of the command that is being applied, and of its outcome until the next */
    const struct command *command;
    struct sha256 chain;
    uint64_t made_id, made_generation;
    char refusal_detail[CORE_DETAIL_LENGTH_MAX + 1];
    struct canonical leaf; /* open while leaf_open */
    bool leaf_open;
    size_t leaf_count, leaf_capacity;
    struct bytes *leaf_bytes;
    struct view *leaf_views;
    struct digest *leaf_hashes;
    size_t item_count;
    enum refusal_code *items;
};

/* The core's TRY: returns the code of `call` from the calling function unless it is REFUSAL_NONE.
 */
#define TRY_VERDICT(call)                                                                          \
    do {                                                                                           \
        const enum refusal_code try_verdict_ = (call);                                             \
        if (try_verdict_ != REFUSAL_NONE) {                                                        \
            return try_verdict_;                                                                   \
        }                                                                                          \
    } while (0)

/*
 * Fills the outcome's detail; returns the code. The detail enters the audit log, which must be the
 * same on members of all releases. So the wording of a released refusal can change only with a new
 * command level, through registry_wording().
 */
PRINTF_LIKE(3, 4)
enum refusal_code state_refuse(struct registry *registry, enum refusal_code code,
                               const char *format, ...);
enum refusal_code state_refuse_as(struct registry *registry, const struct refusal *refusal);
/*
 * A refusal whose detail is "node NAME" and then `rest`, for commands that a customer can ask for.
 * From LEVEL_OWNER_RIGHTS on a customer is told "the node", since customers do not learn which node
 * has their VM. The detail goes into the audit log, so earlier levels must keep their words.
 */
enum refusal_code state_refuse_node(struct registry *registry, enum refusal_code code,
                                    const struct node *node, const char *rest);

/* Higher than any that a node has heard, also of members that were lost. */
uint64_t state_number_after(const struct registry *registry, uint64_t number);
/* The same for a request that a node takes for done if it has seen its number. These numbers also
 * jump after a suspected rollback, which may have forgotten some. */
uint64_t state_request_number_after(const struct registry *registry, uint64_t number);
/* The same, but it also keeps up with the date, which goes on while the state is rolled back. So it
 * does not repeat after a rollback that nobody has noticed, unless the date was wrong. */
uint64_t state_dated_number_after(const struct registry *registry, uint64_t number);

/* malloc and calloc that abort: see registry.h. */
void *state_alloc(size_t count, size_t size);
struct bytes state_copy(struct view source);

/* Copies as much of the text as fits, with zeros after it. */
void state_text(char *destination, size_t size, const char *text);
/* Replaces the VM's detail, and forgets the refusal that the former one was about. */
void vm_explain(struct vm *vm, const char *detail);

/* A padded key of the tables by name; false when the name is too long to be one. */
bool state_name(const char *text, struct core_name *ret_name);

#endif

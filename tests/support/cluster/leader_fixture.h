/*
 * A leader for tests of the parts of tcd. Its registry, its keys and its reconciler are real. The
 * fixture stands in for the log and for the connections to nodes and users: by default a proposal
 * is committed at once, a majority confirms at once, and messages to nodes are dropped.
 */
#ifndef TCCP_TESTS_SUPPORT_LEADER_FIXTURE_H
#define TCCP_TESTS_SUPPORT_LEADER_FIXTURE_H

#include "tests/support/cluster/core_fixture.h"

#include "tcd/admin/admin_call.h"

/* A test replaces the defaults that it cares about, and leaves the others NULL. */
struct leader_hooks {
    void (*propose)(struct command *command, proposal_done done, void *argument);
    enum status (*read)(replica_done done, void *argument);
    enum status (*send)(uint64_t registration_id, Tccp__NodeMessageKind kind, struct view payload);
    struct storage_space (*space)(uint64_t registration_id);
    /* Ends a call of leader_session(). The call stays the test's. */
    void (*answer)(struct admin_call *call, Tccp__AdminResponse *response);
    uint64_t (*now_ms)(void);
    const struct scope *scope; /* of the seed; by default the registry's */
};

struct leader {
    struct consensus consensus; /* first */
    struct fixture *core;
    struct leader_hooks hooks;
    struct keyring keyring;
    struct node_link nodes;
    struct leases *leases;
    struct reconciler *reconciler;
    struct admin admin;

    /* What a test may change at any time. */
    bool follows, nodes_are_away;
    uint64_t steady_s;  /* 0: the steady clock is the date. */
    size_t queued_size; /* on each node's connection */
    struct in_force *in_force;

    uint64_t successor; /* who was asked last to lead; 0: nobody */
};

/* `core` has been started. Neither it nor the leader may move until leader_stop(). */
void leader_start(struct leader *leader, struct fixture *core, struct leader_hooks hooks);
/* Also stops the core. */
void leader_stop(struct leader *leader);

/* What a proposal does by default. */
void leader_commit(const struct leader *leader, struct command *command, proposal_done done,
                   void *argument);
/* The reconciler goes on as if it had sent the VM's key for its present generation. */
void leader_assume_key_sent(struct leader *leader, const struct vm *vm, uint64_t now_ms);

/* For calls that a test passes to a handler itself. */
struct admin_session leader_session(struct leader *leader, enum caller caller,
                                    struct digest key_id);
/* Its code is REFUSAL_NONE unless the response is a failure, and REFUSAL_CODE_COUNT for a failure
 * that is no refusal. */
struct refusal leader_refusal_of(const Tccp__AdminResponse *response);

/* A record of the registry, for a test that needs a state which is hard to reach by commands. */
static inline void *editable(const void *record)
{
    const union {
        const void *fixed;
        void *editable;
    } pointer = {record};

    return pointer.editable;
}

#endif

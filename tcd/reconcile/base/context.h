/*
 * What every part of the reconciler works with: the replicated state, the links to the nodes and
 * the clock. It knows none of the parts.
 *
 * Invariants:
 * - A command from context_propose() has the VM's generation and the current versions of the
 *   perimeter and the node as preconditions, so the state refuses it if it has lost a race.
 * - Any message or proposal can be lost. A part repeats it for as long as the state calls for it.
 */
#ifndef TCCP_TCD_CONTEXT_H
#define TCCP_TCD_CONTEXT_H

#include "tcd/keys/keyring.h"
#include "tcd/nodes/node_server.h"
#include "tcd/reconcile/base/schedule.h"
#include "tcd/state/consensus.h"

#include "proto/node.pb-c.h"

enum { RECONCILER_PART_COUNT_MAX = 32 };

struct reconcile_context {
    const struct consensus *consensus;
    const struct keyring *keyring;
    struct node_link nodes;
    uint64_t (*clock_ms)(void);
    uint64_t now_ms; /* when the last tick or immediate visit began */
    struct schedule schedule;
    struct record_map *maps;      /* a list (record_map.h) */
    struct record_map *throttles; /* private to throttle.c */
    struct record_map *jobs;      /* private to job.c */
    void *parts[RECONCILER_PART_COUNT_MAX];
    size_t part_count;

    void (*visit)(void *argument, const struct digest *vm);
    void (*on_decided)(void *argument, const struct digest *vm, enum command_kind kind,
                       enum status status, const struct outcome *outcome);
    void *argument;
};

/* Returns memory for a part's struct, which is freed together with the context. */
void *context_allocate(struct reconcile_context *context, size_t size);

static inline const struct registry *context_registry(const struct reconcile_context *context)
{
    return consensus_registry(context->consensus);
}

static inline bool context_reaches(const struct reconcile_context *context, const struct node *node)
{
    return node_link_reaches(&context->nodes, node->registration.id);
}

/* Has all parts reconcile the VM before it returns. */
static inline void context_visit(struct reconcile_context *context, const struct digest *vm)
{
    context->visit(context->argument, vm);
}

struct last_attempt {
    uint64_t number, generation, at_ms;
};

/* Returns true, and records the time, if *last_ms is 0 or the interval has passed. */
bool context_is_due(const struct reconcile_context *context, uint64_t *last_ms,
                    uint64_t interval_ms);
/* The same, but another number or generation than last time is due at once. */
bool context_is_due_for(const struct reconcile_context *context, uint64_t generation,
                        struct last_attempt *sent, uint64_t number, uint64_t interval_ms);

/* These fill in the VM's id, and log a failure. */
enum status context_send_command(struct reconcile_context *context, const struct digest *vm,
                                 const struct node *node, Tccp__VmCommand *message);
void context_send_action(struct reconcile_context *context, const struct digest *vm,
                         uint64_t generation, const struct node *node, Tccp__VmAction action);

/* The outcome goes to on_decided(). The caller adds any preconditions about a peer. The node may
 * be NULL if the command has none about a node. */
void context_propose(struct reconcile_context *context, const struct vm *vm,
                     const struct node *node, struct command *command);
/* The same for a command that does not name the VM by its id. */
void context_propose_as_is(struct reconcile_context *context, const struct vm *vm,
                           const struct node *node, struct command *command);

/* Makes a node's text safe for the state and for terminals: bounded, and printable ASCII only. */
void node_text_copy(const char *source, char *destination, size_t size);
/* refusal may be NULL. */
void log_vm_failure(const char *event, const struct digest *vm, enum status status,
                    const struct refusal *refusal);

#endif

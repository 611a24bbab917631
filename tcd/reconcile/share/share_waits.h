/*
 * The key shares that nodes are waiting for, and the callers that watch for them
 * (docs/internals/share-protocol.md). Other parts ask here before they let anything time out.
 *
 * Invariants:
 * - A node's ask counts only for a VM with a share that the node owns, receives, backs up or
 *   restores, and only while the node is in good standing and keeps that connection.
 * - Waits are offered in the order of a serial number. A watch returns only numbers beyond its
 *   cursor, and a wait gets a new one only after some seconds, so no caller runs in a busy loop.
 */
#ifndef TCCP_TCD_SHARE_WAITS_H
#define TCCP_TCD_SHARE_WAITS_H

#include "lib/protocol/share/share_messages.h"
#include "tcd/reconcile/share/share_services.h"

#include <sys/queue.h>

enum {
    SHARE_HOLD_MAX_MS = 4000, /* for which a request is held; a client gives up on 6 s of silence */
    SHARE_PAGE_COUNT_MAX = 1024,
    SHARE_PAGE_SIZE_MAX = 2 << 20, /* bytes of signed documents, before the last claim */
};

struct share_wait {
    struct digest vm;
    uint64_t node, registration;
    uint64_t since_s;
    char denial[48], denial_detail[SHARE_FAILURE_LENGTH_MAX + 1]; /* the last one, or empty */

    /* The rest is private. */
    uint64_t serial, due_ms;
    bool is_released; /* A share is on its way, so nobody else has to answer for now. */
    TAILQ_ENTRY(share_wait) link;
};

struct share_page {
    uint64_t cursor;
    unsigned count;
    const struct share_wait *waits[SHARE_PAGE_COUNT_MAX];
};

/* The caller owns it, and fills in the fields up to `argument`. */
struct share_watch {
    struct share_caller caller;
    struct digest vm; /* Zeroes mean all. */
    uint64_t cursor;
    /* Called once, perhaps at once. The page is valid during the call. */
    void (*done)(void *argument, enum status status, const struct share_page *page);
    void *argument;

    uint64_t until_ms;
    bool is_open;
    TAILQ_ENTRY(share_watch) link;
};

struct share_waits *share_waits_new(struct reconcile_context *context,
                                    struct share_services *services);
void share_waits_tick(struct share_waits *waits);
/* Open watches end with the status. */
void share_waits_clear(struct share_waits *waits, enum status status);

/* Handles a ShareAsk. */
void share_waits_receive(struct share_waits *waits, const struct node *node, struct view message);
/* The node has a new connection, on which it will ask again. */
void share_waits_forget(struct share_waits *waits, const struct node *node);

/* Returns NULL unless the node with that id is waiting for the VM's share. */
const struct share_wait *share_waits_on(const struct share_waits *waits, const struct vm *vm,
                                        uint64_t node);
/* The same for any node. The one that owns the VM comes first. */
const struct share_wait *share_waits_find(const struct share_waits *waits, const struct vm *vm);

void share_waits_watch(struct share_waits *waits, struct share_watch *watch, uint64_t wait_ms);
/* Ends the watch now, if it is open. */
void share_waits_end_watch(struct share_waits *waits, struct share_watch *watch);

/* Checks a caller's message to a node about these VMs. It refuses with NOT_AUTHORIZED if one of
 * them is another's, and with NOT_FOUND unless the node waits for at least one. `needs_answer`
 * leaves out those whose share is on its way. *ret_customer is the customer of such a VM. */
WARN_UNUSED enum status share_waits_check(const struct share_waits *waits,
                                          const struct share_caller *caller, uint64_t registration,
                                          const struct share_vms *vms, bool needs_answer,
                                          struct digest *ret_customer, struct refusal *ret_refusal);
/* Notes that a release for these VMs is on its way. */
void share_waits_released(struct share_waits *waits, uint64_t registration,
                          const struct share_vms *vms);
/* It ignores a denial unless that node is waiting, and the caller may answer for the VM. */
void share_waits_deny(struct share_waits *waits, const struct share_caller *caller,
                      uint64_t registration, const Tccp__ShareDenial *denial);

#endif

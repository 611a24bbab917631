/*
 * Fetches one VM's entries of the audit log, and reads the releases of its key from them
 * (docs/internals/audit.md).
 *
 * Invariant: a release is returned only after its entry has led to the root of a signed head, and
 * that head extends the last one that this machine saw.
 */
#ifndef TCCP_CLIENT_AUDIT_HISTORY_H
#define TCCP_CLIENT_AUDIT_HISTORY_H

#include "lib/client/audit/audit_client.h"
#include "lib/protocol/audit/audit_verifier.h"

/* A VM's slices, the newest first. They are not verified yet. It starts as zeroes. */
struct audit_history {
    struct bytes *slices;
    size_t count;
};
void audit_history_free(struct audit_history *history);
DEFINE_OWN_VALUE(audit_history, audit_history_free)

/* A history that needs more bytes or time than this is refused as too large. */
struct audit_limits {
    size_t size_max;
    uint64_t until_ms; /* by time_boot_ms() */
};
enum exit_code audit_history_fetch(struct client_session *session, const struct audit_head *head,
                                   const struct audit_vm *vm, struct audit_limits limits,
                                   struct audit_history *history);

/* Gives the verifier the coordinator's proof of the last pruning, if the head came with one. */
enum exit_code audit_prune_note(const struct client_context *client, const struct signed_head *head,
                                struct audit_verifier *verifier);
/* Whether entries are missing because an operator has pruned them. */
bool audit_lacks_pruned(const struct audit_verifier *verifier);
/* Whether entries are missing that no pruning explains. */
bool audit_lacks_unpruned(const struct audit_verifier *verifier);

/* After these events, the last decisions before them may be neither listed nor counted. */
struct audit_doubts {
    bool was_recovered, suspects_rollback;
};
void audit_doubts_note(struct audit_doubts *doubts, const struct audit_entry *entry);

/* The pseudonym of the node that a release gave the key to. It is empty in some old entries, and
 * if another node than the VM's has made a backup. */
struct view audit_release_node(const struct audit_entry *entry);

enum { KEY_RELEASE_COUNT_MAX = 100 };

struct key_release {
    uint64_t index, time_s, generation;
    char kind[32], node[72];
};

struct key_releases {
    struct key_release items[KEY_RELEASE_COUNT_MAX]; /* the newest ones, the oldest of them first */
    size_t count;
    uint64_t verified_count; /* It includes those for which `items` has no room. */
    uint64_t signed_count;   /* How often the key was released, according to the head. */
    uint64_t signed_at_s;
    uint64_t pruned_at_s; /* It is 0 unless the pruning has removed entries of this VM. */
    bool has_gap;         /* Entries are missing that no pruning explains. */
    bool begins_late;     /* Earlier releases of TCCP did not store the oldest entries. */
    struct audit_doubts doubts;
};
/* Verifies the whole history of a VM that the registry still has. A gap is no failure. */
enum exit_code key_releases_ask(struct client_session *session, const struct digest *vm,
                                struct audit_limits limits, struct key_releases *ret_releases);

#endif

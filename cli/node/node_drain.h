/* What becomes of the VMs of a node that is drained. Pure. */
#ifndef TCCP_CLI_NODE_DRAIN_H
#define TCCP_CLI_NODE_DRAIN_H

#include "cli/common/vm_command.h"

enum drain_state {
    DRAIN_WAITS, /* to be moved, or until it can be */
    DRAIN_MOVES,
    DRAIN_MOVED,
    DRAIN_SUSPENDED, /* it may not migrate, and resumes when the node takes VMs again */
    DRAIN_STOPS,     /* Its announced shutdown is due or under way. */
    DRAIN_SHUT_DOWN, /* It starts again when the node takes VMs again. */
    DRAIN_ENDED,     /* stopped, lost or deleted meanwhile */
    DRAIN_LEFT,      /* it cannot be moved: `reason` */
};

struct drain_vm {
    struct vm_subject subject;
    enum drain_state state;
    uint64_t migration; /* that was begun for it; 0: none */
    unsigned failures;  /* of migrations */
    bool may_suspend;
    bool is_suspending; /* The drain has asked for that. */
    unsigned patience;  /* the rounds for which it may still find no place */
    uint64_t copied_size,
        copy_size; /* bytes of its disk that moves, or of a snapshot before that */
    char reason[256];
    bool is_forbidden;        /* to migrate, by its policy */
    uint64_t shutdown_at_s;   /* 0: none is announced */
    bool is_deferred;         /* That time has come, but it could not start again. */
    bool was_announced;       /* The drain has asked for that, whatever the answer. */
    unsigned unserved_rounds; /* for which its key share has not been available */
    bool must_cancel;         /* Its migration has waited for that share for too long. */
};

/* So many migrations of one VM fail before it is left where it is. */
enum { DRAIN_FAILURE_MAX = 3 };
/* That is about 15 seconds. */
enum { DRAIN_CLEANUP_ROUNDS = 50 };
/* A key-share service needs a few seconds to find a new leader. */
enum { DRAIN_SHARE_ROUNDS = 12 };

/* What the coordinator says of it now; NULL: there is no such VM any more. */
void drain_vm_look(struct drain_vm *vm, const Tccp__VmStatus *status, const char *node);
/* The coordinator has refused to migrate it. */
void drain_vm_refused(struct drain_vm *vm, const struct refusal *refusal);

#endif

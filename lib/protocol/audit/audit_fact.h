/*
 * Facts: the decisions in audit entries that a recovery must not forget, because their loss would
 * open or admit something (docs/internals/audit.md, "Lost decisions").
 */
#ifndef TCCP_PROTOCOL_AUDIT_FACT_H
#define TCCP_PROTOCOL_AUDIT_FACT_H

#include "lib/base/typed.h"
#include "lib/protocol/audit/audit_entry.h"

/* The limits of one AuditExcerpt. */
enum { EXCERPT_COUNT_MAX = 512, EXCERPT_SIZE_MAX = 512 * 1024 };

/* The log stores these numbers. If not all facts fit into a recovery, the lower ones go first. */
enum fact_kind {
    FACT_MANIFEST,      /* number: its version. */
    FACT_NODE_REVOKED,  /* name, and from command level 8 on the id of its EK. */
    FACT_USER_REMOVED,  /* id: the key's. */
    FACT_USER_ADDED,    /* id: the key's; name: the role. */
    FACT_OWNERS,        /* id: a VM's or a disk's; number; allow: the table in hexadecimal. */
    FACT_VM_HELD,       /* id; name: the health property. */
    FACT_FIREWALL,      /* id; allow, unless the rules are unknown; number, unless that is. */
    FACT_POLICY,        /* id; number. */
    FACT_VM_DELETED,    /* id. */
    FACT_NODE_CORDONED, /* name; number: 1 if it is, and 0 if it is not. */
    FACT_NODE_ADMITTED, /* name. This only outdates an earlier revocation. */
    FACT_VM_RELEASED,   /* id. This only outdates an earlier hold. */
    FACT_MANUAL,        /* The entry does not say enough, so a person has to repeat it. */
};

struct audit_fact {
    enum fact_kind kind;
    struct digest id;
    char name[NAME_LENGTH_MAX + 1];
    uint64_t number;
    struct view allow; /* Borrowed. */
    /* Whoever verifies the fact sets these two. */
    uint64_t position; /* The first number of its log's era, plus its index there. */
    bool is_trusted;   /* The current seed vouches for it, or the one that was lost. */
};

/* Returns false if the entry is a refusal, or if nobody needs to know of its loss. */
bool audit_fact_of(const struct audit_entry *entry, struct audit_fact *ret_fact);

/* Of two facts with the same topic, only the later one counts. */
struct digest audit_fact_topic(const struct audit_fact *fact);

#endif

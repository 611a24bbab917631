/*
 * How the coordinator's members are, as one of them knows it from what they say about themselves
 * (tcd/members/peers.h), and which of them could lead best. The only place that compares members:
 * whoever hands over, for whatever reason, asks here, and people are told the same.
 *
 * A clock is wrong that is far from the median of what a majority of the members has; two that
 * differ do not tell which one it is.
 *
 * Pure: times are arguments, of time_boot_ms().
 */
#ifndef TCCP_TCD_CONDITIONS_H
#define TCCP_TCD_CONDITIONS_H

#include "tcd/members/peers.h"
#include "tcd/replication/replica.h"

/* Beyond it certificates of the others are soon not valid yet, or not any more. */
enum { CLOCK_OFF_S = 60 };

/* What keeps a member from leading well, the least first. */
enum hindrance {
    HINDRANCE_NONE,
    HINDRANCE_UNKNOWN, /* it answers, and does not say how it is */
    HINDRANCE_TPM,     /* it registers nobody */
    HINDRANCE_CLOCK,   /* people and nodes refuse it, and it them */
    HINDRANCE_DISK,    /* it decides nothing */
    HINDRANCE_PHASE,   /* it does not take part, or is about to end or to be removed */
    HINDRANCE_BEHIND,  /* it answers, but does not replicate */
    HINDRANCE_SILENT,
    HINDRANCE_COUNT
};
/* A few words for the log. */
const char *hindrance_text(enum hindrance hindrance);

enum contact {
    CONTACT_UNKNOWN, /* this member has no reason to talk to that one */
    CONTACT_ANSWERS,
    CONTACT_BEHIND, /* it is heard, but does not confirm the log; only the leader knows that */
    CONTACT_SILENT,
};

struct condition {
    uint64_t raft_id;
    bool is_self, is_voter;
    enum contact contact;
    uint64_t silent_since_ms; /* CONTACT_SILENT: nothing came from it since then, or for longer */
    const struct peer_report *report; /* NULL: not known */
    bool has_clock;                   /* a majority's clocks are known, and its own */
    int64_t clock_ahead_s;            /* of the median */
    bool clock_is_wrong;              /* by more than CLOCK_OFF_S */
    enum hindrance hindrance;
};

struct conditions {
    size_t count;
    struct condition members[REPLICA_MEMBER_MAX];
    unsigned voters;
    bool clocks_differ; /* by more than CLOCK_OFF_S, and nobody can say whose is wrong */
};

struct conditions_source {
    const struct replica_member *members;
    size_t count;
    const struct peers *peers;
    const struct peer_report *own; /* made now */
    /* Since when this member talks to all others, as one does that leads or looks for a leader;
     * 0: it follows, and hears its leader only. */
    uint64_t attentive_ms;
    uint64_t now_ms;
};

/* What it points to has to stay. */
struct conditions conditions_make(const struct conditions_source *source);
/* NULL: no member. */
const struct condition *conditions_find(const struct conditions *conditions, uint64_t raft_id);

/*
 * The other voter that could lead best, of equal ones whose log is longest; 0: none that is better
 * than this member, or with `is_wanted`, where somebody asks it to hand over, as good.
 */
uint64_t conditions_successor(const struct conditions *conditions, bool is_wanted);

/* Sets the report's two warnings from its free space and the size of the file system. */
void conditions_rate_disk(struct peer_report *report, uint64_t disk_size);
/* Whether every majority needs a member that has only its reserve left. */
bool conditions_need_reserve(const struct conditions *conditions);

#endif

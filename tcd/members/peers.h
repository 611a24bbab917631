/*
 * What this member knows of the others: each tells whoever dialed it about itself, at once and
 * then every second (MemberReport, docs/internals/protocol.md, section 11). The leader dials all
 * members, and each of them the leader: the leader hears everybody, the others at least the leader.
 *
 * Members of the first release say nothing about themselves. That is no error: they know command
 * level 1, and the rest is not known. Nothing here is a fact of the replicated state: it may help
 * to decide who leads, what is proposed and what people are told, never what a command does.
 *
 * Pure: times are arguments, of time_boot_ms().
 */
#ifndef TCCP_TCD_PEERS_H
#define TCCP_TCD_PEERS_H

#include "lib/attest/pcr_bank.h"
#include "lib/base/bytes.h"

enum {
    PEER_COUNT_MAX = 32, /* with former ones */
    PEER_TEXT_SIZE = 32, /* with NUL */
    PEER_REPORT_SIZE_MAX = 1536,
    PEER_PCR_MASK = PCR_MASK_ALL & ~(1 << PCR_IMA),
    PEER_SILENT_MS = 3000, /* who was not heard of for so long does not answer */
};

/* What a member says about itself. */
struct peer_report {
    uint64_t raft_id;
    unsigned command_level; /* that it knows: 1 or more */
    uint64_t wall_s;        /* its wall clock when it said so, since 1970 UTC */
    uint64_t applied_index, last_index, term;
    uint64_t disk_free;      /* bytes */
    uint64_t ek_not_after_s; /* tcd/members/ek_ends.h; 0: not known */
    uint64_t audit_missing;  /* entries of the audit log that it lacks */
    bool is_mirror_degraded, is_bond_degraded;
    bool is_disk_filling, is_disk_in_reserve; /* see conditions_rate_disk() */
    bool is_disk_low, is_tpm_well;
    uint64_t acknowledged_term; /* This and the next two are for tcd/members/rollback.h. */
    bool is_log_intact, is_serving;
    bool is_level_held;      /* it was asked to hold the command level (tcd/members/levels.h) */
    bool is_address_unbound; /* it cannot listen where the manifest says (tcd/server/addresses.h) */
    bool can_lead;           /* as far as it knows itself */
    struct pcr_bank pcrs;    /* tcd/members/own_pcrs.h; its mask is PEER_PCR_MASK or 0 */
    struct digest prepared_rotation;                     /* as in tcd/keys/keyring.h */
    char phase[PEER_TEXT_SIZE], version[PEER_TEXT_SIZE]; /* printable ASCII */
    char commit[PEER_TEXT_SIZE];                         /* likewise; empty before release 0.4 */
};

struct peer {
    uint64_t raft_id;
    uint64_t heard_ms;    /* when anything came from it last */
    uint64_t reported_ms; /* when its report came; 0: none did */
    struct peer_report report;
};

/* Zeroes: nobody was heard. */
struct peers {
    size_t count;
    struct peer peers[PEER_COUNT_MAX];
};

/* --- the message --- */

WARN_UNUSED enum status peer_report_pack(const struct peer_report *report, struct bytes *ret_bytes);
/* STATUS_MALFORMED for anything that no member would say. */
WARN_UNUSED enum status peer_report_parse(struct view bytes, struct peer_report *ret_report);

/* --- who was heard --- */

/* Something came over a connection that raft_id is at the other end of. */
void peers_heard(struct peers *peers, uint64_t raft_id, uint64_t now_ms);
/* ... namely what it says about itself. STATUS_MALFORMED also when it speaks of another member. */
WARN_UNUSED enum status peers_take_report(struct peers *peers, uint64_t raft_id, struct view bytes,
                                          uint64_t now_ms);

/* NULL: never heard since this member started. All of them: peers->peers. */
const struct peer *peers_find(const struct peers *peers, uint64_t raft_id);
/* These take NULL, too. */
bool peer_answers(const struct peer *peer, uint64_t now_ms);
/* What it says about itself, while that is still true; NULL: not known (it is silent, or of the
 * first release). */
const struct peer_report *peer_report(const struct peer *peer, uint64_t now_ms);
/* The command level that it knows, 1 for a member of the first release; 0 while it is silent. */
unsigned peer_command_level(const struct peer *peer, uint64_t now_ms);

#endif

/*
 * A member of the coordinator: the parts that this process consists of. main.c puts them together
 * and takes them apart; each part is handed the whole and uses what stands before it.
 */
#ifndef TCCP_TCD_TCD_H
#define TCCP_TCD_TCD_H

#include "lib/attester/host.h"
#include "lib/daemon/worker.h"
#include "lib/perimeter/era.h"
#include "lib/transport/timer.h"
#include "tcd/keys/authority.h"
#include "tcd/keys/credentials.h"
#include "tcd/keys/quoter.h"
#include "tcd/members/conditions.h"
#include "tcd/members/own_pcrs.h"
#include "tcd/server/addresses.h"
#include "tcd/server/config.h"
#include "tcd/state/machine.h"

/* Where a member is on its way into the coordinator. */
enum tcd_phase {
    PHASE_EMPTY, /* has no seed and no state: waits for `cluster bootstrap`, or joins */
    PHASE_AWAITING_ENDORSEMENT, /* made the seed of a new cluster; the ETE has not endorsed it yet
                                 */
    PHASE_JOINING_AGAIN,        /* was a member, and cannot go on from what it has on its disk */
    PHASE_ENDORSEMENT_EXPIRED,  /* could run, but for its endorsement: see expiry.h */
    PHASE_RUNNING,
    PHASE_STOPPING,
};
const char *tcd_phase_name(enum tcd_phase phase);

struct tcd {
    struct uv_loop_s *loop;
    struct config config;
    enum tcd_phase phase;
    bool memory_is_locked;

    struct host *host;     /* who joins or founds uses it, later the quoter alone */
    uint64_t purge_due_ms; /* chores.c */
    struct signals *signals;
    struct worker *verifiers;
    struct quoter *quoter;

    /* What the configured bundle says: all that is known before there is a state. */
    struct in_force *founding;
    struct bytes founding_root, founding_manifest; /* of it */
    struct bytes founding_endorsement;             /* SignedDocument, once the ETE gave it */
    bool is_sealing; /* the host makes a seed ours, or shows it: it takes no other task */
    struct registrar *registrar; /* while it joins */

    /* The newest documents that it has seen in force: those of its file (member_state.h). NULL
     * until it belongs to a cluster. */
    struct in_force *kept;
    uint64_t expiry_poll_due_ms; /* expiry.c */
    enum refusal_code expiry_logged;
    char rejoin_reason[REPLICA_ERROR_SIZE]; /* in PHASE_JOINING_AGAIN */
    bool is_seed_locked;                    /* that reason is only the boot or the TPM */

    struct authority *authority;     /* NULL in PHASE_EMPTY */
    struct credentials *credentials; /* NULL before PHASE_RUNNING */
    struct machine *machine;
    struct replica *replica; /* NULL before PHASE_RUNNING */
    struct reference_sets *reference_sets;
    struct staged_verdicts *staged_verdicts;
    bool has_set_aside;                /* set_aside.h */
    struct state_keeper *state_keeper; /* with the replica */
    struct peers peers;                /* what the other members say about themselves */
    struct bytes said;                 /* ... and this one */
    uint32_t level_held;               /* levels.h; 0: none */
    struct peer_report own_report;
    struct own_pcrs own_pcrs;
    uint64_t attentive_ms; /* since when it talks to all the others, see conditions.h; 0: not now */
    enum hindrance hindrance; /* as a leader, and when it may hand over because of that */
    uint64_t hand_over_ms;
    struct backoff hand_over_backoff;
    uint64_t raft_id;
    bool is_superseded;        /* the coordinator was recovered without it (survivor.h) */
    bool starts_again;         /* lifecycle_start_again() */
    uint64_t manifest_version; /* that it began with; older ones pass by while the log is read */
    uint64_t ek_not_after_s;   /* ek_ends_own_s() by the manifest in force */

    char address[MANIFEST_ADDRESS_LENGTH_MAX + 1]; /* the manifest's, where none is configured */
    struct addresses addresses;
    struct api_server *api_server;
    struct node_server *node_server;
    struct leases *leases;
    struct refusals *refusals;
    struct evidence_tap *evidence_tap;
    struct vm_orders *vm_orders;
    struct console_relay *console_relay;
    struct membership *membership;
    struct timer *ticker;
    uint64_t started_wall_s, started_boot_ms;
};

static inline const struct registry *tcd_registry(const struct tcd *tcd)
{
    return machine_registry(tcd->machine);
}

/* Not so between the order of a recovery and its commit. */
static inline bool tcd_is_in_its_era(const struct tcd *tcd)
{
    return registry_perimeter(tcd_registry(tcd))->era == era_of(tcd->raft_id);
}

/* Does this member lead, and has it applied what was committed before? */
static inline bool tcd_leads(const struct tcd *tcd)
{
    return tcd->replica && replica_is_leader(tcd->replica) && tcd_is_in_its_era(tcd) &&
           !tcd->starts_again;
}
/* The documents in force, as far as this member knows; NULL until it belongs to a cluster. Without
 * a leader, a member that has started has not applied all of its log. */
static inline const struct in_force *tcd_documents(const struct tcd *tcd)
{
    const struct in_force *applied = machine_in_force(tcd->machine);

    return applied && tcd->replica && replica_leader(tcd->replica) != 0 ? applied : tcd->kept;
}
/* API address of the member that leads, from the manifest; "" while nobody does. */
const char *tcd_leader_address(const struct tcd *tcd);

#endif

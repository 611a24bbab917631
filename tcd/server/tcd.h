/*
 * A member of the coordinator: the parts that this process consists of. lifecycle.c puts them
 * together and takes them apart.
 *
 * Invariants:
 * - Only tcd/server and main.c see this struct. Every other part is handed what it needs.
 * - The struct does not move while its parts exist, because they point into it. A member that
 *   starts again ends all parts first, and begins with a fresh copy.
 */
#ifndef TCCP_TCD_TCD_H
#define TCCP_TCD_TCD_H

#include "lib/perimeter/era.h"
#include "tcd/admin/admin.h"
#include "tcd/keys/custody.h"
#include "tcd/members/own_pcrs.h"
#include "tcd/nodes/console_routes.h"
#include "tcd/server/addresses.h"
#include "tcd/server/chores.h"
#include "tcd/server/config.h"
#include "tcd/server/epoch_switch.h"
#include "tcd/server/rollback_check.h"
#include "tcd/server/rotation.h"
#include "tcd/state/split_bundle.h"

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

    struct host *host; /* who joins or founds uses it, later the quoter alone */
    struct signals *signals;
    struct worker *verifiers;
    struct quoter *quoter;

    /* What the configured bundle says: all that is known before there is a state. */
    struct in_force *founding;
    struct split_bundle founding_parts; /* Of it, or of the kept documents after a restart. */
    bool is_sealing; /* the host makes a seed ours, or shows it: it takes no other task */
    bool is_proposing_recovery;  /* survivor.c */
    struct registrar *registrar; /* while it joins */
    struct restore *restore;     /* once it has been sent a backup */

    uint64_t expiry_poll_due_ms; /* expiry.c */
    enum refusal_code expiry_logged;
    char rejoin_reason[REPLICA_ERROR_SIZE]; /* in PHASE_JOINING_AGAIN */
    bool is_seed_locked;                    /* that reason is only the boot or the TPM */

    /* Only on a closed member (closed_member.h). */
    struct member_drive *drive;
    struct state_anchor *anchor;
    struct rollback_check rollback_check;
    uint64_t founding_number;
    char log_fault[REPLICA_ERROR_SIZE]; /* why its log was refused; main() passes it to one start */

    struct consensus consensus;
    struct activity *activity;
    struct keyring keyring;
    struct custody custody;
    struct rotation rotation;
    struct epoch_switch epoch_switch;
    struct audit_log audit;
    struct reference_sets *reference_sets;
    struct staged_verdicts *staged_verdicts;
    struct state_keeper *state_keeper; /* with the replica */
    struct peers peers;                /* what the other members say about themselves */
    struct own_pcrs own_pcrs;
    struct leadership leadership;
    struct levels levels;
    bool has_set_aside;        /* set_aside.h */
    bool is_superseded;        /* the coordinator was recovered without it (survivor.h) */
    uint64_t manifest_version; /* that it began with; older ones pass by while the log is read */
    uint64_t ek_not_after_s;   /* ek_ends_own_s() by the manifest in force */

    char address[MANIFEST_ADDRESS_LENGTH_MAX + 1]; /* the manifest's, where none is configured */
    struct addresses addresses;
    struct api_server *api_server;
    struct admin admin;
    struct node_server *node_server;
    struct leases *leases;
    struct refusals *refusals;
    struct evidence_tap *evidence_tap;
    struct token_issuer *tokens;
    struct reconciler *reconciler;
    struct console_routes console_routes;
    struct console_relay *console_relay;
    struct membership *membership;
    struct backups *backups;
    struct chores chores;
    struct timer *ticker;
    uint64_t started_wall_s, started_boot_ms;
};

static inline const struct registry *tcd_registry(const struct tcd *tcd)
{
    return consensus_registry(&tcd->consensus);
}

#endif

/* Shared by registrant.c (connection, lease), registrant_registration.c and registrant_renewal.c.
 */
#ifndef TCCP_NODEAGENT_REGISTRANT_INTERNAL_H
#define TCCP_NODEAGENT_REGISTRANT_INTERNAL_H

#include "lib/attester/registration_attempt.h"
#include "lib/perimeter/member_chain.h"
#include "lib/transport/timer.h"
#include "nodeagent/registration/lease.h"
#include "nodeagent/registration/registrant.h"

#include "proto/node.pb-c.h"

#define ALPN_NODE "tccp-node/1"

enum registrant_state {
    REGISTRANT_CONNECTING,
    REGISTRANT_REGISTERING,  /* `attempt` is under way */
    REGISTRANT_LIVE,         /* registered; waits for RenewChallenge */
    REGISTRANT_RENEWING,     /* the TPM works for the renewal */
    REGISTRANT_SENT_RENEWAL, /* waits for RenewAccepted */
    REGISTRANT_STOPPED,
};

/* What a registration is made of. */
struct own_registration {
    uint64_t id; /* 0: there is none */
    struct trusted_key key;
    struct lease lease;
    uint64_t lease_max_ms; /* by the manifest */
    struct scope scope;
    struct perimeter_key tc_sign; /* endorsed */
    struct bytes ca_certificate, certificate, sealed_volume_keys;
    uint64_t renewed_ms; /* as registrant_identity's */
    char name[MANIFEST_NAME_LENGTH_MAX + 1];
    uint64_t renewal;
    struct tpm_boot boot; /* that was registered: another one is not renewed */
};

struct registrant {
    struct registrant_config config;
    char *memory_path, *bundle_path;
    struct perimeter_memory memory;
    struct bytes bundle; /* with which it registered last: the coordinator need not send it again */
    enum registrant_state state;
    struct client *client;
    struct tls_context *anonymous; /* TLS without a certificate, for registering */
    struct timer *lease_timer;
    unsigned return_spread_ms; /* of a perimeter of that size */

    /* of the connection */
    bool is_known;              /* the coordinator accepted something on it */
    struct cluster_trust trust; /* by which the member at the other end was accepted */
    struct channel channel;
    uint64_t answer_by_ms; /* time_boot_ms() at which it has been silent for too long; 0: it is our
                              turn */
    struct registration_attempt attempt;
    struct evidence_outbox outbox; /* of a renewal */
    bool is_evidence_long;         /* what lies in it */

    struct own_registration own;
};

/* --- registrant.c --- */

/* Ends the connection; a new one follows. Used where going on makes no sense. */
PRINTF_LIKE(3, 4)
void registrant_fail(struct registrant *registrant, enum status reason, const char *format, ...);
/* The same after a refusal, which is logged and reported. */
void registrant_refused(struct registrant *registrant, const struct refusal *refusal, bool is_ours);
/* Sends one message; fails the connection where that is not possible. */
void registrant_send(struct registrant *registrant, Tccp__NodeMessageKind kind,
                     struct view payload);
/* A lease was given, for the registration or for its renewal, on evidence whose end was sent at
 * sent_ms. */
void registrant_lease_given(struct registrant *registrant, uint64_t sent_ms, uint64_t lease_ms);
/* The next word about the lease is the coordinator's: where none comes, another member is asked
 * while there is still time (lease_patience_ms()). */
void registrant_expect_answer(struct registrant *registrant);
/* Forgets the registration: its TK opens nothing any more. */
void registrant_forget_registration(struct registrant *registrant, const char *reason);

/* A tls_verify: accepts members of the pinned perimeter only. argument: the registrant. */
enum status registrant_verify_member(void *argument, const struct view *chain, size_t count,
                                     struct refusal *ret_refusal);

/* --- registrant_registration.c --- */

void registrant_registration_begin(struct registrant *registrant);

/* --- registrant_renewal.c --- */

void registrant_renewal_resume(struct registrant *registrant);
void registrant_renewal_challenge(struct registrant *registrant, struct view payload);
void registrant_renewal_go(struct registrant *registrant, struct view payload);
void registrant_renewal_drained(struct registrant *registrant);
void registrant_renewal_accepted(struct registrant *registrant, struct view payload);

#endif

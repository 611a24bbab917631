/*
 * One attempt of this host to register with the coordinator, over one open connection
 * (docs/internals/protocol.md, section 3). The steps are those of
 * lib/protocol/registration/registration.h; here they get their messages, their TPM and their time:
 *
 *     registration_attempt_begin   -- RegisterHello ------------------------->
 *     registration_attempt_take    <- PerimeterBundle, RegisterChallenge -----   on_verified
 *                     the TPM works -- RegisterEvidence, at once or in parts ->
 *     registration_attempt_take    <- RegisterAccepted -----------------------   on_accepted
 *
 * Nothing but another EK is tried here. Whose attempt it is has the connection, knows what Refused
 * and NotLeader mean to it, and decides what follows a failure. All calls are on the loop's thread.
 */
#ifndef TCCP_ATTESTER_REGISTRATION_ATTEMPT_H
#define TCCP_ATTESTER_REGISTRATION_ATTEMPT_H

#include "lib/attester/evidence_outbox.h"
#include "lib/attester/host.h"
#include "lib/attester/trusted_key.h"
#include "lib/protocol/registration/registration.h"
#include "lib/transport/client.h"

#include "proto/node.pb-c.h"

enum {
    /* So long a coordinator may be silent that owes an answer: it quotes and commits meanwhile, on
     * slow TPMs and disks. */
    COORDINATOR_ANSWER_TIMEOUT_MS = 60 * 1000,
};

/* Each but on_verified may end the attempt, and free what it lies in. */
struct registration_attempt_callbacks {
    /* The coordinator has proved itself with these documents; it was told nothing yet but the
     * Hello. Another status than STATUS_OK is a failure. */
    enum status (*on_verified)(void *argument, const struct bundle *bundle);
    /* Registered. The key and the admission may be TAKEn. Another status than STATUS_OK is a
     * failure. */
    enum status (*on_accepted)(void *argument, struct admission *admission);
    /* It leads to nothing any more. refusal: ours, of this coordinator; or NULL. */
    void (*on_failure)(void *argument, enum status reason, const struct refusal *refusal,
                       const char *detail);
};

/* Pointers and views outlive the attempt. */
struct registration_attempt_config {
    enum attester_role role;
    struct digest perimeter_id;
    struct perimeter_memory memory;
    bool memory_is_locked; /* manifest_memory_check() */
    struct host *host;
    struct client *client;             /* its connection is open */
    struct channel channel;            /* channel_of_connection() */
    const struct cluster_trust *trust; /* by which the member at the other end was accepted */
    struct view bundle;                /* that the host was shown before; empty: none */
    uint32_t command_level;            /* see attester_config */
    bool holds_vms;                    /* see attester_config */
    struct registration_attempt_callbacks callbacks;
    void *argument;
};

enum registration_step {
    REGISTRATION_SAID_HELLO, /* waits for RegisterChallenge */
    REGISTRATION_ATTESTING,  /* the TPM works */
    REGISTRATION_ATTESTED,   /* waits for RegisterAccepted */
};

/* All zero: none. To be read in on_accepted(): */
struct registration_attempt {
    struct registration_attempt_config config;
    enum registration_step step;
    /* Made for this attempt: a registration that is lost is never taken up again with an old key.
     */
    struct trusted_key key;
    struct attester *attester; /* for attester_bundle() */
    struct tpm_boot boot;      /* the one that was attested */
    struct evidence_outbox outbox;
};

/* What ties the evidence to the connection that it is sent over. */
WARN_UNUSED enum status channel_of_connection(const struct connection *connection,
                                              struct channel *ret_channel);

/* Says Hello. on_failure() may run in it. */
void registration_attempt_begin(struct registration_attempt *attempt,
                                const struct registration_attempt_config *config);
/* Takes whatever comes on the connection but Refused and NotLeader. */
void registration_attempt_take(struct registration_attempt *attempt,
                               const Tccp__NodeMessage *message);
/*
 * For a Refused. True where the manifest may name this TPM by another of its endorsement keys: the
 * attempt is ended, the client connects anew, and the next attempt shows that key. Otherwise the
 * refusal stands, and speaks of all the keys.
 */
bool registration_attempt_try_other_ek(struct registration_attempt *attempt,
                                       struct refusal *refusal);
/* For the client's on_drain. */
void registration_attempt_drained(struct registration_attempt *attempt);
/* No callback after this. Idempotent. */
void registration_attempt_end(struct registration_attempt *attempt);

#endif

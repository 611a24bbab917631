/* Inside the fleet: one host, and what all of them share. */
#ifndef TCCP_BENCH_FLEET_HOST_H
#define TCCP_BENCH_FLEET_HOST_H

#include "bench/fleet.h"

#include "bench/vm_copies.h"
#include "lib/attester/evidence_outbox.h"
#include "lib/perimeter/bundle.h"
#include "lib/protocol/token/token_line.h"
#include "lib/transport/client.h"

#include "proto/node.pb-c.h"

enum { FLEET_KNOWN_MAX = 16 };

enum fleet_host_state { HOST_OFF, HOST_CONNECTING, HOST_SAID_HELLO, HOST_SENT_EVIDENCE, HOST_LIVE };

struct fleet_host {
    struct fleet *fleet;
    struct soft_node node;
    enum fleet_manner manner;
    enum fleet_host_state state;
    bool is_awaited; /* its first registration is */
    struct client *client;
    struct tls_context *tls; /* with the trusted key's certificate */
    struct channel channel;  /* of the connection */
    struct evidence_outbox outbox;
    struct digest bundle; /* SHA-256 of the documents that it was shown last; zero: none */

    /* registration under way */
    struct bytes hello;
    uint8_t nonce[NONCE_SIZE];

    /* the registration; 0: none */
    uint64_t registration_id;
    struct bytes certificate;
    struct evidence_demand demand; /* of the last challenge */
    struct soft_ima ima;           /* that the coordinator has appraised */
    struct soft_ima ima_sent;      /* with the evidence that was sent last */
    uint64_t epoch;                /* of the registration */
    bool has_seen_later_epoch;
    bool is_rotating; /* It has given its registration up for a new seed, and its lease has not run
                         out. */
    uint64_t lease_until_ms; /* counted from the challenge that the last renewal answered */
    uint64_t challenged_at_ms;
    double challenged_at_s;
    struct fleet_vm *vms;
    bool has_reconnected; /* and has yet to repeat its reports */
    char peer_versions[COPIES_PER_NODE][TOKEN_NONCE_LENGTH_MAX + 1]; /* of its VMs' lists */
};

struct fleet {
    uv_loop_t *loop;
    size_t count;
    struct fleet_host *hosts;
    struct soft_ca ca; /* of their TPMs */
    bool wants_tokens;
    uv_timer_t peers_timer;
    uint64_t peers_since_ms, peers_request_count; /* The time is 0 until the VMs ask for peers. */

    struct digest perimeter_id;
    const char *addresses[FLEET_MEMBER_MAX];
    size_t address_count;
    const char *slow_address;
    struct tls_context *anonymous;
    struct cluster_trust trust;
    struct {
        struct bytes leaf, ca;
    } known[FLEET_KNOWN_MAX]; /* members' chains that were checked */
    size_t known_count;
    struct bundle *bundle; /* the last one, checked */
    struct bytes bundle_bytes;
    struct digest bundle_digest;

    size_t register_next, register_end, registering;
    enum fleet_manner register_manner;
    void (*on_registered)(void *argument);
    void *argument;

    bool is_writing;
    size_t watch_first, watch_count;
    double watched_since_s;
    struct fleet_counts counts;
    char leader[ADDRESS_TEXT_SIZE];
};

/* A client's context: with the host's certificate, or anonymous (NULL). */
struct tls_context *fleet_tls(struct fleet *fleet, const struct fleet_host *host);
/* fleet->bundle is what these bytes say, checked. */
WARN_UNUSED enum status fleet_take_bundle(struct fleet *fleet, struct view bytes);
bool fleet_watches(const struct fleet *fleet, const struct fleet_host *host);
void fleet_count_work(struct fleet *fleet);
void fleet_registered(struct fleet *fleet);

void fleet_host_open(struct fleet_host *host, enum fleet_manner manner);
void fleet_host_close(struct fleet_host *host);
/* Whether it lost its lease meanwhile: then it has no registration any more. */
void fleet_host_check_lease(struct fleet_host *host, uint64_t now_ms);
void fleet_host_send(struct fleet_host *host, Tccp__NodeMessageKind kind, struct view payload);

/* Of a FLEET_HOSTING one: says what it has for VMs; takes a message about one; drops all. */
void fleet_vms_report(struct fleet_host *host);
WARN_UNUSED enum status fleet_vms_take(struct fleet_host *host, Tccp__NodeMessageKind kind,
                                       struct view payload);
void fleet_vms_forget(struct fleet_host *host);
void fleet_vms_checkpoint(struct fleet_host *host);
/* Returns the id of the host's VM at this position, or NULL. */
const struct digest *fleet_vm_at(const struct fleet_host *host, size_t position);

/* fleet_tokens.c */
void fleet_token_ask(struct fleet_host *host, struct view vm);
WARN_UNUSED enum status fleet_token_receive(struct fleet_host *host, struct view payload);

#endif

/* Sends requests to a closed host (proto/host.proto). Each request has its own connection, blocks
 * for up to --timeout, and reports its failure. */
#ifndef TCCP_CLI_HOST_CLIENT_H
#define TCCP_CLI_HOST_CLIENT_H

#include "cli/common/host_dial.h"
#include "cli/policy/evidence_folder.h"

#include "lib/appliance/image_identity.h"

#include "proto/host.pb-c.h"

/* Start from all zeroes, or set `waits`. It must not move once it is open. */
struct host_client {
    bool waits; /* An unreachable host is tried until the timeout, as with --wait. */
    struct host_dial dial;
    const char *name;
    Tccp__HostReply *status;
    const Tccp__HostState *state; /* Requests are valid only for the boot that this shows. */
    struct image_identity image;  /* Only the role and the perimeter are set. */
};
void host_client_free(struct host_client *host);
DEFINE_OWN_VALUE(host_client, host_client_free)

static inline void host_reply_cleanup(Tccp__HostReply **reply)
{
    tccp__host_reply__free_unpacked(*reply, NULL);
}

/* Also asks for the state. If `key` is NULL, the user's identity is loaded. */
enum exit_code host_client_open(struct host_client *host, const struct cli *cli, const char *name,
                                const struct private_key *key);
enum exit_code host_client_refresh(struct host_client *host);
/* Refreshes the state after a short pause. */
enum exit_code host_client_poll(struct host_client *host);
/* Waits until the state is that of another boot. */
enum exit_code host_client_await_boot(struct host_client *host);

struct host_question {
    Tccp__HostVerb verb;
    const char *what; /* It is followed by the host's name, as in "read the log of". */
    uint64_t number;
    struct view data;
    bool tolerates_reboot; /* If the host has rebooted, that counts as success. */
};
/* ret_reply may be NULL. */
enum exit_code host_client_ask(struct host_client *host, const struct host_question *question,
                               Tccp__HostReply **ret_reply);
enum exit_code host_client_evidence(struct host_client *host, struct evidence_folder *ret_evidence);

#endif

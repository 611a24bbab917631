/*
 * The update of one closed host (docs/adr/0156-host-updates.md).
 *
 * Invariants:
 * - An image is kept only in the very boot in which the coordinator was seen to accept the host.
 * - Each run finds out from the host and the coordinator which step comes next.
 */
#ifndef TCCP_CLI_UPDATE_JOB_H
#define TCCP_CLI_UPDATE_JOB_H

#include "cli/common/connect.h"
#include "cli/host/host_client.h"
#include "cli/host/host_uki.h"

#define UPDATE_RESUME_HINT "repeat the command to finish the update"

struct update_job {
    struct cli *cli;
    struct client_session *session;
    const struct manifest *manifest;
    const char *name;
    const struct host_uki *uki;
    struct host_client host;
    bool runs_image;
    bool is_skipped; /* The node has VMs that cannot move, and the update goes on without it. */
    bool had_kvm;    /* The node used KVM under its previous image. */
    const char
        *objection; /* Why the coordinator's view of the host rules the image out, or NULL. */
    const char *result;
};

/* How a node and a member differ. */
struct update_role {
    /* Whether the node is cordoned, or the member holds the level. */
    enum exit_code (*is_held)(struct update_job *job, bool *ret_is_held);
    enum exit_code (*hold)(struct update_job *job, bool holds);
    /* Makes sure that nobody depends on the host. */
    enum exit_code (*relieve)(struct update_job *job);
    /* Whether the coordinator has accepted the boot that job->host.state shows. */
    enum exit_code (*is_accepted)(struct update_job *job, bool *ret_is_accepted);
};
const struct update_role *update_role_of(enum image_role role);

/* Opens a session with the leader, and gets the manifest in force. */
enum exit_code update_connect(struct cli *cli, struct client_session **ret_session,
                              struct bundle **ret_bundle);
/* Like session_ask(), with a fresh timeout, and with patience for a member that is starting. */
enum exit_code update_ask(const struct cli *cli, struct client_session *session,
                          enum session_kind kind, const char *what, Tccp__AdminRequest *request,
                          Tccp__AdminResponse **ret_response);

/* Sets runs_image. Unless that is true, checks that the image fits the host and its policy. */
enum exit_code update_job_check(struct update_job *job);
enum exit_code update_job_run(struct update_job *job);

#endif

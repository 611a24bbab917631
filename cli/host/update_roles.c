/* The steps of an update that involve the coordinator, for a node and for a member. */
#include "cli/common/settings.h"
#include "cli/host/update_marks.h"
#include "cli/node/node.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/wire.h"
#include "lib/protocol/cluster/member_status.h"
#include "lib/protocol/cluster/problems.h"
#include "lib/transport/timer.h"

#include <string.h>
#include <sys/param.h>
#include <uv.h>

/* SETTLE_S is how long the cluster may take to settle after the previous member or manifest. */
enum { RETRY_MS = 300, SETTLE_S = 30 };

enum exit_code update_ask(const struct cli *cli, struct client_session *session,
                          enum session_kind kind, const char *what, Tccp__AdminRequest *request,
                          Tccp__AdminResponse **ret_response)
{
    const uint64_t deadline_ms = time_boot_ms() + (uint64_t)cli->client.timeout_s * 1000;
    enum exit_code exit_code;
    bool is_starting;

    session_begin_anew(session);
    session_set_waiting(session, "the coordinator does not answer", UPDATE_RESUME_HINT);
    do {
        exit_code = session_ask(session, kind, what, request, ret_response);
        is_starting = exit_code == EXIT_NOT_READY && session_refusal(session) == REFUSAL_NOT_READY;
        uv_sleep(is_starting ? RETRY_MS : 0);
    } while (is_starting && time_boot_ms() < deadline_ms);
    session_set_waiting(session, NULL, NULL);
    return is_starting
               ? report_refusal_with(cli, what, session_refusal_said(session), UPDATE_RESUME_HINT)
               : exit_code;
}

enum exit_code update_connect(struct cli *cli, struct client_session **ret_session,
                              struct bundle **ret_bundle)
{
    struct bundle_expectation expectation = {.now_s = now_s()};
    OWN(admin_response) Tccp__AdminResponse *members = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct refusal refusal = {0};
    enum status status;

    CLI_TRY(setting_perimeter_id(cli, &expectation.perimeter_id));
    CLI_TRY(cli_session_open(cli, false, ret_session));
    if (!session_identity(*ret_session)->key) {
        return report_usage(cli, "give the members' network addresses with --addr");
    }
    /* This finds the leader, which has the latest manifest. After an interrupted update, the only
     * member may still be booting. */
    CLI_TRY(update_is_unfinished(&expectation.perimeter_id, "*")
                ? update_ask(cli, *ret_session, SESSION_READ, "list the members",
                             ADMIN_EMPTY(members_list), &members)
                : session_ask(*ret_session, SESSION_READ, "list the members",
                              ADMIN_EMPTY(members_list), &members));
    CLI_TRY(update_ask(cli, *ret_session, SESSION_READ, "read the perimeter",
                       ADMIN_EMPTY(perimeter_get), &response));
    status = bundle_check_message(response->perimeter, &expectation, ret_bundle, &refusal);
    return cli_check_either(cli, "use the manifest", status, &refusal);
}

/* --- a node --- */

static enum exit_code node_fetch(const struct update_job *job, Tccp__AdminResponse **ret_response)
{
    Tccp__NodeGet get = TCCP__NODE_GET__INIT;

    get.node = protobuf_string(job->name);
    CLI_TRY(update_ask(job->cli, job->session, SESSION_READ, "get the node",
                       ADMIN_REQUEST(node_get, &get), ret_response));
    return (*ret_response)->node->status
               ? EXIT_DONE
               : report_status(job->cli, "get the node", STATUS_MALFORMED);
}

static enum exit_code node_is_held(struct update_job *job, bool *ret_is_held)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLI_TRY(node_fetch(job, &response));
    *ret_is_held = response->node->status->cordoned;
    return EXIT_DONE;
}

static enum exit_code node_hold(struct update_job *job, bool holds)
{
    Tccp__NodeCordon cordon = TCCP__NODE_CORDON__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    cordon.node = protobuf_string(job->name);
    cordon.cordoned = holds;
    return update_ask(job->cli, job->session, SESSION_CHANGE,
                      holds ? "cordon the node" : "uncordon the node",
                      ADMIN_REQUEST(node_cordon, &cordon), &response);
}

static enum exit_code node_relieve(struct update_job *job)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLI_TRY(node_fetch(job, &response));
    job->had_kvm = strcmp(response->node->status->accelerator, "kvm") == 0;
    CLI_TRY(host_client_refresh(&job->host));
    /* Without its volume, a node has started no VM. */
    if (!job->host.state->volume_mounted) {
        return EXIT_DONE;
    }
    session_begin_anew(job->session);
    return node_empty(job->cli, job->session, job->name, &job->is_skipped);
}

static enum exit_code node_is_accepted(struct update_job *job, bool *ret_is_accepted)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__NodeStatus *node;

    CLI_TRY(node_fetch(job, &response));
    node = response->node->status;
    /* The next node's VMs can move here only after this one has reported its resources. */
    *ret_is_accepted = wire_node_state_of(node->state) == WIRE_NODE_LIVE &&
                       node->registration_id == job->host.state->registration &&
                       node->memory_size > 0;
    if (*ret_is_accepted && job->had_kvm && strcmp(node->accelerator, "kvm") != 0) {
        job->objection = "the node has lost KVM, and could only emulate its guests";
        *ret_is_accepted = false;
    }
    return EXIT_DONE;
}

/* --- a member --- */

struct member_standing {
    bool votes, leads, holds_level;
    bool is_dispensable; /* A majority without this member has the log up to the given index. */
};

static enum exit_code standing_fetch(const struct update_job *job, uint64_t index,
                                     struct member_standing *ret_standing)
{
    unsigned others = 0;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLI_TRY(update_ask(job->cli, job->session, SESSION_READ, "list the members",
                       ADMIN_EMPTY(members_list), &response));
    *ret_standing = (struct member_standing){0};
    for (size_t i = 0; i < response->members->n_members; i++) {
        const Tccp__MemberStatus *member = response->members->members[i];
        const bool votes =
            wire_role_of(member->role) == WIRE_ROLE_VOTER && wire_member_answers(member);

        if (strcmp(member->name, job->name) == 0) {
            ret_standing->votes = votes;
            ret_standing->leads = member->leader;
            ret_standing->holds_level = member->level_held;
        } else {
            others += votes && member->last_index >= index;
        }
    }
    ret_standing->is_dispensable = others > quorum_of(response->members).voters / 2;
    return EXIT_DONE;
}

static enum exit_code member_is_held(struct update_job *job, bool *ret_is_held)
{
    struct member_standing standing;

    CLI_TRY(standing_fetch(job, 0, &standing));
    /* A member that does not run can neither be asked to hold the level nor to release it. */
    *ret_is_held = standing.holds_level || !(standing.votes || job->host.state->serving);
    return EXIT_DONE;
}

/* The member itself holds the level, so it never reports a newer level without the hold. */
static enum exit_code member_hold(struct update_job *job, bool holds)
{
    Tccp__LevelHold hold = TCCP__LEVEL_HOLD__INIT;
    OWN(client_session) struct client_session *relay = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    hold.release = !holds;
    CLI_TRY(
        cli_session_open_relay(job->cli, job->name, session_identity(job->session)->key, &relay));
    return update_ask(job->cli, relay, SESSION_READ,
                      holds ? "hold the command level" : "release the command level",
                      ADMIN_REQUEST(level_hold, &hold), &response);
}

static const char *member_obstacle(const struct update_job *job,
                                   const struct member_standing *standing)
{
    if (!standing->votes) {
        return NULL;
    }
    if (job->host.state->sealed_manifest < job->manifest->version) {
        return "it has not sealed its seed for the boots that the manifest allows";
    }
    /* With fewer than three members in the manifest, the operator has agreed to an outage. */
    if (!standing->is_dispensable && job->manifest->member_count >= 3) {
        return "the other members would have no majority";
    }
    return NULL;
}

/* If no other member is as fit to lead, the request is refused, and the reboot causes an election.
 */
static enum exit_code leadership_pass(const struct update_job *job)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    enum exit_code exit_code;

    note(job->cli, "%s: handing over the leadership", job->name);
    exit_code = session_try(job->session, SESSION_ONCE, "make the leader step down",
                            ADMIN_EMPTY(step_down), &response);
    return session_refusal(job->session) == REFUSAL_NONE ? exit_code : EXIT_DONE;
}

/* For some seconds, the leader still says that a member answers which has just failed. Such a
 * member cannot have an entry that is committed now, and opening a session commits one. */
static enum exit_code entry_commit(const struct update_job *job, uint64_t *ret_index)
{
    OWN(admin_response) Tccp__AdminResponse *opened = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLI_TRY(update_ask(job->cli, job->session, SESSION_READ, "open a session",
                       ADMIN_EMPTY(session_open), &opened));
    CLI_TRY(update_ask(job->cli, job->session, SESSION_READ, "ask for the status",
                       ADMIN_EMPTY(status), &response));
    *ret_index = response->status->applied_index;
    return EXIT_DONE;
}

static enum exit_code member_relieve(struct update_job *job)
{
    const uint64_t deadline_ms =
        time_boot_ms() + (uint64_t)MIN(SETTLE_S, job->cli->client.timeout_s) * 1000;
    struct member_standing standing;
    const char *obstacle;
    uint64_t index = 0;

    CLI_TRY(entry_commit(job, &index));
    for (;;) {
        CLI_TRY(standing_fetch(job, index, &standing));
        obstacle = member_obstacle(job, &standing);
        if (!obstacle) {
            return standing.leads && standing.is_dispensable ? leadership_pass(job) : EXIT_DONE;
        }
        if (time_boot_ms() >= deadline_ms) {
            return report(
                job->cli, EXIT_NOT_READY,
                "see `tccpctl status` and `tccpctl host log`, and then repeat the command",
                "%s cannot reboot now: %s", job->name, obstacle);
        }
        CLI_TRY(host_client_poll(&job->host));
    }
}

static enum exit_code member_is_accepted(struct update_job *job, bool *ret_is_accepted)
{
    struct member_standing standing;

    CLI_TRY(standing_fetch(job, 0, &standing));
    *ret_is_accepted = standing.votes;
    return EXIT_DONE;
}

const struct update_role *update_role_of(enum image_role role)
{
    static const struct update_role roles[] = {
        [IMAGE_NODE] = {node_is_held, node_hold, node_relieve, node_is_accepted},
        [IMAGE_MEMBER] = {member_is_held, member_hold, member_relieve, member_is_accepted},
    };

    return &roles[role];
}

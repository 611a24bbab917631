/* `status` and `cluster status`: the cluster at a glance, and its problems. */
#include "cli/cluster/cluster_commands.h"
#include "cli/cluster/watch.h"
#include "cli/common/documents.h"
#include "cli/common/output.h"
#include "cli/policy/policy_store.h"

#include "lib/base/protobuf.h"
#include "lib/base/time_text.h"
#include "lib/protocol/cluster/member_status.h"
#include "lib/protocol/cluster/problems.h"

#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* What somebody has to do something about: texts for people, and the same in parts. */
struct report_lists {
    struct value *attention, *problems;
};

static void problem_add(void *argument, const struct problem *problem)
{
    struct report_lists *lists = argument;
    struct value *object = value_object();

    value_add(lists->attention,
              value_format("%s%s%s", problem->text, *problem->next ? ": " : "", problem->next));
    value_set_string(object, "code", problem->code);
    value_set_string(object, "severity", severity_name(problem->severity));
    value_set_string(object, "subject", problem->subject);
    value_set_string(object, "text", problem->text);
    value_set_string(object, "next", problem->next);
    value_add(lists->problems, object);
}

static const struct answer_rule status_rules[] = {
    {"perimeter_name", .key = "name"},
    {"perimeter_id", .show = SHOW_NEVER},
    {"strict", .show = SHOW_NEVER},
    {"level", .show = SHOW_NEVER},
    {"members", .show = SHOW_NEVER},
    /* These show as problems. */
    {"own", .show = SHOW_NEVER},
    {"manifest_version_min", .show = SHOW_NEVER},
    {"rotation_epoch_min", .show = SHOW_NEVER},
    {"vms_unconfirmed", .show = SHOW_NEVER},
    {"vms_down", .show = SHOW_NEVER},
    {"vms_unresponsive", .show = SHOW_NEVER},
    {"backup_old", .show = SHOW_NEVER},
    {"backup_outdated", .show = SHOW_NEVER},
    {"seed_has_former_holders", .show = SHOW_NEVER},
    {"vms_sought", .show = SHOW_NEVER},
    {"vms_firewall_partial", .show = SHOW_NEVER},
    {"strict_statement_missing", .show = SHOW_NEVER},
    {"for_customer", .show = SHOW_NEVER},
    {"nodes_expired", .show = SHOW_NEVER},
    {"nodes_disk_low", .show = SHOW_NEVER},
    {"nodes_revoked", .show = SHOW_NEVER},
    {"nodes_ek_ending", .show = SHOW_NEVER},
    {"nodes_ek_first_end_s", .show = SHOW_NEVER},
    {"vms_panicked", .show = SHOW_NEVER},
    {"vms_backup_overdue", .show = SHOW_NEVER},
    {"vms_backup_blocked", .show = SHOW_NEVER},
    {"vms_backup_failed", .show = SHOW_NEVER},
    {"vms_shutdown_announced", .show = SHOW_NEVER},
    {"vms_waiting_for_share", .show = SHOW_NEVER},
    {"date_changed_at_s", .show = SHOW_NEVER},
    {"vms_network_problem", .show = SHOW_NEVER},
    {"second_disks_not_erased", .show = SHOW_NEVER},
    {"networks_without_node", .show = SHOW_NEVER},
    {"networks_nearly_full", .show = SHOW_NEVER},
    {0},
};

/* members: NULL where nobody says anything about them. */
static struct value *status_value(const Tccp__StatusReply *reply, const Tccp__MembersReply *members,
                                  struct report_lists *lists)
{
    const struct quorum quorum = quorum_of(members);
    struct value *object = value_object();
    struct digest perimeter_id;

    if (digest_of_view(protobuf_view(reply->perimeter_id), &perimeter_id) == STATUS_OK) {
        value_set_perimeter(object, "perimeter", &perimeter_id);
    }
    answer_set(object, &reply->base, status_rules);
    /* The released key vms_stopped includes paused VMs. */
    value_set_number(object, "vms_off", reply->vms_stopped - reply->vms_paused);
    value_set_number(object, "level", reply->level ? reply->level : 1);
    value_set_string(object, "strict", *reply->strict ? reply->strict : "no");
    if (quorum.voters) {
        value_set_number(object, "members", quorum.voters);
        value_set_number(object, "members_answering", quorum.answering);
        value_set_number(object, "failures_tolerated", quorum.tolerance);
    }
    *lists = (struct report_lists){value_list(), value_list()};
    problems_find(reply, members, problem_add, lists);
    value_set(object, "attention", lists->attention);
    value_set(object, "problems", lists->problems);
    return object;
}

static const struct column status_columns[] = {
    {"PERIMETER", "perimeter", 0},
    {"NAME", "name", 0},
    {"EPOCH", "epoch", 0},
    {"ERA", "era", COLUMN_WIDE},
    {"MANIFEST", "manifest_version", 0},
    {"VALID UNTIL", "manifest_not_after", 0},
    {"ENDORSED UNTIL", "endorsement_not_after", 0},
    {"LAST BACKUP", "backup_fetched_at", COLUMN_WIDE},
    {"ROLLBACK SUSPECTED", "rollback_suspected_at", 0},
    {"DEVELOPMENT", "development", 0},
    {"STRICT", "strict", 0},
    {"PHASE", "phase", 0},
    {"MEMBER", "member", 0},
    {"LEADER", "leader", 0},
    {"TERM", "term", COLUMN_WIDE},
    {"REVISION", "revision", 0},
    {"LEVEL", "level", 0},
    {"APPLIED", "applied_index", COLUMN_WIDE},
    {"STATE DIGEST", "state_digest", COLUMN_WIDE},
    {"AUDIT LEAVES", "audit_size", 0},
    {"AUDIT ROOT", "audit_root", COLUMN_WIDE},
    {"MEMBERS", "members", 0},
    {"MEMBERS ANSWERING", "members_answering", 0},
    {"FAILURES TOLERATED", "failures_tolerated", 0},
    {"NODES LIVE", "nodes_live", 0},
    {"NODES UNTRUSTED", "nodes_untrusted", 0},
    {"NODES OTHER", "nodes_other", 0},
    {"VMS RUNNING", "vms_running", 0},
    {"VMS CHANGING", "vms_changing", 0},
    {"VMS PAUSED", "vms_paused", 0},
    {"VMS STOPPED", "vms_off", 0},
    {"VMS LOST", "vms_lost", 0},
    {"VMS UNKNOWN", "vms_unknown", COLUMN_WIDE},
    {"DISKS FORGOTTEN", "disks_forgotten", COLUMN_WIDE},
    {"DISKS ATTACHED", "second_disks_attached", COLUMN_WIDE},
    {"DISKS DETACHED", "second_disks_detached", 0},
    {"VERSION", "version", COLUMN_WIDE},
    {"ATTENTION", "attention", 0},
    {NULL, NULL, 0},
};

static bool is_from_leader(const Tccp__StatusReply *status)
{
    return *status->leader && strcmp(status->member, status->leader) == 0;
}

/* A member's socket allows no change, lists no VM, and does not lead to the leader. */
static void socket_note(const struct cli *cli, const struct client_session *session,
                        const Tccp__StatusReply *status, const struct report_lists *lists)
{
    if (!session_trust(session) && *status->leader &&
        (cli->format == FORMAT_TABLE || cli->format == FORMAT_WIDE) &&
        value_count(lists->problems) > (status->development ? 1U : 0U)) {
        note(cli,
             "This is the view of %s. The tccpctl commands under ATTENTION need an operator's "
             "identity and the members' addresses.",
             status->member);
    }
}

/* Of one member, whoever leads. */
enum exit_code cluster_status(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *object = NULL;
    struct report_lists lists;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(session_ask_status(session, &response));
    object = status_value(response->status, response->status->members, &lists);
    socket_note(cli, session, response->status, &lists);
    return output_object(cli, object, status_columns);
}

/* --- status --watch --- */

enum { WATCH_INTERVAL_MS = 2000 };

#define CLEAR_SCREEN "\033[H\033[J"

struct status_watch {
    const struct cli *cli;
    struct client_session *session;
    struct value *object;      /* of this round */
    struct report_lists lists; /* in that object */
};

/* A short terminal gets only the rows from LEADER on, which leaves room for warnings. */
static const struct column *watch_columns(void)
{
    const struct column *first = status_columns;
    struct winsize size;

    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0 &&
        size.ws_row < ARRAY_SIZE(status_columns)) {
        while (strcmp(first->key, "leader") != 0) {
            first++;
        }
    }
    return first;
}

static enum exit_code watch_draw(const struct cli *cli, const struct value *object)
{
    const bool redraws = isatty(STDOUT_FILENO) && cli->format != FORMAT_YAML;

    if (cli->format == FORMAT_JSON) {
        value_print_json_line(object, stdout);
        return output_end(cli);
    }
    (void)fputs(redraws ? CLEAR_SCREEN : "---\n", stdout);
    CLI_TRY(
        output_object(cli, object, cli->format == FORMAT_NAME ? status_columns : watch_columns()));
    if (redraws) {
        (void)printf("Updated at %s. Press Ctrl-C to quit.\n", time_show(now_s()).text);
    }
    return output_end(cli);
}

static void watch_begin(void *argument)
{
    const struct status_watch *watch = argument;

    session_stream_send(watch->session, ADMIN_EMPTY(status));
}

/* A follower redirects the request for the reference sets, and the round then begins again at the
 * leader. A local socket cannot redirect, so it shows what its own member knows. */
static enum exit_code watch_on_answer(void *argument, const Tccp__AdminResponse *answer,
                                      bool *is_done)
{
    struct status_watch *watch = argument;

    if (answer->kind_case == TCCP__ADMIN_RESPONSE__KIND_STATUS) {
        const Tccp__StatusReply *status = answer->status;

        value_cleanup(&watch->object);
        watch->object = status_value(status, status->members, &watch->lists);
        if (is_from_leader(status) || (*status->leader && session_trust(watch->session))) {
            session_stream_send(watch->session, ADMIN_EMPTY(references_list));
            return EXIT_DONE;
        }
    } else if (answer->kind_case == TCCP__ADMIN_RESPONSE__KIND_REFERENCES && watch->object) {
        problems_find_in_references(answer->references, problem_add, &watch->lists);
    } else {
        return report(watch->cli, EXIT_FAILED, "",
                      "cannot watch the status: the coordinator sent an unexpected response");
    }
    *is_done = true;
    return watch_draw(watch->cli, watch->object);
}

static void watch_on_outage(void *argument)
{
    const struct status_watch *watch = argument;

    note(watch->cli, "The coordinator does not answer, so this is out of date. Still trying.");
}

static enum exit_code status_watch(const struct cli *cli, struct client_session *session)
{
    struct status_watch watch = {.cli = cli, .session = session};
    enum exit_code result;

    /* A screen that is written in one piece does not flicker. */
    (void)setvbuf(stdout, NULL, _IOFBF, 0);
    result = watch_run(
        session, "watch the status",
        &(struct watch){WATCH_INTERVAL_MS, watch_begin, watch_on_answer, watch_on_outage, &watch});
    value_cleanup(&watch.object);
    return result;
}

/* --- status --- */

/* Nodes talk only to the leader, so a follower lacks what they have reported. */
static void leader_counts_copy(const Tccp__StatusReply *leader, Tccp__StatusReply *status)
{
    status->nodes_live = leader->nodes_live;
    status->nodes_untrusted = leader->nodes_untrusted;
    status->nodes_other = leader->nodes_other;
    status->nodes_disk_low = leader->nodes_disk_low;
    status->vms_unknown = leader->vms_unknown;
    status->disks_forgotten = leader->disks_forgotten;
    status->unreviewed_since_s = leader->unreviewed_since_s;
    status->vms_panicked = leader->vms_panicked;
    status->vms_network_problem = leader->vms_network_problem;
    status->vms_disk_waiting = leader->vms_disk_waiting;
}

/* Like `cluster status`, with what the leader knows of members, nodes and policies. */
/* The coordinator cannot tell a date that has jumped ahead from a time in which it was off. */
static void date_compare(const struct cli *cli, uint64_t date_s)
{
    enum { TOLERANCE_S = 300 };

    if (date_s != 0 && (date_s > now_s() + TOLERANCE_S || now_s() > date_s + TOLERANCE_S)) {
        client_warn(&cli->client, "dates-differ",
                    "the coordinator's date is %s, so its clock or this machine's is wrong",
                    time_show(date_s).text);
    }
}

enum exit_code status_run(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(admin_response) Tccp__AdminResponse *members = NULL;
    OWN(admin_response) Tccp__AdminResponse *leader = NULL;
    OWN(admin_response) Tccp__AdminResponse *references = NULL;
    OWN(value) struct value *object = NULL;
    struct report_lists lists;
    bool reaches_leader, is_at_leader;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(session_ask_status(session, &response));
    date_compare(cli, response->status->now_s);
    if (option_is_set(cli, "watch")) {
        return status_watch(cli, session);
    }
    session_restart_timeout(session);
    /* A local socket cannot redirect. */
    reaches_leader =
        *response->status->leader && (session_trust(session) || is_from_leader(response->status));
    is_at_leader = reaches_leader && session_ask(session, SESSION_READ, "list the members",
                                                 ADMIN_EMPTY(members_list), &members) == EXIT_DONE;
    if (is_at_leader &&
        (!is_from_leader(response->status) ||
         wire_phase_of(response->status->phase) == WIRE_PHASE_HANDED_OVER) &&
        session_ask_status(session, &leader) == EXIT_DONE) {
        /* What a member that has handed over knows is out of date. */
        if (leader->status->epoch > response->status->epoch) {
            admin_response_cleanup(&response);
            response = TAKE(leader);
        } else {
            leader_counts_copy(leader->status, response->status);
        }
    }
    object = status_value(response->status,
                          is_at_leader ? members->members : response->status->members, &lists);
    if (reaches_leader) {
        const bool is_known = is_at_leader && policy_store_list(session, &references) == EXIT_DONE;

        problems_find_in_references(is_known ? references->references : NULL, problem_add, &lists);
    } else if (*response->status->leader && cli->format == FORMAT_TABLE) {
        note(cli, "Only the leader, %s, knows when reference sets expire.",
             response->status->leader);
    }
    socket_note(cli, session, response->status, &lists);
    return output_object(cli, object, status_columns);
}

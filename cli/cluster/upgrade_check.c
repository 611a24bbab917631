/* `upgrade-check`: collects the facts for upgrade_review(), and prints its answer. */
#include "cli/cluster/upgrade_review.h"
#include "cli/common/connect.h"
#include "cli/common/output.h"
#include "cli/common/vm_command.h"

#include "lib/protocol/cluster/problems.h"

#include <string.h>
#include <uv.h>

/* Members get CATCH_UP_MS to report the fresh entry. A table shows SHOWN_MAX findings of a list. */
enum { CATCH_UP_MS = 10000, POLL_MS = 200, SHOWN_MAX = 20 };

/* Opening a session commits an entry, which the leader's status then includes. */
static enum exit_code fresh_status_ask(struct client_session *session,
                                       Tccp__AdminResponse **ret_response)
{
    OWN(admin_response) Tccp__AdminResponse *opened = NULL;

    CLI_TRY(session_ask(session, SESSION_READ, "check the coordinator", ADMIN_EMPTY(session_open),
                        &opened));
    return session_ask_status(session, ret_response);
}

/* Sets facts->members, which points into the response. */
static enum exit_code members_await(struct client_session *session, struct upgrade_facts *facts,
                                    Tccp__AdminResponse **ret_response)
{
    for (unsigned waited_ms = 0;; waited_ms += POLL_MS) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;

        session_restart_timeout(session);
        CLI_TRY(session_ask(session, SESSION_READ, "list the members", ADMIN_EMPTY(members_list),
                            &response));
        facts->members = response->members;
        if (upgrade_current_members(facts) == facts->members->n_members ||
            waited_ms >= CATCH_UP_MS) {
            *ret_response = TAKE(response);
            return EXIT_DONE;
        }
        uv_sleep(POLL_MS);
    }
}

static enum exit_code member_check(const struct cli *cli, const struct upgrade_facts *facts)
{
    for (size_t i = 0; i < facts->members->n_members; i++) {
        if (strcmp(facts->members->members[i]->name, facts->member) == 0) {
            return EXIT_DONE;
        }
    }
    return report(cli, EXIT_NOT_FOUND, "`tccpctl cluster members` lists them",
                  "there is no member %s", facts->member);
}

static struct value *versions_value(const Tccp__MembersReply *members)
{
    struct value *list = value_list();

    for (size_t i = 0; i < members->n_members; i++) {
        const Tccp__MemberStatus *member = members->members[i];

        if (member->reported) {
            value_add(list, value_format("%s %s (level %u)", member->name, member->version,
                                         member->level));
        }
    }
    return list;
}

static void attention_add(struct value *attention, const char *label, const struct value *findings)
{
    const size_t count = value_count(findings);

    for (size_t i = 0; i < count && i < SHOWN_MAX; i++) {
        const struct value *finding = value_at(findings, i);

        value_add(attention, value_format("%s: %s; %s", label, value_string_at(finding, "text"),
                                          value_string_at(finding, "next")));
    }
    if (count > SHOWN_MAX) {
        value_add(attention, value_format("and %zu more, which -o json lists", count - SHOWN_MAX));
    }
}

static enum exit_code review_show(const struct cli *cli, const struct upgrade_facts *facts)
{
    static const struct column columns[] = {
        {"READY", "ready", 0},         {"FAILURES TOLERATED", "failures_tolerated", 0},
        {"LEVEL", "level", 0},         {"VERSIONS", "versions", 0},
        {"ATTENTION", "attention", 0}, {NULL, NULL, 0},
    };
    const struct upgrade_findings findings = upgrade_review(facts);
    const unsigned current = upgrade_current_members(facts);
    const unsigned majority = quorum_of(facts->members).voters / 2 + 1;
    const struct value *obstacle = value_at(findings.obstacles, 0);
    OWN(value) struct value *object = value_object();
    struct value *attention = value_list();

    attention_add(attention, "obstacle", findings.obstacles);
    attention_add(attention, "warning", findings.warnings);
    value_set_bool(object, "ready", !obstacle);
    value_set_number(object, "failures_tolerated", current > majority ? current - majority : 0);
    value_set_number(object, "level", facts->status->level ?: 1);
    value_set(object, "versions", versions_value(facts->members));
    value_set(object, "attention", attention);
    value_set(object, "obstacles", findings.obstacles);
    value_set(object, "warnings", findings.warnings);
    CLI_TRY(output_object(cli, object, columns));
    if (!obstacle) {
        return EXIT_DONE;
    }
    return report(cli, EXIT_NOT_READY, value_string_at(obstacle, "next"),
                  "it is not safe to restart %s: %s", facts->member ?: "the hosts",
                  value_string_at(obstacle, "text"));
}

static enum exit_code upgrade_check(struct cli *cli)
{
    struct upgrade_facts facts = {.member = option_value(cli, "member"),
                                  .may_stop_vms = option_is_set(cli, "stop-unmovable")};
    Tccp__VmsList vms_list = TCCP__VMS_LIST__INIT;
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *status = NULL;
    OWN(admin_response) Tccp__AdminResponse *members = NULL;
    OWN(admin_response) Tccp__AdminResponse *nodes = NULL;
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(fresh_status_ask(session, &status));
    if (!session_is_staff(session)) {
        return report(cli, EXIT_DENIED, "choose another key with --identity",
                      "only operators and auditors can check an upgrade");
    }
    facts.status = status->status;
    facts.fresh_index = status->status->applied_index;
    CLI_TRY(members_await(session, &facts, &members));
    if (facts.member) {
        CLI_TRY(member_check(cli, &facts));
        return review_show(cli, &facts);
    }
    CLI_TRY(session_ask(session, SESSION_READ, "list the nodes", ADMIN_EMPTY(nodes_list), &nodes));
    vms_list.with_mobility = true;
    CLI_TRY(vms_ask_pages(session, vms_list, &vms));
    facts.nodes = nodes->nodes;
    facts.vms = vms->vms;
    return review_show(cli, &facts);
}

OPTIONS(upgrade_check_options) = {
    {"member", 0, "NAME", "check only whether this member can be restarted now"},
    {"stop-unmovable", 0, NULL, "treat VMs that cannot move as warnings"},
    OPTIONS_END,
};

const struct cli_command upgrade_commands[] = {
    {"upgrade-check", NULL, "", 0, 0, "check that the hosts can be restarted one by one",
     "The command checks that the coordinator keeps its majority without any one member, that "
     "every VM may migrate and has a destination, and that the other nodes have enough memory for "
     "each node's VMs. It waits up to 10 seconds for a member that is behind. It restarts and "
     "moves nothing.\n"
     "It exits with status 2 if it finds an obstacle. With -o json, \"obstacles\" and \"warnings\" "
     "are lists of objects with the keys code, subject, text and next.\n"
     "Example:\n"
     "  tccpctl upgrade-check --member tc2 && ssh tc2 systemctl restart tcd",
     upgrade_check_options, upgrade_check},
    {0},
};

#include "cli/site/site_survey.h"

#include "cli/common/known_hosts.h"
#include "cli/host/host_client.h"

#include "lib/client/base/wire.h"
#include "lib/client/session/trust.h"
#include "lib/perimeter/strict_mode.h"
#include "lib/protocol/cluster/problems.h"
#include "lib/tpm/tpm.h"

#include <string.h>

enum { QUOTES_PER_LEASE_MIN = 3 };

static void problem_add(void *codes, const struct problem *problem)
{
    value_add(codes, value_string(problem->code));
}

static struct value *host_add(const struct cli *cli, struct site_survey *survey, const char *name,
                              struct phrase alias)
{
    if (known_host_exists(cli, name)) {
        struct value *host = value_object();

        value_set_string(host, "name", name);
        value_set_string(host, "alias", alias.text);
        value_add(survey->closed_hosts, host);
    }
    return value_child(value_child(survey->report, "hosts"), alias.text);
}

static void hosts_add(const struct cli *cli, struct site_survey *survey,
                      const Tccp__MembersReply *members, const Tccp__NodesReply *nodes)
{
    for (size_t i = 0; i < members->n_members; i++) {
        const Tccp__MemberStatus *member = members->members[i];
        struct value *row = host_add(cli, survey, member->name, phrase_of("member_%zu", i + 1));

        value_set_string(row, "state", member->contact);
        value_set_string(row, "version", member->version);
    }
    for (size_t i = 0; i < nodes->n_nodes; i++) {
        const Tccp__NodeStatus *node = nodes->nodes[i];
        struct value *row = host_add(cli, survey, node->name, phrase_of("node_%zu", i + 1));

        value_set_string(row, "state", node->state);
        value_set_string(row, "version", node->version);
        value_set_string(row, "accelerator", node->accelerator);
        value_set_string(row, "cpu_model", node->cpu_model);
        value_set_bool(row, "shared_storage", *node->storage);
        survey->usable_node_count += wire_node_state_of(node->state) == WIRE_NODE_LIVE &&
                                     !node->cordoned && node->memory_size > 0;
    }
    survey->answering_member_count = quorum_of(members).answering;
}

enum exit_code site_survey_take(const struct cli *cli, struct site_survey *survey)
{
    static const char what[] = "survey the site as its operator";
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *status = NULL, *members = NULL, *nodes = NULL;
    OWN(bundle) struct bundle *bundle = NULL;
    OWN(bytes) struct bytes bytes = {0};
    struct value *problems;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(session_ask(session, SESSION_READ, what, ADMIN_EMPTY(nodes_list), &nodes));
    CLI_TRY(session_ask(session, SESSION_READ, what, ADMIN_EMPTY(members_list), &members));
    CLI_TRY(session_ask_status(session, &status));
    CLI_TRY(bundle_ask(session, &bytes));
    CLI_TRY(session_verify_bundle(session, what, bytes_view(&bytes), &bundle));
    survey->lease_s = bundle->manifest->lease_s;
    survey->is_strict = strcmp(status->status->strict, strict_mode_name(STRICT_ON)) == 0;
    problems = value_list();
    problems_find(status->status, members->members, problem_add, problems);
    value_set(survey->report, "problems", problems);
    value_set_bool(survey->report, "strict", survey->is_strict);
    value_set_number(survey->report, "lease", survey->lease_s);
    hosts_add(cli, survey, members->members, nodes->nodes);
    return EXIT_DONE;
}

static enum exit_code tpm_add(const struct cli *cli, const char *name, uint64_t lease_s,
                              struct value *row)
{
    OWN(host_client) struct host_client host = {.waits = true};

    CLI_TRY(host_client_open(&host, cli, name, cli->unlocked_key));
    value_set_string(row, "diagnosis", host.state->code);
    if (host.state->tpm_command_ms == 0) {
        return report(cli, EXIT_NOT_READY, "update its image, or wait until it works",
                      "%s has not measured its TPM", name);
    }
    value_set_number(row, "tpm_command_ms", host.state->tpm_command_ms);
    value_set_number(row, "tpm_quote_ms", host.state->tpm_quote_ms);
    value_set_number(row, "tpm_counter_ms", host.state->tpm_counter_ms);
    value_set_number(row, "tpm_ek_ms", host.state->tpm_ek_ms);
    note(cli, "  The TPM of %s takes %u ms for a command.", name, host.state->tpm_command_ms);
    if (host.state->tpm_command_ms > TPM_COMMAND_MS_MAX ||
        host.state->tpm_quote_ms > lease_s * 1000 / QUOTES_PER_LEASE_MIN) {
        client_warn(&cli->client, "tpm-slow",
                    "the TPM of %s is slow enough to delay elections or to lose leases", name);
    }
    return EXIT_DONE;
}

enum exit_code site_survey_tpms(const struct cli *cli, struct site_survey *survey)
{
    struct value *rows = value_child(survey->report, "hosts");
    enum exit_code result = EXIT_DONE;
    const struct value *host;

    for (size_t i = 0; (host = value_at(survey->closed_hosts, i)); i++) {
        struct value *row = value_child(rows, value_string_at(host, "alias"));

        if (!client_is_cancelled(&cli->client)) {
            result = tpm_add(cli, value_string_at(host, "name"), survey->lease_s, row) ?: result;
        }
    }
    return result;
}

/* `node`: compute nodes, as the coordinator sees them. */
#include "cli/node/node.h"

#include "cli/common/answer.h"
#include "cli/common/output.h"
#include "cli/node/node_commands.h"
#include "cli/perimeter/effect.h"
#include "cli/policy/node_evidence.h"
#include "cli/vm/vm_cpu.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/size_text.h"
#include "lib/client/base/wire.h"
#include "lib/health/host_trait.h"

#include <stdio.h>
#include <string.h>

static const struct column columns[] = {
    {"NAME", "name", 0},
    {"VERDICT", "verdict", 0},
    {"REPORTED AS", "reported_as", 0},
    {"REASON", "reason", 0},
    {"LEASE", "lease_left", COLUMN_SECONDS},
    {"POLICY", "policy", 0},
    {"APPRAISED BY", "appraised_by", 0},
    {"RENEWAL", "renewal", COLUMN_WIDE},
    {"CORDONED", "cordoned", 0},
    {"REGISTRATION", "registration", COLUMN_WIDE},
    {"UNMARKED", "unmarked", 0},
    {"DISK LOW", "disk_low", 0},
    {"DRIVE", "drive", 0},
    {"BOND", "bond", 0},
    {"DEDICATION", "dedication", 0},
    {"RESERVED FOR", "reserved_for", 0},
    {"MEMORY", "memory_size", COLUMN_WIDE | COLUMN_BYTES},
    {"TAKEN", "memory_taken", COLUMN_WIDE | COLUMN_BYTES},
    {"CPUS", "cpu_count", COLUMN_WIDE},
    {"ACCELERATOR", "accelerator", COLUMN_WIDE},
    {"CPU", "cpu_model", COLUMN_WIDE},
    {"CPU LEVEL", "cpu_level", COLUMN_WIDE},
    {"FIRMWARES", "firmwares", COLUMN_WIDE},
    {"NETWORKS", "networks", COLUMN_WIDE},
    {"STATE", "state", COLUMN_WIDE},
    {"SINCE", "registered_at", COLUMN_WIDE},
    {"EK", "ek_name", COLUMN_WIDE},
    {"EK EXPIRES", "ek_not_after", COLUMN_WIDE},
    {"STORAGE", "storage", COLUMN_WIDE},
    {"DISK SPACE", "disk_space", COLUMN_WIDE | COLUMN_BYTES},
    {"DISK TAKEN", "disk_taken", COLUMN_WIDE | COLUMN_BYTES},
    {"ATTRIBUTES", "attributes", COLUMN_WIDE},
    {"TRAITS", "traits", COLUMN_WIDE},
    {"VERSION", "version", COLUMN_WIDE},
    {"COMMIT", "commit", COLUMN_WIDE},
    {NULL, NULL, 0},
};
static const struct column detail_columns[] = {
    {"NAME", "name", 0},
    {"VERDICT", "verdict", 0},
    {"REPORTED AS", "reported_as", 0},
    {"REASON", "reason", 0},
    {"DETAIL", "detail", 0},
    {"SINCE", "standing_since", 0},
    {"STATE", "state", 0},
    {"LEASE", "lease_left", COLUMN_SECONDS},
    {"POLICY", "policy", 0},
    {"APPRAISED BY", "appraised_by", 0},
    {"REGISTRATION", "registration", 0},
    {"REGISTERED", "registered_at", 0},
    {"RENEWAL", "renewal", 0},
    {"RENEWED", "renewed_at", 0},
    {"CORDONED", "cordoned", 0},
    {"DEDICATION", "dedication", 0},
    {"RESERVED FOR", "reserved_for", 0},
    {"VMS", "vms", 0},
    {"VERSION", "version", 0},
    {"COMMIT", "commit", 0},
    {"MEMORY", "memory_size", COLUMN_BYTES},
    {"TAKEN", "memory_taken", COLUMN_BYTES},
    {"CPUS", "cpu_count", 0},
    {"ACCELERATOR", "accelerator", 0},
    {"CPU", "cpu_model", 0},
    {"CPU LEVEL", "cpu_level", 0},
    {"CPU VENDOR", "cpu_vendor", COLUMN_WIDE},
    {"CPU FEATURES", "cpu_features", COLUMN_WIDE},
    {"FIRMWARES", "firmwares", 0},
    {"VTPM", "vtpm", 0},
    {"TRAITS", "traits", 0},
    {"NETWORKS", "networks", 0},
    {"STORAGE", "storage", 0},
    {"UNMARKED", "unmarked", 0},
    {"DISK LOW", "disk_low", 0},
    {"DRIVE", "drive", 0},
    {"BOND", "bond", 0},
    {"DISK SPACE", "disk_space", COLUMN_BYTES},
    {"DISK TAKEN", "disk_taken", COLUMN_BYTES},
    {"FREE SPACE", "space_text", 0},
    {"VM FORMAT", "guest_version", COLUMN_WIDE},
    {"FINDING", "finding", 0},
    {"LAST REFUSAL", "last_refusal", 0},
    {"STAGED SETS", "staged", 0},
    {"EK", "ek_name", 0},
    {"EK EXPIRES", "ek_not_after", 0},
    {"POLICY DIGEST", "policy_digest", COLUMN_WIDE},
    {"APPRAISED POLICY", "appraised_policy", COLUMN_WIDE},
    {"ATTRIBUTES", "attributes", 0},
    {NULL, NULL, 0},
};

static const struct answer_rule node_rules[] = {
    {"registration_id", .key = "registration"},
    {"reason", .show = SHOW_OR_NULL},
    {"memory_size", .show = SHOW_OR_NULL},
    {"cpu_count", .show = SHOW_OR_NULL},
    {"accelerator", .show = SHOW_OR_NULL},
    {"cpu_model", .show = SHOW_OR_NULL},
    {"guest_version", .show = SHOW_OR_NULL},
    {"cpu_level", .show = SHOW_OR_NULL},
    {"cpu", .show = SHOW_NEVER},
    {"version", .show = SHOW_OR_NULL},
    {"commit", .show = SHOW_OR_NULL},
    {"drive", .show = SHOW_OR_NULL},
    {"bond", .show = SHOW_OR_NULL},
    {"dedication", .show = SHOW_OR_NULL},
    {"reserved_for", .show = SHOW_OR_NULL},
    {"storage", .show = SHOW_OR_NULL},
    {"disk_space", .show = SHOW_OR_NULL},
    {"appraised_policy", .show = SHOW_IF_SET},
    {"attributes", .show = SHOW_NEVER},
    {0},
};
static const struct answer_rule finding_rules[] = {
    {"expected", .show = SHOW_OR_NULL},
    {"seen", .show = SHOW_OR_NULL},
    {0},
};
static const struct answer_rule refusal_rules[] = {
    {"detail", .show = SHOW_OR_NULL},
    {"finding", .show = SHOW_FLAT, .rules = finding_rules},
    {0},
};
static const struct answer_rule staged_rules[] = {
    {"set", .show = SHOW_NEVER},
    {"reason", .show = SHOW_OR_NULL},
    {"detail", .show = SHOW_OR_NULL},
    {"finding", .show = SHOW_FLAT, .rules = finding_rules},
    {0},
};
static const struct answer_rule detail_rules[] = {
    {"status", .show = SHOW_NEVER},
    {"staged", .show = SHOW_NEVER},
    {"detail", .show = SHOW_OR_NULL},
    {"finding", .show = SHOW_IF_SET, .rules = finding_rules},
    {"last_refusal", .show = SHOW_IF_SET, .rules = refusal_rules},
    {"vm_count", .key = "vms"},
    {0},
};

const char *node_appraised_by(const Tccp__NodeStatus *node)
{
    if (node->appraised_policy.len == 0) {
        return NULL;
    }
    return view_equal(protobuf_view(node->appraised_policy), protobuf_view(node->policy_digest))
               ? "current"
               : "older";
}

static void space_set(struct value *object, const Tccp__NodeStatus *node)
{
    struct value *low = value_list(), *texts = value_list();

    for (size_t i = 0; i < node->n_space; i++) {
        const Tccp__NodeSpace *space = node->space[i];

        value_add(texts, value_format("%.32s: %s of %s", space->directory,
                                      size_show_rounded(space->free).text,
                                      size_show_rounded(space->size).text));
        if (space->low) {
            value_add(low, value_string(space->directory));
        }
    }
    value_set(object, "disk_low", low);
    value_set(object, "space_text", texts);
}

/* This is the coordinator's word. Only a VM's proof shows that the key holders vouch for it. */
static const char *reported_kind(const Tccp__NodeStatus *node)
{
    for (size_t i = 0; i < node->n_traits; i++) {
        if (strcmp(node->traits[i], host_trait_name(TRAIT_HOST_PROFILE)) == 0) {
            return "closed";
        }
    }
    /* A node without a lease has no current appraisal. */
    return wire_node_state_of(node->state) == WIRE_NODE_LIVE ? "ordinary" : NULL;
}

static struct value *node_value(const Tccp__NodeStatus *node)
{
    struct value *object = answer_value(&node->base, node_rules), *attributes = value_object();

    cpu_values_set(object, node->cpu);
    value_set_string(object, "reported_as", reported_kind(node));
    value_set_string(object, "appraised_by", node_appraised_by(node));
    for (size_t i = 0; i < node->n_attributes; i++) {
        value_set_string(attributes, node->attributes[i]->key, node->attributes[i]->value);
    }
    value_set(object, "attributes", attributes);
    space_set(object, node);
    return object;
}

/* What each staged set says. */
static struct value *staged_value(const Tccp__NodeDetail *detail)
{
    struct value *list = value_list();

    for (size_t i = 0; i < detail->n_staged; i++) {
        const Tccp__StagedVerdict *verdict = detail->staged[i];
        struct value *object = value_object();

        /* First: for people it is one long line. */
        value_set_hex(object, "set", protobuf_view(verdict->set));
        value_set_string(object, "verdict", *verdict->reason ? "refused" : "accepted");
        answer_set(object, &verdict->base, staged_rules);
        value_add(list, object);
    }
    return list;
}

static struct value *detail_value(const Tccp__NodeDetail *detail)
{
    struct value *object = node_value(detail->status);

    answer_set(object, &detail->base, detail_rules);
    if (detail->n_staged > 0) {
        value_set(object, "staged", staged_value(detail));
    }
    return object;
}

static enum exit_code node_list(struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *list = value_list();

    CLI_TRY(nodes_ask(cli, &response));
    for (size_t i = 0; i < response->nodes->n_nodes; i++) {
        value_add(list, node_value(response->nodes->nodes[i]));
    }
    return output_list(cli, list, columns);
}

enum exit_code node_ask(const struct cli *cli, Tccp__AdminResponse **ret_response)
{
    Tccp__NodeGet get = TCCP__NODE_GET__INIT;

    get.node = protobuf_string(argument_at(cli, 0));
    CLI_TRY(
        ask_once(cli, SESSION_READ, "get the node", ADMIN_REQUEST(node_get, &get), ret_response));
    if (!(*ret_response)->node->status) {
        tccp__admin_response__free_unpacked(*ret_response, NULL);
        *ret_response = NULL;
        return report(cli, EXIT_FAILED, "", "cannot get the node: the answer is incomplete");
    }
    return EXIT_DONE;
}

/* --- node get --save-evidence --- */

static const struct column evidence_columns[] = {
    {"NODE", "node", 0},
    {"DIRECTORY", "folder", 0},
    {"VERDICT", "verdict", 0},
    {"REASON", "reason", 0},
    {"DETAIL", "detail", 0},
    {"AT", "at", 0},
    {"EVENT LOG", "event_log", COLUMN_WIDE | COLUMN_BYTES},
    {"IMA LOG", "ima_log", COLUMN_WIDE | COLUMN_BYTES},
    {NULL, NULL, 0},
};

static enum exit_code evidence_show(const struct cli *cli, const char *path,
                                    const struct node_evidence *evidence)
{
    OWN(value) struct value *object = value_object();
    bool accepted = node_evidence_is_accepted(evidence);

    value_set_string(object, "node", argument_at(cli, 0));
    value_set_string(object, "folder", path);
    value_set_string(object, "verdict", accepted ? "accepted" : "refused");
    value_set_string(object, "reason", accepted ? NULL : evidence->reason);
    value_set_string(object, "detail", *evidence->detail ? evidence->detail : NULL);
    value_set_time(object, "at", evidence->at_s);
    value_set_number(object, "event_log", evidence->folder.event_log.size);
    value_set_number(object, "ima_log", evidence->folder.ima_log.size);
    return output_object(cli, object, evidence_columns);
}

/* The folder is looked at first: a node is not made to quote for nothing. */
static enum exit_code evidence_save(const struct cli *cli, const char *path)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(node_evidence) struct node_evidence evidence = {0};

    CLI_TRY(evidence_folder_check_new(cli, path));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(node_evidence_fetch(cli, session, argument_at(cli, 0), &evidence));
    CLI_TRY(evidence_folder_store(cli, path, &evidence.folder));
    return evidence_show(cli, path, &evidence);
}

static enum exit_code node_get(struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *object = NULL;
    const char *folder = option_value(cli, "save-evidence");

    if (folder) {
        return evidence_save(cli, folder);
    }
    CLI_TRY(node_ask(cli, &response));
    object = detail_value(response->node);
    return output_object(cli, object, detail_columns);
}

enum exit_code node_set_cordoned(struct client_session *session, const char *node, bool cordoned,
                                 Tccp__AdminResponse **ret_response)
{
    Tccp__NodeCordon node_cordon_request;

    tccp__node_cordon__init(&node_cordon_request);
    node_cordon_request.node = protobuf_string(node);
    node_cordon_request.cordoned = cordoned;
    return session_ask(session, SESSION_CHANGE, cordoned ? "cordon the node" : "uncordon the node",
                       ADMIN_REQUEST(node_cordon, &node_cordon_request), ret_response);
}

static enum exit_code cordon(const struct cli *cli, bool cordoned)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLI_TRY(cli_session_open(cli, false, &session));
    if (!cordoned && !option_is_set(cli, "keep-shutdowns")) {
        CLI_TRY(node_shutdowns_cancel(cli, session, argument_at(cli, 0)));
    }
    CLI_TRY(node_set_cordoned(session, argument_at(cli, 0), cordoned, &response));
    return done_show(cli, response->done);
}

static enum exit_code node_cordon(struct cli *cli)
{
    return cordon(cli, true);
}

static enum exit_code node_uncordon(struct cli *cli)
{
    return cordon(cli, false);
}

static enum exit_code node_revoke(struct cli *cli)
{
    Tccp__NodeRevoke revoke;
    const char *reason = option_value(cli, "reason");
    char question[160];

    (void)snprintf(question, sizeof question,
                   "Revoke %s? Its VMs are paused, moved or stopped. Continue",
                   argument_at(cli, 0));
    tccp__node_revoke__init(&revoke);
    revoke.node = protobuf_string(argument_at(cli, 0));
    revoke.reason = protobuf_string(reason ? reason : "");
    return reviewed_change_run(cli, &(struct reviewed_change){
                                        .what = "revoke the node",
                                        .request = ADMIN_REQUEST(node_revoke, &revoke),
                                        .preview = ADMIN_REQUEST(node_revoke_preview, &revoke),
                                        .question = question,
                                    });
}

/* --- the commands --- */

OPTIONS(node_get_options) = {
    {"save-evidence", 0, "DIR",
     "fetch fresh evidence from the node, and save it in this new directory"},
    OPTIONS_END,
};
OPTIONS(node_uncordon_options) = {
    {"keep-shutdowns", 0, NULL, "do not cancel the announced shutdowns of its VMs"},
    OPTIONS_END,
};
OPTIONS(node_drain_options) = {SHUTDOWN_OPTIONS, OPTIONS_END};
OPTIONS(node_revoke_options) = {
    {"reason", 0, "TEXT", "the reason to record"},
    {"dry-run", 0, NULL, "show the effect, and change nothing"},
    OPTIONS_END,
};
OPTIONS(node_replace_options) = {
    {"ek", 0, "NAME", "the TPM name of the new host's endorsement key"},
    {"manifest", 0, "FILE", "the manifest's text, which is edited in place"},
    OPTIONS_END,
};

const struct cli_command node_commands[] = {
    {"node", "list", "", 0, 0, "list the nodes",
     "APPRAISED BY says whether the verdict comes from the `current` version of the node's policy, "
     "or from an `older` one. UNMARKED names directories that are not mounted or marked as "
     "storage, and DISK LOW those that are nearly full. DRIVE and BOND show a failed or degraded "
     "drive, and a bond of NICs that has lost a link. DEDICATION says whether the node can take a "
     "dedicated VM.\n"
     "With -o wide, the list also shows what each node offers to VMs, and how much of its "
     "memory is in use.",
     NULL, node_list},
    {"node", "get", "NAME", 1, 1, "show one node, or save its evidence",
     "Operators and auditors can use --save-evidence to fetch the node's TPM quote, keys and "
     "complete logs, as far as the node's policy needs them. `policy try` and `policy learn` "
     "read this evidence. A node whose registrations are refused sends it at its next attempt.\n"
     "With --save-evidence, the command exits with status 2 if the node is not connected, and "
     "with status 6 if the node sends nothing within --timeout.\n"
     "Example:\n"
     "  tccpctl node get n1 --save-evidence n1.boot",
     node_get_options, node_get},
    {"node", "explain", "NAME", 1, 1, "explain why a node is not trusted",
     "The command shows the file, event or PCR that failed, the expected and the observed "
     "value, and the check that compared them. It also shows the policy line that would accept "
     "the node, and the steps to apply it.\n"
     "The command exits with status 3 if the node is not trusted.",
     NULL, node_explain},
    {"node", "cordon", "NAME", 1, 1, "stop placing VMs on a node",
     "The VMs that are already on the node keep running. Use `node drain` to move them.", NULL,
     node_cordon},
    {"node", "uncordon", "NAME", 1, 1, "allow placing VMs on a node again",
     "The VMs that a drain has suspended or shut down start again. Announced shutdowns that have "
     "not begun are cancelled.",
     node_uncordon_options, node_uncordon},
    {"node", "drain", "NAME", 1, 1, "move all VMs off a node for maintenance",
     "The command cordons the node and migrates its VMs, a few at a time, until the node "
     "reports that it has none. If you run it again, it resumes where it stopped. After the "
     "maintenance, run `node uncordon`.\n"
     "A VM that cannot be moved is suspended to disk if its policy has may-suspend, and resumes "
     "after `node uncordon`.\n"
     "For the other VMs, --shutdown-at announces a shutdown to their owners. TIME is in UTC, or is "
     "a delay such as 3d. At that time, the coordinator shuts each VM down if its node is "
     "cordoned, "
     "and starts it again after `node uncordon`. Until then, the exit status is 2. This never "
     "applies to an ephemeral VM, or to one that could not start again. An announcement expires a "
     "day after its time. To change it, cancel it with `node uncordon` first.\n"
     "If VMs are still left, the command names them and exits with status 1. It exits "
     "with status 6 after --timeout (default: one hour after the last progress in copying a "
     "local disk).\n"
     "Example:\n"
     "  tccpctl node drain n1 --shutdown-at 2030-01-31T22:00:00Z",
     node_drain_options, node_drain},
    {"node", "revoke", "NAME", 1, 1, "remove a node from the perimeter immediately",
     "The node receives no more keys, and its VMs are paused, moved or stopped according to "
     "their policies. Nothing is erased.\n"
     "The command shows the effect, including the persistent disks that become unreachable.\n"
     "Example:\n"
     "  tccpctl node revoke n1 --dry-run",
     node_revoke_options, node_revoke},
    {"node", "replace", "NAME", 1, 1, "replace a node's hardware in a manifest",
     "The command edits the manifest's text in place for the next version. It sets the node's "
     "`ek` to the new endorsement key, and `replaces` to the previous one. The replacement "
     "takes effect when enough key holders have signed the manifest and it is applied. `perimeter "
     "edit --replace` reads the keys from an identity, also a member's.\n"
     "Example:\n"
     "  tccpctl node replace n1 --ek $ek --manifest manifest",
     node_replace_options, node_replace},
    {0},
};

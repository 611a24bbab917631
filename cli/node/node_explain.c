/* `node explain`: one screen about a node that an operator can act on. */
#include "cli/common/output.h"
#include "cli/node/node.h"
#include "cli/node/node_commands.h"

#include "lib/attest/ek_certificate.h"
#include "lib/client/base/wire.h"

#include <stdio.h>
#include <string.h>

/* --- which check of docs/reference/appraisal.md --- */

static const char *check_of(enum refusal_code code)
{
    static const struct {
        enum refusal_code code;
        const char *check;
    } checks[] = {
        {REFUSAL_QUOTE_BINDING, "1 and 6, the quote answers our challenge on this connection"},
        {REFUSAL_EK_CERTIFICATE, "2, the endorsement key's certificate"},
        {REFUSAL_EK_CHAIN, "2, the endorsement key's certificate"},
        {REFUSAL_EK_MISMATCH, "2, the endorsement key's certificate"},
        {REFUSAL_EK_NOT_IN_MANIFEST, "2, the endorsement key is in the manifest"},
        {REFUSAL_CERTIFICATE_EXPIRED, "2, the endorsement key's certificate"},
        {REFUSAL_NOT_YET_VALID, "2, the endorsement key's certificate"},
        {REFUSAL_AK_ATTRIBUTES, "3, the attestation key"},
        {REFUSAL_AK_NAME, "3, the attestation key"},
        {REFUSAL_CREDENTIAL, "4, credential activation"},
        {REFUSAL_QUOTE_SCHEME, "5, the quote's signature"},
        {REFUSAL_QUOTE_SIGNATURE, "5, the quote's signature"},
        {REFUSAL_QUOTE_NOT_A_QUOTE, "6, the signed structure is a TPM quote"},
        {REFUSAL_QUOTE_BANK, "7, the PCRs that the policy needs"},
        {REFUSAL_QUOTE_SELECTION, "7, the PCRs that the policy needs"},
        {REFUSAL_RESET, "8, the boot that was registered"},
        {REFUSAL_CLOCK, "8, the boot that was registered"},
        {REFUSAL_FIRMWARE, "8, the TPM's firmware"},
        {REFUSAL_EVENT_LOG, "9, the event log"},
        {REFUSAL_TOO_LARGE, "9 and 14, the logs are within their limits"},
        {REFUSAL_QUOTE_DIGEST, "10, the logs replay to the quoted values"},
        {REFUSAL_EVENT_UNEXPECTED, "11, the events are those expected, in order"},
        {REFUSAL_EVENT_MISSING, "11, the events are those expected, in order"},
        {REFUSAL_POLICY_MISSING, "11, the policy"},
        {REFUSAL_SECURE_BOOT, "12, Secure Boot"},
        {REFUSAL_IMA_LOG, "10, 13, 14 and 17, the IMA log"},
        {REFUSAL_FILE_NOT_ALLOWED, "15, every file that ran is allowed"},
        {REFUSAL_IMA_VIOLATION, "16, no violation"},
        {REFUSAL_PCR_NOT_ALLOWED, "every listed PCR has an allowed value"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(checks); i++) {
        if (checks[i].code == code) {
            return checks[i].check;
        }
    }
    return NULL;
}

static void text_set(char *text, size_t size, const char *value)
{
    (void)snprintf(text, size, "%s", value ? value : "nothing");
}

static void accept_fill(struct node_explanation *explanation, enum refusal_code code)
{
    struct finding finding;

    if (explanation->subject) {
        text_set(finding.subject, sizeof finding.subject, explanation->subject);
        text_set(finding.expected, sizeof finding.expected, explanation->expected);
        text_set(finding.seen, sizeof finding.seen, explanation->seen);
        if (!policy_remedy(code, &finding, explanation->accept)) {
            explanation->accept[0] = '\0';
        }
    }
}

/* A new initrd or firmware changes several events, and only the first is known here: people should
 * not learn of the others by signing again and again. */
static void change_fill(struct node_explanation *explanation, enum refusal_code code,
                        const Tccp__NodeStatus *node)
{
    static const char in_set[] = "add the line to POLICY, the reference set's text\n";
    static const char event_in_set[] =
        "add the line to POLICY, the reference set's text: an `or` line goes after the expected "
        "event, and an `event` line before it\n";
    static const char missing_in_set[] =
        "in POLICY, the reference set's text, mark the event as `optional`, or remove it\n";
    /* The manifest's values are checked besides any set. */
    static const char in_manifest_or_set[] =
        "if the manifest's text lists the PCR, add the line there, with any others that `tccpctl "
        "policy learn --values --this-machine --from DIR` shows; then sign and apply the manifest\n"
        "if POLICY, the text of a reference set, lists the PCR, add the line there\n";
    const char *where = code == REFUSAL_PCR_NOT_ALLOWED    ? in_manifest_or_set
                        : code == REFUSAL_EVENT_UNEXPECTED ? event_in_set
                        : code == REFUSAL_EVENT_MISSING    ? missing_in_set
                                                           : in_set;

    (void)snprintf(
        explanation->next, sizeof explanation->next,
        "if the change is not intended, fix the host and reboot it; it then registers "
        "automatically\n"
        "if the change is intended, save the host's evidence: `tccpctl node get %s --save-evidence "
        "DIR`\n"
        "%sadd the lines that `tccpctl policy try POLICY DIR` shows, until it exits with status 0\n"
        "then run `tccpctl policy enable %s POLICY --manifest FILE`, which explains how to sign "
        "and apply the manifest",
        node->name, where, node->policy);
}

static void next_fill(struct node_explanation *explanation, enum refusal_code code,
                      const Tccp__NodeStatus *node)
{
    char *next = explanation->next;
    const size_t size = sizeof explanation->next;

    if (explanation->is_good ? node->ek_needs_decision : code == REFUSAL_CERTIFICATE_EXPIRED) {
        (void)snprintf(next, size, "%s\n%s", EK_EXPIRED_REMEDY,
                       "or, if the manufacturer has a newer certificate, set `ek-certificate` in "
                       "nodeagent.conf to that file");
    } else if (explanation->is_good) {
        (void)snprintf(next, size, "%s",
                       explanation->reason
                           ? "nothing: it has a lease; the refusal concerns another attempt"
                           : "nothing: it has a lease");
    } else if (wire_node_state_of(node->verdict) == WIRE_NODE_REVOKED) {
        (void)snprintf(
            next, size,
            "the node stays revoked. To admit it again, apply a manifest without it, and then one "
            "with it. For new hardware, run `tccpctl node replace %s --ek EK --manifest FILE`",
            node->name);
    } else if (explanation->accept[0] || code == REFUSAL_EVENT_MISSING) {
        change_fill(explanation, code, node);
    } else if (code == REFUSAL_RESET || code == REFUSAL_CLOCK) {
        (void)snprintf(next, size,
                       "the policy needs no change, and the agent registers again automatically. "
                       "If it does not, restart the agent");
    } else if (!explanation->reason) {
        (void)snprintf(next, size,
                       "the coordinator has not refused the node: start its agent, and check that "
                       "it can reach the coordinator");
    } else {
        (void)snprintf(
            next, size, "%s",
            refusal_hint(code)[0]
                ? refusal_hint(code)
                : "inspect the host; it registers automatically once the cause is fixed");
    }
}

/* --- which finding it is about --- */

static const char *text_or_null(const char *text)
{
    return text && *text ? text : NULL;
}

static void set_finding(struct node_explanation *explanation, const Tccp__NodeFinding *finding)
{
    if (finding) {
        explanation->subject = text_or_null(finding->subject);
        explanation->expected = text_or_null(finding->expected);
        explanation->seen = text_or_null(finding->seen);
    }
}

/* What a node that is out was refused for since is what has to be put right first. */
static bool is_about_refusal(const Tccp__NodeDetail *detail)
{
    const Tccp__NodeRefusal *refusal = detail->last_refusal;

    if (!refusal || wire_node_state_of(detail->status->verdict) == WIRE_NODE_REVOKED) {
        return false;
    }
    return !*detail->status->reason ||
           wire_node_state_of(detail->status->verdict) == WIRE_NODE_REFUSED ||
           (refusal->proven && refusal->at_s >= detail->standing_since_s);
}

struct node_explanation node_explain_detail(const Tccp__NodeDetail *detail)
{
    const Tccp__NodeStatus *node = detail->status;
    const Tccp__NodeRefusal *refusal = detail->last_refusal;
    struct node_explanation explanation = {
        .is_good = wire_node_state_of(node->verdict) == WIRE_NODE_GOOD,
        .verdict = node->verdict,
        .reason = text_or_null(node->reason),
        .detail = text_or_null(detail->detail),
        .since_s = detail->standing_since_s,
        .attempts = refusal ? refusal->count : 0,
        .address = refusal ? text_or_null(refusal->address) : NULL,
    };
    enum refusal_code code;

    if (explanation.is_good) {
        explanation.since_s = node->registered_at_s;
    }
    set_finding(&explanation, detail->finding);
    if (is_about_refusal(detail)) {
        explanation.reason = text_or_null(refusal->reason);
        explanation.detail = text_or_null(refusal->detail);
        explanation.is_unproven = !refusal->proven;
        explanation.subject = explanation.expected = explanation.seen = NULL;
        set_finding(&explanation, refusal->finding);
        if (explanation.since_s == 0) {
            explanation.since_s = refusal->at_s;
        }
    }
    code = explanation.reason ? refusal_of_name(explanation.reason) : REFUSAL_NONE;
    if (code != REFUSAL_NONE && code != REFUSAL_CODE_COUNT) {
        explanation.sentence = refusal_sentence(code);
        explanation.check = check_of(code);
        accept_fill(&explanation, code);
    } else if (code == REFUSAL_CODE_COUNT) {
        code = REFUSAL_NONE;
    }
    next_fill(&explanation, code, node);
    return explanation;
}

/* --- the answer --- */

static const struct column columns[] = {
    {"NODE", "name", 0},
    {"VERDICT", "verdict", 0},
    {"SINCE", "since", 0},
    {"REASON", "reason", 0},
    {"MEANING", "sentence", 0},
    {"ABOUT", "subject", 0},
    {"EXPECTED", "expected", 0},
    {"SEEN", "seen", 0},
    {"DETAIL", "detail", 0},
    {"CHECK", "check", 0},
    {"POLICY", "policy", 0},
    {"APPRAISED BY", "appraised_by", 0},
    {"WOULD ACCEPT IT", "accept", 0},
    {"ATTEMPTS", "attempts", 0},
    {"FROM", "address", 0},
    {"CAUTION", "caution", 0},
    {"EK EXPIRES", "ek_not_after", 0},
    {"ATTENTION", "attention", 0},
    {"NEXT", "next", 0},
    {NULL, NULL, 0},
};

/* A list of lines. */
static struct value *lines_value(char *text)
{
    struct value *list = value_list();

    for (const char *line; (line = strsep(&text, "\n"));) {
        value_add(list, value_string(line));
    }
    return list;
}

static struct value *explanation_value(struct node_explanation *explanation,
                                       const Tccp__NodeStatus *node)
{
    static const char unproven[] = "the refused party has not proved that it holds the node's TPM, "
                                   "so it may have been anybody";
    struct value *object = value_object();

    value_set_string(object, "name", node->name);
    value_set_bool(object, "trusted", explanation->is_good);
    value_set_string(object, "verdict", explanation->verdict);
    value_set_time(object, "since", explanation->since_s);
    value_set_string(object, "reason", explanation->reason);
    value_set_string(object, "sentence", explanation->sentence);
    value_set_string(object, "subject", explanation->subject);
    value_set_string(object, "expected", explanation->expected);
    value_set_string(object, "seen", explanation->seen);
    value_set_string(object, "detail", explanation->detail);
    value_set_string(object, "check", explanation->check);
    value_set_string(object, "policy", text_or_null(node->policy));
    value_set_string(object, "appraised_by", node_appraised_by(node));
    value_set_string(object, "accept", text_or_null(explanation->accept));
    if (explanation->attempts > 0) {
        value_set_number(object, "attempts", explanation->attempts);
    } else {
        value_set_string(object, "attempts", NULL);
    }
    value_set_string(object, "address", explanation->address);
    value_set_string(object, "caution", explanation->is_unproven ? unproven : NULL);
    value_set_time(object, "ek_not_after", node->ek_not_after_s);
    value_set_string(object, "attention",
                     node->ek_needs_decision
                         ? "it cannot register again once its EK certificate has expired"
                         : NULL);
    value_set(object, "next", lines_value(explanation->next));
    return object;
}

enum exit_code node_explain(struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *object = NULL;
    struct node_explanation explanation;

    CLI_TRY(node_ask(cli, &response));
    explanation = node_explain_detail(response->node);
    object = explanation_value(&explanation, response->node->status);
    CLI_TRY(output_object(cli, object, columns));
    return explanation.is_good ? EXIT_DONE : EXIT_UNTRUSTED;
}

#include "cli/node/node.h"

#include "lib/base/protobuf.h"

#include "tests/support/base/test.h"

#include <stdio.h>
#include <string.h>

#define DIGEST "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"

struct subject {
    Tccp__NodeDetail detail;
    Tccp__NodeStatus status;
    Tccp__NodeFinding finding, refusal_finding;
    Tccp__NodeRefusal refusal;
};

static void subject_make(struct subject *subject, const char *verdict)
{
    tccp__node_detail__init(&subject->detail);
    tccp__node_status__init(&subject->status);
    tccp__node_finding__init(&subject->finding);
    tccp__node_finding__init(&subject->refusal_finding);
    tccp__node_refusal__init(&subject->refusal);
    subject->detail.status = &subject->status;
    subject->status.name = protobuf_string("n1");
    subject->status.verdict = protobuf_string(verdict);
    subject->status.policy = protobuf_string("compute");
    subject->detail.standing_since_s = 1000;
}

static void quarantine(struct subject *subject, const char *reason, const char *about,
                       const char *seen)
{
    subject_make(subject, "quarantined");
    subject->status.reason = protobuf_string(reason);
    subject->finding.subject = protobuf_string(about);
    subject->finding.expected = protobuf_string("nothing");
    subject->finding.seen = protobuf_string(seen);
    subject->detail.finding = &subject->finding;
}

static void refuse_since(struct subject *subject, uint64_t at_s, bool proven)
{
    subject->refusal.at_s = at_s;
    subject->refusal.proven = proven;
    subject->refusal.count = 3;
    subject->refusal.reason = protobuf_string("secure-boot");
    subject->refusal_finding.subject = protobuf_string("dbx");
    subject->refusal.finding = &subject->refusal_finding;
    subject->detail.last_refusal = &subject->refusal;
}

TEST(a_finding_comes_with_the_line_that_would_accept_it)
{
    static const struct {
        const char *reason, *subject, *line, *check;
    } cases[] = {
        {"file-not-allowed", "/usr/bin/ls", "file " DIGEST " = /usr/bin/ls", "15"},
        {"pcr-not-allowed", "PCR 7", "pcr 7 = " DIGEST, "every listed PCR"},
        {"event-unexpected", "event 3, PCR 4, EFI_ACTION", "event 4 EFI_ACTION optional = " DIGEST,
         "11"},
        {"ima-violation", "/var/log/x%20y", "except_violation = /var/log/x%20y", "16"},
    };
    struct subject subject;

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct node_explanation explanation;

        quarantine(&subject, cases[i].reason, cases[i].subject, DIGEST);
        explanation = node_explain_detail(&subject.detail);
        assert_false(explanation.is_good);
        assert_string_equal(explanation.accept, cases[i].line);
        assert_memory_equal(explanation.check, cases[i].check, strlen(cases[i].check));
        assert_string_equal(explanation.subject, cases[i].subject);
        assert_string_equal(explanation.seen, DIGEST);
        assert_int_equal(explanation.since_s, 1000);
    }
}

TEST(a_reason_comes_with_the_check_that_gives_it)
{
    static const char *const cases[][2] = {
        {"too-large", "9 and 14"}, /* event log or IMA's */
        {"certificate-expired", "2,"},
        {"not-yet-valid", "2,"},
        {"ima-log", "10, 13, 14 and 17"},
    };
    struct subject subject;

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const char *check;

        quarantine(&subject, cases[i][0], "", "");
        check = node_explain_detail(&subject.detail).check;
        assert_non_null(check);
        assert_memory_equal(check, cases[i][1], strlen(cases[i][1]));
    }
}

/* True where the texts stand in `text` in this order. */
static bool has_in_order(const char *text, const char *const *parts, size_t count)
{
    for (size_t i = 0; text && i < count; i++) {
        text = strstr(text, parts[i]);
    }
    return text;
}

TEST(a_policy_is_tried_on_the_host_before_anybody_signs)
{
    static const char *const steps[] = {"node get n1 --save-evidence DIR", "policy try POLICY DIR",
                                        "policy enable compute POLICY", "sign"};
    struct subject subject;

    quarantine(&subject, "event-unexpected", "event 3, PCR 4, EFI_ACTION", DIGEST);
    assert_true(has_in_order(node_explain_detail(&subject.detail).next, steps, ARRAY_SIZE(steps)));
}

TEST(a_value_of_a_pcr_belongs_in_the_manifest_where_that_lists_it)
{
    struct subject subject;

    quarantine(&subject, "pcr-not-allowed", "PCR 7", DIGEST);
    assert_non_null(strstr(node_explain_detail(&subject.detail).next, "the manifest's text lists"));
    quarantine(&subject, "file-not-allowed", "/usr/bin/ls", DIGEST);
    assert_null(strstr(node_explain_detail(&subject.detail).next, "the manifest's text lists"));
    assert_null(strstr(node_explain_detail(&subject.detail).next, "expected event"));
}

TEST(an_event_that_is_missing_may_be_called_optional)
{
    static const char *const steps[] = {"node get n1 --save-evidence DIR", "`optional`",
                                        "policy enable compute POLICY"};
    struct subject subject;

    quarantine(&subject, "event-missing", "PCR 2, EFI_BOOT_SERVICES_DRIVER", "nothing");
    assert_true(has_in_order(node_explain_detail(&subject.detail).next, steps, ARRAY_SIZE(steps)));
}

TEST(what_no_log_tells_of_ends_with_a_reboot)
{
    struct subject subject;

    quarantine(&subject, "quote-digest", "PCR 7", DIGEST);
    assert_non_null(strstr(node_explain_detail(&subject.detail).next, "reboot the host"));
}

TEST(what_is_no_digest_is_not_offered_as_one)
{
    struct subject subject;

    quarantine(&subject, "file-not-allowed", "/usr/bin/ls", "a violation");
    assert_string_equal(node_explain_detail(&subject.detail).accept, "");
    quarantine(&subject, "pcr-not-allowed", "not a PCR", DIGEST);
    assert_string_equal(node_explain_detail(&subject.detail).accept, "");
}

TEST(where_the_manifest_is_at_fault_nobody_is_sent_to_the_host)
{
    static const char *const cases[][2] = {
        {"reference-ended", "tccpctl policy enable POLICY SET --manifest FILE"},
        {"policy-missing", "tccpctl policy lint"},
        {"ek-chain", "manufacturer_ca = "},
    };
    struct subject subject;

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        quarantine(&subject, cases[i][0], "", "");
        assert_non_null(strstr(node_explain_detail(&subject.detail).next, cases[i][1]));
    }
}

TEST(after_a_reset_nothing_is_to_be_changed)
{
    struct subject subject;
    struct node_explanation explanation;

    quarantine(&subject, "reset", "", "");
    explanation = node_explain_detail(&subject.detail);
    assert_string_equal(explanation.accept, "");
    assert_non_null(strstr(explanation.next, "registers again automatically"));
}

TEST(what_it_was_refused_for_since_comes_before_what_it_is_in_quarantine_for)
{
    struct subject subject;

    quarantine(&subject, "pcr-not-allowed", "PCR 7", DIGEST);
    refuse_since(&subject, 2000, true);
    assert_string_equal(node_explain_detail(&subject.detail).reason, "secure-boot");
    assert_string_equal(node_explain_detail(&subject.detail).subject, "dbx");
    assert_int_equal(node_explain_detail(&subject.detail).attempts, 3);
    /* Not what came before, nor what anybody may have said. */
    refuse_since(&subject, 999, true);
    assert_string_equal(node_explain_detail(&subject.detail).reason, "pcr-not-allowed");
    refuse_since(&subject, 2000, false);
    assert_string_equal(node_explain_detail(&subject.detail).reason, "pcr-not-allowed");
}

TEST(a_node_that_never_got_in_is_explained_by_its_last_refusal)
{
    struct subject subject;
    struct node_explanation explanation;

    subject_make(&subject, "refused");
    subject.detail.standing_since_s = 0;
    subject.status.reason = protobuf_string("secure-boot");
    refuse_since(&subject, 2000, false);
    explanation = node_explain_detail(&subject.detail);
    assert_false(explanation.is_good);
    assert_true(explanation.is_unproven);
    assert_string_equal(explanation.reason, "secure-boot");
    assert_int_equal(explanation.since_s, 2000);
}

TEST(one_that_nobody_has_seen_is_to_be_started)
{
    struct subject subject;
    struct node_explanation explanation;

    subject_make(&subject, "never-seen");
    explanation = node_explain_detail(&subject.detail);
    assert_false(explanation.is_good);
    assert_null(explanation.reason);
    assert_non_null(strstr(explanation.next, "start its agent"));
}

TEST(a_revoked_node_stays_out_whatever_it_was_refused_for)
{
    struct subject subject;
    struct node_explanation explanation;

    subject_make(&subject, "revoked");
    subject.status.reason = protobuf_string("node-revoked");
    refuse_since(&subject, 2000, true);
    explanation = node_explain_detail(&subject.detail);
    assert_string_equal(explanation.reason, "node-revoked");
    assert_non_null(strstr(explanation.next, "stays revoked"));
    assert_non_null(strstr(explanation.next, "node replace n1 --ek EK --manifest FILE"));
}

TEST(a_good_node_is_good)
{
    struct subject subject;
    struct node_explanation explanation;

    subject_make(&subject, "good");
    subject.status.registered_at_s = 3000;
    explanation = node_explain_detail(&subject.detail);
    assert_true(explanation.is_good);
    assert_int_equal(explanation.since_s, 3000);
    assert_null(explanation.reason);
}

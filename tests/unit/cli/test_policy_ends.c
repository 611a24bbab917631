#include "cli/policy/policy_ends.h"

#include "lib/base/protobuf.h"

#include "tests/support/base/test.h"

#include <stdlib.h>
#include <string.h>

enum { NOW_S = 1000000000, DAY_S = 86400 };

/* Two sets, each named by one policy. */
struct subject {
    Tccp__ReferencesReply reply;
    Tccp__ReferenceStatus sets[2], *set_pointers[2];
    Tccp__ReferenceUse uses[2], *use_pointers[2];
};

static void subject_make(struct subject *subject)
{
    static const uint8_t digests[2][32] = {{0xa1}, {0xb2}};

    tccp__references_reply__init(&subject->reply);
    subject->reply.now_s = NOW_S;
    subject->reply.n_references = 2;
    subject->reply.references = subject->set_pointers;
    for (size_t i = 0; i < 2; i++) {
        tccp__reference_status__init(&subject->sets[i]);
        tccp__reference_use__init(&subject->uses[i]);
        subject->set_pointers[i] = &subject->sets[i];
        subject->use_pointers[i] = &subject->uses[i];
        subject->sets[i].digest = protobuf_data(VIEW_OF_ARRAY(digests[i]));
        subject->sets[i].n_uses = 1;
        subject->sets[i].uses = &subject->use_pointers[i];
        subject->uses[i].policy = protobuf_string("compute");
        subject->uses[i].node_count = 3;
    }
}

/* What is said of the first set has these words; NULL: nothing is said. */
static void assert_said(const struct subject *subject, const char *first, const char *second)
{
    OWN(value) struct value *texts = value_list();
    char *text;

    policy_ends_add(&subject->reply, &subject->sets[0], texts);
    assert_int_equal(value_count(texts), first ? 1 : 0);
    text = value_text(texts);
    if (first && (!strstr(text, first) || !strstr(text, second) || !strstr(text, "compute (3)") ||
                  !strstr(text, "a100000000000000"))) {
        fail_msg("%s", text);
    }
    free(text);
}

TEST(end_that_is_near_says_who_must_fit_what)
{
    struct subject subject;

    subject_make(&subject);
    subject.uses[0].not_after_s = NOW_S + 2 * DAY_S;
    assert_said(&subject, "ends at 2001-09-11T01:46:40Z", "must match another set by then");
    /* The other one ends with it, is only staged, or is another policy's. */
    subject.uses[1].not_after_s = NOW_S + 2 * DAY_S;
    assert_said(&subject, "ends at", "will be refused");
    subject.uses[1].not_after_s = 0;
    subject.uses[1].staged = true;
    assert_said(&subject, "ends at", "will be refused");
    subject.uses[1].staged = false;
    subject.uses[1].policy = protobuf_string("storage");
    assert_said(&subject, "ends at", "will be refused");
}

TEST(end_that_has_passed_says_who_is_refused)
{
    struct subject subject;

    subject_make(&subject);
    subject.uses[0].not_after_s = NOW_S - 1;
    assert_said(&subject, "ended at", "must match another set;");
    subject.uses[1].not_after_s = NOW_S - 2 * DAY_S;
    assert_said(&subject, "ended at", "are refused");
}

TEST(what_nobody_will_notice_is_not_said)
{
    struct subject subject;

    subject_make(&subject);
    assert_said(&subject, NULL, NULL);
    subject.uses[0].not_after_s = NOW_S + 6 * DAY_S;
    assert_said(&subject, NULL, NULL);
    subject.uses[0].not_after_s = UINT64_MAX;
    assert_said(&subject, NULL, NULL);
    subject.uses[0].not_after_s = NOW_S;
    subject.uses[0].node_count = 0;
    assert_said(&subject, NULL, NULL);
    subject.uses[0].node_count = 3;
    subject.uses[0].staged = true;
    assert_said(&subject, NULL, NULL);
}

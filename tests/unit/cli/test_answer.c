#include "cli/common/answer.h"

#include "lib/base/protobuf.h"
#include "tests/support/base/test.h"

#include "proto/admin.pb-c.h"

#include <stdlib.h>
#include <string.h>

/* As YAML; the caller frees. */
static char *printed(const ProtobufCMessage *message, const struct answer_rule *rules)
{
    OWN(value) struct value *value = answer_value(message, rules);
    char *text = NULL;
    size_t size;
    FILE *file = open_memstream(&text, &size);

    assert_non_null(file);
    value_print_yaml(value, file);
    (void)fclose(file);
    return text;
}

static bool shows(const ProtobufCMessage *message, const struct answer_rule *rules,
                  const char *lines)
{
    char *text = printed(message, rules);
    const bool found = strstr(text, lines) != NULL;

    free(text);
    return found;
}

TEST(a_field_needs_no_rule_and_its_name_says_its_unit)
{
    Tccp__NodeStatus node = TCCP__NODE_STATUS__INIT;
    Tccp__MemberStatus member = TCCP__MEMBER_STATUS__INIT;

    node.registered_at_s = 86400;
    node.ek_name = protobuf_data(view_string("ab"));
    node.lease_left_ms = 2999;
    node.memory_size = UINT64_C(1) << 32;
    node.cpu_count = 3;
    member.clock_ahead_s = -4;
    assert_true(shows(&node.base, NULL, "\nregistered_at: \"1970-01-02T00:00:00Z\"\n"));
    assert_true(shows(&node.base, NULL, "\nek_name: \"6162\"\npolicy: \"\"\ncordoned: false\n"));
    assert_true(shows(&node.base, NULL, "\nlease_left: 2\n"));
    assert_true(shows(&node.base, NULL, "\nmemory_size: 4294967296\n"));
    assert_true(shows(&node.base, NULL, "\ncpu_count: 3\n"));
    assert_true(shows(&node.base, NULL, "\nek_not_after: null\n"));
    assert_true(shows(&member.base, NULL, "\nclock_ahead: -4\n"));
}

TEST(rules_rename_hide_and_say_what_is_not_known)
{
    static const struct answer_rule rules[] = {
        {"revision", .show = SHOW_OR_NULL, .set_with = "id"},
        {"leaf_index", .show = SHOW_OR_NULL, .key = "leaf"},
        {"name", .show = SHOW_IF_SET},
        {"id", .show = SHOW_NEVER},
        {0},
    };
    Tccp__Done done = TCCP__DONE__INIT;

    assert_true(shows(&done.base, rules, "revision: null\nleaf: null\n"));
    assert_false(shows(&done.base, rules, "name"));
    done.id = done.leaf_index = 7;
    done.name = protobuf_string("a");
    assert_true(shows(&done.base, rules, "revision: 0\nleaf: 7\nname: \"a\"\n"));
    assert_false(shows(&done.base, rules, "id"));
}

TEST(messages_inside_are_nested_listed_flat_or_absent)
{
    static const struct answer_rule flat[] = {
        {"finding", .show = SHOW_FLAT},
        {0},
    };
    static const struct answer_rule rules[] = {
        {"staged", .rules = flat},
        {0},
    };
    Tccp__NodeFinding finding = TCCP__NODE_FINDING__INIT;
    Tccp__StagedVerdict bare = TCCP__STAGED_VERDICT__INIT, found = TCCP__STAGED_VERDICT__INIT;
    Tccp__StagedVerdict *staged[] = {&bare, &found};
    Tccp__NodeDetail detail = TCCP__NODE_DETAIL__INIT;

    assert_true(shows(&detail.base, rules, "\nfinding: null\n"));
    assert_true(shows(&detail.base, rules, "\nstaged: []\n"));
    finding.subject = protobuf_string("dbx");
    detail.finding = found.finding = &finding;
    detail.staged = staged;
    detail.n_staged = ARRAY_SIZE(staged);
    assert_true(shows(&detail.base, rules, "\nfinding:\n  subject: \"dbx\"\n"));
    assert_true(shows(&detail.base, rules, "    detail: \"\"\n  - set:"));
    assert_true(shows(&detail.base, rules, "    detail: \"\"\n    subject: \"dbx\"\n"));
}

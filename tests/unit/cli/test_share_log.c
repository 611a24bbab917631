/* The lines of the customer's log of key shares. */
#include "tests/support/base/test.h"

#include "lib/client/share/share_log.h"

#include <string.h>

static const struct manifest manifest = {.version = 12};

static void line_make(const struct share_log_entry *entry, char ret_line[1024])
{
    OWN(writer) struct writer lines = writer_new(1023);

    share_log_format(&lines, 86400, entry);
    assert_ok(lines.status);
    assert_ptr_equal(memchr(lines.data, '\n', lines.size), lines.data + lines.size - 1);
    memcpy(ret_line, lines.data, lines.size - 1);
    ret_line[lines.size - 1] = '\0';
}

TEST(a_name_or_a_detail_cannot_add_a_field_or_a_line_or_steer_a_terminal)
{
    const struct share_claim claim = {.name = "a\tb\nc\033[2J\xc2\x9b", .policy_version.number = 3};
    const struct refusal denial = refusal_make(REFUSAL_NOT_CLOSED, "x\r\ny\t\177");
    const char *fields[SHARE_LOG_FIELD_COUNT];
    char line[1024];

    line_make(&(struct share_log_entry){&claim, &manifest, view_string("ek"), "n1", &denial}, line);
    assert_true(share_log_parse(line, fields));
    assert_string_equal(fields[SHARE_LOG_TIME], "1970-01-02T00:00:00Z");
    assert_string_equal(fields[SHARE_LOG_EVENT], "denied");
    assert_string_equal(fields[SHARE_LOG_NAME], "a?b?c?[2J??");
    assert_string_equal(fields[SHARE_LOG_NODE], "n1");
    assert_string_equal(fields[SHARE_LOG_EK], "656b");
    assert_string_equal(fields[SHARE_LOG_MANIFEST_VERSION], "12");
    assert_string_equal(fields[SHARE_LOG_POLICY_NUMBER], "3");
    assert_string_equal(fields[SHARE_LOG_REASON], "not-closed");
    assert_string_equal(fields[SHARE_LOG_DETAIL], "x??y??");
}

TEST(the_longest_values_fit_into_a_line)
{
    static const uint8_t ek[TPM_NAME_SIZE_MAX];
    struct share_claim claim = {.policy_version.number = UINT64_MAX};
    struct refusal denial = {.code = REFUSAL_NOT_APPROVED};
    const char *fields[SHARE_LOG_FIELD_COUNT];
    char line[1024];

    memset(claim.name, 'n', sizeof claim.name - 1);
    memset(denial.detail, 'd', sizeof denial.detail - 1);
    line_make(&(struct share_log_entry){&claim, &manifest, VIEW_OF_ARRAY(ek), claim.name, &denial},
              line);
    assert_true(share_log_parse(line, fields));
    assert_string_equal(fields[SHARE_LOG_DETAIL], denial.detail);
}

TEST(a_release_that_was_cut_anywhere_or_has_a_false_number_is_damaged)
{
    const struct share_claim claim = {.name = "vault"};
    const char *fields[SHARE_LOG_FIELD_COUNT];
    char whole[1024], line[1024];

    line_make(&(struct share_log_entry){&claim, &manifest, view_string("ek"), "n1", NULL}, whole);
    for (size_t length = 0; length <= strlen(whole); length++) {
        memcpy(line, whole, length);
        line[length] = '\0';
        assert_int_equal(share_log_parse(line, fields), length == strlen(whole));
    }
    memcpy(line, whole, strlen(whole) + 1);
    strstr(line, "\t12\t")[1] = '}';
    assert_false(share_log_parse(line, fields));
}

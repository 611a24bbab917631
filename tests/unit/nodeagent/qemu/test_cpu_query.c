/* QEMU's account of a CPU. A guest that has taken over its QEMU can write it. */
#include "nodeagent/qemu/cpu_query.h"
#include "tests/support/base/test.h"

#include <stdio.h>

static enum status parse(const char *properties, struct bytes *ret_description)
{
    OWN(qmp_message) struct qmp_message *message = NULL;
    char line[256];

    (void)snprintf(line, sizeof line, "{\"return\": {\"model\": {\"props\": {%s}}}}", properties);
    assert_ok(qmp_message_parse(view_string(line), &message));
    return cpu_query_parse(message->value, ret_description);
}

TEST(an_answer_without_a_vendor_or_with_a_strange_name_is_malformed)
{
    struct bytes description;

    assert_status(parse("\"aes\": true", &description), STATUS_MALFORMED);
    assert_status(parse("\"vendor\": \"V\"", &description), STATUS_MALFORMED);
    assert_status(parse("\"vendor\": \"V\", \"level=1\": true", &description), STATUS_MALFORMED);
}

TEST(the_features_that_are_on_are_sorted_and_pcommit_is_ignored)
{
    OWN(bytes) struct bytes description = {0};

    assert_ok(parse("\"sse4.1\": true, \"vendor\": \"V\", \"avx\": false, \"family\": 15, "
                    "\"pcommit\": true, \"aes\": true",
                    &description));
    assert_true(view_equal(bytes_view(&description), view_string("V,aes,sse4.1")));
}

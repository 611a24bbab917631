/* An image's build inputs, and its pins on their way to the services' configuration. */
#include "lib/appliance/host_files.h"
#include "lib/appliance/host_settings.h"
#include "lib/appliance/init_link.h"
#include "tests/support/base/test.h"

#include <string.h>

#define PIN "64-0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define RELEASE(role) view_string("ID=tccp-" role " VARIANT_ID=test VERSION_ID=1 TCCP_TIME=1")
#define COMMAND_LINE(words)                                                                        \
    view_string(                                                                                   \
        "lockdown=confidentiality module.sig_enforce=1 ima_appraise=enforce tccp.epoch=1 "         \
        "tccp.perimeter=tccp1-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa " words)

static enum status pin_count(void *count, const char *name, struct view content,
                             UNUSED bool is_private)
{
    assert_int_equal(view_contains(content, "\nvolume-pin = \"/run/"),
                     strcmp(name, HOST_FILE_AGENT) == 0);
    if (view_contains(content, "succession-pin")) {
        assert_true(strcmp(name, HOST_FILE_AGENT) == 0 || strcmp(name, HOST_FILE_TCD) == 0);
        assert_true(view_contains(content, "\nsuccession-pin = \"" PIN "\"\n"));
        ++*(unsigned *)count;
    }
    return STATUS_OK;
}

static unsigned pins_rendered(struct view os_release, struct view command_line)
{
    OWN(writer) struct writer record = writer_new(HOST_SETTINGS_SIZE_MAX);
    char sentence[INIT_SENTENCE_SIZE];
    struct image_identity image;
    unsigned count = 0;

    assert_ok(image_identity_parse(os_release, command_line, &image));
    host_settings_write(&record, SETTING_NAME, view_string("h"));
    host_settings_write(&record, SETTING_OPERATORS, digest_view(&(struct digest){{1}}));
    host_settings_write(&record, SETTING_ADDRESSES, view_string("192.0.2.5/24"));
    host_settings_write(&record, image.role == IMAGE_NODE ? SETTING_COORDINATORS : SETTING_BUNDLE,
                        view_string("tc1:7440"));
    assert_ok(host_files_render((struct view){record.data, record.size}, &image, NULL, pin_count,
                                &count, sentence));
    return count;
}

TEST(a_malformed_or_repeated_pin_is_not_ignored)
{
    const struct view wrong[] = {
        COMMAND_LINE("tccp.succession="),
        COMMAND_LINE("tccp.succession=1-00"),
        COMMAND_LINE("tccp.succession=" PIN " tccp.succession=" PIN),
    };
    struct image_identity image;

    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_status(image_identity_parse(RELEASE("node"), wrong[i], &image), STATUS_MALFORMED);
    }
}

TEST(the_pin_reaches_the_agent_and_tcd)
{
    assert_int_equal(pins_rendered(RELEASE("node"), COMMAND_LINE("tccp.succession=" PIN)), 1);
    assert_int_equal(pins_rendered(RELEASE("member"), COMMAND_LINE("tccp.succession=" PIN)), 1);
    assert_int_equal(pins_rendered(RELEASE("node"), COMMAND_LINE("")), 0);
}

#define CA " tccp.nts_ca=0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define HOST_25 "abcdefghijklmnopqrstuvwxy"
#define HOST_100 HOST_25 HOST_25 HOST_25 HOST_25
#define LONGEST HOST_100 ":65535"

TEST(a_partial_or_malformed_nts_pin_is_not_ignored)
{
    const struct view wrong[] = {
        COMMAND_LINE(CA),
        COMMAND_LINE("tccp.nts=a"),
        COMMAND_LINE("tccp.nts=a tccp.nts_ca=00"),
        COMMAND_LINE("tccp.nts=" CA),
        COMMAND_LINE("tccp.nts=a," CA),
        COMMAND_LINE("tccp.nts=a:" CA),
        COMMAND_LINE("tccp.nts=a:1x" CA),
        COMMAND_LINE("tccp.nts=a:65536" CA),
        COMMAND_LINE("tccp.nts=a#" CA),
        COMMAND_LINE("tccp.nts=a" HOST_100 CA),
        COMMAND_LINE("tccp.nts=a,b,c,d,e" CA),
        COMMAND_LINE("tccp.nts=a tccp.nts=b" CA),
    };
    struct image_identity image;

    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_status(image_identity_parse(RELEASE("node"), wrong[i], &image), STATUS_MALFORMED);
    }
    assert_ok(image_identity_parse(
        RELEASE("node"), COMMAND_LINE("tccp.nts=" LONGEST "," LONGEST "," LONGEST "," LONGEST CA),
        &image));
}

static enum status chrony_check(void *count, const char *name, struct view content,
                                UNUSED bool is_private)
{
    if (strcmp(name, HOST_FILE_CHRONY) == 0) {
        assert_true(view_contains(content, "\nserver a.test iburst nts ntsport 4460 maxdelay 3\n"));
        assert_true(view_contains(content, "\nserver 192.0.2.9 iburst nts ntsport 99 "));
        assert_true(view_contains(content, "\nnosystemcert\n"));
        assert_true(view_contains(content, "\nmakestep 1 1\n"));
        assert_false(view_contains(content, "operator.test"));
        ++*(unsigned *)count;
    }
    return STATUS_OK;
}

TEST(the_operator_can_neither_add_to_the_pinned_time_servers_nor_remove_them)
{
    OWN(writer) struct writer record = writer_new(HOST_SETTINGS_SIZE_MAX);
    char sentence[INIT_SENTENCE_SIZE];
    struct image_identity image;
    unsigned count = 0;

    assert_ok(image_identity_parse(RELEASE("member"),
                                   COMMAND_LINE("tccp.nts=a.test,192.0.2.9:99" CA), &image));
    host_settings_write(&record, SETTING_NAME, view_string("h"));
    host_settings_write(&record, SETTING_OPERATORS, digest_view(&(struct digest){{1}}));
    host_settings_write(&record, SETTING_ADDRESSES, view_string("192.0.2.5/24"));
    assert_ok(host_files_render((struct view){record.data, record.size}, &image, NULL, chrony_check,
                                &count, sentence));
    host_settings_write(&record, SETTING_TIME_SERVERS, view_string("operator.test"));
    assert_ok(host_files_render((struct view){record.data, record.size}, &image, NULL, chrony_check,
                                &count, sentence));
    assert_int_equal(count, 2);
}

#define HEX "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define INPUTS "TCCP_RELEASE=0.5.0\nTCCP_LOCK=" HEX "\n"
#define LABELS(lines) view_string("ID=tccp-node\nVARIANT_ID=a\nVERSION_ID=1\nTCCP_TIME=1\n" lines)

TEST(partial_or_malformed_build_inputs_do_not_count_as_a_plain_build)
{
    const struct view wrong[] = {
        LABELS("TCCP_RELEASE=0.5.0"),
        LABELS("TCCP_LOCK=" HEX),
        LABELS("TCCP_DEVIATIONS=a"),
        LABELS("TCCP_RELEASE=\nTCCP_LOCK=" HEX),
        LABELS("TCCP_RELEASE=0.5.0\nTCCP_LOCK=00"),
        LABELS(INPUTS "TCCP_RELEASE=0.6.0"),
        LABELS(INPUTS "TCCP_DEVIATIONS="),
        LABELS(INPUTS "TCCP_DEVIATIONS=a,"),
        LABELS(INPUTS "TCCP_DEVIATIONS=a\233b"),
        LABELS(INPUTS "TCCP_DEVIATIONS=a\nTCCP_DEVIATIONS=b"),
        LABELS(INPUTS "TCCP_DEVIATIONS=a,b,c,d,e,f,g,h,i"),
        LABELS(INPUTS "TCCP_DEVIATIONS=0123456789abcde:" HEX),
    };
    struct image_identity image;

    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_status(image_identity_parse(wrong[i], COMMAND_LINE(""), &image), STATUS_MALFORMED);
    }
}

TEST(an_image_names_its_release_its_lock_file_and_each_deviation)
{
    struct image_identity image;

    assert_ok(image_identity_parse(LABELS(INPUTS), COMMAND_LINE(""), &image));
    assert_string_equal(image.release, "0.5.0");
    assert_string_equal(image.lock_sha256, HEX);
    assert_int_equal(image.deviation_count, 0);
    assert_ok(image_identity_parse(LABELS(INPUTS "TCCP_DEVIATIONS=lock:" HEX ",of-a-later-release"),
                                   COMMAND_LINE(""), &image));
    assert_int_equal(image.deviation_count, 2);
    assert_string_equal(image.deviations[0], "lock:" HEX);
    assert_string_equal(image.deviations[1], "of-a-later-release");
}

TEST(an_image_of_release_0_4_has_no_release_and_allows_uncleared_memory)
{
    struct image_identity image;

    assert_ok(image_identity_parse(LABELS(""), COMMAND_LINE(""), &image));
    assert_string_equal(image.release, "");
    assert_true(image.allows_uncleared_memory);
    assert_ok(
        image_identity_parse(LABELS(INPUTS), COMMAND_LINE("tccp.reset=clears_memory"), &image));
    assert_false(image.allows_uncleared_memory);
}

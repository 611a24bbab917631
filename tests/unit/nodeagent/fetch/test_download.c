/* tccp-fetch as the agent runs it, against the test's own servers on loopback. */
#include "tests/support/image/image_place.h"

#include <stdio.h>
#include <string.h>

TESTS_HAVE(.before_each = place_open, .after_each = place_close);

static struct place_text url_of(const char *begin, unsigned port, const char *path)
{
    struct place_text url;

    (void)snprintf(url.text, sizeof url.text, "%s:%u/%s", begin, port, path);
    return url;
}

static void networks_set(struct place *place, const char *networks)
{
    place->config.download.networks = networks;
    place_reopen(place);
}

/* Leaves the first piece of the blob in the cache, as the download from this way. */
static void part_leave(struct place *place, const char *way)
{
    char fake[64];

    (void)snprintf(fake, sizeof fake, "%s/fake", place->folder);
    assert_true(
        place_shell(place, "printf '#!/bin/sh\\nhead -c %d %s/blob; exit 1' >fake && chmod +x fake",
                    PLACE_PIECE_SIZE, place->folder));
    place->config.download.program = fake;
    place_reopen(place);
    place_expect_refusal(place, place_url(place, way).text, REFUSAL_IMAGE_SOURCE, "without a word");
    place->config.download.program = place->program;
    place_reopen(place);
}

TEST(an_address_that_is_not_allowed_is_not_connected_to_however_it_is_written)
{
    static const char *const hosts[] = {"http://127.0.0.1", "http://localhost", "http://2130706433",
                                        "http://0x7f.1", "http://[::ffff:127.0.0.1]"};
    struct place *place = *state;

    networks_set(place, "public");
    for (size_t i = 0; i < ARRAY_SIZE(hosts); i++) {
        place_expect_refusal(place, url_of(hosts[i], place->port, "plain").text,
                             REFUSAL_IMAGE_SOURCE, "image-networks");
    }
    networks_set(place, "");
    place_expect_refusal(place, place_url(place, "plain").text, REFUSAL_IMAGE_SOURCE, "no server");
    assert_string_equal(place_requests(place).text, "");
}

TEST(a_redirection_leads_to_no_other_address_no_other_protocol_and_not_in_circles)
{
    struct place *place = *state;
    const struct place_text url = place_url(place, "moved");

    assert_true(place_shell(place, "printf http://127.0.0.2:%u/plain >moved", place->port));
    place_expect_refusal(place, url.text, REFUSAL_IMAGE_SOURCE, "image-networks");
    assert_true(place_shell(place, "printf file://%s >moved", place->folder));
    place_expect_refusal(place, url.text, REFUSAL_IMAGE_SOURCE, "protocol");
    assert_true(place_shell(place, ": >requests; printf %s >moved", url.text));
    place_expect_refusal(place, url.text, REFUSAL_IMAGE_SOURCE, "redirects");
    assert_true(place_shell(place, "[ $(wc -l <requests) = 6 ]"));
    assert_true(place_shell(place, "printf %s >moved", place_url(place, "breaks").text));
    place_expect_blob(place, url.text);
}

TEST(https_needs_a_trusted_certificate_for_that_name)
{
    struct place *place = *state;
    char ca[64];

    place_serve_tls(place);
    place_expect_refusal(place, url_of("https://127.0.0.1", place->tls_port, "plain").text,
                         REFUSAL_IMAGE_SOURCE, "image-ca");
    (void)snprintf(ca, sizeof ca, "%s/ca.pem", place->folder);
    place->config.download.ca_path = ca;
    place_reopen(place);
    place_expect_refusal(place, url_of("https://localhost", place->tls_port, "plain").text,
                         REFUSAL_IMAGE_SOURCE, "image-ca");
    assert_string_equal(place_requests(place).text, "");
    place_expect_blob(place, url_of("https://127.0.0.1", place->tls_port, "breaks/").text);
}

TEST(a_file_of_another_size_or_content_is_refused_and_not_kept)
{
    struct place *place = *state;
    const struct place_text url = place_url(place, "plain");

    place_expect_refusal(place, place_url(place, "endless").text, REFUSAL_IMAGE_DIGEST, "longer");
    assert_true(place_shell(place, "printf x >>blob"));
    place_expect_refusal(place, url.text, REFUSAL_IMAGE_DIGEST, "longer");
    assert_true(place_shell(place, "truncate -s -2 blob"));
    place_expect_refusal(place, url.text, REFUSAL_IMAGE_DIGEST, "shorter");
    assert_true(place_shell(place, "truncate -s 9 blob && truncate -s %d blob", PLACE_BLOB_SIZE));
    place_expect_refusal(place, url.text, REFUSAL_IMAGE_DIGEST, "SHA-256");
    assert_true(place_shell(place, "[ -z \"$(ls cache)\" ]"));
}

TEST(a_server_that_fails_is_given_up_with_the_reason)
{
    struct place *place = *state;

    place_expect_refusal(place, place_url(place, "private").text, REFUSAL_IMAGE_SOURCE, "403");
    assert_true(place_shell(place, "rm $(sha256sum <blob | cut -c-64)"));
    place_expect_refusal(place, place_url(place, "plain").text, REFUSAL_IMAGE_SOURCE, "404");
    assert_string_equal(place_requests(place).text, "private 0,plain 0,");
    place_expect_refusal(place, "http://", REFUSAL_IMAGE_SOURCE, "no URL");
    /* Which limit ends these two depends on how busy the machine is. */
    place->config.download.patience_s = 2;
    place_reopen(place);
    place_expect_refusal(place, place_url(place, "silent").text, REFUSAL_IMAGE_SOURCE, "");
    place_expect_refusal(place, place_url(place, "babbles").text, REFUSAL_IMAGE_SOURCE, "");
    place_expect_refusal(place, place_url(place, "busy").text, REFUSAL_IMAGE_SOURCE, "503");
    assert_true(place_shell(place, "[ -z \"$(ls cache)\" ]"));
}

TEST(a_server_that_asks_for_time_gets_it_unless_that_is_longer_than_the_patience)
{
    struct place *place = *state;

    assert_true(place_shell(place, "echo 86400 >later"));
    place_expect_refusal(place, place_url(place, "later").text, REFUSAL_IMAGE_SOURCE, "wait 86400");
    assert_string_equal(place_requests(place).text, "later 0,");
    assert_true(place_shell(place, "echo 2 >later"));
    place_expect_blob(place, place_url(place, "later").text);
    /* A slow machine may have let the two seconds pass before the first of these requests. */
    assert_true(place_shell(place, "[ $(wc -l <requests) -le 3 ]"));
}

/* libcurl takes localhost for both 127.0.0.1 and ::1, and the second is not allowed. */
TEST(a_download_survives_the_restart_of_a_server_that_also_has_a_forbidden_address)
{
    struct place *place = *state;
    char url[64];

    (void)snprintf(url, sizeof url, "http://localhost:%u/restarts", place->port);
    place_expect_blob(place, url);
    assert_string_equal(place_requests(place).text, "restarts 0,restarts 100000,");
}

TEST(a_node_without_the_program_says_so_and_what_it_says_is_printable)
{
    struct place *place = *state;

    (void)snprintf(place->program, sizeof place->program, "%s/fake", place->folder);
    place_expect_refusal(place, place_url(place, "plain").text, REFUSAL_IMAGE_SOURCE, "cannot run");
    assert_true(place_shell(place,
                            "printf '#!/bin/sh\\nprintf \"a\\033b\\nc\" >&2; exit 1' >fake && "
                            "chmod +x fake"));
    place_expect_refusal(place, place_url(place, "plain").text, REFUSAL_IMAGE_SOURCE, "a?b");
    /* Its word for it is not taken. */
    assert_true(place_shell(place, "printf '#!/bin/sh\\necho all of it' >fake"));
    place_expect_refusal(place, place_url(place, "plain").text, REFUSAL_IMAGE_DIGEST, "SHA-256");
}

TEST(a_password_and_a_query_reach_the_server)
{
    struct place *place = *state;

    place_expect_blob(place, url_of("http://a:b@127.0.0.1", place->port, "private?token=c").text);
}

TEST(a_download_that_breaks_off_goes_on_where_it_was)
{
    struct place *place = *state;

    place_expect_blob(place, place_url(place, "breaks").text);
    assert_string_equal(place_requests(place).text,
                        "breaks 0,breaks 100000,breaks 200000,breaks 300000,");
}

TEST(so_does_one_whose_length_was_never_told)
{
    place_expect_blob(*state, place_url(*state, "no-length").text);
}

TEST(a_new_agent_goes_on_with_what_the_last_one_left)
{
    struct place *place = *state;

    part_leave(place, "plain");
    place_expect_blob(place, place_url(place, "plain").text);
    assert_string_equal(place_requests(place).text, "plain 100000,");
    assert_true(place_shell(place, "cmp blob cache/*"));
}

TEST(a_damaged_beginning_is_fetched_again)
{
    struct place *place = *state;

    part_leave(place, "plain");
    assert_true(place_shell(place, "echo damage | dd of=$(ls cache/*) conv=notrunc status=none"));
    place_expect_blob(place, place_url(place, "plain").text);
    assert_string_equal(place_requests(place).text, "plain 100000,plain 0,");
}

TEST(a_server_without_range_sends_all_again)
{
    struct place *place = *state;

    part_leave(place, "no-range");
    place_expect_blob(place, place_url(place, "no-range").text);
    assert_string_equal(place_requests(place).text, "no-range 100000,");
}

TEST(a_server_that_sends_another_range_is_asked_for_all)
{
    struct place *place = *state;

    part_leave(place, "wrong-range");
    place_expect_blob(place, place_url(place, "wrong-range").text);
    assert_string_equal(place_requests(place).text, "wrong-range 100000,wrong-range 0,");
}

/* The client of an image store: its parsers, and its downloads from servers that misbehave. */
#include "tests/support/image/image_place.h"

#include "lib/disk/store_archive.h"
#include "lib/objects/objects.h"
#include "lib/objects/xml.h"

#include <stdio.h>
#include <string.h>

TESTS_HAVE(.before_each = place_open, .after_each = place_close);

TEST(a_url_with_a_secret_or_another_protocol_names_no_store)
{
    static const char *const bad[] = {"https://a:b@host", "https://host/?token=c",
                                      "file:///etc",      "https://",
                                      "https://host/a b", "https://host\n"};
    struct image_store store = {.url = ""};

    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        assert_false(image_store_set_url(&store, view_string(bad[i])));
    }
    assert_false(image_store_set_login(&store, view_string("a:b\r\nHeader:c")));
    assert_true(image_store_set_url(&store, view_string("https://[::1]:8443/bucket/")));
    assert_string_equal(store.url, "https://[::1]:8443/bucket");
}

TEST(elements_are_found_by_their_whole_local_name_and_texts_are_bounded)
{
    const struct view xml = view_string("<Parts><a:Part x='1'>&quot;b&#34;</a:Part><Empty/>"
                                        "<Big>18446744073709551616</Big><Odd>\033</Odd><Cut>1");
    uint64_t number;
    char text[4];

    (void)state;
    assert_true(xml_text(xml, "Part", sizeof text, text));
    assert_string_equal(text, "\"b\"");
    assert_false(xml_text(xml, "Part", sizeof text - 1, text));
    assert_false(xml_text(xml, "Odd", sizeof text, text));
    assert_true(xml_has(xml, "Empty"));
    assert_false(xml_number(xml, "Empty", &number));
    assert_false(xml_number(xml, "Big", &number));
    assert_false(xml_number(xml, "Cut", &number));
}

static enum status write_nowhere(UNUSED void *argument, UNUSED enum store_file file,
                                 UNUSED uint64_t offset, UNUSED struct view data)
{
    return STATUS_OK;
}

/* After an extent that is the second block of the second file. */
static enum status extent_try(struct store_extent extent)
{
    static const uint8_t block[STORE_ARCHIVE_BLOCK_SIZE];
    struct store_unpacker unpacker = {.write = write_nowhere};
    uint8_t head[STORE_ARCHIVE_HEAD_SIZE];

    store_archive_head(&(struct store_extent){STORE_FILE_LEAVES, sizeof block, sizeof block}, head);
    assert_status(store_archive_parse(&unpacker, view_string(STORE_ARCHIVE_MAGIC)), STATUS_OK);
    assert_status(store_archive_parse(&unpacker, VIEW_OF_ARRAY(head)), STATUS_OK);
    assert_false(store_archive_is_whole(&unpacker));
    assert_status(store_archive_parse(&unpacker, VIEW_OF_ARRAY(block)), STATUS_OK);
    assert_true(store_archive_is_whole(&unpacker));
    store_archive_head(&extent, head);
    return store_archive_parse(&unpacker, VIEW_OF_ARRAY(head));
}

TEST(an_archive_has_whole_blocks_of_known_files_in_rising_order)
{
    static const struct store_extent bad[] = {
        {STORE_FILE_DATA, 8192, 4096},
        {STORE_FILE_LEAVES, 4096, 4096},
        {STORE_FILE_LEAVES, 8192, 1},
        {STORE_FILE_LEAVES, 8193, 4096},
        {STORE_FILE_LEAVES, 8192, 0},
        {STORE_FILE_LOG + 1, 0, 4096},
        {STORE_FILE_LOG, UINT64_MAX - 4095, 4096},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        assert_status(extent_try(bad[i]), STATUS_MALFORMED);
    }
    assert_status(extent_try((struct store_extent){STORE_FILE_TREE, 0, 4096}), STATUS_OK);
}

static enum status collect(void *argument, struct view data)
{
    writer_view(argument, data);
    return STATUS_OK;
}

/* Fails the test if a download succeeds with anything but the blob. */
static enum status download(const struct place *place, const char *way, uint64_t size_max,
                            struct refusal *ret_refusal)
{
    OWN(writer) struct writer content = writer_new((size_t)2 * PLACE_BLOB_SIZE);
    OWN(objects) struct objects *objects = NULL;
    struct image_store store = {.url = ""};
    struct digest digest;

    assert_true(image_store_set_url(&store, view_string(place_url(place, way).text)));
    assert_status(
        objects_open(&(struct objects_config){.store = &store, .patience_s = 60}, &objects),
        STATUS_OK);
    TRY(objects_get(objects, hex_digest(&place->blob.digest).text,
                    &(struct object_sink){size_max, collect, &content}, ret_refusal));
    digest = sha256((struct view){content.data, content.size});
    assert_true(digest_equal(&digest, &place->blob.digest));
    return STATUS_OK;
}

TEST(a_download_is_bounded_and_follows_no_redirection)
{
    const struct place *place = *state;
    struct refusal refusal;

    assert_status(download(place, "endless", PLACE_BLOB_SIZE, &refusal), STATUS_TOO_LARGE);
    assert_status(download(place, "plain", PLACE_BLOB_SIZE - 1, &refusal), STATUS_TOO_LARGE);
    assert_true(place_shell(place, "printf %%s %s >moved", place_url(place, "plain").text));
    assert_status(download(place, "moved", PLACE_BLOB_SIZE, &refusal), STATUS_REFUSED);
    assert_non_null(strstr(refusal.detail, "redirections"));
}

TEST(a_download_resumes_after_a_broken_connection_and_a_restart)
{
    const struct place *place = *state;
    struct refusal refusal;

    assert_status(download(place, "breaks", PLACE_BLOB_SIZE, &refusal), STATUS_OK);
    assert_status(download(place, "restarts", PLACE_BLOB_SIZE, &refusal), STATUS_OK);
    assert_string_equal(place_requests(place).text, "breaks 0,breaks 100000,breaks 200000,"
                                                    "breaks 300000,restarts 0,restarts 100000,");
}

TEST(a_store_that_asks_for_time_gets_it_unless_that_is_longer_than_the_patience)
{
    const struct place *place = *state;
    struct refusal refusal;

    assert_true(place_shell(place, "echo 86400 >later"));
    assert_status(download(place, "later", PLACE_BLOB_SIZE, &refusal), STATUS_REFUSED);
    assert_true(place_shell(place, "echo 2 >later"));
    assert_status(download(place, "later", PLACE_BLOB_SIZE, &refusal), STATUS_OK);
    assert_true(place_shell(place, "[ $(wc -l <requests) -le 3 ]"));
}

static void retries_count(void *argument, const char *reason)
{
    assert_string_equal(reason, "HTTP status 503");
    (*(unsigned *)argument)++;
}

TEST(an_upload_to_a_failing_store_says_so_and_ends_with_its_first_request)
{
    OWN(objects) struct objects *objects = NULL;
    struct view content = view_string("content");
    const struct object_source source = object_source_of_view(&content);
    struct image_store store = {.url = ""};
    struct refusal refusal;
    unsigned retries = 0;
    bool was_sent;

    assert_true(image_store_set_url(&store, view_string(place_url(*state, "busy").text)));
    assert_ok(objects_open(
        &(struct objects_config){
            .store = &store, .patience_s = 2, .on_retry = retries_count, .argument = &retries},
        &objects));
    assert_status(objects_put(objects, "name", &source, &was_sent, &refusal), STATUS_REFUSED);
    assert_non_null(strstr(refusal.detail, "HEAD with HTTP status 503"));
    assert_int_equal(retries, 1);
}

/* User data as people save it. */
#include "cli/vm/user_data.h"

#include "tests/support/base/test.h"

#include <string.h>

#define ZLIB_CONST
#include <zlib.h>

#define BOM "\xef\xbb\xbf"
#define CONFIG "#cloud-config\npackages: [nginx]\n"
#define MIME "Content-Type: multipart/mixed; boundary=x\nmime-version: 1.0\n\n--x--\n"

enum { GZIP_WINDOW = 31, ROOM = 512 };

static struct bytes gzip(struct view plain)
{
    uint8_t packed[ROOM];
    z_stream stream = {.next_in = plain.data,
                       .avail_in = (uInt)plain.size,
                       .next_out = packed,
                       .avail_out = sizeof packed};
    struct bytes copy;

    assert_int_equal(deflateInit2(&stream, Z_BEST_COMPRESSION, Z_DEFLATED, GZIP_WINDOW,
                                  MAX_MEM_LEVEL, Z_DEFAULT_STRATEGY),
                     Z_OK);
    assert_int_equal(deflate(&stream, Z_FINISH), Z_STREAM_END);
    assert_ok(bytes_copy((struct view){packed, stream.total_out}, &copy));
    (void)deflateEnd(&stream);
    return copy;
}

/* The same must come of it when it is compressed. */
static struct user_data_verdict assert_becomes(struct view saved, const char *expected)
{
    OWN(bytes) struct bytes plain = {0};
    OWN(bytes) struct bytes packed = gzip(saved);
    OWN(bytes) struct bytes packed_expected = gzip(view_string(expected));
    struct user_data_verdict verdict, packed_verdict;

    assert_ok(bytes_copy(saved, &plain));
    assert_ok(user_data_normalize(&plain, &verdict));
    assert_true(view_equal(bytes_view(&plain), view_string(expected)));
    assert_ok(user_data_normalize(&packed, &packed_verdict));
    assert_true(view_equal(bytes_view(&packed), bytes_view(&packed_expected)));
    assert_int_equal(packed_verdict.kind, verdict.kind);
    return verdict;
}

TEST(what_cloud_init_would_misread_is_converted)
{
    static const char *const cases[][2] = {
        {CONFIG, CONFIG},
        {BOM CONFIG, CONFIG},
        {"\n" CONFIG, CONFIG},
        {"#Cloud-Config\r\n", "#Cloud-Config\n"},
        {"\r\n#!/bin/sh\r\ntrue\r\n", "#!/bin/sh\ntrue\n"},
        {BOM MIME, MIME},
        {"\n" MIME, MIME},
        {MIME "\xfc\r\n", MIME "\xfc\r\n"},
        {"## template: jinja\n" CONFIG, "## template: jinja\n" CONFIG},
    };
    static const uint8_t utf16[] = {0xff, 0xfe, '#', 0, '!', 0, 'x', 0, '\r', 0, '\n', 0};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        assert_int_equal(assert_becomes(view_string(cases[i][0]), cases[i][1]).kind,
                         USER_DATA_KNOWN);
    }
    assert_int_equal(assert_becomes(VIEW_OF_ARRAY(utf16), "#!x\n").kind, USER_DATA_KNOWN);
}

TEST(what_cloud_init_would_ignore_is_passed_on_with_its_first_line_named)
{
    static const char *const cases[][2] = {
        {"# cloud-config\na: 1\n", "# cloud-config"},
        {"# the web server\n" CONFIG, "# the web server"},
        {"---\r\n" CONFIG, "---"},
        {"gr\xc3\xbc\xc3\x9f: 1", "gr????: 1"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct user_data_verdict verdict =
            assert_becomes(view_string(cases[i][0]), cases[i][0]);

        assert_int_equal(verdict.kind, USER_DATA_IGNORED);
        assert_string_equal(verdict.first_line, cases[i][1]);
    }
}

TEST(a_gzip_file_that_is_cut_short_is_noticed)
{
    OWN(bytes) struct bytes packed = gzip(view_string(CONFIG));
    struct user_data_verdict verdict;

    packed.size--;
    assert_ok(user_data_normalize(&packed, &verdict));
    assert_int_equal(verdict.kind, USER_DATA_BAD_GZIP);
}

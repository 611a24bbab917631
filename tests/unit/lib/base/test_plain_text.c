#include "lib/base/pem.h"
#include "lib/base/plain_text.h"
#include "tests/support/base/test.h"

#include <string.h>

#define SAVED(text)                                                                                \
    {                                                                                              \
        (const uint8_t *)(text), sizeof(text) - 1                                                  \
    }

TEST(what_is_no_text_is_refused_with_its_line)
{
    static const struct {
        struct view saved;
        unsigned line;
        const char *cause;
    } cases[] = {
        {SAVED("a\n# hidden\rdevelopment = yes\n"), 2, "carriage return"},
        {SAVED("a\r\nb\r\n\x1b[0m"), 3, "0x1b"},
        {SAVED("a\nb\0\n\0"), 2, "UTF-16"},
        {SAVED("\xff\xfex\0\n\0y"), 2, "UTF-16"},
        {SAVED("\xff\xfe\x3d\xd8x\0"), 1, "UTF-16"},
        {SAVED("{\\rtf1\\ansi"), 1, "plain text"},
    };
    struct text_error error;
    struct bytes text;

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        assert_status(plain_text_decode(cases[i].saved, &text, &error), STATUS_MALFORMED);
        assert_int_equal(error.line, cases[i].line);
        assert_non_null(strstr(error.message, cases[i].cause));
    }
}

TEST(a_text_is_read_and_written_back_as_it_was_saved)
{
    static const struct {
        struct view saved;
        const char *plain;
    } cases[] = {
        {SAVED(""), ""},
        {SAVED("x\r\n\r\ny\r\n"), "x\n\ny\n"},
        {SAVED("x\r\ry\r"), "x\n\ny\n"},
        {SAVED("\xef\xbb\xbfx\xc3\xbc\n"), "x\u00fc\n"},
        {SAVED("x\xfc\x93\n"), "x\u00fc\u201c\n"},
        {SAVED("\xc0\x8a\n"), "\u00c0\u0160\n"}, /* and no overlong line end */
        {SAVED("\xff\xfex\0\x3d\xd8\x00\xde\r\0\n\0"), "x\U0001f600\n"},
        {SAVED("\0x\0\xfc\0\n"), "x\u00fc\n"},
        {SAVED("\xff\xfe\0\0x\0\0\0\n\0\0\0"), "x\n"},
    };
    struct text_error error;

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        OWN(bytes) struct bytes text = {0}, again = {0};

        assert_ok(plain_text_decode(cases[i].saved, &text, &error));
        assert_string_equal((char *)text.data, cases[i].plain);
        assert_ok(plain_text_encode_like(bytes_view(&text), cases[i].saved, 100, &again));
        assert_true(view_equal(bytes_view(&again), cases[i].saved));
    }
}

TEST(files_that_were_joined_are_one_text)
{
    OWN(bytes) struct bytes text = {0};
    struct text_error error;

    assert_ok(plain_text_decode(view_string("\xfc\n\ufeff\u00fc\r\r\nz\x1a"), &text, &error));
    assert_string_equal((char *)text.data, "\u00fc\n\u00fc\nz\n");
}

TEST(pem_has_any_blanks_and_nothing_else)
{
    const struct view text =
        view_string("title\n -----BEGIN\tA  B----- \n\n eH\n\u00a0l6\n-----END A B-----\n"
                    "-----BEGIN C-----\n> eHl6\n-----END C-----\n");
    OWN(bytes) struct bytes der = {0};
    struct text_error error;
    struct pem_block block;
    size_t at = 0;

    assert_ok(pem_block_parse(text, &at, &block, &error));
    assert_string_equal(block.label, "A B");
    assert_ok(pem_block_decode(&block, 3, &der));
    assert_true(view_equal(bytes_view(&der), view_string("xyz")));
    assert_status(pem_block_parse(text, &at, &block, &error), STATUS_MALFORMED);
    assert_int_equal(error.line, 8);
}

#include "lib/client/base/size_text.h"

#include "tests/support/base/test.h"

TEST(what_is_no_size_is_refused)
{
    static const char *const bad[] = {
        "",    "M",   "-1",  " 1", "1 M", "1X",  "1Mi",       "1MiBs",
        "0x1", "1.5", "1MM", "1B", "+1",  "1e3", "16777216T", "18446744073709551616"};
    uint64_t size = 0;

    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        assert_int_equal(size_parse(bad[i], &size), STATUS_MALFORMED);
    }
    assert_int_equal(number_parse("12M", &size), STATUS_MALFORMED);
    assert_int_equal(number_parse("", &size), STATUS_MALFORMED);
    assert_int_equal(number_parse("99999999999999999999", &size), STATUS_MALFORMED);
}

TEST(sizes_have_units_of_1024)
{
    static const struct {
        const char *text;
        uint64_t size;
    } good[] = {{"0", 0},
                {"7", 7},
                {"4K", 4096},
                {"512M", UINT64_C(512) << 20},
                {"4GiB", UINT64_C(4) << 30},
                {"2t", UINT64_C(2) << 40},
                {"18446744073709551615", UINT64_MAX}};
    uint64_t size;

    for (size_t i = 0; i < ARRAY_SIZE(good); i++) {
        assert_int_equal(size_parse(good[i].text, &size), STATUS_OK);
        assert_int_equal(size, good[i].size);
    }
}

TEST(odd_sizes_are_rounded_and_whole_mebibytes_are_not)
{
    assert_string_equal(size_show_rounded(0).text, "0");
    assert_string_equal(size_show_rounded(1023).text, "1023");
    assert_string_equal(size_show_rounded(1536).text, "1.5K");
    assert_string_equal(size_show_rounded(1536 << 20).text, "1536M");
    assert_string_equal(size_show_rounded(12345678901).text, "11.5G");
    assert_string_equal(size_show_rounded(UINT64_MAX).text, "16777216.0T");
}

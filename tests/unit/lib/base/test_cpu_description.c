/* CPUs are compared by the names of their features. */
#include "lib/base/cpu_description.h"
#include "lib/base/text.h"
#include "tests/support/base/test.h"

#include <string.h>

static bool covers(const char *offered, const char *needed)
{
    return cpu_description_covers(view_string(offered), view_string(needed));
}

static void assert_lacks(const char *offered, const char *needed, const char *text)
{
    const struct cpu_shortfall shortfall =
        cpu_description_shortfall(view_string(offered), view_string(needed));

    assert_false(covers(offered, needed));
    assert_string_equal(shortfall.text, text);
}

TEST(only_a_vendor_with_sorted_plain_names_is_valid)
{
    static const char *const invalid[] = {"",      "V",     "V,",    ",a",    "V,a,",   "V,,a",
                                          "V,b,a", "V,a,a", "V,a=1", "V,a b", "V\033,a"};

    for (size_t i = 0; i < ARRAY_SIZE(invalid); i++) {
        assert_false(cpu_description_is_valid(view_string(invalid[i])));
    }
    assert_false(cpu_description_is_valid((struct view){(const uint8_t *)"V,a", 4}));
    assert_true(cpu_description_is_valid(view_string("  Shanghai  ,sha-ni,sse,sse4.1")));
}

TEST(what_is_missing_is_named)
{
    assert_lacks("AuthenticAMD,aes", "GenuineIntel,aes", "the CPU vendor GenuineIntel");
    assert_lacks("V,avx2", "V,avx,avx2", "the CPU feature avx");
    assert_lacks("V,b,d", "V,a,b,c,d,e", "the CPU features a, c, e");
    assert_true(covers("V,a,b,c,d,e", "V,b,e"));
}

TEST(a_long_list_says_how_many_names_it_omits)
{
    OWN(writer) struct writer needed = writer_new(CPU_DESCRIPTION_SIZE_MAX);
    struct cpu_shortfall shortfall;

    writer_format(&needed, "V");
    for (unsigned i = 1; i <= 500; i++) {
        writer_format(&needed, ",name-%03u", i);
    }
    shortfall =
        cpu_description_shortfall(view_string("V,a"), (struct view){needed.data, needed.size});
    assert_non_null(strstr(shortfall.text, "name-011 and 489 more"));
}

TEST(flags_turn_off_whatever_the_guest_did_not_have)
{
    OWN(bytes) struct bytes flags = {0};

    assert_ok(cpu_description_flags(view_string("V,a,b,c,d,e"), view_string("V,b,d"), &flags));
    assert_true(view_equal(bytes_view(&flags), view_string(",-a,+b,-c,+d,-e")));
}

#include "nodeagent/host/host_memory.h"

#include "tests/support/base/test.h"

#include <string.h>

#define HEADINGS "Filename\t\t\t\tType\t\tSize\t\tUsed\t\tPriority\n"

static void assert_said(const char *dumpable, const char *swaps, const char *expected)
{
    char why[HOST_MEMORY_WHY_SIZE] = "";

    assert_false(host_memory_stays(view_string(dumpable), view_string(swaps), why));
    if (!strstr(why, expected)) {
        fail_msg("\"%s\" does not say: %s", why, expected);
    }
}

TEST(memory_stays_where_nothing_is_dumped_or_swapped)
{
    static const char *const swaps[] = {"", HEADINGS,
                                        HEADINGS "/dev/zram0 \tpartition\t1024\t0\t100\n"};
    char why[HOST_MEMORY_WHY_SIZE];

    for (size_t i = 0; i < ARRAY_SIZE(swaps); i++) {
        assert_true(host_memory_stays(view_string("0\n"), view_string(swaps[i]), why));
    }
}

TEST(cores_of_programs_that_nobody_may_read_are_refused)
{
    assert_said("1\n", HEADINGS, "fs.suid_dumpable is 1; there: sysctl -w fs.suid_dumpable=0");
    assert_said("2\n", "", "fs.suid_dumpable is 2;");
    assert_said("00\n", "", "fs.suid_dumpable");
    assert_said("", "", "fs.suid_dumpable");
}

TEST(swap_on_a_disk_is_refused_wherever_it_stands)
{
    char longest[400] = HEADINGS "/";

    assert_said("0\n", HEADINGS "/dev/sda2  partition\t1024\t0\t-2\n",
                "it swaps to /dev/sda2; there: swapoff -a");
    assert_said("0\n", HEADINGS "/dev/zram0 partition 1 0 1\n/swap\\040file file 1 0 1\n",
                "/swap\\040file;");
    assert_said("0\n", HEADINGS "/dev/z", "/dev/z;");
    memset(longest + strlen(longest), 'x', sizeof longest - strlen(longest) - 1);
    assert_said("0\n", longest, "xxx; there: swapoff -a");
}

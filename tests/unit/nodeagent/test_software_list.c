#include "nodeagent/software_list.h"

#include "lib/policy/node_files.h"
#include "lib/protocol/vm/guest_machine.h"
#include "tests/support/base/test.h"

#include <ftw.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The tests run in a directory of their own. */
static int directory_enter(void **state)
{
    char *directory = strdup("/tmp/tccp-test-XXXXXX");

    *state = directory;
    return directory && mkdtemp(directory) ? chdir(directory) : -1;
}

static int entry_remove(const char *path, UNUSED const struct stat *info, UNUSED int type,
                        UNUSED struct FTW *walk)
{
    return remove(path);
}

static int directory_remove(void **state)
{
    const int result = nftw(*state, entry_remove, 8, FTW_DEPTH | FTW_PHYS);

    free(*state);
    return result;
}

TESTS_HAVE(.before_each = directory_enter, .after_each = directory_remove);

static void put(const char *path, const char *text)
{
    FILE *file = fopen(path, "we");

    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static struct policy *list_make(void)
{
    struct policy *policy = policy_new();

    assert_ok(software_list_make(&(struct software_places){".", "launcher.conf", ".", "ld.so.conf"},
                                 stderr, policy));
    return policy;
}

static bool has(const struct policy *policy, const char *name)
{
    char path[PATH_MAX];

    assert_non_null(realpath(name, path));
    for (size_t i = 0; i < policy->file_count; i++) {
        if (view_equal(bytes_view(&policy->files[i].path), view_string(path))) {
            return true;
        }
    }
    return false;
}

TEST(the_firmware_of_every_kind_of_guest_is_known)
{
    for (enum guest_firmware firmware = 0; firmware < FIRMWARE_COUNT; firmware++) {
        const struct guest_board board = guest_machine_board(&(struct guest_machine){
            .version = GUEST_VERSION_LATEST, .platform = {firmware, CPU_HOST, BOARD_Q35_7_2}});

        for (size_t i = 0; i < board.firmware_count; i++) {
            assert_non_null(node_file_of_path(view_string(board.firmware[i])));
        }
        assert_non_null(node_file_of_path(view_string(board.display_rom)));
        if (board.flash_code) {
            assert_non_null(node_file_of_path(view_string(board.flash_code)));
            assert_non_null(node_file_of_path(view_string(board.flash_variables)));
        }
    }
}

TEST(programs_that_the_launcher_is_configured_with_are_listed)
{
    OWN(policy) struct policy *policy = NULL;

    put("launcher.conf",
        "perimeter = \"tccp1-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\"\n"
        "agent = {\"/usr/sbin/nodeagent\"}\n"
        "agent-user = \"root\"\n"
        "memory-mib-max = 256\n"
        "qemu = \"/usr/bin/env\"\n"
        "monitor-helper = \"/usr/bin/true\"\n");
    policy = list_make();
    assert_true(has(policy, "/usr/bin/env"));
    assert_true(has(policy, "/usr/bin/true"));
    assert_false(has(policy, "/usr/bin/qemu-system-x86_64"));
}

TEST(kernel_modules_for_nics_are_listed_with_those_that_they_need)
{
    static const char *const modules[] = {"nf_tables.ko", "nfnetlink.ko", "tun.ko.xz",
                                          "tunnel4.ko"};
    OWN(policy) struct policy *policy = NULL;

    for (size_t i = 0; i < ARRAY_SIZE(modules); i++) {
        put(modules[i], modules[i]);
    }
    put("modules.dep", "nfnetlink.ko:\nnf_tables.ko: nfnetlink.ko\n\n./tun.ko.xz:\ntunnel4.ko:\n");
    policy = list_make();
    assert_true(has(policy, "nf_tables.ko"));
    assert_true(has(policy, "nfnetlink.ko"));
    assert_true(has(policy, "tun.ko.xz"));
    assert_true(has(policy, "modules.dep"));
    assert_false(has(policy, "tunnel4.ko"));
}

TEST(libraries_in_the_directories_that_the_loader_is_configured_with_are_listed)
{
    OWN(policy) struct policy *policy = NULL;
    char here[PATH_MAX], text[2 * PATH_MAX + 64];

    assert_non_null(getcwd(here, sizeof here));
    assert_int_equal(mkdir("own libraries", 0700), 0);
    assert_int_equal(mkdir("unused", 0700), 0);
    put("own libraries/libc.so.6", "a library that the loader would prefer");
    put("unused/libc.so.6", "a library in a directory that is commented out");
    assert_int_equal(symlink("/usr/bin/true", "nodeagent"), 0);
    (void)snprintf(text, sizeof text, "\ninclude absent %s/*.absolute\n", here);
    put("ld.so.conf", text);
    put("first.absolute", "include *.included\r\n");
    (void)snprintf(text, sizeof text,
                   "include ld.so.conf\n# %s/unused\n  %s/own libraries/ # ours\r\n", here, here);
    put("first.included", text);
    policy = list_make();
    assert_true(has(policy, "own libraries/libc.so.6"));
    assert_true(has(policy, "/usr/lib/x86_64-linux-gnu/libc.so.6"));
    assert_false(has(policy, "unused/libc.so.6"));
}

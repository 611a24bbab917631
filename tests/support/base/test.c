/* main() of every test program. Its argument: a pattern of the tests to run, or a seed. */
#include "tests/support/base/test.h"

#include <ctype.h>
#include <errno.h>
#include <glob.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { TEST_COUNT_MAX = 1024 };

struct test_program test_program;
static struct CMUnitTest tests[TEST_COUNT_MAX];
static size_t test_count;

bool checks_all(void)
{
    const char *level = getenv("TCCP_CHECK_LEVEL");

    return level && strcmp(level, "all") == 0;
}

void test_add(struct CMUnitTest test)
{
    if (test_count == TEST_COUNT_MAX) {
        abort();
    }
    tests[test_count++] = test;
}

#ifdef __SANITIZE_ADDRESS__
static size_t busy_thread_count(void)
{
    glob_t threads = {0};
    size_t count = 0;

    (void)glob("/proc/self/task/*/stat", 0, NULL, &threads);
    for (size_t i = 0; i < threads.gl_pathc; i++) {
        FILE *file = fopen(threads.gl_pathv[i], "re");
        char state;

        if (file) {
            count += fscanf(file, "%*[^)]) %c", &state) == 1 && (state == 'R' || state == 'D');
            (void)fclose(file);
        }
    }
    globfree(&threads);
    return count;
}

/* Unlike glibc's allocator, that of GCC 12's AddressSanitizer is not locked around fork(). The
 * child hangs if another thread was allocating, as each one does when it starts. */
static void await_other_threads(void)
{
    enum { PATIENCE_MS = 5000 };

    for (unsigned waited_ms = 0; waited_ms < PATIENCE_MS && busy_thread_count() > 1; waited_ms++) {
        (void)usleep(1000);
    }
}

__attribute__((constructor)) static void guard_forks(void)
{
    (void)pthread_atfork(await_other_threads, NULL, NULL);
}
#endif

int main(int argc, char **argv)
{
    if (test_program.needs_root && geteuid() != 0) {
        (void)puts("1..0 # SKIP these tests need root");
        return EXIT_SUCCESS;
    }
    if (argc > 1 && isdigit((unsigned char)argv[1][0])) {
        test_program.only_seed = strtoull(argv[1], NULL, 10);
    } else if (argc > 1) {
        cmocka_set_test_filter(argv[1]);
    }
    for (size_t i = 0; i < test_count; i++) {
        if (!tests[i].setup_func && !tests[i].teardown_func) {
            tests[i].setup_func = test_program.before_each;
            tests[i].teardown_func = test_program.after_each;
        }
    }
    return _cmocka_run_group_tests(program_invocation_short_name, tests, test_count,
                                   test_program.before_all, test_program.after_all) != 0;
}

/* What every unit test includes: cmocka, TEST(), and checks for our own types. */
#ifndef TCCP_TESTS_SUPPORT_TEST_H
#define TCCP_TESTS_SUPPORT_TEST_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants the four above first. */
#include <cmocka.h>

#include "lib/base/refusal.h"
#include "lib/base/status.h"

#include <stdbool.h>

/* `TEST(a_claim) { ... }`; they run in the order of the file. `state` is cmocka's. */
#define TEST(name) TEST_WITH(name, NULL, NULL)
/* ... with a fixture of its own. */
#define TEST_WITH(name, before, after) TEST_IF(true, name, before, after)
/* ... that is there only for `./check --all`. cmocka's skip() would count as a failure. */
#define LONG_TEST(name) TEST_IF(checks_all(), name, NULL, NULL)
#define TEST_IF(condition, name, before, after)                                                    \
    static void name(void **state);                                                                \
    BEFORE_MAIN(add_##name)                                                                        \
    {                                                                                              \
        if (condition) {                                                                           \
            test_add((struct CMUnitTest){#name, name, before, after, NULL});                       \
        }                                                                                          \
    }                                                                                              \
    static void name(__attribute__((unused)) void **state)
/* Whether TCCP_CHECK_LEVEL is "all". */
bool checks_all(void);

/* What holds for all tests of a file: `TESTS_HAVE(.before_each = open, .after_each = close);` */
#define TESTS_HAVE(...)                                                                            \
    BEFORE_MAIN(describe_tests)                                                                    \
    {                                                                                              \
        test_program = (struct test_program){__VA_ARGS__};                                         \
    }                                                                                              \
    struct test_program
struct test_program {
    CMFixtureFunction before_all, after_all, before_each, after_each;
    bool needs_root;
    uint64_t only_seed; /* from the command line; 0: all */
};
extern struct test_program test_program;

/* For tests that are made of a table. */
#define BEFORE_MAIN(name) __attribute__((constructor)) static void name(void)
void test_add(struct CMUnitTest test);

#define assert_ok(call) assert_int_equal((call), STATUS_OK)
#define assert_status(call, status) assert_int_equal((call), (status))
/* The call refuses, and for this reason: `assert_refused(quote_verify(..., &refusal), refusal,
 * REFUSAL_QUOTE_BANK)` */
#define assert_refused(call, refusal, expected)                                                    \
    do {                                                                                           \
        assert_int_equal((call), STATUS_REFUSED);                                                  \
        assert_string_equal(refusal_name((refusal).code), refusal_name(expected));                 \
    } while (0)

#endif

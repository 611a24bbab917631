#include "lib/protocol/migration/migration_hello.h"

#include "tests/support/base/test.h"

#include <string.h>

#define SESSION "0123456789abcdef0123456789abcdef"

static const struct migration_hello hello = {9, {SESSION}};

TEST(what_is_no_hello_is_malformed)
{
#define CASE(text)                                                                                 \
    {                                                                                              \
        (const uint8_t *)(text), sizeof(text) - 1                                                  \
    }
    const struct view cases[] = {
        CASE(""),
        CASE("\x08\x09"),                 /* without a session */
        CASE("\x12\x20" SESSION),         /* without a migration */
        CASE("\x08\x00\x12\x20" SESSION), /* of none */
        CASE("\x08\x09\x12\x1f"
             "123456789abcdef0123456789abcdef"),             /* one byte short */
        CASE("\x08\x09\x12\x21" SESSION "x"),                /* one too many */
        CASE("\x08\x09\x12\x20" SESSION "x"),                /* something after it */
        CASE("\x08\x09\x12\x20" SESSION "\x18\x01"),         /* a field we do not know */
        CASE("\x08\x89\x00\x12\x20" SESSION),                /* another encoding of 9 */
        CASE("\x12\x20" SESSION "\x08\x09"),                 /* another order */
        CASE("\x08\x09\x12\x20" SESSION "\x12\x20" SESSION), /* twice */
        CASE("\x08\x09\x12\x20\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"),
    };
#undef CASE
    struct migration_hello seen = {0};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        assert_status(migration_hello_parse(cases[i], &seen), STATUS_MALFORMED);
        assert_int_equal(seen.migration, 0);
    }
}

TEST(a_cut_hello_is_malformed)
{
    OWN(bytes) struct bytes bytes = {0};
    struct migration_hello seen;

    assert_ok(migration_hello_pack(&hello, &bytes));
    for (size_t size = 0; size < bytes.size; size++) {
        assert_status(migration_hello_parse((struct view){bytes.data, size}, &seen),
                      STATUS_MALFORMED);
    }
}

TEST(what_was_said_is_heard)
{
    const uint64_t migrations[] = {1, 9, UINT64_MAX};

    for (size_t i = 0; i < ARRAY_SIZE(migrations); i++) {
        OWN(bytes) struct bytes bytes = {0};
        struct migration_hello said = hello, heard;

        said.migration = migrations[i];
        assert_ok(migration_hello_pack(&said, &bytes));
        assert_ok(migration_hello_parse(bytes_view(&bytes), &heard));
        assert_int_equal(heard.migration, migrations[i]);
        assert_true(digest_equal(&heard.session, &hello.session));
    }
}

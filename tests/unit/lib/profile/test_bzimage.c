#include "lib/profile/bzimage.h"

#include "tests/support/base/test.h"
#include "tests/support/health/fake_kernel.h"

#include <lz4.h>
#include <lzma.h>
#include <string.h>
#define ZLIB_CONST
#include <zlib.h>
#include <zstd.h>

enum { PLAIN_SIZE = 3000, ROOM = 4096 };
enum packing { GZIP, LZMA, XZ, LZ4, ZSTD, PACKING_COUNT };

static const uint8_t plain[PLAIN_SIZE] = {1, 2, 3, [1700] = 4, [PLAIN_SIZE - 1] = 5};

static size_t gzip_write(uint8_t *out)
{
    z_stream stream = {
        .next_in = plain, .avail_in = PLAIN_SIZE, .next_out = out, .avail_out = ROOM};

    assert_int_equal(deflateInit2(&stream, 1, Z_DEFLATED, MAX_WBITS + 16, 8, 0), Z_OK);
    assert_int_equal(deflate(&stream, Z_FINISH), Z_STREAM_END);
    assert_int_equal(deflateEnd(&stream), Z_OK);
    return stream.total_out - 4; /* it ends with the size by itself */
}

static size_t lzma_write(uint8_t *out, bool is_xz)
{
    lzma_stream stream = {
        .next_in = plain, .avail_in = PLAIN_SIZE, .next_out = out, .avail_out = ROOM};
    lzma_options_lzma options;

    assert_false(lzma_lzma_preset(&options, 0));
    assert_int_equal(is_xz ? lzma_easy_encoder(&stream, 0, LZMA_CHECK_CRC32)
                           : lzma_alone_encoder(&stream, &options),
                     LZMA_OK);
    assert_int_equal(lzma_code(&stream, LZMA_FINISH), LZMA_STREAM_END);
    lzma_end(&stream);
    return ROOM - stream.avail_out;
}

static size_t lz4_write(uint8_t *out)
{
    size_t size = 4;

    fake_put(out, 0x184c2102, 4);
    for (size_t at = 0; at < PLAIN_SIZE; at += PLAIN_SIZE / 2) {
        const int block = LZ4_compress_default((const char *)plain + at, (char *)out + size + 4,
                                               PLAIN_SIZE / 2, ROOM / 4);

        fake_put(out + size, (uint64_t)block, 4);
        size += 4 + (size_t)block;
    }
    return size;
}

static struct bytes bzimage_of(enum packing packing, uint32_t claimed_size)
{
    uint8_t payload[ROOM + 4];
    const size_t size = packing == GZIP   ? gzip_write(payload)
                        : packing == LZ4  ? lz4_write(payload)
                        : packing == ZSTD ? ZSTD_compress(payload, ROOM, plain, PLAIN_SIZE, 1)
                                          : lzma_write(payload, packing == XZ);

    fake_put(payload + size, claimed_size, 4);
    return fake_bzimage_make((struct view){payload, size + 4});
}

static void assert_not_unpacked(struct view file, enum refusal_code code, const char *words)
{
    struct refusal refusal;
    struct bytes vmlinux;

    assert_refused(bzimage_unpack(file, ROOM, &vmlinux, &refusal), refusal, code);
    assert_non_null(strstr(refusal.detail, words));
}

TEST(what_is_no_bzimage_is_refused)
{
    assert_not_unpacked((struct view){0}, REFUSAL_MALFORMED, "no Linux kernel");
    assert_not_unpacked(VIEW_OF_ARRAY(plain), REFUSAL_MALFORMED, "no Linux kernel");
}

TEST(a_file_that_ends_within_its_payload_is_refused)
{
    OWN(bytes) struct bytes file = bzimage_of(ZSTD, PLAIN_SIZE);

    assert_not_unpacked((struct view){file.data, file.size - 1}, REFUSAL_MALFORMED, "cut short");
}

TEST(another_compression_is_refused_by_name)
{
    OWN(bytes) struct bytes file = fake_bzimage_make(view_string("BZh91AY&SY"));

    assert_not_unpacked(bytes_view(&file), REFUSAL_MALFORMED, "none of gzip");
}

TEST(a_payload_has_exactly_the_size_that_it_claims_and_that_is_limited)
{
    for (enum packing packing = 0; packing < PACKING_COUNT; packing++) {
        OWN(bytes) struct bytes more = bzimage_of(packing, PLAIN_SIZE + 1);
        OWN(bytes) struct bytes less = bzimage_of(packing, PLAIN_SIZE - 1);
        OWN(bytes) struct bytes huge = bzimage_of(packing, ROOM + 1);

        assert_not_unpacked(bytes_view(&more), REFUSAL_MALFORMED, "damaged");
        assert_not_unpacked(bytes_view(&less), REFUSAL_MALFORMED, "damaged");
        assert_not_unpacked(bytes_view(&huge), REFUSAL_TOO_LARGE, "more than");
    }
}

TEST(five_compressions_are_unpacked)
{
    for (enum packing packing = 0; packing < PACKING_COUNT; packing++) {
        OWN(bytes) struct bytes file = bzimage_of(packing, PLAIN_SIZE), vmlinux = {0};

        assert_ok(bzimage_unpack(bytes_view(&file), ROOM, &vmlinux, NULL));
        assert_true(view_equal(bytes_view(&vmlinux), VIEW_OF_ARRAY(plain)));
    }
}

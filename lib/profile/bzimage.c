#include "lib/profile/bzimage.h"

#include "lib/profile/profile_format.h"

#include <limits.h>
#include <lz4.h>
#include <lzma.h>
#include <stdlib.h>
#define ZLIB_CONST
#include <zlib.h>
#include <zstd.h>

enum {
    SECTOR_SIZE = 512,
    SETUP_SECTORS_AT = 0x1f1,
    SETUP_SECTORS_OF_OLD = 4,
    HEADER_AT = 0x202,
    PAYLOAD_AT = 0x248,
    PAYLOAD_VERSION = 0x208, /* the first protocol that tells where it is */
    SIZE_FIELD_SIZE = 4,
};
#define LZMA_MEMORY_MAX                                                                            \
    (UINT64_C(160) << 20) /* bytes; the kernel's dictionaries have up to 128 MiB */

/* Each of these fills `out` exactly, from all of a payload but its last field. */

/* The size is gzip's own last field. */
static bool gzip_fill(struct view packed, struct bytes out)
{
    z_stream stream = {.next_in = packed.data,
                       .avail_in = (uInt)packed.size + SIZE_FIELD_SIZE,
                       .next_out = out.data,
                       .avail_out = (uInt)out.size};
    bool is_whole;

    if (inflateInit2(&stream, MAX_WBITS + 16) != Z_OK) {
        return false;
    }
    is_whole = inflate(&stream, Z_FINISH) == Z_STREAM_END && stream.avail_out == 0;
    (void)inflateEnd(&stream);
    return is_whole;
}

static bool lzma_fill(struct view packed, struct bytes out)
{
    lzma_stream stream = {.next_in = packed.data,
                          .avail_in = packed.size,
                          .next_out = out.data,
                          .avail_out = out.size};
    const bool is_whole = lzma_auto_decoder(&stream, LZMA_MEMORY_MAX, 0) == LZMA_OK &&
                          lzma_code(&stream, LZMA_FINISH) == LZMA_STREAM_END &&
                          stream.avail_out == 0;

    lzma_end(&stream);
    return is_whole;
}

/* The legacy frame, which liblz4 leaves to its callers: a magic number, then blocks with sizes. */
static bool lz4_fill(struct view packed, struct bytes out)
{
    struct reader reader = reader_from(packed, 4);
    size_t filled = 0;

    while (reader.left > 0) {
        const struct view block = reader_view(&reader, reader_u32_le(&reader));
        const int size =
            reader.bad ? -1
                       : LZ4_decompress_safe((const char *)block.data, (char *)out.data + filled,
                                             (int)block.size, (int)(out.size - filled));

        if (size < 0) {
            return false;
        }
        filled += (size_t)size;
    }
    return filled == out.size;
}

static bool zstd_fill(struct view packed, struct bytes out)
{
    return ZSTD_decompress(out.data, out.size, packed.data, packed.size) == out.size;
}

static const struct packing {
    const char *magic, *name;
    bool (*fill)(struct view packed, struct bytes out);
} packings[] = {
    {"\x1f\x8b", "gzip", gzip_fill},           {"\x5d", "LZMA", lzma_fill},
    {"\xfd\x37\x7a\x58\x5a", "xz", lzma_fill}, {"\x02\x21\x4c\x18", "LZ4", lz4_fill},
    {"\x28\xb5\x2f\xfd", "zstd", zstd_fill},
};

static enum status payload_find(struct view file, struct view *ret_payload, struct refusal *refusal)
{
    struct reader sectors = reader_from(file, SETUP_SECTORS_AT);
    struct reader header = reader_from(file, HEADER_AT), place = reader_from(file, PAYLOAD_AT);
    const uint64_t count = reader_u8(&sectors), offset = reader_u32_le(&place);
    struct reader payload =
        reader_from(file, ((count ? count : SETUP_SECTORS_OF_OLD) + 1) * SECTOR_SIZE + offset);

    if (!view_equal(reader_view(&header, 4), view_string("HdrS")) ||
        reader_u16_le(&header) < PAYLOAD_VERSION) {
        return refuse(refusal, REFUSAL_MALFORMED, "it is no Linux kernel for x86");
    }
    *ret_payload = reader_view(&payload, reader_u32_le(&place));
    return ret_payload->size > SIZE_FIELD_SIZE && ret_payload->size <= INT_MAX
               ? STATUS_OK
               : refuse(refusal, REFUSAL_MALFORMED, "it is cut short");
}

enum status bzimage_unpack(struct view file, size_t size_max, struct bytes *ret_vmlinux,
                           struct refusal *ret_refusal)
{
    OWN(bytes) struct bytes out = {0};
    const struct packing *packing = NULL;
    struct view payload = {0}, packed;
    struct reader reader;

    ASSERT(size_max <= VMLINUX_SIZE_MAX);
    TRY(payload_find(file, &payload, ret_refusal));
    reader = reader_of(payload);
    packed = reader_view(&reader, payload.size - SIZE_FIELD_SIZE);
    out.size = reader_u32_le(&reader);
    for (size_t i = 0; i < ARRAY_SIZE(packings); i++) {
        packing = view_begins_with(packed, packings[i].magic) ? &packings[i] : packing;
    }
    if (!packing) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "it is compressed by none of gzip, LZMA, xz, LZ4 and zstd");
    }
    if (out.size > size_max) {
        return refuse(ret_refusal, REFUSAL_TOO_LARGE, "it unpacks to more than %zu MiB",
                      size_max >> 20);
    }
    out.data = malloc(out.size + 1);
    if (!out.data) {
        return STATUS_NO_MEMORY;
    }
    if (!packing->fill(packed, out)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "its %s stream is damaged", packing->name);
    }
    *ret_vmlinux = TAKE(out);
    return STATUS_OK;
}

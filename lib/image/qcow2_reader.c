#include "lib/image/qcow2_reader.h"

#include "lib/base/fields.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define ENTRY_OFFSET_MASK UINT64_C(0x00ffffffffff0000)
#define ENTRY_ZEROES UINT64_C(1)
#define NO_SPAN UINT64_MAX

enum { EXTENSION_ALIGNMENT = 8 };

struct qcow2_reader {
    struct qcow2_source source;
    uint64_t disk_size;
    struct luks1_cipher *cipher; /* NULL: it is in the clear */
    struct bytes l1;
    uint64_t span; /* whose table is at hand */
    uint8_t table[QCOW2_CLUSTER_SIZE];
};

/* Nothing but the header lies in the first cluster. */
static enum status cluster_read(const struct qcow2_source *source, uint64_t offset,
                                uint8_t *ret_data, struct refusal *ret_refusal)
{
    if (offset == 0 || offset % QCOW2_CLUSTER_SIZE || offset >= source->size) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "its file has no cluster at %" PRIu64,
                      offset);
    }
    return source->read(source->argument, offset, ret_data);
}

/* So many bytes, and the rest of their last cluster. *area is the caller's to free in any case. */
static enum status area_read(const struct qcow2_source *source, uint64_t offset, size_t size,
                             struct bytes *area, struct refusal *ret_refusal)
{
    *area = (struct bytes){malloc(qcow2_cluster_count(size) * QCOW2_CLUSTER_SIZE), size};
    if (!area->data) {
        return STATUS_NO_MEMORY;
    }
    for (size_t at = 0; at < size; at += QCOW2_CLUSTER_SIZE) {
        TRY(cluster_read(source, offset + at, area->data + at, ret_refusal));
    }
    return STATUS_OK;
}

/* 0 where the first cluster names none. */
static uint64_t luks_offset_find(struct view first)
{
    struct reader reader = reader_of(first);
    uint32_t length, kind;

    (void)reader_view(&reader, QCOW2_HEADER_LENGTH - sizeof length);
    length = reader_u32(&reader);
    reader = reader_of(first);
    (void)reader_view(&reader, length);
    while ((kind = reader_u32(&reader)) != QCOW2_EXTENSION_END) {
        const struct view content = reader_sized32(&reader, QCOW2_CLUSTER_SIZE);
        struct reader extension = reader_of(content);

        if (kind == QCOW2_EXTENSION_CRYPTO) {
            return reader_u64(&extension);
        }
        (void)reader_view(&reader, -content.size % EXTENSION_ALIGNMENT);
    }
    return 0;
}

static enum status unlock(struct qcow2_reader *reader, uint64_t offset, struct view passphrase,
                          struct refusal *ret_refusal)
{
    OWN(bytes) struct bytes area = {0};
    OWN(secret) struct secret volume_key = {0};
    struct luks1_header header;
    enum status status;

    TRY(area_read(&reader->source, offset, LUKS1_SIZE, &area, ret_refusal));
    if (luks1_parse(bytes_view(&area), &header) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "its LUKS is not that of a sealed image");
    }
    status = luks1_unlock(&header, passphrase, &volume_key);
    if (status == STATUS_UNTRUSTED) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "it was sealed under another key");
    }
    TRY(status);
    return luks1_cipher_new(volume_key.data, false, &reader->cipher);
}

static enum status header_check(const struct qcow2_header *header, bool has_luks,
                                struct refusal *ret_refusal)
{
    if (header->crypt_method != (has_luks ? QCOW2_CRYPT_LUKS : QCOW2_CRYPT_NONE)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "its encryption is not the expected one");
    }
    if (header->cluster_bits != QCOW2_CLUSTER_BITS) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "its clusters are not of 64 KiB");
    }
    if (header->disk_size > QCOW2_DISK_SIZE_MAX ||
        header->l1_entry_count < qcow2_span_count(header->disk_size)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "its disk is too large for its tables");
    }
    return STATUS_OK;
}

enum status qcow2_reader_open(const struct qcow2_source *source, struct view passphrase,
                              struct qcow2_reader **ret_reader, struct refusal *ret_refusal)
{
    OWN(qcow2_reader) struct qcow2_reader *reader = calloc(1, sizeof *reader);
    struct qcow2_header header = {0};

    if (!reader) {
        return STATUS_NO_MEMORY;
    }
    reader->source = *source;
    reader->span = NO_SPAN;
    TRY(source->read(source->argument, 0, reader->table));
    TRY(qcow2_header_parse(VIEW_OF_ARRAY(reader->table), &header, ret_refusal));
    TRY(header_check(&header, passphrase.size > 0, ret_refusal));
    reader->disk_size = header.disk_size;
    TRY(area_read(source, header.l1_offset, qcow2_span_count(header.disk_size) * QCOW2_ENTRY_SIZE,
                  &reader->l1, ret_refusal));
    if (passphrase.size > 0) {
        TRY(unlock(reader, luks_offset_find(VIEW_OF_ARRAY(reader->table)), passphrase,
                   ret_refusal));
    }
    *ret_reader = TAKE(reader);
    return STATUS_OK;
}

void qcow2_reader_free(struct qcow2_reader *reader)
{
    if (reader) {
        luks1_cipher_free(reader->cipher);
        bytes_free(&reader->l1);
        free(reader);
    }
}

uint64_t qcow2_reader_disk_size(const struct qcow2_reader *reader)
{
    return reader->disk_size;
}

/* Without the flag that only writers need; 0 behind the table's end. */
static uint64_t entry_at(struct view table, uint64_t index)
{
    struct reader reader = reader_from(table, index * QCOW2_ENTRY_SIZE);

    return reader_u64(&reader) & ~QCOW2_ENTRY_COPIED;
}

bool qcow2_reader_has_span(const struct qcow2_reader *reader, uint64_t span)
{
    return entry_at(bytes_view(&reader->l1), span) != 0;
}

static enum status entry_find(struct qcow2_reader *reader, uint64_t cluster, uint64_t *ret_entry,
                              struct refusal *ret_refusal)
{
    const uint64_t span = cluster / QCOW2_SPAN_CLUSTERS;

    *ret_entry = 0;
    if (cluster >= qcow2_cluster_count(reader->disk_size) || !qcow2_reader_has_span(reader, span)) {
        return STATUS_OK;
    }
    if (reader->span != span) {
        reader->span = NO_SPAN;
        TRY(cluster_read(&reader->source, entry_at(bytes_view(&reader->l1), span), reader->table,
                         ret_refusal));
        reader->span = span;
    }
    *ret_entry = entry_at(VIEW_OF_ARRAY(reader->table), cluster % QCOW2_SPAN_CLUSTERS);
    return STATUS_OK;
}

enum status qcow2_reader_read(struct qcow2_reader *reader, uint64_t cluster,
                              uint8_t ret_data[QCOW2_CLUSTER_SIZE], enum qcow2_content *ret_content,
                              struct refusal *ret_refusal)
{
    uint64_t entry, left;

    TRY(entry_find(reader, cluster, &entry, ret_refusal));
    if (entry & ~(ENTRY_OFFSET_MASK | ENTRY_ZEROES)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "cluster %" PRIu64 " is compressed, or its entry is damaged", cluster);
    }
    if (entry == 0 || (entry & ENTRY_ZEROES)) {
        *ret_content = entry == 0 ? QCOW2_ABSENT : QCOW2_ZEROES;
        return STATUS_OK;
    }
    TRY(cluster_read(&reader->source, entry, ret_data, ret_refusal));
    if (reader->cipher) {
        /* QEMU counts the sectors of the file, not those of the disk. */
        TRY(luks1_cipher_apply(reader->cipher, entry / LUKS1_SECTOR_SIZE, ret_data,
                               QCOW2_CLUSTER_SIZE));
    }
    left = reader->disk_size - cluster * QCOW2_CLUSTER_SIZE;
    if (left < QCOW2_CLUSTER_SIZE) {
        memset(ret_data + left, 0, QCOW2_CLUSTER_SIZE - left);
    }
    *ret_content = QCOW2_DATA;
    return STATUS_OK;
}

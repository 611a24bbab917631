#include "lib/disk/store_format.h"

#include "lib/crypto/kdf.h"
#include "lib/disk/store_bytes.h"

#include <string.h>

enum {
    RECORD_PREFIX_SIZE = SHA256_SIZE + 2 * sizeof(uint32_t), /* MAC, kind, size of the body */
    MARK_BODY_SIZE = sizeof(uint64_t) + STORE_SALT_SIZE,
    WRITE_FIELDS_SIZE = 4 * sizeof(uint64_t), /* before the tags */
    /* A shorter log is for tests, whose few blocks have to fill chunks too. */
    FULL_LOG_BLOCKS = 2 * STORE_WRITE_BLOCKS_MAX,
};

struct store_layout store_layout_of(uint64_t log_blocks)
{
    size_t chunk = log_blocks < FULL_LOG_BLOCKS ? STORE_CHUNK_BLOCKS_MIN : STORE_CHUNK_BLOCKS_MAX;
    uint64_t spares = log_blocks * 3 / 4 / chunk;

    return (struct store_layout){chunk, spares < STORE_SPARES_MAX ? spares : STORE_SPARES_MAX};
}

uint64_t store_home(const struct store_layout *layout, uint64_t block)
{
    return layout->spare_count * layout->chunk_blocks + block;
}

static bool begins_with_mac(struct view bytes, const struct digest *mac)
{
    return secret_equal((struct view){bytes.data, SHA256_SIZE}, digest_view(mac));
}

static uint64_t read_number(struct reader *reader)
{
    uint64_t number = reader_u64(reader);

    reader_require(reader, number <= STORE_NUMBER_MAX);
    return number;
}

static void write_reference(struct writer *writer, const struct store_reference *reference)
{
    writer_view(writer, digest_view(&reference->digest));
    writer_u64(writer, reference->second_place);
}

static struct store_reference read_reference(struct reader *reader)
{
    struct store_reference reference;

    reader_copy(reader, reference.digest.bytes, SHA256_SIZE);
    reference.second_place = reader_u64(reader) != 0;
    return reference;
}

static void write_history(struct writer *writer, const struct store_history *history)
{
    writer_view(writer, digest_view(&history->link));
    writer_u64(writer, history->marked.number);
    writer_view(writer, VIEW_OF_ARRAY(history->marked.key.bytes));
    writer_u64(writer, history->author.number);
    writer_view(writer, VIEW_OF_ARRAY(history->author.key.bytes));
    writer_u64(writer, history->sequence);
    writer_u64(writer, history->base_sequence);
    writer_view(writer, digest_view(&history->base_chain));
}

static struct store_history read_history(struct reader *reader)
{
    struct store_history history;

    reader_copy(reader, history.link.bytes, SHA256_SIZE);
    history.marked.number = reader_u64(reader);
    reader_copy(reader, history.marked.key.bytes, STORE_KEY_ID_SIZE);
    history.author.number = reader_u64(reader);
    reader_copy(reader, history.author.key.bytes, STORE_KEY_ID_SIZE);
    history.sequence = read_number(reader);
    history.base_sequence = reader_u64(reader);
    reader_copy(reader, history.base_chain.bytes, SHA256_SIZE);
    reader_require(reader, history.author.number <= history.marked.number &&
                               history.base_sequence <= history.sequence);
    return history;
}

struct digest store_head_mac(const struct store_keys *keys, const uint8_t *head)
{
    const struct view pieces[] = {view_string("tccp-store-head"),
                                  {head + SHA256_SIZE, STORE_BLOCK_SIZE - SHA256_SIZE}};

    return hmac_sha256_list(secret_view(&keys->mac), pieces, ARRAY_SIZE(pieces));
}

void store_head_pack(const struct store_keys *keys, const struct store_head *head,
                     uint8_t *ret_block)
{
    struct writer writer = store_writer_at(ret_block + SHA256_SIZE, STORE_BLOCK_SIZE - SHA256_SIZE);
    struct digest mac;

    memset(ret_block, 0, STORE_BLOCK_SIZE);
    writer_u64(&writer, head->has_discards ? STORE_VERSION_DISCARDS : STORE_VERSION);
    writer_u64(&writer, head->number);
    writer_u64(&writer, head->log_blocks);
    writer_u64(&writer, head->position);
    write_history(&writer, &head->history);
    write_reference(&writer, &head->root);
    writer_view(&writer, digest_view(&head->vouched));
    for (size_t i = 0; i < store_layout_of(head->log_blocks).spare_count; i++) {
        writer_u64(&writer, head->spares[i]);
    }
    ASSERT(writer.status == STATUS_OK);
    mac = store_head_mac(keys, ret_block);
    memcpy(ret_block, mac.bytes, SHA256_SIZE);
}

enum status store_head_parse(const struct store_keys *keys, struct view block,
                             struct store_head *ret_head)
{
    struct reader reader = reader_of(block);
    struct view bytes = reader_view(&reader, STORE_BLOCK_SIZE);
    struct digest mac;

    if (reader.bad) {
        return STATUS_NOT_FOUND;
    }
    mac = store_head_mac(keys, bytes.data);
    return begins_with_mac(bytes, &mac) ? store_head_peek(bytes, ret_head) : STATUS_NOT_FOUND;
}

enum status store_head_peek(struct view block, struct store_head *ret_head)
{
    struct reader reader = reader_of(block);
    uint64_t version;

    (void)reader_view(&reader, SHA256_SIZE);
    version = reader_u64(&reader);
    if (version != STORE_VERSION && version != STORE_VERSION_DISCARDS) {
        return STATUS_UNSUPPORTED;
    }
    ret_head->has_discards = version == STORE_VERSION_DISCARDS;
    ret_head->number = read_number(&reader);
    ret_head->log_blocks = reader_u64(&reader);
    ret_head->position = read_number(&reader);
    ret_head->history = read_history(&reader);
    ret_head->root = read_reference(&reader);
    reader_require(&reader, ret_head->log_blocks >= STORE_LOG_BLOCKS_MIN &&
                                ret_head->log_blocks <= STORE_LOG_BLOCKS_MAX);
    reader_copy(&reader, ret_head->vouched.bytes, SHA256_SIZE);
    for (size_t i = 0; i < store_layout_of(ret_head->log_blocks).spare_count; i++) {
        ret_head->spares[i] = reader_u64(&reader);
        reader_require(&reader, ret_head->spares[i] < STORE_PLACE_COUNT);
    }
    reader_require(&reader, view_is_zero(reader_rest(&reader)));
    return reader_done(&reader) ? STATUS_OK : STATUS_MALFORMED;
}

void store_record_divide(struct store_record *record, const struct store_layout *layout)
{
    size_t chunk = layout->chunk_blocks, lead = (chunk - record->first_block % chunk) % chunk;

    ASSERT(record->block_count <= STORE_WRITE_BLOCKS_MAX);
    record->lead_blocks = lead < record->block_count ? lead : record->block_count;
    record->chunk_count = (record->block_count - record->lead_blocks) / chunk;
    record->placed_blocks = record->chunk_count * chunk;
}

bool store_record_places(const struct store_record *record, size_t index)
{
    return index >= record->lead_blocks && index - record->lead_blocks < record->placed_blocks;
}

static size_t tags_size(const struct store_record *record)
{
    return record->kind == STORE_RECORD_WRITE ? record->block_count * AEAD_TAG_SIZE : 0;
}

static size_t body_size(const struct store_record *record)
{
    return record->kind == STORE_RECORD_MARK ? MARK_BODY_SIZE
                                             : WRITE_FIELDS_SIZE + tags_size(record) +
                                                   record->chunk_count * sizeof record->left[0];
}

size_t store_header_blocks(const struct store_record *record)
{
    return (RECORD_PREFIX_SIZE + body_size(record) + STORE_BLOCK_SIZE - 1) / STORE_BLOCK_SIZE;
}

size_t store_record_blocks(const struct store_record *record)
{
    return store_header_blocks(record) + record->block_count - record->placed_blocks;
}

enum status store_record_mac(const struct store_keys *keys, const struct digest *link,
                             struct view bytes, struct digest *ret_mac)
{
    struct reader reader = reader_of(bytes);
    struct view pieces[4] = {view_string("tccp-store-record"), digest_view(link)};

    (void)reader_view(&reader, SHA256_SIZE);
    pieces[2] = reader_view(&reader, sizeof(uint32_t));
    pieces[3] = reader_sized32(&reader, STORE_HEADER_BLOCKS_MAX * STORE_BLOCK_SIZE);
    if (reader.bad) {
        return STATUS_NOT_FOUND;
    }
    *ret_mac = hmac_sha256_list(secret_view(&keys->mac), pieces, ARRAY_SIZE(pieces));
    return STATUS_OK;
}

void store_record_pack(const struct store_keys *keys, const struct store_history *before,
                       struct store_record *record, uint8_t *ret_header)
{
    size_t size = store_header_blocks(record) * STORE_BLOCK_SIZE;
    struct writer writer = store_writer_at(ret_header + SHA256_SIZE, size - SHA256_SIZE);
    enum status status;

    memset(ret_header, 0, size);
    writer_u32(&writer, record->kind);
    writer_u32(&writer, (uint32_t)body_size(record));
    switch (record->kind) {
    case STORE_RECORD_MARK:
        writer_u64(&writer, record->writer);
        writer_view(&writer, record->salt);
        break;
    case STORE_RECORD_WRITE:
    case STORE_RECORD_DISCARD:
        writer_u64(&writer, record->sequence);
        writer_u64(&writer, record->synced);
        writer_u64(&writer, record->first_block);
        writer_u64(&writer, record->block_count);
        writer_view(&writer, record->tags);
        for (size_t i = 0; i < record->chunk_count; i++) {
            writer_u64(&writer, record->left[i]);
        }
        break;
    }
    status = store_record_mac(keys, &before->link, (struct view){ret_header, size}, &record->mac);
    ASSERT(writer.status == STATUS_OK && status == STATUS_OK);
    memcpy(ret_header, record->mac.bytes, SHA256_SIZE);
}

static void read_mark(struct reader *body, const struct store_history *before,
                      struct store_record *record)
{
    record->kind = STORE_RECORD_MARK;
    record->writer = reader_u64(body);
    record->salt = reader_view(body, STORE_SALT_SIZE);
    reader_require(body, record->writer > before->marked.number);
}

static void read_write(struct reader *body, const struct store_layout *layout,
                       const struct store_history *before, struct store_record *record)
{
    uint64_t count;

    record->sequence = read_number(body);
    record->synced = reader_u64(body);
    record->first_block = reader_u64(body);
    count = reader_u64(body);
    reader_require(body, before->marked.number != 0 && record->sequence > before->sequence &&
                             record->synced <= before->sequence);
    reader_require(body, count > 0 && count <= STORE_WRITE_BLOCKS_MAX &&
                             record->first_block <= STORE_BLOCK_COUNT - count);
    if (body->bad) {
        return;
    }
    record->block_count = count;
    store_record_divide(record, layout);
    reader_require(body, record->kind == STORE_RECORD_WRITE || record->placed_blocks == count);
    record->tags = reader_view(body, tags_size(record));
    for (size_t i = 0; i < record->chunk_count; i++) {
        record->left[i] = reader_u64(body);
        reader_require(body,
                       record->left[i] < STORE_PLACE_COUNT || record->left[i] == STORE_NO_PLACE);
    }
}

enum status store_record_parse(const struct store_keys *keys, const struct store_layout *layout,
                               const struct store_history *before, struct view bytes,
                               struct store_record *ret_record)
{
    struct digest mac;

    *ret_record = (struct store_record){0};
    TRY(store_record_mac(keys, &before->link, bytes, &mac));
    return begins_with_mac(bytes, &mac) ? store_record_peek(layout, before, bytes, ret_record)
                                        : STATUS_NOT_FOUND;
}

enum status store_record_peek(const struct store_layout *layout, const struct store_history *before,
                              struct view bytes, struct store_record *ret_record)
{
    struct reader reader = reader_of(bytes), body;
    uint32_t kind;

    *ret_record = (struct store_record){0};
    reader_copy(&reader, ret_record->mac.bytes, SHA256_SIZE);
    kind = reader_u32(&reader);
    body = reader_of(reader_sized32(&reader, bytes.size));
    if (kind == STORE_RECORD_MARK) {
        read_mark(&body, before, ret_record);
    } else if (kind == STORE_RECORD_WRITE || kind == STORE_RECORD_DISCARD) {
        ret_record->kind = (enum store_record_kind)kind;
        read_write(&body, layout, before, ret_record);
    } else {
        return STATUS_UNSUPPORTED;
    }
    return reader_done(&body) ? STATUS_OK : STATUS_MALFORMED;
}

bool store_seal_has_data(const struct store_seal *seal)
{
    return seal->sequence != 0 && !view_is_zero(VIEW_OF_ARRAY(seal->key.bytes));
}

static struct reader slot_reader(const uint8_t *page, size_t slot, size_t size)
{
    ASSERT(slot < STORE_BLOCK_SIZE / size);
    return reader_of((struct view){page + slot * size, size});
}

static struct writer slot_writer(uint8_t *page, size_t slot, size_t size)
{
    ASSERT(slot < STORE_BLOCK_SIZE / size);
    return store_writer_at(page + slot * size, size);
}

struct store_seal store_page_seal(const uint8_t *page, size_t slot)
{
    struct reader reader = slot_reader(page, slot, STORE_SEAL_SIZE);
    struct store_seal seal;

    reader_copy(&reader, seal.tag, sizeof seal.tag);
    reader_copy(&reader, seal.key.bytes, sizeof seal.key.bytes);
    seal.sequence = reader_u64(&reader);
    seal.place = reader_u64(&reader);
    return seal;
}

void store_page_set_seal(uint8_t *page, size_t slot, const struct store_seal *seal)
{
    struct writer writer = slot_writer(page, slot, STORE_SEAL_SIZE);

    writer_view(&writer, VIEW_OF_ARRAY(seal->tag));
    writer_view(&writer, VIEW_OF_ARRAY(seal->key.bytes));
    writer_u64(&writer, seal->sequence);
    writer_u64(&writer, seal->place);
    ASSERT(writer.size == STORE_SEAL_SIZE);
}

struct store_reference store_page_reference(const uint8_t *page, size_t slot)
{
    struct reader reader = slot_reader(page, slot, STORE_REFERENCE_SIZE);

    return read_reference(&reader);
}

void store_page_set_reference(uint8_t *page, size_t slot, const struct store_reference *reference)
{
    struct writer writer = slot_writer(page, slot, STORE_REFERENCE_SIZE);

    write_reference(&writer, reference);
    ASSERT(writer.size == STORE_REFERENCE_SIZE);
}

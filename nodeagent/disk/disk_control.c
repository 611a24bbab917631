#include "nodeagent/disk/disk_control.h"

#include "lib/base/fields.h"

#include <string.h>

enum { REFUSAL_NAME_SIZE = 64 };
enum { KIND_OF_SECOND = 0x80 }; /* added to a request's kind: a disk's id follows the tag */

static struct disk_state state_read(struct reader *reader)
{
    struct disk_state state = {0};

    state.writer = reader_u64(reader);
    state.sequence = reader_u64(reader);
    reader_copy(reader, state.chain.bytes, sizeof state.chain.bytes);
    state.closed = reader_bool(reader);
    return state;
}

static void state_write(struct writer *writer, const struct disk_state *state)
{
    writer_u64(writer, state->writer);
    writer_u64(writer, state->sequence);
    writer_view(writer, digest_view(&state->chain));
    writer_u8(writer, state->closed);
}

static void text_read(struct reader *reader, char *ret_text, size_t size)
{
    const struct view text = reader_sized16(reader, size - 1);

    for (size_t i = 0; i < text.size; i++) {
        ret_text[i] = text.data[i] >= ' ' && text.data[i] <= '~' ? (char)text.data[i] : '?';
    }
    ret_text[text.size] = '\0';
}

static struct disk_copy copy_read(struct reader *reader)
{
    struct disk_copy copy = {.state = reader_u8_below(reader, DISK_COPY_ARRIVED + 1)};

    copy.failure = reader_u8_below(reader, STATUS_COUNT);
    copy.copied_size = reader_u64(reader);
    copy.size = reader_u64(reader);
    return copy;
}

static void copy_write(struct writer *writer, const struct disk_copy *copy)
{
    writer_u8(writer, (uint8_t)copy->state);
    writer_u8(writer, (uint8_t)copy->failure);
    writer_u64(writer, copy->copied_size);
    writer_u64(writer, copy->size);
}

static struct digest id_read(struct reader *reader)
{
    struct digest id = {0};

    reader_copy(reader, id.bytes, sizeof id.bytes);
    reader_require(reader, !digest_is_zero(&id));
    return id;
}

unsigned disk_request_fd_count(enum disk_request_kind kind)
{
    if (kind == DISK_REQUEST_SETUP) {
        return DISK_SETUP_FD_COUNT;
    }
    if (kind == DISK_REQUEST_MEMORY_SAVE || kind == DISK_REQUEST_MEMORY_LOAD ||
        kind == DISK_REQUEST_THIN) {
        return 1;
    }
    if (kind == DISK_REQUEST_COPY || kind == DISK_REQUEST_ADOPT_TPM || kind == DISK_REQUEST_ADD) {
        return STORE_FILE_COUNT;
    }
    return kind == DISK_REQUEST_SEND || kind == DISK_REQUEST_RECEIVE ? 1 : 0;
}

bool disk_request_has_label(enum disk_request_kind kind)
{
    return kind == DISK_REQUEST_MEMORY_SEAL || kind == DISK_REQUEST_MEMORY_FIND ||
           kind == DISK_REQUEST_MEMORY_LOAD;
}

static bool kind_has_key(enum disk_request_kind kind)
{
    return kind == DISK_REQUEST_SETUP || kind == DISK_REQUEST_SEND ||
           kind == DISK_REQUEST_RECEIVE || kind == DISK_REQUEST_TPM;
}

static bool kind_has_state(enum disk_request_kind kind)
{
    return kind == DISK_REQUEST_SETUP || kind == DISK_REQUEST_RUN || kind == DISK_REQUEST_ADOPT_TPM;
}

enum status disk_request_parse(struct view message, struct disk_request *ret_request)
{
    struct reader reader = reader_of(message);
    const uint8_t first_byte = reader_u8(&reader), kind = first_byte & (KIND_OF_SECOND - 1);
    const bool is_of_second = first_byte & KIND_OF_SECOND;
    struct disk_request request = {.tag = reader_u64(&reader)};

    if (kind < DISK_REQUEST_SETUP || kind > DISK_REQUEST_ADOPT_TPM ||
        kind == (is_of_second ? DISK_REQUEST_LIST : DISK_REQUEST_DROP)) {
        return STATUS_MALFORMED;
    }
    request.kind = (enum disk_request_kind)kind;
    if (is_of_second) {
        request.disk = id_read(&reader);
    }
    if (kind_has_state(request.kind)) {
        request.size = reader_u64(&reader);
        request.state = state_read(&reader);
        reader_require(&reader, disk_size_is_good(request.size));
    }
    if (request.kind == DISK_REQUEST_SETUP) {
        request.is_incoming = reader_bool(&reader);
    }
    if (request.kind == DISK_REQUEST_ADD || request.kind == DISK_REQUEST_MARK) {
        request.number = reader_u64(&reader);
    }
    if (request.kind == DISK_REQUEST_MEMORY_RESERVE) {
        request.number = reader_u64(&reader);
        reader_require(&reader, disk_size_is_good(request.number));
    }
    if (disk_request_has_label(request.kind)) {
        request.label = id_read(&reader);
    }
    if (kind_has_key(request.kind)) {
        request.key = reader_view(&reader, DISK_KEY_SIZE);
    }
    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    *ret_request = request;
    return STATUS_OK;
}

uint64_t disk_request_tag(struct view message)
{
    struct reader reader = reader_of(message);

    (void)reader_u8(&reader);
    return reader_u64(&reader);
}

enum status disk_request_encode(const struct disk_request *request, struct secret *ret_message)
{
    OWN(writer) struct writer writer = writer_new(DISK_CONTROL_SIZE_MAX);
    OWN(bytes) struct bytes head = {0};
    const bool has_key = kind_has_key(request->kind);
    const bool is_of_second = !digest_is_zero(&request->disk);

    ASSERT(request->key.size == (has_key ? DISK_KEY_SIZE : 0));
    writer_u8(&writer, (uint8_t)(request->kind | (is_of_second ? KIND_OF_SECOND : 0)));
    writer_u64(&writer, request->tag);
    if (is_of_second) {
        writer_view(&writer, digest_view(&request->disk));
    }
    if (kind_has_state(request->kind)) {
        writer_u64(&writer, request->size);
        state_write(&writer, &request->state);
    }
    if (request->kind == DISK_REQUEST_SETUP) {
        writer_u8(&writer, request->is_incoming);
    }
    if (request->kind == DISK_REQUEST_ADD || request->kind == DISK_REQUEST_MARK ||
        request->kind == DISK_REQUEST_MEMORY_RESERVE) {
        writer_u64(&writer, request->number);
    }
    if (disk_request_has_label(request->kind)) {
        writer_view(&writer, digest_view(&request->label));
    }
    TRY(writer_take(&writer, &head));
    /* A writer would leave copies of the key behind as it grows. */
    TRY(secret_new(head.size + request->key.size, ret_message));
    memcpy(ret_message->data, head.data, head.size);
    if (has_key) {
        memcpy(ret_message->data + head.size, request->key.data, request->key.size);
    }
    return STATUS_OK;
}

enum status disk_reply_parse(struct view message, struct disk_reply *ret_reply)
{
    struct reader reader = reader_of(message);
    struct disk_reply reply = {.tag = reader_u64(&reader)};
    char name[REFUSAL_NAME_SIZE];

    reply.status = reader_u8_below(&reader, STATUS_COUNT);
    reply.state = state_read(&reader);
    reply.copy = copy_read(&reader);
    text_read(&reader, reply.problem, sizeof reply.problem);
    if (reply.status == STATUS_REFUSED) {
        text_read(&reader, name, sizeof name);
        text_read(&reader, reply.refusal.detail, sizeof reply.refusal.detail);
        reply.refusal.code = refusal_of_name(name);
        reader_require(&reader, reply.refusal.code < REFUSAL_CODE_COUNT);
    }
    while (!reader_done(&reader) && reply.seconds.count < DISK_SECOND_STORES_MAX) {
        reply.seconds.ids[reply.seconds.count++] = id_read(&reader);
    }
    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    *ret_reply = reply;
    return STATUS_OK;
}

enum status disk_reply_encode(const struct disk_reply *reply, struct bytes *ret_message)
{
    OWN(writer) struct writer writer = writer_new(DISK_CONTROL_SIZE_MAX);

    writer_u64(&writer, reply->tag);
    writer_u8(&writer, (uint8_t)reply->status);
    state_write(&writer, &reply->state);
    copy_write(&writer, &reply->copy);
    writer_sized16(&writer, view_string(reply->problem));
    if (reply->status == STATUS_REFUSED) {
        writer_sized16(&writer, view_string(refusal_name(reply->refusal.code)));
        writer_sized16(&writer, view_string(reply->refusal.detail));
    }
    for (unsigned i = 0; i < reply->seconds.count; i++) {
        writer_view(&writer, digest_view(&reply->seconds.ids[i]));
    }
    return writer_take(&writer, ret_message);
}

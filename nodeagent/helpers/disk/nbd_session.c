#include "nodeagent/helpers/disk/nbd_session.h"

#include "lib/base/arithmetic.h"
#include "nodeagent/helpers/disk/failed_reads.h"

#include <stdlib.h>
#include <string.h>

#define MAGIC_GREETING UINT64_C(0x4e42444d41474943) /* NBDMAGIC */
#define MAGIC_OPTION UINT64_C(0x49484156454f5054)   /* IHAVEOPT */
#define MAGIC_OPTION_REPLY UINT64_C(0x3e889045565a9)
#define REPLY_UNSUPPORTED UINT32_C(0x80000001)
#define REPLY_INVALID UINT32_C(0x80000003)

enum { MAGIC_REQUEST = 0x25609513, MAGIC_REPLY = 0x67446698 };
enum { HANDSHAKE_FIXED_NEWSTYLE = 1, HANDSHAKE_NO_ZEROES = 2 };
enum { OPTION_EXPORT_NAME = 1, OPTION_ABORT = 2, OPTION_INFO = 6, OPTION_GO = 7 };
enum { REPLY_ACK = 1, REPLY_INFO = 3 };
enum { INFO_EXPORT = 0, INFO_BLOCK_SIZE = 3 };
enum { EXPORT_HAS_FLAGS = 1, EXPORT_FLUSH = 4, EXPORT_FUA = 8, EXPORT_TRIM = 32 };
enum {
    COMMAND_READ = 0,
    COMMAND_WRITE = 1,
    COMMAND_DISCONNECT = 2,
    COMMAND_FLUSH = 3,
    COMMAND_TRIM = 4
};
enum { COMMAND_FLAG_FUA = 1 };
enum { ERROR_NONE = 0, ERROR_EPERM = 1, ERROR_EIO = 5, ERROR_EINVAL = 22, ERROR_ENOSPC = 28 };

/* Bytes. */
enum {
    FLAGS_SIZE = 4,
    OPTION_HEAD_SIZE = 16,
    OPTION_SIZE_MAX = 8192,
    EXPORT_NAME_SIZE_MAX = 4096,
    INFO_EXPORT_SIZE = 12,
    INFO_BLOCK_SIZE_SIZE = 14,
    REQUEST_HEAD_SIZE = 28,
    REPLY_HEAD_SIZE = 16,
};

enum {
    REQUESTS_MAX = 16, /* that QEMU has under way */
    /* A batch ends early enough for QEMU to work on its replies while the next one is served. */
    BATCH_COUNT_MAX = REQUESTS_MAX / 2,
    BATCH_SIZE = 256 << 10, /* bytes read or written, after which it ends */
    OUTPUT_SIZE = (BATCH_COUNT_MAX + 1) * REPLY_HEAD_SIZE + BATCH_SIZE + STORE_WRITE_SIZE_MAX,
    /* Input fills a window at the start of its buffer. Beyond that come only the rest of the first
     * message and a short tail, so that no more than the tail ever has to be moved. */
    WINDOW_SIZE = 1 << 20,
    TAIL_SIZE = REQUESTS_MAX * REQUEST_HEAD_SIZE,
    INPUT_SIZE = WINDOW_SIZE + REQUEST_HEAD_SIZE + STORE_WRITE_SIZE_MAX + TAIL_SIZE,
    /* How far the export is told ahead, in bytes read or written. */
    FORESEEN_SIZE_USUAL = 3 << 20,
    ANNOUNCED_SIZE_EXTRA = 2 << 20,
    /* A request overtakes others by being moved in the input, which pays only for a small one. */
    OVERTAKING_SIZE_MAX = REQUEST_HEAD_SIZE + (64 << 10),
    /* A background flush takes longer, and pays only if other requests come meanwhile. So many
     * flushes are of that kind after the client has had two requests under way. */
    BACKGROUND_FLUSHES = 8,
};

enum phase { PHASE_FLAGS, PHASE_OPTION_HEAD, PHASE_OPTION, PHASE_REQUEST };

struct request {
    uint64_t cookie, offset;
    uint32_t size;
    uint16_t flags, command;
};

struct nbd_session {
    struct nbd_export export;
    enum phase phase;
    uint32_t option, option_size;
    unsigned announced_count, foreseen_count; /* of the next requests */
    uint8_t *input;
    size_t input_start, input_end; /* of what has come and is not served */
    uint8_t *output;
    size_t output_start, output_end; /* of what is still to be sent */
    size_t batch_count, batch_size;
    unsigned background_flushes_left;
    unsigned lone_reads_left; /* that are still foreseen, as for BACKGROUND_FLUSHES */
    bool is_flushing;
    uint64_t flush_cookie;
    struct failed_reads failed_reads;
};

/* Big-endian, in `size` bytes. No writer: a reply has its place, in front of its data. */
static void put(struct nbd_session *session, uint64_t value, unsigned size)
{
    while (size-- > 0) {
        session->output[session->output_end++] = (uint8_t)(value >> 8 * size);
    }
}

static struct reader input_reader(const struct nbd_session *session)
{
    return reader_of((struct view){session->input + session->input_start,
                                   session->input_end - session->input_start});
}

/* --- the handshake --- */

static enum status flags_parse(struct view input)
{
    struct reader reader = reader_of(input);

    return (reader_u32(&reader) & ~(uint32_t)HANDSHAKE_NO_ZEROES) == HANDSHAKE_FIXED_NEWSTYLE
               ? STATUS_OK
               : STATUS_MALFORMED;
}

static enum status option_head_take(struct nbd_session *session, struct view input)
{
    struct reader reader = reader_of(input);
    uint32_t size;

    reader_require(&reader, reader_u64(&reader) == MAGIC_OPTION);
    session->option = reader_u32(&reader);
    size = reader_u32(&reader);
    /* The old way to choose an export has no answer but the end, and would not tell the sizes. */
    if (!reader_done(&reader) || size > OPTION_SIZE_MAX || session->option == OPTION_EXPORT_NAME) {
        return STATUS_MALFORMED;
    }
    session->phase = PHASE_OPTION;
    session->option_size = size;
    return session->option == OPTION_ABORT ? STATUS_CLOSED : STATUS_OK;
}

static void option_reply(struct nbd_session *session, uint32_t type, uint32_t size)
{
    put(session, MAGIC_OPTION_REPLY, 8);
    put(session, session->option, 4);
    put(session, type, 4);
    put(session, size, 4);
}

static void export_describe(struct nbd_session *session)
{
    option_reply(session, REPLY_INFO, INFO_EXPORT_SIZE);
    put(session, INFO_EXPORT, 2);
    put(session, session->export.size, 8);
    put(session,
        EXPORT_HAS_FLAGS | EXPORT_FLUSH | EXPORT_FUA | (session->export.discard ? EXPORT_TRIM : 0),
        2);
    option_reply(session, REPLY_INFO, INFO_BLOCK_SIZE_SIZE);
    put(session, INFO_BLOCK_SIZE, 2);
    put(session, session->export.block_size, 4); /* the least, the preferred, the most */
    put(session, STORE_BLOCK_SIZE, 4);
    put(session, STORE_WRITE_SIZE_MAX, 4);
    option_reply(session, REPLY_ACK, 0);
}

static void option_take(struct nbd_session *session, struct view input)
{
    struct reader reader = reader_of(input);

    /* A name, and what it would like to know: all get the same. */
    (void)reader_sized32(&reader, EXPORT_NAME_SIZE_MAX);
    (void)reader_view(&reader, reader_u16(&reader) * sizeof(uint16_t));
    session->phase = PHASE_OPTION_HEAD;
    if (session->option != OPTION_INFO && session->option != OPTION_GO) {
        option_reply(session, REPLY_UNSUPPORTED, 0);
    } else if (!reader_done(&reader)) {
        option_reply(session, REPLY_INVALID, 0);
    } else {
        export_describe(session);
        if (session->option == OPTION_GO) {
            session->phase = PHASE_REQUEST;
        }
    }
}

/* --- requests --- */

/* Reads its head. */
static enum status request_parse(struct reader *input, struct request *ret_request)
{
    struct reader reader = reader_of(reader_view(input, REQUEST_HEAD_SIZE));

    reader_require(&reader, reader_u32(&reader) == MAGIC_REQUEST);
    ret_request->flags = reader_u16(&reader);
    ret_request->command = reader_u16(&reader);
    ret_request->cookie = reader_u64(&reader);
    ret_request->offset = reader_u64(&reader);
    ret_request->size = reader_u32(&reader);
    /* Its data would have to be read only to be thrown away. */
    reader_require(&reader, ret_request->command != COMMAND_WRITE ||
                                ret_request->size <= STORE_WRITE_SIZE_MAX);
    return reader_done(&reader) ? STATUS_OK : STATUS_MALFORMED;
}

/* Of what follows its head. */
static size_t data_size(const struct request *request)
{
    return request->command == COMMAND_WRITE ? request->size : 0;
}

static uint32_t error_of(enum status status)
{
    return status == STATUS_OK       ? ERROR_NONE
           : status == STATUS_FULL   ? ERROR_ENOSPC
           : status == STATUS_DENIED ? ERROR_EPERM
                                     : ERROR_EIO;
}

static bool is_shaped(const struct nbd_export *export, const struct request *request)
{
    const uint32_t size_max =
        request->command == COMMAND_TRIM ? DISK_DISCARD_SIZE_MAX : STORE_WRITE_SIZE_MAX;

    return request->size > 0 && request->size <= size_max &&
           (request->offset | request->size) % export->block_size == 0;
}

static bool is_within(const struct nbd_export *export, const struct request *request)
{
    return request->size <= export->size && request->offset <= export->size - request->size;
}

/* A valid read or write that waits for no sync. */
static bool is_ordinary(const struct nbd_export *export, const struct request *request)
{
    return (request->command == COMMAND_READ || request->command == COMMAND_WRITE) &&
           request->flags == 0 && is_shaped(export, request) && is_within(export, request);
}

/* Returns the error for the client. */
static uint32_t request_do(struct nbd_session *session, const struct request *request,
                           struct view data, uint8_t *ret_data)
{
    const struct nbd_export *export = &session->export;
    const bool is_write = request->command == COMMAND_WRITE;
    const bool is_read = request->command == COMMAND_READ;
    const bool is_trim = request->command == COMMAND_TRIM && export->discard;
    enum status status;

    if (request->flags & ~COMMAND_FLAG_FUA) {
        return ERROR_EINVAL;
    }
    if (request->command == COMMAND_FLUSH) {
        return error_of(export->flush(export->argument));
    }
    if (!(is_read || is_write || is_trim) || !is_shaped(export, request)) {
        return ERROR_EINVAL;
    }
    if (!is_within(export, request)) {
        return is_write ? ERROR_ENOSPC : ERROR_EINVAL;
    }
    if (is_read) {
        status = export->read(export->argument, request->offset, ret_data, request->size);
        failed_reads_note(&session->failed_reads, request->offset, request->size,
                          status != STATUS_OK);
        return error_of(status);
    }
    if (is_write &&
        failed_reads_refuse_write(&session->failed_reads, request->offset, request->size)) {
        return ERROR_EIO;
    }
    status = is_trim ? export->discard(export->argument, request->offset, request->size)
                     : export->write(export->argument, request->offset, data);
    if (status == STATUS_OK && (request->flags & COMMAND_FLAG_FUA)) {
        status = export->flush(export->argument);
    }
    return error_of(status);
}

static void reply_put(struct nbd_session *session, uint32_t error, uint64_t cookie)
{
    put(session, MAGIC_REPLY, 4);
    put(session, error, 4);
    put(session, cookie, 8);
}

static void flush_outcome_take(struct nbd_session *session, enum status status)
{
    session->is_flushing = status == STATUS_BUSY;
    if (!session->is_flushing) {
        reply_put(session, error_of(status), session->flush_cookie);
    }
}

bool nbd_session_is_flushing(const struct nbd_session *session)
{
    return session->is_flushing;
}

void nbd_session_poll_flush(struct nbd_session *session)
{
    if (session->is_flushing) {
        flush_outcome_take(session, session->export.flush_end(session->export.argument));
    }
}

/* QEMU has one flush under way at a time. A second one is simply waited for. */
static bool goes_to_background(const struct nbd_session *session, const struct request *request)
{
    return request->command == COMMAND_FLUSH && request->flags == 0 &&
           session->export.flush_begin && session->background_flushes_left > 0 &&
           !session->is_flushing;
}

static enum status request_take(struct nbd_session *session, struct view input)
{
    struct reader reader = reader_of(input);
    struct request request;
    uint32_t error;

    TRY(request_parse(&reader, &request));
    if (request.command == COMMAND_DISCONNECT) {
        return STATUS_CLOSED;
    }
    if (session->is_flushing || session->input_start < session->input_end) {
        session->background_flushes_left = BACKGROUND_FLUSHES;
        session->lone_reads_left = REQUESTS_MAX;
    } else {
        session->lone_reads_left -= session->lone_reads_left > 0;
    }
    session->announced_count -= session->announced_count > 0;
    session->foreseen_count -= session->foreseen_count > 0;
    if (goes_to_background(session, &request)) {
        session->background_flushes_left--;
        session->flush_cookie = request.cookie;
        flush_outcome_take(session, session->export.flush_begin(session->export.argument));
        return STATUS_OK;
    }
    error = request_do(session, &request, reader_rest(&reader),
                       session->output + session->output_end + REPLY_HEAD_SIZE);
    reply_put(session, error, request.cookie);
    if (request.command == COMMAND_READ && error == ERROR_NONE) {
        session->output_end += request.size;
    }
    session->batch_count++;
    /* Any other request is a batch of its own, so that no reply waits for another's sync. */
    session->batch_size += is_ordinary(&session->export, &request) ? request.size : BATCH_SIZE;
    return STATUS_OK;
}

/* The ordinary requests and flushes at the start of the input. The last one's data may not have
 * come yet. */
static unsigned requests_peek(const struct nbd_session *session, size_t size_max,
                              struct request ret_requests[REQUESTS_MAX])
{
    struct reader reader = input_reader(session);
    unsigned count = 0;

    for (; session->phase == PHASE_REQUEST && count < REQUESTS_MAX; count++) {
        struct request *request = &ret_requests[count];

        if (request_parse(&reader, request) != STATUS_OK ||
            !(is_ordinary(&session->export, request) ||
              (request->command == COMMAND_FLUSH && request->size == 0)) ||
            request->size > size_max) {
            break;
        }
        size_max -= request->size;
        (void)reader_view(&reader, data_size(request));
    }
    return count;
}

void nbd_session_foresee(struct nbd_session *session)
{
    const struct nbd_export *export = &session->export;
    struct request requests[REQUESTS_MAX];
    const size_t foreseen_size = export->read_ahead_size ?: FORESEEN_SIZE_USUAL;
    unsigned count = requests_peek(session, foreseen_size + ANNOUNCED_SIZE_EXTRA, requests);

    /* One block with nothing after it has nothing to overlap with, unless the client has lately had
     * several requests under way. */
    if (count == 1 && requests[0].size <= STORE_BLOCK_SIZE && session->lone_reads_left == 0) {
        return;
    }
    while (export->announce && session->announced_count < count) {
        const struct request *request = &requests[session->announced_count++];

        if (request->command != COMMAND_FLUSH) {
            export->announce(export->argument, request->offset, request->size,
                             request->command == COMMAND_WRITE);
        }
    }
    count = requests_peek(session, foreseen_size, requests);
    while (export->foresee && session->foreseen_count < count) {
        const struct request *request = &requests[session->foreseen_count++];

        if (request->command == COMMAND_READ) {
            export->foresee(export->argument, request->offset, request->size);
        }
    }
}

bool nbd_session_is_at_foreseen_read(const struct nbd_session *session)
{
    struct reader reader = input_reader(session);
    struct request request;

    return session->foreseen_count > 0 && request_parse(&reader, &request) == STATUS_OK &&
           request.command == COMMAND_READ;
}

bool nbd_session_overtake_reads(struct nbd_session *session)
{
    uint8_t *first = session->input + session->input_start, heads[TAIL_SIZE];
    struct request requests[REQUESTS_MAX];
    const unsigned count = requests_peek(session, SIZE_MAX, requests);
    size_t read_count = 0, heads_size, size;

    while (read_count < count && requests[read_count].command == COMMAND_READ) {
        read_count++;
    }
    /* The counts of announced and foreseen requests stay right only for a change within them. */
    if (read_count == 0 || read_count >= min_u64(count, session->foreseen_count)) {
        return false;
    }
    heads_size = read_count * REQUEST_HEAD_SIZE;
    size = REQUEST_HEAD_SIZE + data_size(&requests[read_count]);
    if (size > OVERTAKING_SIZE_MAX || heads_size + size > input_reader(session).left) {
        return false;
    }
    memcpy(heads, first, heads_size);
    memmove(first, first + heads_size, size);
    memcpy(first + size, heads, heads_size);
    return true;
}

/* --- the session --- */

/* Of the first message, as far as the input tells. */
static size_t message_size(const struct nbd_session *session)
{
    struct reader reader = input_reader(session);
    struct request request;

    switch (session->phase) {
    case PHASE_FLAGS:
        return FLAGS_SIZE;
    case PHASE_OPTION_HEAD:
        return OPTION_HEAD_SIZE;
    case PHASE_OPTION:
        return session->option_size;
    case PHASE_REQUEST:
        break;
    }
    return REQUEST_HEAD_SIZE +
           (request_parse(&reader, &request) == STATUS_OK ? data_size(&request) : 0);
}

static size_t input_limit(const struct nbd_session *session)
{
    return max_u64(WINDOW_SIZE, session->input_start + message_size(session) + TAIL_SIZE);
}

bool nbd_session_is_full(const struct nbd_session *session)
{
    return session->input_end - session->input_start > TAIL_SIZE &&
           session->input_end >= input_limit(session);
}

uint8_t *nbd_session_room(struct nbd_session *session, size_t *ret_size)
{
    const size_t left = session->input_end - session->input_start;
    size_t end;

    if (left <= TAIL_SIZE) {
        memmove(session->input, session->input + session->input_start, left);
        session->input_start = 0;
        session->input_end = left;
    }
    end = input_limit(session);
    ASSERT(session->input_end <= end && end <= INPUT_SIZE);
    *ret_size = end - session->input_end;
    return session->input + session->input_end;
}

void nbd_session_received(struct nbd_session *session, size_t size)
{
    ASSERT(size <= INPUT_SIZE - session->input_end);
    session->input_end += size;
}

bool nbd_session_can_serve(const struct nbd_session *session)
{
    struct reader reader = input_reader(session);
    struct request request;

    if (reader.left < message_size(session)) {
        return false;
    }
    /* Output without a batch is that of the handshake, or of a background flush. */
    return session->output_end == 0 ||
           (session->batch_count > 0 && session->batch_count < BATCH_COUNT_MAX &&
            session->batch_size < BATCH_SIZE && request_parse(&reader, &request) == STATUS_OK &&
            is_ordinary(&session->export, &request));
}

enum status nbd_session_serve(struct nbd_session *session)
{
    const struct view input = {session->input + session->input_start, message_size(session)};

    ASSERT(nbd_session_can_serve(session));
    session->input_start += input.size;
    switch (session->phase) {
    case PHASE_FLAGS:
        session->phase = PHASE_OPTION_HEAD;
        return flags_parse(input);
    case PHASE_OPTION_HEAD:
        return option_head_take(session, input);
    case PHASE_OPTION:
        option_take(session, input);
        break;
    case PHASE_REQUEST:
        return request_take(session, input);
    }
    return STATUS_OK;
}

struct view nbd_session_output(const struct nbd_session *session)
{
    return (struct view){session->output + session->output_start,
                         session->output_end - session->output_start};
}

void nbd_session_sent(struct nbd_session *session, size_t size)
{
    ASSERT(size <= session->output_end - session->output_start);
    session->output_start += size;
    if (session->output_start == session->output_end) {
        session->output_start = session->output_end = 0;
        session->batch_count = session->batch_size = 0;
    }
}

enum status nbd_session_new(const struct nbd_export *export, struct nbd_session **ret_session)
{
    struct nbd_session *session = calloc(1, sizeof *session);

    if (!session || !(session->input = malloc(INPUT_SIZE)) ||
        !(session->output = malloc(OUTPUT_SIZE))) {
        nbd_session_free(session);
        return STATUS_NO_MEMORY;
    }
    session->export = *export;
    failed_reads_init(&session->failed_reads, export->block_size);
    put(session, MAGIC_GREETING, 8);
    put(session, MAGIC_OPTION, 8);
    put(session, HANDSHAKE_FIXED_NEWSTYLE | HANDSHAKE_NO_ZEROES, 2);
    *ret_session = session;
    return STATUS_OK;
}

void nbd_session_free(struct nbd_session *session)
{
    if (session) {
        failed_reads_free(&session->failed_reads);
        free(session->input);
        free(session->output);
        free(session);
    }
}

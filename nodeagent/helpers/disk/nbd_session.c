#include "nodeagent/helpers/disk/nbd_session.h"

#include <stdlib.h>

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

enum phase { PHASE_FLAGS, PHASE_OPTION_HEAD, PHASE_OPTION, PHASE_REQUEST_HEAD, PHASE_WRITE };

struct request {
    uint16_t flags, command;
    uint64_t cookie, offset;
    uint32_t size;
};

struct nbd_session {
    struct nbd_export export;
    enum phase phase;
    size_t wanted, received; /* bytes of the phase's input, in `data` */
    uint32_t option;
    struct request request;
    unsigned foreseen_count; /* of the next requests */
    uint8_t *output;
    size_t output_size;
    /* One piece: the head of a reply, then what was read, at a block's boundary. */
    uint8_t *memory, *data;
};

/* --- output --- */

static void output_begin(struct nbd_session *session)
{
    session->output = session->data - REPLY_HEAD_SIZE;
    session->output_size = 0;
}

/* Big-endian, in `size` bytes. No writer: a reply has its place, in front of its data. */
static void put(struct nbd_session *session, uint64_t value, unsigned size)
{
    while (size-- > 0) {
        session->output[session->output_size++] = (uint8_t)(value >> 8 * size);
    }
}

static void expect(struct nbd_session *session, enum phase phase, size_t size)
{
    ASSERT(size <= STORE_WRITE_SIZE_MAX);
    session->phase = phase;
    session->wanted = size;
    session->received = 0;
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
    expect(session, PHASE_OPTION, size);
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
    expect(session, PHASE_OPTION_HEAD, OPTION_HEAD_SIZE);
    output_begin(session);
    if (session->option != OPTION_INFO && session->option != OPTION_GO) {
        option_reply(session, REPLY_UNSUPPORTED, 0);
    } else if (!reader_done(&reader)) {
        option_reply(session, REPLY_INVALID, 0);
    } else {
        export_describe(session);
        if (session->option == OPTION_GO) {
            expect(session, PHASE_REQUEST_HEAD, REQUEST_HEAD_SIZE);
        }
    }
}

/* --- requests --- */

static enum status request_parse(struct view input, struct request *ret_request)
{
    struct reader reader = reader_of(input);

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

/* Returns the error for the client. */
static uint32_t request_do(struct nbd_session *session)
{
    const struct nbd_export *export = &session->export;
    const struct request *request = &session->request;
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
        return error_of(
            export->read(export->argument, request->offset, session->data, request->size));
    }
    status = is_trim ? export->discard(export->argument, request->offset, request->size)
                     : export->write(export->argument, request->offset,
                                     (struct view){session->data, request->size});
    if (status == STATUS_OK && (request->flags & COMMAND_FLAG_FUA)) {
        status = export->flush(export->argument);
    }
    return error_of(status);
}

static void request_answer(struct nbd_session *session)
{
    const uint32_t error = request_do(session);

    output_begin(session);
    put(session, MAGIC_REPLY, 4);
    put(session, error, 4);
    put(session, session->request.cookie, 8);
    if (session->request.command == COMMAND_READ && error == ERROR_NONE) {
        session->output_size += session->request.size;
    }
    expect(session, PHASE_REQUEST_HEAD, REQUEST_HEAD_SIZE);
}

static enum status request_head_take(struct nbd_session *session, struct view input)
{
    TRY(request_parse(input, &session->request));
    if (session->foreseen_count > 0) {
        session->foreseen_count--;
    }
    if (session->request.command == COMMAND_DISCONNECT) {
        return STATUS_CLOSED;
    }
    if (session->request.command == COMMAND_WRITE) {
        expect(session, PHASE_WRITE, session->request.size);
    } else {
        request_answer(session);
    }
    return STATUS_OK;
}

bool nbd_session_may_foresee(const struct nbd_session *session)
{
    return session->export.foresee && session->phase == PHASE_REQUEST_HEAD &&
           session->received == 0;
}

void nbd_session_foresee(struct nbd_session *session, struct view input)
{
    const struct nbd_export *export = &session->export;
    struct reader reader = reader_of(input);
    size_t size = 0;

    ASSERT(nbd_session_may_foresee(session));
    for (unsigned i = 0;; i++) {
        struct request request;

        if (request_parse(reader_view(&reader, REQUEST_HEAD_SIZE), &request) != STATUS_OK ||
            request.command != COMMAND_READ || !is_shaped(export, &request) ||
            !is_within(export, &request)) {
            return;
        }
        size += request.size;
        /* One block with nothing after it has nothing to overlap with. */
        if (size > NBD_FORESEEN_SIZE_MAX || (size <= STORE_BLOCK_SIZE && reader_done(&reader))) {
            return;
        }
        if (i == session->foreseen_count) {
            export->foresee(export->argument, request.offset, request.size);
            session->foreseen_count++;
        }
    }
}

/* --- the session --- */

static enum status input_take(struct nbd_session *session)
{
    const struct view input = {session->data, session->received};

    switch (session->phase) {
    case PHASE_FLAGS:
        expect(session, PHASE_OPTION_HEAD, OPTION_HEAD_SIZE);
        return flags_parse(input);
    case PHASE_OPTION_HEAD:
        return option_head_take(session, input);
    case PHASE_OPTION:
        option_take(session, input);
        break;
    case PHASE_REQUEST_HEAD:
        return request_head_take(session, input);
    case PHASE_WRITE:
        request_answer(session);
        break;
    }
    return STATUS_OK;
}

enum status nbd_session_received(struct nbd_session *session, size_t size)
{
    ASSERT(session->output_size == 0 && size <= session->wanted - session->received);
    session->received += size;
    /* Twice where a head announces no data. */
    while (session->received == session->wanted) {
        TRY(input_take(session));
    }
    return STATUS_OK;
}

uint8_t *nbd_session_room(struct nbd_session *session, size_t *ret_size)
{
    ASSERT(session->output_size == 0);
    *ret_size = session->wanted - session->received;
    return session->data + session->received;
}

struct view nbd_session_output(const struct nbd_session *session)
{
    return (struct view){session->output, session->output_size};
}

void nbd_session_sent(struct nbd_session *session, size_t size)
{
    ASSERT(size <= session->output_size);
    session->output += size;
    session->output_size -= size;
}

enum status nbd_session_new(const struct nbd_export *export, struct nbd_session **ret_session)
{
    OWN(nbd_session) struct nbd_session *session = calloc(1, sizeof *session);

    if (session) {
        session->memory = aligned_alloc(STORE_BLOCK_SIZE, STORE_BLOCK_SIZE + STORE_WRITE_SIZE_MAX);
    }
    if (!session || !session->memory) {
        return STATUS_NO_MEMORY;
    }
    session->data = session->memory + STORE_BLOCK_SIZE;
    session->export = *export;
    output_begin(session);
    put(session, MAGIC_GREETING, 8);
    put(session, MAGIC_OPTION, 8);
    put(session, HANDSHAKE_FIXED_NEWSTYLE | HANDSHAKE_NO_ZEROES, 2);
    expect(session, PHASE_FLAGS, FLAGS_SIZE);
    *ret_session = TAKE(session);
    return STATUS_OK;
}

void nbd_session_free(struct nbd_session *session)
{
    if (session) {
        free(session->memory);
        free(session);
    }
}

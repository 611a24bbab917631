#include "nodeagent/migration/disk_stream.h"

#include "lib/base/descriptor.h"
#include "lib/crypto/aead.h"
#include "lib/crypto/entropy.h"
#include "lib/crypto/kdf.h"
#include "lib/disk/store_archive.h"
#include "lib/perimeter/era.h"
#include "lib/protocol/migration/migration_session.h"
#include "lib/transport/address.h"
#include "nodeagent/storage/disk_disposal.h"

#include <endian.h>
#include <netdb.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

enum {
    FRAME_SIZE_MAX = 1 << 20, /* bytes of plaintext */
    SALT_SIZE = 32,
    OVERHEAD_SIZE_MAX = 1 << 30, /* what the files of a tiny disk may take */
    POLL_MS = 100,
    CONNECT_TIMEOUT_MS = 5000,
    SILENCE_TIMEOUT_MS = 60000,
};

_Static_assert((int)COPY_WRITE_SIZE_MAX <= (int)FRAME_SIZE_MAX, "a write is one frame");
_Static_assert(DISK_RECORD_COUNT == 2, "the stream has exactly these records, in their order");

/* One end of a stream. */
struct channel {
    struct disk_stream *stream;
    struct refusal *refusal;
    struct secret key;
    uint64_t frame_count;
    struct bytes buffer; /* has room for a sealed frame */
    /* The source opens the disk and all snapshots first. The destination uses only the first. */
    struct disk_handle files[1 + DISK_SNAPSHOT_COUNT_MAX];
    struct file_sink sink;
    uint64_t part_size;
};

static struct channel channel_of(struct disk_stream *stream, struct refusal *refusal)
{
    struct bytes buffer = {0};

    ASSERT(bytes_new(FRAME_SIZE_MAX + AEAD_TAG_SIZE, &buffer) == STATUS_OK);
    return (struct channel){.stream = stream, .refusal = refusal, .buffer = buffer};
}

static void channel_free(struct channel *channel)
{
    for (size_t i = 0; i < ARRAY_SIZE(channel->files); i++) {
        disk_handle_close(&channel->files[i]);
    }
    secret_free(&channel->key);
    bytes_free(&channel->buffer);
}
DEFINE_OWN_VALUE(channel, channel_free)

/* The disk comes first, and then its snapshots. */
static uint64_t number_at(const struct disk_stream *stream, unsigned index)
{
    return index == 0 ? 0 : stream->order.snapshots[index - 1];
}

/* --- the socket --- */

static enum status socket_wait(const struct disk_stream *stream, struct pollfd wanted,
                               int timeout_ms)
{
    for (; timeout_ms > 0 && !atomic_load(stream->copying.is_cancelled); timeout_ms -= POLL_MS) {
        if (poll(&wanted, 1, POLL_MS) > 0) {
            return STATUS_OK;
        }
    }
    return STATUS_CLOSED;
}

static enum status socket_transfer(const struct disk_stream *stream, short direction, void *data,
                                   size_t size)
{
    for (uint8_t *next = data; size > 0;) {
        ssize_t count;

        TRY(socket_wait(stream, (struct pollfd){stream->socket, direction, 0}, SILENCE_TIMEOUT_MS));
        count = direction == POLLIN ? recv(stream->socket, next, size, MSG_DONTWAIT)
                                    : send(stream->socket, next, size, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (count > 0) {
            next += count;
            size -= (size_t)count;
        } else if (count == 0 || (errno != EAGAIN && errno != EINTR)) {
            return STATUS_CLOSED;
        }
    }
    return STATUS_OK;
}

struct digest disk_stream_token(const struct disk_stream *stream)
{
    return hmac_sha256(secret_view(&stream->secret), view_string("tccp-disk-stream-token"));
}

static enum status connect_to(struct disk_stream *stream, const struct addrinfo *peer)
{
    uint8_t greeting[MIGRATION_CHANNEL_GREETING_SIZE] = MIGRATION_CHANNEL_MAGIC;
    const struct digest token = disk_stream_token(stream);

    memcpy(greeting + MIGRATION_CHANNEL_MAGIC_SIZE, token.bytes, sizeof token.bytes);
    fd_close(&stream->socket);
    stream->socket = socket(peer->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (stream->socket < 0 ||
        (connect(stream->socket, peer->ai_addr, peer->ai_addrlen) != 0 && errno != EINPROGRESS)) {
        return STATUS_CLOSED;
    }
    TRY(socket_wait(stream, (struct pollfd){stream->socket, POLLOUT, 0}, CONNECT_TIMEOUT_MS));
    return socket_transfer(stream, POLLOUT, greeting, sizeof greeting);
}

enum status disk_stream_connect(struct disk_stream *stream, const char *address)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    enum status status = STATUS_CLOSED;
    struct addrinfo *peers;
    struct address parsed;
    char port[8];

    if (address_parse(address, &parsed) != STATUS_OK || parsed.is_unix) {
        return STATUS_CLOSED;
    }
    (void)snprintf(port, sizeof port, "%u", parsed.port);
    if (getaddrinfo(parsed.host, port, &hints, &peers) != 0) {
        return STATUS_CLOSED;
    }
    for (const struct addrinfo *peer = peers; peer && status != STATUS_OK; peer = peer->ai_next) {
        status = connect_to(stream, peer);
    }
    freeaddrinfo(peers);
    return status;
}

/* --- frames --- */

/* A source may be given one secret twice, so its salt is what keeps nonces from being reused. */
static enum status key_agree(struct channel *channel, short direction)
{
    uint8_t salt[SALT_SIZE];

    entropy_fill(salt, sizeof salt);
    TRY(socket_transfer(channel->stream, direction, salt, sizeof salt));
    return hkdf_secret(secret_view(&channel->stream->secret), VIEW_OF_ARRAY(salt),
                       view_string("tccp-disk-stream"), AEAD_KEY_SIZE, &channel->key);
}

struct nonce {
    uint8_t bytes[AEAD_NONCE_SIZE];
};

static struct nonce nonce_next(struct channel *channel)
{
    const uint64_t number = htobe64(channel->frame_count);
    struct nonce nonce = {{0}};

    channel->frame_count++;
    memcpy(nonce.bytes, &number, sizeof number);
    return nonce;
}

static enum status frame_send(struct channel *channel, struct view data)
{
    OWN(bytes) struct bytes sealed = {0};
    uint32_t size = htobe32((uint32_t)data.size);

    TRY(aead_seal(secret_view(&channel->key), nonce_next(channel).bytes,
                  digest_view(&channel->stream->place.disk), data, &sealed));
    TRY(socket_transfer(channel->stream, POLLOUT, &size, sizeof size));
    return socket_transfer(channel->stream, POLLOUT, sealed.data, sealed.size);
}

/* Replaces the content of `frame`. */
static enum status frame_receive(struct channel *channel, struct bytes *frame)
{
    uint32_t size = 0;

    bytes_free(frame);
    TRY(socket_transfer(channel->stream, POLLIN, &size, sizeof size));
    size = be32toh(size);
    if (size > FRAME_SIZE_MAX) {
        return STATUS_UNTRUSTED;
    }
    TRY(socket_transfer(channel->stream, POLLIN, channel->buffer.data, size + AEAD_TAG_SIZE));
    return aead_open(secret_view(&channel->key), nonce_next(channel).bytes,
                     digest_view(&channel->stream->place.disk),
                     (struct view){channel->buffer.data, size + AEAD_TAG_SIZE}, frame);
}

/* --- the source --- */

static enum status head_send(void *argument, struct store_extent extent)
{
    uint8_t head[STORE_ARCHIVE_HEAD_SIZE];

    store_archive_head(&extent, head);
    return frame_send(argument, VIEW_OF_ARRAY(head));
}

static enum status data_send(void *argument, UNUSED enum store_file file, UNUSED uint64_t offset,
                             struct view data)
{
    return frame_send(argument, data);
}

/* A lost snapshot must not strand its disk, whose owner cannot delete it while it is detached. */
static enum status source_open(struct channel *channel)
{
    struct disk_stream *stream = channel->stream;
    const struct disk_place *place = &stream->place;
    struct stored_survey survey;

    TRY(disk_driver(place)->survey(place, &survey, channel->refusal));
    for (unsigned i = 0; i <= stream->order.snapshot_count; i++) {
        const uint64_t number = number_at(stream, i);

        if (!stored_survey_lacks(&survey, number)) {
            TRY(disk_driver(place)->open_read_only(place, number, &channel->files[i],
                                                   channel->refusal));
            atomic_fetch_add(&stream->copying.size, disk_handle_used_size(&channel->files[i]));
        } else if (number == stream->order.restore && stream->order.state.sequence != 0) {
            return refuse(channel->refusal, REFUSAL_DISK_MISSING, "they are missing");
        }
    }
    return STATUS_OK;
}

static enum status archive_send(struct channel *channel, const struct disk_handle *files)
{
    const struct copy_sink sink = {channel, head_send, data_send};

    if (files->kind != DISK_HANDLE_CLOSED) {
        TRY(frame_send(channel, view_string(STORE_ARCHIVE_MAGIC)));
        TRY(copy_loop_run(files, &sink, &channel->stream->copying));
    }
    return frame_send(channel, view_string(""));
}

static enum status record_send(struct channel *channel, enum disk_record record)
{
    const struct disk_place *place = &channel->stream->place;
    OWN(bytes) struct bytes content = {0};

    TRY(disk_driver(place)->read_record(place, record, &content, channel->refusal));
    return frame_send(channel, content.size > 0 ? bytes_view(&content) : view_string(""));
}

enum status disk_stream_send(struct disk_stream *stream, struct refusal *ret_refusal)
{
    OWN(channel) struct channel channel = channel_of(stream, ret_refusal);

    TRY(source_open(&channel));
    disk_mark_moving(&stream->place, stream->generation);
    TRY(key_agree(&channel, POLLOUT));
    for (unsigned i = 0; i <= stream->order.snapshot_count; i++) {
        TRY(archive_send(&channel, &channel.files[i]));
    }
    for (enum disk_record record = 0; record < DISK_RECORD_COUNT; record++) {
        TRY(record_send(&channel, record));
    }
    return STATUS_OK;
}

/* --- the destination --- */

static enum status sink_outcome(const struct channel *channel, enum status status)
{
    return status == STATUS_OK
               ? STATUS_OK
               : refuse(channel->refusal, REFUSAL_DISK_MISSING, "%s", strerror(errno));
}

static enum status extent_write(void *argument, enum store_file file, uint64_t offset,
                                struct view data)
{
    struct channel *channel = argument;

    channel->part_size += data.size;
    if (channel->part_size > 2 * channel->stream->order.size + OVERHEAD_SIZE_MAX) {
        return STATUS_TOO_LARGE;
    }
    return sink_outcome(channel, file_sink_write(&channel->sink, file, offset, data));
}

static enum status archive_receive(struct channel *channel, const struct disk_place *incoming,
                                   uint64_t number)
{
    struct store_unpacker unpacker = {.write = extent_write, .argument = channel};
    OWN(bytes) struct bytes frame = {0};

    TRY(frame_receive(channel, &frame));
    if (frame.size == 0) {
        return STATUS_OK;
    }
    disk_handle_close(channel->files);
    TRY(disk_driver(incoming)->open(incoming, number, DISK_FILES_NEW, channel->files,
                                    channel->refusal));
    channel->sink = (struct file_sink){.files = channel->files};
    channel->part_size = 0;
    while (frame.size > 0) {
        TRY(store_archive_parse(&unpacker, bytes_view(&frame)));
        TRY(frame_receive(channel, &frame));
    }
    if (!store_archive_is_whole(&unpacker)) {
        return STATUS_MALFORMED;
    }
    return sink_outcome(channel, file_sink_sync(&channel->sink));
}

static enum status record_receive(struct channel *channel, const struct disk_place *incoming,
                                  enum disk_record record)
{
    OWN(bytes) struct bytes frame = {0};

    TRY(frame_receive(channel, &frame));
    if (frame.size == 0) {
        return STATUS_OK;
    }
    return disk_driver(incoming)->write_record(incoming, record, bytes_view(&frame));
}

/* A rollback gives a generation out again, so the mark also covers what is to be moved. Like every
 * mark, it shows the era of its move. */
static uint64_t arrival_mark(const struct disk_stream *stream)
{
    const struct disk_order *order = &stream->order;
    uint64_t numbers[2 + DISK_SNAPSHOT_COUNT_MAX] = {htobe64(stream->generation),
                                                     htobe64(order->state.writer)};
    struct digest digest;
    struct reader reader;

    for (unsigned i = 0; i < order->snapshot_count; i++) {
        numbers[2 + i] = htobe64(order->snapshots[i]);
    }
    digest = sha256_two(digest_view(&order->state.chain),
                        (struct view){(const uint8_t *)numbers, sizeof numbers});
    reader = reader_of(digest_view(&digest));
    return era_floor(era_of(stream->generation)) + reader_u64(&reader) % ERA_SPAN;
}

static enum status copy_receive(struct channel *channel)
{
    const struct disk_stream *stream = channel->stream;
    const struct disk_place *place = &stream->place;
    const struct disk_place incoming = {place->storage, place->disk, .is_incoming = true};
    const struct storage_moves *moves = disk_driver(place)->moves;

    TRY(disk_discard_incoming(place, channel->refusal));
    TRY(moves->mark(&incoming, arrival_mark(stream), channel->refusal));
    TRY(key_agree(channel, POLLIN));
    for (unsigned i = 0; i <= stream->order.snapshot_count; i++) {
        TRY(archive_receive(channel, &incoming, number_at(stream, i)));
    }
    for (enum disk_record record = 0; record < DISK_RECORD_COUNT; record++) {
        TRY(record_receive(channel, &incoming, record));
    }
    if (atomic_load(stream->copying.is_cancelled)) {
        return STATUS_CLOSED;
    }
    TRY(disk_make_way(place, channel->refusal));
    return moves->install(place, channel->refusal);
}

enum status disk_stream_receive(struct disk_stream *stream, struct refusal *ret_refusal)
{
    OWN(channel) struct channel channel = channel_of(stream, ret_refusal);
    const struct disk_place *place = &stream->place;
    enum status status =
        disk_driver(place)->moves->find_mark(place, arrival_mark(stream), ret_refusal);

    if (status == STATUS_NOT_FOUND) {
        status = copy_receive(&channel);
        disk_handle_close(channel.files);
        (void)!disk_discard_incoming(place, NULL);
    }
    return status;
}

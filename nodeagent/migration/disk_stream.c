#include "nodeagent/migration/disk_stream.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/crypto/aead.h"
#include "lib/crypto/entropy.h"
#include "lib/crypto/kdf.h"
#include "lib/disk/store_archive.h"
#include "lib/protocol/disk/disk_keys.h"
#include "lib/protocol/migration/migration_session.h"
#include "lib/transport/address.h"
#include "nodeagent/storage/disk_disposal.h"
#include "nodeagent/storage/kept_directory.h"

#include <endian.h>
#include <netdb.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

enum {
    FRAME_SIZE_MAX = 1 << 20, /* bytes of plaintext */
    SALT_SIZE = 32,
    SYNC_EVERY_SIZE = 64 << 20,  /* so that no single sync takes long */
    OVERHEAD_SIZE_MAX = 1 << 30, /* what the files of a tiny disk may take */
    POLL_MS = 100,
    CONNECT_TIMEOUT_MS = 5000,
    SILENCE_TIMEOUT_MS = 60000,
};

static const char *const small_files[] = {"label", DISK_KEYS_FILE};

/* One end of a stream. */
struct channel {
    struct disk_stream *stream;
    struct refusal *refusal;
    struct secret key;
    uint64_t frame_count;
    struct bytes buffer; /* has room for a sealed frame */
    int directory;
    int files[STORE_FILE_COUNT]; /* of the part under way */
    uint64_t part_size, unsynced_size;
};

static struct channel channel_of(struct disk_stream *stream, struct refusal *refusal)
{
    struct bytes buffer = {0};

    ASSERT(bytes_new(FRAME_SIZE_MAX + AEAD_TAG_SIZE, &buffer) == STATUS_OK);
    return (struct channel){.stream = stream,
                            .refusal = refusal,
                            .buffer = buffer,
                            .directory = -1,
                            .files = {-1, -1, -1, -1}};
}

static void files_close(struct channel *channel)
{
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        fd_close(&channel->files[i]);
    }
}

static void channel_free(struct channel *channel)
{
    files_close(channel);
    fd_close(&channel->directory);
    secret_free(&channel->key);
    bytes_free(&channel->buffer);
}
DEFINE_OWN_VALUE(channel, channel_free)

static enum status file_check(const struct channel *channel, bool has_worked)
{
    return has_worked ? STATUS_OK
                      : refuse(channel->refusal, REFUSAL_DISK_MISSING, "%s", strerror(errno));
}

static enum status files_open(struct channel *channel, uint64_t number, int flags)
{
    files_close(channel);
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        channel->files[i] =
            fd_open_regular(channel->directory, disk_file_name(number, (enum store_file)i).text,
                            flags | O_NOFOLLOW);
        TRY(file_check(channel, channel->files[i] >= 0));
    }
    return STATUS_OK;
}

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

static enum status extent_send(struct channel *channel, struct store_extent extent)
{
    const int fd = channel->files[extent.file];
    uint8_t head[STORE_ARCHIVE_HEAD_SIZE];

    store_archive_head(&extent, head);
    TRY(frame_send(channel, VIEW_OF_ARRAY(head)));
    TRY(file_check(channel, lseek(fd, (off_t)extent.offset, SEEK_SET) >= 0));
    while (extent.size > 0) {
        const size_t size = min_u64(extent.size, FRAME_SIZE_MAX);

        /* The file may end within its last block. */
        memset(channel->buffer.data, 0, size);
        TRY(file_check(channel, fd_read_all(fd, channel->buffer.data, size) >= 0));
        TRY(frame_send(channel, (struct view){channel->buffer.data, size}));
        atomic_fetch_add(&channel->stream->copying.copied_size, size);
        extent.size -= size;
    }
    return STATUS_OK;
}

static enum status file_send(struct channel *channel, enum store_file file)
{
    const off_t block = STORE_ARCHIVE_BLOCK_SIZE;
    off_t start, end = 0;

    while ((start = lseek(channel->files[file], end, SEEK_DATA)) >= 0) {
        end = lseek(channel->files[file], start, SEEK_HOLE);
        TRY(file_check(channel, end > start));
        start = start / block * block;
        end = (end + block - 1) / block * block;
        TRY(extent_send(channel,
                        (struct store_extent){file, (uint64_t)start, (uint64_t)(end - start)}));
    }
    return file_check(channel, errno == ENXIO);
}

static bool is_absent(const struct channel *channel, const char *name)
{
    return channel->directory < 0 ||
           (faccessat(channel->directory, name, F_OK, AT_SYMLINK_NOFOLLOW) != 0 && errno == ENOENT);
}

/* A lost snapshot must not strand its disk, whose owner cannot delete it while it is detached. */
static enum status archive_send(struct channel *channel, uint64_t number)
{
    const struct disk_order *order = &channel->stream->order;

    if (!is_absent(channel, disk_file_name(number, STORE_FILE_TREE).text)) {
        TRY(files_open(channel, number, O_RDONLY));
        TRY(frame_send(channel, view_string(STORE_ARCHIVE_MAGIC)));
        for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
            TRY(file_send(channel, (enum store_file)i));
        }
    } else if (number == order->restore && order->state.sequence != 0) {
        return refuse(channel->refusal, REFUSAL_DISK_MISSING, "they are missing");
    }
    return frame_send(channel, view_string(""));
}

static enum status small_file_send(struct channel *channel, const char *name)
{
    OWN(fd) int fd = -1;
    ssize_t size = 0;

    if (!is_absent(channel, name)) {
        fd = fd_open_regular(channel->directory, name, O_RDONLY | O_NOFOLLOW);
        size = fd < 0 ? -1 : fd_read_all(fd, channel->buffer.data, FRAME_SIZE_MAX);
    }
    TRY(file_check(channel, size >= 0));
    return frame_send(channel, (struct view){channel->buffer.data, (size_t)size});
}

static void size_estimate(const struct channel *channel)
{
    for (unsigned i = 0; i <= channel->stream->order.snapshot_count; i++) {
        for (unsigned file = 0; file < STORE_FILE_COUNT; file++) {
            const struct disk_file_name name =
                disk_file_name(number_at(channel->stream, i), (enum store_file)file);
            struct stat info;

            if (fstatat(channel->directory, name.text, &info, AT_SYMLINK_NOFOLLOW) == 0) {
                atomic_fetch_add(&channel->stream->copying.size,
                                 (uint64_t)info.st_blocks * S_BLKSIZE);
            }
        }
    }
}

enum status disk_stream_send(struct disk_stream *stream, struct refusal *ret_refusal)
{
    OWN(channel) struct channel channel = channel_of(stream, ret_refusal);
    OWN(fd) int all = -1;

    TRY(disk_folder_find(&stream->place, &all, &channel.directory, ret_refusal));
    disk_mark_moving(&stream->place, stream->generation);
    size_estimate(&channel);
    TRY(key_agree(&channel, POLLOUT));
    for (unsigned i = 0; i <= stream->order.snapshot_count; i++) {
        TRY(archive_send(&channel, number_at(stream, i)));
    }
    for (size_t i = 0; i < ARRAY_SIZE(small_files); i++) {
        TRY(small_file_send(&channel, small_files[i]));
    }
    return STATUS_OK;
}

/* --- the destination --- */

static enum status files_sync(struct channel *channel)
{
    channel->unsynced_size = 0;
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        TRY(file_check(channel, fsync(channel->files[i]) == 0));
    }
    return STATUS_OK;
}

static enum status extent_write(void *argument, enum store_file file, uint64_t offset,
                                struct view data)
{
    struct channel *channel = argument;

    channel->part_size += data.size;
    channel->unsynced_size += data.size;
    if (channel->part_size > 2 * channel->stream->order.size + OVERHEAD_SIZE_MAX) {
        return STATUS_TOO_LARGE;
    }
    TRY(file_check(channel, lseek(channel->files[file], (off_t)offset, SEEK_SET) >= 0 &&
                                fd_write_all(channel->files[file], data)));
    return channel->unsynced_size < SYNC_EVERY_SIZE ? STATUS_OK : files_sync(channel);
}

static enum status archive_receive(struct channel *channel, uint64_t number)
{
    struct store_unpacker unpacker = {.write = extent_write, .argument = channel};
    OWN(bytes) struct bytes frame = {0};

    TRY(frame_receive(channel, &frame));
    if (frame.size == 0) {
        return STATUS_OK;
    }
    TRY(files_open(channel, number, O_WRONLY | O_CREAT | O_EXCL));
    channel->part_size = 0;
    while (frame.size > 0) {
        TRY(store_archive_parse(&unpacker, bytes_view(&frame)));
        TRY(frame_receive(channel, &frame));
    }
    return store_archive_is_whole(&unpacker) ? files_sync(channel) : STATUS_MALFORMED;
}

static enum status small_file_receive(struct channel *channel, const char *name)
{
    OWN(bytes) struct bytes frame = {0};
    OWN(fd) int fd = -1;

    TRY(frame_receive(channel, &frame));
    if (frame.size == 0) {
        return STATUS_OK;
    }
    fd = fd_open_regular(channel->directory, name, O_WRONLY | O_CREAT | O_EXCL);
    return file_check(channel, fd >= 0 && fd_write_all(fd, bytes_view(&frame)) && fsync(fd) == 0);
}

static enum status copy_receive(struct channel *channel, int incoming)
{
    const struct disk_stream *stream = channel->stream;

    channel->directory =
        disk_subdirectory_open(incoming, hex_digest(&stream->place.disk).text, true);
    TRY(file_check(channel, channel->directory >= 0));
    TRY(key_agree(channel, POLLIN));
    for (unsigned i = 0; i <= stream->order.snapshot_count; i++) {
        TRY(archive_receive(channel, number_at(stream, i)));
    }
    for (size_t i = 0; i < ARRAY_SIZE(small_files); i++) {
        TRY(small_file_receive(channel, small_files[i]));
    }
    TRY(file_check(channel, disk_move_mark_create(channel->directory, stream->generation)));
    return atomic_load(stream->copying.is_cancelled) ? STATUS_CLOSED : STATUS_OK;
}

static enum status copy_install(const struct channel *channel, int incoming, int all)
{
    const struct disk_place *place = &channel->stream->place;

    TRY(disk_make_way(place, channel->refusal));
    /* What is left there holds no data, but would make the rename fail. */
    (void)kept_directory_erase(all, &place->disk, &(uint64_t){0});
    return file_check(channel, renameat(incoming, hex_digest(&place->disk).text, all,
                                        hex_digest(&place->disk).text) == 0 &&
                                   fsync(all) == 0 && fsync(incoming) == 0);
}

enum status disk_stream_receive(struct disk_stream *stream, struct refusal *ret_refusal)
{
    OWN(channel) struct channel channel = channel_of(stream, ret_refusal);
    OWN(fd) int all = -1, own = -1, incoming = -1;
    enum status status;

    TRY(disk_folder_find(&stream->place, &all, &own, ret_refusal));
    if (own >= 0 && faccessat(own, disk_move_mark_name(stream->generation).text, F_OK,
                              AT_SYMLINK_NOFOLLOW) == 0) {
        return file_check(&channel, fsync(all) == 0);
    }
    disk_discard_incoming(&stream->place);
    incoming = disk_subdirectory_open(all, DISK_INCOMING_DIRECTORY, true);
    status = copy_receive(&channel, incoming);
    if (status == STATUS_OK) {
        status = copy_install(&channel, incoming, all);
    }
    disk_discard_incoming(&stream->place);
    return status;
}

#include "nodeagent/helpers/disk/disk_channel.h"

#include "lib/base/descriptor.h"
#include "lib/crypto/aead_context.h"

#include <endian.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    QUEUE_SIZE = 8 << 20, /* bytes */
    INPUT_SIZE = DISK_FRAME_DATA_SIZE_MAX + STORE_BLOCK_SIZE,
};

struct disk_channel {
    int fd;
    enum migration_side side;
    struct aead_context *cipher;
    uint64_t text_counts[SIDE_COUNT]; /* by who sealed them */
    uint8_t *queue;
    size_t queue_from, queue_to;
    uint8_t *input; /* the text that is coming, and its tag */
    size_t input_size;
    struct disk_frame frame; /* whose data is coming */
    bool has_head;
};

DEFINE_OWN_POINTER(disk_channel, disk_channel_free)

enum status disk_channel_new(int fd, struct view key, enum migration_side side,
                             struct disk_channel **ret_channel)
{
    OWN(disk_channel) struct disk_channel *channel = malloc(sizeof *channel);

    if (!channel) {
        return STATUS_NO_MEMORY;
    }
    *channel = (struct disk_channel){.fd = -1,
                                     .side = side,
                                     .queue = malloc(QUEUE_SIZE),
                                     .input = aligned_alloc(STORE_BLOCK_SIZE, INPUT_SIZE)};
    if (!channel->queue || !channel->input) {
        return STATUS_NO_MEMORY;
    }
    TRY(aead_context_new(key, &channel->cipher));
    channel->fd = fd;
    *ret_channel = TAKE(channel);
    return STATUS_OK;
}

void disk_channel_free(struct disk_channel *channel)
{
    if (!channel) {
        return;
    }
    fd_close(&channel->fd);
    aead_context_free(channel->cipher);
    free(channel->queue);
    free(channel->input);
    free(channel);
}

static void nonce_spend(struct disk_channel *channel, enum migration_side sender,
                        uint8_t ret_nonce[AEAD_NONCE_SIZE])
{
    const uint32_t side = htobe32(sender);
    const uint64_t count = htobe64(channel->text_counts[sender]++);

    memcpy(ret_nonce, &side, sizeof side);
    memcpy(ret_nonce + sizeof side, &count, sizeof count);
}

void disk_channel_watch(const struct disk_channel *channel, struct pollfd *ret_end)
{
    *ret_end = (struct pollfd){
        .fd = channel->fd,
        .events = disk_channel_queued_size(channel) > 0 ? POLLIN | POLLOUT : POLLIN,
    };
}

/* --- out --- */

size_t disk_channel_queued_size(const struct disk_channel *channel)
{
    return channel->queue_to - channel->queue_from;
}

static enum status text_put(struct disk_channel *channel, struct view text)
{
    uint8_t nonce[AEAD_NONCE_SIZE], *at = channel->queue + channel->queue_to;

    nonce_spend(channel, channel->side, nonce);
    TRY(aead_context_seal(channel->cipher, nonce, text, at, at + text.size));
    channel->queue_to += text.size + AEAD_TAG_SIZE;
    return STATUS_OK;
}

enum status disk_channel_put(struct disk_channel *channel, const struct disk_frame *frame,
                             const uint8_t *data)
{
    const size_t queued = disk_channel_queued_size(channel);
    const size_t size = DISK_FRAME_HEAD_SIZE + (size_t)frame->size + 2 * AEAD_TAG_SIZE;
    uint8_t head[DISK_FRAME_HEAD_SIZE];

    if (size > QUEUE_SIZE - queued) {
        return STATUS_BUSY;
    }
    if (queued == 0 || size > QUEUE_SIZE - channel->queue_to) {
        memmove(channel->queue, channel->queue + channel->queue_from, queued);
        channel->queue_from = 0;
        channel->queue_to = queued;
    }
    disk_frame_pack(frame, head);
    TRY(text_put(channel, VIEW_OF_ARRAY(head)));
    return frame->size > 0 ? text_put(channel, (struct view){data, frame->size}) : STATUS_OK;
}

enum status disk_channel_flush(struct disk_channel *channel)
{
    ssize_t count;

    if (disk_channel_queued_size(channel) == 0) {
        return STATUS_OK;
    }
    count = send(channel->fd, channel->queue + channel->queue_from,
                 disk_channel_queued_size(channel), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (count < 0) {
        return errno == EAGAIN || errno == EINTR ? STATUS_OK : STATUS_CLOSED;
    }
    channel->queue_from += (size_t)count;
    return STATUS_OK;
}

/* --- in --- */

/* Leaves the text at the beginning of the input. */
static enum status text_take(struct disk_channel *channel, size_t size)
{
    const size_t missing = size + AEAD_TAG_SIZE - channel->input_size;
    const ssize_t count =
        recv(channel->fd, channel->input + channel->input_size, missing, MSG_DONTWAIT);
    uint8_t nonce[AEAD_NONCE_SIZE];

    if (count <= 0) {
        return count < 0 && (errno == EAGAIN || errno == EINTR) ? STATUS_BUSY : STATUS_CLOSED;
    }
    if ((size_t)count < missing) {
        channel->input_size += (size_t)count;
        return STATUS_BUSY;
    }
    channel->input_size = 0;
    nonce_spend(channel, channel->side == SIDE_SOURCE ? SIDE_DESTINATION : SIDE_SOURCE, nonce);
    return aead_context_open(channel->cipher, nonce, (struct view){channel->input, size},
                             channel->input + size, channel->input);
}

enum status disk_channel_take(struct disk_channel *channel, struct disk_frame *ret_frame,
                              const uint8_t **ret_data)
{
    if (!channel->has_head) {
        TRY(text_take(channel, DISK_FRAME_HEAD_SIZE));
        TRY(disk_frame_parse((struct view){channel->input, DISK_FRAME_HEAD_SIZE}, &channel->frame));
        channel->has_head = true;
    }
    if (channel->frame.size > 0) {
        TRY(text_take(channel, channel->frame.size));
    }
    channel->has_head = false;
    *ret_frame = channel->frame;
    *ret_data = channel->input;
    return STATUS_OK;
}

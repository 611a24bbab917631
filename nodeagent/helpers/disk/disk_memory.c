#include "nodeagent/helpers/disk/disk_memory.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "lib/base/fields.h"
#include "lib/image/qcow2.h"
#include "lib/protocol/disk/disk_layout.h"
#include "nodeagent/helpers/disk/disk_clock.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/vfs.h>

enum {
    PIECE_SIZE = STORE_WRITE_SIZE_MAX,
    READ_AHEAD_SIZE = 2 * PIECE_SIZE,
    LEAVES_AHEAD_SIZE = 2 * READ_AHEAD_SIZE,
    /* Besides the pages, a stream has 8 bytes for each of them, video memory and firmware. */
    PAGE_OVERHEAD_DIVISOR = 256,
    DEVICES_SIZE = 64 << 20,
    /* A save stops short of filling the file system, because erasing it needs space too. */
    FREE_SIZE_MIN = 64 << 20,
    FREE_CHECK_SIZE = 16 << 20,
    /* The guest's first moments after a resume come before the erasure. */
    ERASE_DELAY_MS = 1000,
};

static uint64_t whole_pieces(uint64_t size)
{
    return (size + PIECE_SIZE - 1) / PIECE_SIZE * PIECE_SIZE;
}

static struct store *store_of(const struct disk_memory *memory)
{
    return disk_layer_store(memory->layer);
}

struct disk_memory disk_memory_of(struct disk_layer *layer, int file_fd)
{
    return (struct disk_memory){.layer = layer, .file_fd = file_fd, .socket_fd = -1};
}

uint64_t disk_memory_store_limit(const struct disk_memory *memory)
{
    const uint64_t limit = disk_layer_present_limit(memory->layer);

    return memory->capacity > 0 ? whole_pieces(limit) + memory->capacity : limit;
}

/* --- the head --- */

enum status memory_head_parse(struct view block, struct memory_head *ret_head)
{
    struct reader reader = reader_of(block);
    struct memory_head head = {0};

    head.offset = reader_u64(&reader);
    head.size = reader_u64(&reader);
    reader_copy(&reader, head.label.bytes, sizeof head.label.bytes);
    (void)reader_rest(&reader);
    if (head.offset != 0 || head.size != 0 || !digest_is_zero(&head.label)) {
        reader_require(&reader, head.offset % PIECE_SIZE == 0 && head.offset > DISK_IMAGE_OFFSET &&
                                    head.offset <= STORE_SIZE_MAX &&
                                    head.size <= STORE_SIZE_MAX - head.offset);
    }
    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    *ret_head = head;
    return STATUS_OK;
}

static enum status head_read(struct disk_memory *memory, struct refusal *ret_refusal)
{
    uint8_t block[STORE_BLOCK_SIZE];
    enum status status;

    if (memory->knows_head && memory->head_writer == disk_layer_writer(memory->layer)) {
        return STATUS_OK;
    }
    if (!store_of(memory)) {
        return STATUS_NOT_READY;
    }
    status = store_read(store_of(memory), DISK_MEMORY_HEAD_OFFSET, block, sizeof block);
    if (status == STATUS_UNTRUSTED) {
        return refuse(ret_refusal, REFUSAL_DISK_CHANGED,
                      "its record of saved memory was changed or damaged");
    }
    TRY(status);
    TRY(memory_head_parse(VIEW_OF_ARRAY(block), &memory->head));
    memory->knows_head = true;
    memory->head_writer = disk_layer_writer(memory->layer);
    return STATUS_OK;
}

static enum status head_write(struct disk_memory *memory, struct memory_head head)
{
    uint8_t block[STORE_BLOCK_SIZE] = {0};

    memcpy(big_endian_put(big_endian_put(block, 8, head.offset), 8, head.size), head.label.bytes,
           sizeof head.label.bytes);
    TRY(store_write(store_of(memory), DISK_MEMORY_HEAD_OFFSET, VIEW_OF_ARRAY(block)));
    memory->head = head;
    return STATUS_OK;
}

/* --- erasing --- */

/* The stored head keeps its size until the end, so after a crash the erasure begins again. */
static enum status erase_piece(struct disk_memory *memory)
{
    struct memory_head *head = &memory->head;

    if (!digest_is_zero(&head->label)) {
        return head_write(memory, (struct memory_head){.offset = head->offset, .size = head->size});
    }
    if (head->size > 0) {
        const uint64_t left = whole_pieces(head->size) - PIECE_SIZE;

        TRY(store_discard(store_of(memory), head->offset + left, PIECE_SIZE));
        head->size = left;
        return STATUS_OK;
    }
    TRY(head_write(memory, (struct memory_head){0}));
    memory->is_erasing = false;
    return STATUS_OK;
}

enum status disk_memory_erase(struct disk_memory *memory)
{
    while (memory->is_erasing) {
        TRY(erase_piece(memory));
    }
    return STATUS_OK;
}

static enum status drop(struct disk_memory *memory, struct refusal *ret_refusal)
{
    disk_memory_cancel(memory);
    TRY(head_read(memory, ret_refusal));
    memory->is_erasing = memory->head.offset != 0;
    memory->erase_at_ms = disk_now_ms() + ERASE_DELAY_MS;
    if (memory->head.offset < disk_layer_present_limit(memory->layer)) {
        return disk_memory_erase(memory);
    }
    if (!digest_is_zero(&memory->head.label)) {
        /* The label is void anyway, so a full directory need not stop the guest. */
        (void)erase_piece(memory);
    }
    return STATUS_OK;
}

enum status disk_memory_run(struct disk_memory *memory, struct refusal *ret_refusal)
{
    const bool was_loaded = !memory->is_saving && memory->transfer.state == DISK_COPY_ARRIVED;

    return was_loaded ? STATUS_OK : drop(memory, ret_refusal);
}

/* --- transfers --- */

static void socket_close(struct disk_memory *memory)
{
    fd_close(&memory->socket_fd);
    if (memory->buffer.data) {
        secret_wipe(memory->buffer.data, memory->buffer.size);
        bytes_free(&memory->buffer);
    }
}

void disk_memory_cancel(struct disk_memory *memory)
{
    socket_close(memory);
    memory->transfer = (struct disk_copy){0};
}

static enum status transfer_begin(struct disk_memory *memory, int fd, bool is_saving)
{
    uint8_t *buffer = malloc(PIECE_SIZE);

    if (!buffer) {
        return STATUS_NO_MEMORY;
    }
    memory->buffer = (struct bytes){buffer, PIECE_SIZE};
    memory->filled_size = memory->sent_size = 0;
    memory->socket_fd = fd;
    memory->is_saving = is_saving;
    memory->transfer = (struct disk_copy){.state = DISK_COPY_UNDER_WAY, .size = memory->head.size};
    return STATUS_OK;
}

static void transfer_end(struct disk_memory *memory, enum status status)
{
    if (memory->transfer.state == DISK_COPY_UNDER_WAY) {
        memory->transfer.state = status == STATUS_OK ? DISK_COPY_ARRIVED : DISK_COPY_FAILED;
        memory->transfer.failure = status;
    }
}

static bool is_nearly_full(const struct disk_memory *memory)
{
    struct statfs space;

    return fstatfs(memory->file_fd, &space) == 0 && space.f_blocks > 0 &&
           space.f_bavail * (uint64_t)space.f_bsize < FREE_SIZE_MIN;
}

static enum status piece_save(struct disk_memory *memory, size_t size)
{
    const uint64_t at = memory->transfer.copied_size;

    if (at + PIECE_SIZE > memory->capacity) {
        return STATUS_TOO_LARGE;
    }
    if (at % FREE_CHECK_SIZE == 0 && is_nearly_full(memory)) {
        return STATUS_FULL;
    }
    memset(memory->buffer.data + size, 0, PIECE_SIZE - size);
    TRY(store_write(store_of(memory), memory->head.offset + at, bytes_view(&memory->buffer)));
    memory->transfer.copied_size += size;
    return STATUS_OK;
}

static void save_step(struct disk_memory *memory)
{
    const ssize_t count = recv(memory->socket_fd, memory->buffer.data + memory->filled_size,
                               PIECE_SIZE - memory->filled_size, MSG_DONTWAIT);

    if (count < 0 && (errno == EAGAIN || errno == EINTR)) {
        return;
    }
    memory->filled_size += count > 0 ? (size_t)count : 0;
    if (memory->filled_size == PIECE_SIZE || (count == 0 && memory->filled_size > 0)) {
        const size_t size = TAKE(memory->filled_size);
        const enum status status =
            memory->transfer.state == DISK_COPY_UNDER_WAY ? piece_save(memory, size) : STATUS_OK;

        if (status != STATUS_OK) {
            transfer_end(memory, status);
        }
    }
    if (count <= 0) {
        transfer_end(memory, count == 0 ? STATUS_OK : STATUS_CLOSED);
        socket_close(memory);
    }
}

static enum status piece_load(struct disk_memory *memory)
{
    const uint64_t offset = memory->head.offset + memory->transfer.copied_size;
    const uint64_t left = memory->head.size - memory->transfer.copied_size;

    /* The drive reads the next pieces meanwhile. Reads have to be announced in their order. */
    for (uint64_t ahead = offset == memory->head.offset ? 0 : READ_AHEAD_SIZE;
         ahead <= READ_AHEAD_SIZE && ahead < left; ahead += PIECE_SIZE) {
        store_foresee(store_of(memory), offset + ahead, PIECE_SIZE);
    }
    /* Otherwise each announcement would wait for its leaves, behind all of those pieces. */
    store_foresee_leaves(store_of(memory), offset + LEAVES_AHEAD_SIZE, PIECE_SIZE, false);
    TRY(store_read(store_of(memory), offset, memory->buffer.data, PIECE_SIZE));
    memory->filled_size = (size_t)min_u64(left, PIECE_SIZE);
    memory->sent_size = 0;
    return STATUS_OK;
}

/* STATUS_BUSY: more is left. */
static enum status load_step(struct disk_memory *memory)
{
    ssize_t count;

    if (memory->sent_size == memory->filled_size) {
        TRY(piece_load(memory));
    }
    count = send(memory->socket_fd, memory->buffer.data + memory->sent_size,
                 memory->filled_size - memory->sent_size, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (count < 0) {
        return errno == EAGAIN || errno == EINTR ? STATUS_BUSY : STATUS_CLOSED;
    }
    memory->sent_size += (size_t)count;
    memory->transfer.copied_size += (size_t)count;
    return memory->transfer.copied_size < memory->head.size ? STATUS_BUSY : STATUS_OK;
}

/* --- requests --- */

/* The image's own header says how far it may reach, even if an order has named a smaller size. */
static enum status offset_choose(const struct disk_memory *memory, uint64_t *ret_offset)
{
    uint8_t header[STORE_BLOCK_SIZE];
    struct reader reader = reader_from(VIEW_OF_ARRAY(header), QCOW2_SIZE_OFFSET);
    uint64_t image_end;

    TRY(store_read(store_of(memory), DISK_IMAGE_OFFSET, header, sizeof header));
    image_end = DISK_IMAGE_OFFSET + disk_layer_limit(min_u64(reader_u64(&reader), STORE_SIZE_MAX));
    *ret_offset = whole_pieces(max_u64(image_end, disk_layer_present_limit(memory->layer)));
    return *ret_offset + memory->capacity <= STORE_SIZE_MAX ? STATUS_OK : STATUS_TOO_LARGE;
}

static enum status save_begin(struct disk_memory *memory, int fd)
{
    struct memory_head head = {.size = memory->capacity};

    if (memory->capacity == 0 || !disk_layer_may_write(memory->layer) ||
        memory->transfer.state != DISK_COPY_NONE) {
        return STATUS_NOT_READY;
    }
    TRY(offset_choose(memory, &head.offset));
    TRY(disk_memory_erase(memory));
    TRY(head_write(memory, head));
    return transfer_begin(memory, fd, true);
}

static enum status seal(struct disk_memory *memory, const struct digest *label)
{
    if (!memory->is_saving || memory->transfer.state != DISK_COPY_ARRIVED) {
        return STATUS_NOT_READY;
    }
    TRY(head_write(
        memory, (struct memory_head){memory->head.offset, memory->transfer.copied_size, *label}));
    return store_flush(store_of(memory));
}

static enum status find(struct disk_memory *memory, const struct digest *label,
                        struct refusal *ret_refusal)
{
    if (disk_layer_has_begun(memory->layer) || memory->transfer.state != DISK_COPY_NONE) {
        return STATUS_CONFLICT;
    }
    TRY(head_read(memory, ret_refusal));
    return digest_equal(&memory->head.label, label) ? STATUS_OK : STATUS_NOT_FOUND;
}

enum status disk_memory_do(struct disk_memory *memory, const struct disk_request *request,
                           const int *fds, struct disk_reply *reply)
{
    if (request->kind == DISK_REQUEST_MEMORY_RESERVE) {
        memory->capacity =
            whole_pieces(request->number + request->number / PAGE_OVERHEAD_DIVISOR + DEVICES_SIZE);
        return STATUS_OK;
    }
    if (request->kind == DISK_REQUEST_MEMORY_WATCH) {
        reply->copy = memory->transfer;
        return memory->transfer.state == DISK_COPY_NONE ? STATUS_NOT_READY : STATUS_OK;
    }
    if (request->kind == DISK_REQUEST_MEMORY_SAVE) {
        return save_begin(memory, fds[0]);
    }
    if (request->kind == DISK_REQUEST_MEMORY_SEAL) {
        return seal(memory, &request->label);
    }
    if (request->kind == DISK_REQUEST_MEMORY_DROP) {
        return disk_layer_may_write(memory->layer) ? drop(memory, &reply->refusal)
                                                   : STATUS_NOT_READY;
    }
    TRY(find(memory, &request->label, &reply->refusal));
    return request->kind == DISK_REQUEST_MEMORY_LOAD ? transfer_begin(memory, fds[0], false)
                                                     : STATUS_OK;
}

/* --- the loop --- */

static bool may_erase(const struct disk_memory *memory)
{
    return memory->is_erasing && disk_layer_may_write(memory->layer);
}

int disk_memory_watch(const struct disk_memory *memory, int timeout_ms, struct pollfd *ret_end)
{
    const bool is_active = memory->is_saving || memory->transfer.state == DISK_COPY_UNDER_WAY;
    int left_ms;

    *ret_end = (struct pollfd){.fd = is_active ? memory->socket_fd : -1,
                               .events = memory->is_saving ? POLLIN : POLLOUT};
    if (!may_erase(memory)) {
        return timeout_ms;
    }
    left_ms = (int)(memory->erase_at_ms - min_u64(memory->erase_at_ms, disk_now_ms()));
    return timeout_ms >= 0 && timeout_ms < left_ms ? timeout_ms : left_ms;
}

void disk_memory_step(struct disk_memory *memory)
{
    if (memory->is_saving && memory->socket_fd >= 0) {
        save_step(memory);
    } else if (memory->transfer.state == DISK_COPY_UNDER_WAY) {
        const enum status status = load_step(memory);

        if (status != STATUS_BUSY) {
            transfer_end(memory, status);
        }
    } else if (may_erase(memory) && disk_now_ms() >= memory->erase_at_ms &&
               erase_piece(memory) != STATUS_OK) {
        memory->erase_at_ms = disk_now_ms() + ERASE_DELAY_MS;
    }
}

#include "nodeagent/helpers/disk/disk_sender.h"

#include "nodeagent/helpers/disk/disk_clock.h"

#include <poll.h>
#include <stdlib.h>

enum {
    /* Bytes that are not known to be durable, up to which more is sent. The pass leaves the guest
     * room; and once it is through the window narrows, for the release waits for all of it. */
    PASS_WINDOW = 24 << 20,
    FIRST_WINDOW = 32 << 20,
    LAST_WINDOW = 4 << 20,
    SYNCS_PER_WINDOW = 4,
    /* Bytes that the socket has not taken, likewise. */
    QUEUED_SIZE_MAX = 2 * DISK_MIRROR_STEP_SIZE,
    STEP_ANSWERS_MAX = 16,
};

struct disk_sender {
    struct disk_channel *channel;
    struct disk_cargo *cargo;
    struct disk_copy *copy;
    unsigned at;                /* in the cargo */
    struct disk_mirror *mirror; /* of that; NULL once it is finishing */
    /* Bytes of data since the beginning: */
    uint64_t sent;
    uint64_t passed; /* `sent` after the pass's last step */
    uint64_t asked;  /* `sent` at the last DISK_FRAME_SYNC */
    uint64_t synced;
    uint64_t window;
    uint64_t give_up_ms; /* 0: nobody waits for the destination */
};

struct disk_mirror *disk_sender_own_mirror(const struct disk_sender *sender)
{
    return sender->at == sender->cargo->snapshot_count ? sender->mirror : NULL;
}

bool disk_sender_is_finishing(const struct disk_sender *sender)
{
    return !sender->mirror;
}

static bool is_through(const struct disk_sender *sender)
{
    return disk_sender_is_finishing(sender) ||
           (disk_sender_own_mirror(sender) && disk_mirror_is_through(sender->mirror));
}

bool disk_sender_is_behind(const struct disk_sender *sender)
{
    return disk_sender_own_mirror(sender) &&
           (sender->sent - sender->synced >= sender->window ||
            disk_channel_queued_size(sender->channel) >= QUEUED_SIZE_MAX);
}

/* --- the destination's answers --- */

static enum status synced_take(struct disk_sender *sender, uint64_t synced)
{
    if (synced <= sender->synced || synced > sender->asked) {
        return STATUS_MALFORMED;
    }
    /* More slowly than room is made, so that the guest goes on. */
    if (is_through(sender)) {
        const uint64_t part = (synced - sender->synced) / 2;

        sender->window = sender->window > LAST_WINDOW + part ? sender->window - part : LAST_WINDOW;
    }
    sender->synced = synced;
    return STATUS_OK;
}

static enum status answer_take(struct disk_sender *sender, const struct disk_frame *frame)
{
    if (frame->kind == DISK_FRAME_SYNCED) {
        return synced_take(sender, frame->offset);
    }
    if (frame->kind == DISK_FRAME_ARRIVED && disk_sender_is_finishing(sender)) {
        sender->copy->state = DISK_COPY_ARRIVED;
        return STATUS_OK;
    }
    return frame->kind == DISK_FRAME_NO_ROOM ? STATUS_FULL : STATUS_MALFORMED;
}

static enum status answers_take(struct disk_sender *sender)
{
    for (unsigned i = 0; i < STEP_ANSWERS_MAX && sender->copy->state != DISK_COPY_ARRIVED; i++) {
        struct disk_frame frame;
        const uint8_t *data;
        const enum status status = disk_channel_take(sender->channel, &frame, &data);

        if (status != STATUS_OK) {
            return status == STATUS_BUSY ? STATUS_OK : status;
        }
        TRY(answer_take(sender, &frame));
    }
    return STATUS_OK;
}

static enum status exchange(struct disk_sender *sender)
{
    const enum status status = disk_channel_flush(sender->channel);

    /* One that has hung up may have said why. */
    TRY(answers_take(sender));
    return status;
}

/* --- waiting --- */

/* Somebody waits, from now on or still. */
static enum status patience_check(struct disk_sender *sender)
{
    if (sender->give_up_ms == 0) {
        sender->give_up_ms = disk_now_ms() + DISK_PEER_PATIENCE_MS;
    }
    return disk_now_ms() < sender->give_up_ms ? STATUS_OK : STATUS_TIMEOUT;
}

static int patience_left_ms(const struct disk_sender *sender)
{
    const uint64_t now = disk_now_ms();

    return sender->give_up_ms > now ? (int)(sender->give_up_ms - now) : 0;
}

/* Blocks only where one request of the guest makes the store write more than the queue holds. */
static enum status frame_send(struct disk_sender *sender, const struct disk_frame *frame,
                              const uint8_t *data)
{
    enum status status;

    while ((status = disk_channel_put(sender->channel, frame, data)) == STATUS_BUSY) {
        struct pollfd end;

        TRY(patience_check(sender));
        disk_channel_watch(sender->channel, &end);
        (void)poll(&end, 1, patience_left_ms(sender));
        TRY(exchange(sender));
    }
    return status;
}

/* --- the files --- */

static enum status sink_write(void *argument, enum store_file file, uint64_t offset,
                              const void *data, size_t size)
{
    struct disk_sender *sender = argument;
    struct disk_frame frame = {.kind = DISK_FRAME_DATA,
                               .file = file,
                               .number = disk_cargo_number(sender->cargo, sender->at)};

    for (size_t done = 0; done < size; done += frame.size) {
        frame.offset = offset + done;
        frame.size = size - done < DISK_FRAME_DATA_SIZE_MAX ? (uint32_t)(size - done)
                                                            : DISK_FRAME_DATA_SIZE_MAX;
        TRY(frame_send(sender, &frame, (const uint8_t *)data + done));
        sender->sent += frame.size;
    }
    return STATUS_OK;
}

static enum status set_begin(struct disk_sender *sender)
{
    const struct store_files sink = {.write = sink_write, .argument = sender};

    return disk_mirror_new(disk_cargo_files(sender->cargo, sender->at), &sink,
                           &sender->copy->copied_size, &sender->mirror);
}

static enum status set_end(struct disk_sender *sender)
{
    const struct disk_frame whole = {.kind = DISK_FRAME_WHOLE,
                                     .number = disk_cargo_number(sender->cargo, sender->at)};

    TRY(frame_send(sender, &whole, NULL));
    disk_mirror_free(TAKE(sender->mirror));
    return STATUS_OK;
}

/* A guest that fills the window gets no more of it than the pass does. */
static bool pass_is_due(const struct disk_sender *sender)
{
    if (is_through(sender) || disk_sender_is_behind(sender)) {
        return false;
    }
    return sender->sent - sender->passed >= DISK_MIRROR_STEP_SIZE ||
           (sender->sent - sender->synced < PASS_WINDOW &&
            disk_channel_queued_size(sender->channel) == 0);
}

static enum status pass_step(struct disk_sender *sender)
{
    TRY(disk_mirror_step(sender->mirror));
    sender->passed = sender->sent;
    if (disk_mirror_is_through(sender->mirror) && !disk_sender_own_mirror(sender)) {
        TRY(set_end(sender));
        sender->at++;
        TRY(set_begin(sender));
    }
    return STATUS_OK;
}

static bool sync_is_due(const struct disk_sender *sender)
{
    const uint64_t unasked = sender->sent - sender->asked;

    return !disk_sender_is_finishing(sender) && unasked > 0 &&
           (unasked >= sender->window / SYNCS_PER_WINDOW || sender->synced == sender->asked);
}

/* --- outside --- */

enum status disk_sender_new(struct disk_channel *channel, struct disk_cargo *cargo,
                            struct disk_copy *copy, struct disk_sender **ret_sender)
{
    struct disk_sender *sender = malloc(sizeof *sender);
    enum status status;

    if (!sender) {
        return STATUS_NO_MEMORY;
    }
    *sender = (struct disk_sender){
        .channel = channel, .cargo = cargo, .copy = copy, .window = FIRST_WINDOW};
    status = set_begin(sender);
    if (status != STATUS_OK) {
        free(sender);
        return status;
    }
    for (unsigned i = 0; i <= cargo->snapshot_count; i++) {
        copy->size += disk_files_used_size(disk_cargo_files(cargo, i));
    }
    *ret_sender = sender;
    return STATUS_OK;
}

void disk_sender_free(struct disk_sender *sender)
{
    if (sender) {
        disk_mirror_free(sender->mirror);
        free(sender);
    }
}

enum status disk_sender_step(struct disk_sender *sender)
{
    TRY(exchange(sender));
    if (sender->copy->state == DISK_COPY_ARRIVED) {
        return STATUS_OK;
    }
    if (pass_is_due(sender)) {
        TRY(pass_step(sender));
    }
    if (sync_is_due(sender)) {
        sender->asked = sender->sent;
        TRY(frame_send(sender, &(struct disk_frame){.kind = DISK_FRAME_SYNC}, NULL));
    }
    if (is_through(sender) && sender->synced >= sender->passed) {
        sender->copy->state = DISK_COPY_IN_STEP;
    }
    if (disk_sender_is_behind(sender) || disk_sender_is_finishing(sender)) {
        return patience_check(sender);
    }
    sender->give_up_ms = 0;
    return STATUS_OK;
}

enum status disk_sender_finish(struct disk_sender *sender, const struct disk_state *state)
{
    if (sender->copy->state != DISK_COPY_IN_STEP) {
        return STATUS_NOT_READY;
    }
    TRY(patience_check(sender));
    if (state) {
        const struct disk_frame frame = {.kind = DISK_FRAME_STATE,
                                         .size = SHA256_SIZE,
                                         .number = state->writer,
                                         .offset = state->sequence};

        TRY(frame_send(sender, &frame, state->chain.bytes));
    }
    return set_end(sender);
}

int disk_sender_timeout_ms(const struct disk_sender *sender)
{
    if (pass_is_due(sender)) {
        return 0;
    }
    return sender->give_up_ms != 0 ? patience_left_ms(sender) : -1;
}

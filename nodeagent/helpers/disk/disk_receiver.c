#include "nodeagent/helpers/disk/disk_receiver.h"

#include <string.h>

enum { STEP_FRAMES_MAX = 16 };

static bool is_whole(const struct disk_receiver *receiver)
{
    return receiver->at > receiver->cargo->snapshot_count;
}

static enum status answer(struct disk_receiver *receiver, enum disk_frame_kind kind,
                          uint64_t offset)
{
    /* A source that lets the queue fill up reads no answers. */
    TRY(disk_channel_put(receiver->channel, &(struct disk_frame){.kind = kind, .offset = offset},
                         NULL));
    return disk_channel_flush(receiver->channel);
}

static enum status frame_do(struct disk_receiver *receiver, const struct disk_frame *frame,
                            const uint8_t *data)
{
    struct disk_files *files = disk_cargo_files(receiver->cargo, receiver->at);
    const struct store_files calls = disk_files_calls(files);

    if ((frame->kind == DISK_FRAME_DATA || frame->kind == DISK_FRAME_WHOLE) &&
        frame->number != disk_cargo_number(receiver->cargo, receiver->at)) {
        return STATUS_CONFLICT;
    }
    switch (frame->kind) {
    case DISK_FRAME_DATA:
        if (!disk_frame_fits(frame, receiver->limit)) {
            return STATUS_TOO_LARGE;
        }
        receiver->copy->copied_size += frame->size;
        return calls.write(calls.argument, frame->file, frame->offset, data, frame->size);
    case DISK_FRAME_STATE:
        receiver->state =
            (struct disk_state){.writer = frame->number, .sequence = frame->offset, .closed = true};
        memcpy(receiver->state.chain.bytes, data, SHA256_SIZE);
        return STATUS_OK;
    case DISK_FRAME_SYNC:
        TRY(disk_files_settle(files));
        return answer(receiver, DISK_FRAME_SYNCED, receiver->copy->copied_size);
    case DISK_FRAME_WHOLE:
        TRY(disk_files_settle(files));
        receiver->at++;
        return is_whole(receiver) ? answer(receiver, DISK_FRAME_ARRIVED, 0) : STATUS_OK;
    case DISK_FRAME_SYNCED:
    case DISK_FRAME_ARRIVED:
    case DISK_FRAME_NO_ROOM:
        break;
    }
    return STATUS_MALFORMED;
}

static enum status frames_take(struct disk_receiver *receiver)
{
    for (unsigned i = 0; i < STEP_FRAMES_MAX && !is_whole(receiver); i++) {
        struct disk_frame frame;
        const uint8_t *data;
        const enum status status = disk_channel_take(receiver->channel, &frame, &data);

        if (status != STATUS_OK) {
            return status == STATUS_BUSY ? STATUS_OK : status;
        }
        TRY(frame_do(receiver, &frame, data));
    }
    return STATUS_OK;
}

enum status disk_receiver_step(struct disk_receiver *receiver)
{
    const enum status status = frames_take(receiver);

    if (status == STATUS_FULL) {
        (void)answer(receiver, DISK_FRAME_NO_ROOM, 0);
    }
    TRY(status);
    TRY(disk_channel_flush(receiver->channel));
    if (is_whole(receiver) && disk_channel_queued_size(receiver->channel) == 0) {
        receiver->copy->state = DISK_COPY_ARRIVED;
    }
    return STATUS_OK;
}

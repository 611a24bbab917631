#include "tcd/reconcile/disk/checkpoints.h"

#include "lib/base/log.h"
#include "lib/base/message.h"
#include "lib/protocol/disk/disk_message.h"
#include "tcd/core/disk/disks.h"
#include "tcd/reconcile/base/record_map.h"

#include <stdlib.h>

enum {
    DISK_NOTES_SIZE_MAX = DISK_NOTE_COUNT_MAX * 128, /* bytes of one DiskNotes */
    PROPOSE_AGAIN_MS = 1000,
    BATCH_NOTE_COUNT_MAX = 256,
};

struct checkpoint_record {
    struct digest disk;
    struct disk_note note; /* the last one that its node has sent */
};

struct checkpoints {
    struct reconcile_context *context;
    struct record_map *records;
    struct agenda waiting; /* disks with a checkpoint that the state does not have yet */
    bool is_proposing;
};

struct checkpoints *checkpoints_new(struct reconcile_context *context)
{
    struct checkpoints *checkpoints = context_allocate(context, sizeof *checkpoints);

    *checkpoints = (struct checkpoints){.context = context};
    checkpoints->records =
        record_map_new(context, RECORD_PER_DISK, sizeof(struct checkpoint_record), NULL);
    agenda_init(&checkpoints->waiting);
    return checkpoints;
}

void checkpoints_clear(struct checkpoints *checkpoints)
{
    agenda_clear(&checkpoints->waiting);
}

static void handle_checkpoint(struct checkpoints *checkpoints, const struct node *node,
                              const Tccp__DiskNote *message)
{
    struct disk_note note = {.registration = node->registration.id};

    if (digest_of_view(protobuf_view(message->vm), &note.disk) == STATUS_OK &&
        disk_state_of_message(message->state, &note.state) &&
        disk_check_note(context_registry(checkpoints->context), &note) == REFUSAL_NONE) {
        struct checkpoint_record *record = record_map_get(checkpoints->records, &note.disk);

        record->note = note;
        agenda_add(&checkpoints->waiting, &note.disk, checkpoints->context->now_ms);
    }
}

void checkpoints_receive(struct checkpoints *checkpoints, const struct node *node,
                         struct view message)
{
    OWN(message)
    Tccp__DiskNotes *notes = (Tccp__DiskNotes *)protobuf_unpack(&tccp__disk_notes__descriptor,
                                                                message, DISK_NOTES_SIZE_MAX);

    if (notes && notes->n_notes <= DISK_NOTE_COUNT_MAX) {
        for (size_t i = 0; i < notes->n_notes; i++) {
            handle_checkpoint(checkpoints, node, notes->notes[i]);
        }
    } else {
        log_event(LOG_NOTICE, "disk-notes-ignored", "node=%s", node->name.text);
    }
}

struct checkpoint_batch {
    struct checkpoints *checkpoints;
    unsigned count;
    struct disk_note notes[BATCH_NOTE_COUNT_MAX];
};

static void batch_decided(void *argument, enum status status, const struct outcome *outcome)
{
    struct checkpoint_batch *batch = argument;
    struct checkpoints *checkpoints = batch->checkpoints;
    const bool is_applied = status == STATUS_OK && outcome->verdict == REFUSAL_NONE;

    for (unsigned i = 0; !is_applied && i < batch->count; i++) {
        agenda_add(&checkpoints->waiting, &batch->notes[i].disk,
                   checkpoints->context->now_ms + PROPOSE_AGAIN_MS);
    }
    free(batch);
    checkpoints->is_proposing = false;
    if (is_applied) {
        checkpoints_tick(checkpoints);
    }
}

void checkpoints_tick(struct checkpoints *checkpoints)
{
    const struct agenda_pass pass =
        agenda_begin(&checkpoints->waiting, checkpoints->context->now_ms);
    struct checkpoint_batch *batch = NULL;
    struct digest id;

    for (unsigned i = 0; i < BATCH_NOTE_COUNT_MAX && !checkpoints->is_proposing &&
                         agenda_pop(&checkpoints->waiting, pass, &id);
         i++) {
        const struct checkpoint_record *record = record_map_find(checkpoints->records, &id);

        if (record && disk_check_note(context_registry(checkpoints->context), &record->note) ==
                          REFUSAL_NONE) {
            batch = batch ?: calloc(1, sizeof *batch);
            ASSERT(batch);
            batch->notes[batch->count++] = record->note;
        }
    }
    if (batch) {
        struct command command = {.kind = COMMAND_DISKS_NOTED,
                                  .disks_noted = {.count = batch->count, .items = batch->notes}};

        batch->checkpoints = checkpoints;
        checkpoints->is_proposing = true;
        consensus_propose(checkpoints->context->consensus, &command, batch_decided, batch);
    }
}

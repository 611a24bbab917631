#include "tcd/backup/excerpt.h"

#include "lib/base/protobuf.h"
#include "lib/daemon/file.h"
#include "lib/perimeter/era.h"
#include "lib/protocol/audit/audit_head.h"
#include "lib/protocol/audit/audit_slice.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

void excerpt_free(struct excerpt *excerpt)
{
    free(excerpt->facts.items);
    if (excerpt->stored) {
        tccp__audit_excerpt__free_unpacked(excerpt->stored, NULL);
    }
}

/* The state's time never goes back, so the recovered state has no entry with a later time. An index
 * would not do, because the export may be from an era that began with another backup. */
static bool is_lost(const struct lost_history *lost, const struct audit_head *head,
                    const struct audit_entry *entry)
{
    return head->era >= lost->first_era && head->era < lost->end_era &&
           head->scope.epoch >= lost->epoch && entry->index < ERA_SPAN &&
           (entry->time_s > lost->since_s ||
            (entry->time_s == lost->since_s && entry->revision >= lost->revision));
}

enum status excerpt_verify(struct excerpt *excerpt, const Tccp__AuditExcerpt *message,
                           const struct excerpt_trust *trust, const struct lost_history *lost,
                           struct refusal *ret_refusal)
{
    struct audit_head head;
    unsigned count = 0;

    if (message->n_slices > EXCERPT_COUNT_MAX ||
        tccp__audit_excerpt__get_packed_size(message) > EXCERPT_SIZE_MAX) {
        return STATUS_TOO_LARGE;
    }
    TRY(audit_head_check(protobuf_view(message->head), &trust->perimeter_id, &head, ret_refusal));
    excerpt->facts.items = calloc(message->n_slices + 1, sizeof *excerpt->facts.items);
    if (!excerpt->facts.items) {
        return STATUS_NO_MEMORY;
    }
    for (size_t i = 0; i < message->n_slices; i++) {
        struct audit_fact *fact = &excerpt->facts.items[count];
        struct audit_slice slice;
        struct audit_entry entry;

        if (audit_slice_parse(protobuf_view(message->slices[i]), &slice) != STATUS_OK ||
            slice.count != 1 || !audit_slice_holds(&slice, head.size, &head.root) ||
            audit_entry_parse(slice.entries[0], &entry) != STATUS_OK ||
            entry.index != slice.first) {
            return refuse(ret_refusal, REFUSAL_AUDIT_ALTERED,
                          "an entry does not match the signed head");
        }
        if (is_lost(lost, &head, &entry) && audit_fact_of(&entry, fact)) {
            fact->position = era_floor(head.era) + entry.index;
            fact->is_trusted = digest_equal(&head.signer, &trust->signer);
            excerpt->slices[count++] = (uint16_t)i;
        }
    }
    excerpt->facts.count = count;
    return STATUS_OK;
}

static enum status path_of(const char *directory, char ret_path[PATH_MAX])
{
    return snprintf(ret_path, PATH_MAX, "%s/recovery-audit", directory) < PATH_MAX
               ? STATUS_OK
               : STATUS_TOO_LARGE;
}

enum status excerpt_store(const char *directory, struct view packed)
{
    char path[PATH_MAX];

    TRY(path_of(directory, path));
    return file_replace(path, packed);
}

enum status excerpt_load(struct excerpt *excerpt, const char *directory,
                         const struct excerpt_trust *trust, const struct lost_history *lost)
{
    OWN(bytes) struct bytes packed = {0};
    struct refusal refusal;
    char path[PATH_MAX];
    enum status status;

    TRY(path_of(directory, path));
    status = file_read(path, EXCERPT_SIZE_MAX, &packed);
    if (status != STATUS_OK) {
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    }
    excerpt->stored = (Tccp__AuditExcerpt *)protobuf_unpack(&tccp__audit_excerpt__descriptor,
                                                            bytes_view(&packed), EXCERPT_SIZE_MAX);
    return excerpt->stored ? excerpt_verify(excerpt, excerpt->stored, trust, lost, &refusal)
                           : STATUS_MALFORMED;
}

void excerpt_remove(const char *directory)
{
    char path[PATH_MAX];

    if (path_of(directory, path) == STATUS_OK) {
        (void)unlink(path);
    }
}

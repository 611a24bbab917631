/* What a disk's stored files say about themselves, for the decisions of disk_disposal.h. */
#ifndef TCCP_NODEAGENT_DISK_SURVEY_H
#define TCCP_NODEAGENT_DISK_SURVEY_H

#include "lib/protocol/disk/disk_keys.h"

enum { SURVEY_SNAPSHOT_COUNT_MAX = 256 };

struct stored_survey {
    bool exists; /* The disk itself does, whatever snapshots it has. */
    bool has_data;
    uint64_t writer;   /* the last one, according to the file `keys`; 0: not known */
    uint64_t move_era; /* of the last move in which it took part; 0 if there was none */
    /* The finished snapshots. The count may exceed the array, and then some are not listed. */
    unsigned snapshot_count;
    uint64_t snapshots[SURVEY_SNAPSHOT_COUNT_MAX];
};

/* `number` is that of a snapshot, or 0 for the disk itself. */
static inline void stored_survey_add(struct stored_survey *survey, uint64_t number)
{
    if (number == 0) {
        survey->exists = true;
    } else if (survey->snapshot_count++ < SURVEY_SNAPSHOT_COUNT_MAX) {
        survey->snapshots[survey->snapshot_count - 1] = number;
    }
}

/* Whether that disk or snapshot certainly does not exist. */
static inline bool stored_survey_lacks(const struct stored_survey *survey, uint64_t number)
{
    if (number == 0) {
        return !survey->exists;
    }
    for (unsigned i = 0; i < survey->snapshot_count; i++) {
        if (i == SURVEY_SNAPSHOT_COUNT_MAX || survey->snapshots[i] == number) {
            return false;
        }
    }
    return true;
}

static inline void stored_survey_add_keys(struct stored_survey *survey, struct view file)
{
    struct disk_keys keys;

    survey->writer = file.size > 0 && disk_keys_parse(file, &keys) == STATUS_OK ? keys.writer : 0;
}

#endif

/* What a disk's stored files say about themselves, for the decisions of disk_disposal.h. */
#ifndef TCCP_NODEAGENT_DISK_SURVEY_H
#define TCCP_NODEAGENT_DISK_SURVEY_H

#include "lib/protocol/disk/disk_keys.h"

enum { SURVEY_SNAPSHOT_COUNT_MAX = 256 };

struct stored_survey {
    bool has_data;
    uint64_t writer;   /* the last one, according to the file `keys`; 0: not known */
    uint64_t move_era; /* of the last move in which it took part; 0 if there was none */
    /* The finished snapshots. The count may exceed the array, and then some are not listed. */
    unsigned snapshot_count;
    uint64_t snapshots[SURVEY_SNAPSHOT_COUNT_MAX];
};

static inline void stored_survey_add_snapshot(struct stored_survey *survey, uint64_t number)
{
    if (survey->snapshot_count++ < SURVEY_SNAPSHOT_COUNT_MAX) {
        survey->snapshots[survey->snapshot_count - 1] = number;
    }
}

static inline void stored_survey_add_keys(struct stored_survey *survey, struct view file)
{
    struct disk_keys keys;

    survey->writer = file.size > 0 && disk_keys_parse(file, &keys) == STATUS_OK ? keys.writer : 0;
}

#endif

/* Reports how far long work has come, and lets its caller cancel it. */
#ifndef TCCP_IMAGE_IMAGE_PROGRESS_H
#define TCCP_IMAGE_IMAGE_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

struct image_progress {
    void (*show)(void *argument, unsigned percent);
    bool (*is_cancelled)(void *argument);
    void *argument;
};

/* progress: NULL where nobody looks. */
static inline void image_progress_tell(const struct image_progress *progress, uint64_t done,
                                       uint64_t total)
{
    if (progress && done <= total && total > 0) {
        progress->show(progress->argument, (unsigned)((double)done / (double)total * 100));
    }
}

static inline bool image_progress_is_cancelled(const struct image_progress *progress)
{
    return progress && progress->is_cancelled(progress->argument);
}

#endif

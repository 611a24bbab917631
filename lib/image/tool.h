/*
 * A program that works on a disk image, as a child process. It gets its files as descriptors.
 * Blocks. The child is killed if the call's `progress` is cancelled.
 */
#ifndef TCCP_IMAGE_TOOL_H
#define TCCP_IMAGE_TOOL_H

#include "lib/base/status.h"
#include "lib/image/image_progress.h"

#include <stdbool.h>

/* Where the child finds them. */
#define TOOL_SECRET_PATH "/proc/self/fd/3"
#define TOOL_TARGET_PATH "/proc/self/fd/4"
#define TOOL_SOURCE_PATH "/proc/self/fd/5"

enum { TOOL_OUTPUT_SIZE = 4096 };

struct tool_limits {
    unsigned cpu_s;
    uint64_t memory_size, target_size; /* bytes */
};

struct tool_call {
    char *const *arguments;
    int secret_fd; /* -1 where it needs none */
    int source_fd, target_fd;
    const struct image_progress *progress; /* told as by qemu-img -p */
    bool prints_to_target;                 /* its standard output */
    const struct tool_limits *limits;      /* NULL: none */
};

/* STATUS_OK when it ended with 0, STATUS_NOT_FOUND where it cannot be run, STATUS_CLOSED after an
 * interruption, else STATUS_IO. ret_output, in any case: the beginning of what it said. */
WARN_UNUSED enum status tool_run(const struct tool_call *call, char ret_output[TOOL_OUTPUT_SIZE]);

#endif

/* The directory $TCCP_PLOT, through which lying_leader.bats directs its two dishonest programs. */
#ifndef TCCP_TESTS_SYSTEM_SHARE_PLOT_H
#define TCCP_TESTS_SYSTEM_SHARE_PLOT_H

#include "lib/daemon/file.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WRAP(name) __typeof__(name) __real_##name, __wrap_##name

struct plot_path {
    char text[PATH_MAX];
};

static inline struct plot_path plot_path(const char *name, const char *suffix)
{
    const char *directory = getenv("TCCP_PLOT");
    struct plot_path path;

    ASSERT(directory);
    (void)snprintf(path.text, sizeof path.text, "%s/%s%s", directory, name, suffix);
    return path;
}

/* Returns false if the file is missing. */
static inline bool plot_read(const char *name, const char *suffix, struct bytes *ret_content)
{
    return file_read(plot_path(name, suffix).text, PATH_MAX, ret_content) == STATUS_OK;
}

#endif

#include "nodeagent/host/host_memory.h"

#include "lib/daemon/file.h"

#include <stdio.h>
#include <string.h>

#define DUMPABLE_PATH "/proc/sys/fs/suid_dumpable"
#define SWAPS_PATH "/proc/swaps"
#define COMPRESSED_MEMORY "/dev/zram"

enum { CONTENT_SIZE_MAX = 64 << 10, NAME_SHOWN_MAX = 40 };

static struct view line_take(struct view *rest)
{
    const uint8_t *end = rest->size > 0 ? memchr(rest->data, '\n', rest->size) : NULL;
    struct view line = {rest->data, end ? (size_t)(end - rest->data) : rest->size};

    rest->data += line.size + (end != NULL);
    rest->size -= line.size + (end != NULL);
    return line;
}

/* The first disk that is swapped to; empty: none. Blanks in names are escaped. */
static struct view swap_find(struct view swaps)
{
    (void)line_take(&swaps); /* headings */
    while (swaps.size > 0) {
        struct view line = line_take(&swaps);
        size_t length = 0;

        while (length < line.size && line.data[length] > ' ') {
            length++;
        }
        if (length > 0 && !view_begins_with(line, COMPRESSED_MEMORY)) {
            return (struct view){line.data, length};
        }
    }
    return (struct view){0};
}

bool host_memory_stays(struct view dumpable, struct view swaps, char *ret_why)
{
    const struct view setting = line_take(&dumpable), swap = swap_find(swaps);

    if (setting.size != 1 || setting.data[0] != '0') {
        (void)snprintf(ret_why, HOST_MEMORY_WHY_SIZE,
                       "its host may write the memory of VMs to a disk: fs.suid_dumpable is %.*s; "
                       "there: sysctl -w fs.suid_dumpable=0",
                       (int)(setting.size < 4 ? setting.size : 4), (const char *)setting.data);
        return false;
    }
    if (swap.size > 0) {
        (void)snprintf(ret_why, HOST_MEMORY_WHY_SIZE,
                       "its host may write the memory of VMs to a disk: it swaps to %.*s; there: "
                       "swapoff -a",
                       (int)(swap.size < NAME_SHOWN_MAX ? swap.size : NAME_SHOWN_MAX),
                       (const char *)swap.data);
        return false;
    }
    return true;
}

bool host_memory_stays_here(char *ret_why)
{
    OWN(bytes) struct bytes dumpable = {0};
    OWN(bytes) struct bytes swaps = {0};
    enum status status = file_read(DUMPABLE_PATH, CONTENT_SIZE_MAX, &dumpable);

    if (status == STATUS_OK) {
        status = file_read(SWAPS_PATH, CONTENT_SIZE_MAX, &swaps);
        /* A kernel without swap. */
        status = status == STATUS_NOT_FOUND ? STATUS_OK : status;
    }
    if (status != STATUS_OK) {
        (void)snprintf(ret_why, HOST_MEMORY_WHY_SIZE,
                       "its host does not show whether the memory of VMs may be written to a disk "
                       "(" DUMPABLE_PATH ", " SWAPS_PATH "): %s",
                       status_text(status));
        return false;
    }
    return host_memory_stays(bytes_view(&dumpable), bytes_view(&swaps), ret_why);
}

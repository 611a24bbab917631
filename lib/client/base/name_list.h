/* Names for people, as in "data, logs". Pure. */
#ifndef TCCP_CLIENT_NAME_LIST_H
#define TCCP_CLIENT_NAME_LIST_H

#include "lib/protocol/types/disk_state.h"

#include <stdio.h>
#include <string.h>

/* Begins as "". It has room for all snapshots of a disk. */
struct name_list {
    char text[DISK_SNAPSHOT_COUNT_MAX * (NAME_LENGTH_MAX + sizeof ", ")];
};

/* As much as fits. */
static inline void name_list_add(struct name_list *list, const char *name)
{
    const size_t used = strlen(list->text);

    (void)snprintf(list->text + used, sizeof list->text - used, "%s%s", used ? ", " : "", name);
}

#endif

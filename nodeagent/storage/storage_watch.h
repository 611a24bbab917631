/*
 * Polls a node's directories for their marks, so that the log and the coordinator learn of a mount
 * that comes late or goes away. Safety does not depend on it: see storage_mark.h. Each directory
 * has a thread of its own, because one that does not answer must not hold up anything else.
 *
 * Nothing in an export directory could show that it is the right one, so it cannot be marked
 * automatically. To keep older installations working, it needs its mark only once this node has
 * seen one there.
 */
#ifndef TCCP_NODEAGENT_STORAGE_WATCH_H
#define TCCP_NODEAGENT_STORAGE_WATCH_H

#include "nodeagent/storage/storage.h"

struct uv_loop_s;
struct storage_watch;

struct storage_watch_config {
    struct uv_loop_s *loop;
    const struct storage *storages; /* one for each role; they outlive the watch */
    const char *state_directory;
    void (*on_change)(void *argument); /* of storage_watch_unmarked() */
    void *argument;
};

WARN_UNUSED enum status storage_watch_open(const struct storage_watch_config *config,
                                           struct storage_watch **ret_watch);
/* Waits for the checks that are under way. NULL is fine. */
void storage_watch_close(struct storage_watch *watch);

/* Bit n: the directory of role n cannot be used, or has not been checked yet. 0 for NULL. */
uint32_t storage_watch_unmarked(const struct storage_watch *watch);
/* The free space of the usable directories at their last check. Zeroes for NULL. */
struct storage_space storage_watch_space(const struct storage_watch *watch);
/* From now on, an unmarked directory of disks is marked if it holds this file. NULL is fine. */
void storage_watch_expect(struct storage_watch *watch, const struct known_file *known);
/* The path by which new exports are to be written. */
const char *storage_watch_export_path(const struct storage_watch *watch);

#endif

/*
 * Remembers between runs what `host update` and `host service` have begun on a host.
 *
 * Invariant: a mark in the user's state directory is written before a node is cordoned or a level
 * is held, and is removed after that was undone. What the operator had cordoned or held stays so.
 */
#ifndef TCCP_CLI_UPDATE_MARKS_H
#define TCCP_CLI_UPDATE_MARKS_H

#include "cli/host/update_job.h"

#include <limits.h>

#define MARK_BEGUN "begun"
#define MARK_HELD "held"
#define MARK_KVM "kvm"
#define MARK_SERVICE "service" /* It holds the boot that `host service` has ended. */

struct mark_path {
    char text[PATH_MAX];
};
struct mark_path update_mark_path(const struct update_job *job, const char *kind);
enum exit_code update_mark_write(const struct update_job *job, const char *kind,
                                 struct view content);

/* Whether an earlier run has begun to update this host. The name "*" means any host. */
bool update_is_unfinished(const struct digest *perimeter_id, const char *name);

/* Cordons the node, or has the member hold the level, unless that is so already. */
enum exit_code update_hold_begin(struct update_job *job, const struct update_role *role);
/* Undoes that, and removes all marks. */
enum exit_code update_hold_end(struct update_job *job, const struct update_role *role);

#endif

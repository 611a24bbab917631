/*
 * The kernel profile of one VM's image, on this node. It is fetched beside the image, and nothing
 * waits for it but a scan. The agent checks its digest and never looks into it.
 */
#ifndef TCCP_NODEAGENT_PROFILE_COPY_H
#define TCCP_NODEAGENT_PROFILE_COPY_H

#include "nodeagent/image/image_jobs.h"

enum { PROFILE_RETRY_MS = 10000 }; /* between a failure and the next attempt, at least */

struct profile_copy;

/* Begins to fetch it. image_key: see image_cache.h; only something derived from it is kept. */
WARN_UNUSED enum status profile_copy_new(struct image_jobs *jobs, const struct digest *digest,
                                         const char *location, struct view image_key,
                                         struct profile_copy **ret_copy);
/* NULL is fine. */
void profile_copy_free(struct profile_copy *copy);

/* ret_fd can only read, and stays the copy's. STATUS_BUSY: it is being fetched, maybe anew by this
 * call. STATUS_NOT_FOUND: that has failed, and ret_why says how; it lasts until the next call. */
WARN_UNUSED enum status profile_copy_get(struct profile_copy *copy, int *ret_fd,
                                         const char **ret_why);

#endif

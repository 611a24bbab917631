/* Tells the leader whether this node can open an image's file. A customer names the path, which may
 * lead to a file system that hangs, so this has a thread of its own. */
#ifndef TCCP_NODEAGENT_FILE_SEARCH_H
#define TCCP_NODEAGENT_FILE_SEARCH_H

#include "nodeagent/common/uplink.h"

struct file_searches;

/* The uplink outlives the searches. The thread starts with the first search. */
struct file_searches *file_searches_new(struct uv_loop_s *loop, const struct uplink *uplink);
/* Waits for the search that is under way. NULL is fine. */
void file_searches_free(struct file_searches *searches);

/* Answers the leader's search with that id, unless too many are under way. */
void file_searches_start(struct file_searches *searches, const struct digest *id, const char *path);

#endif

/* Inside lib/objects: what is particular to WebDAV (RFC 4918). A directory ends with a slash. */
#ifndef TCCP_OBJECTS_WEBDAV_H
#define TCCP_OBJECTS_WEBDAV_H

#include "lib/objects/objects.h"

/* One PUT, after making the directories above it. */
WARN_UNUSED enum status webdav_put(struct objects *objects, const char *path,
                                   const struct object_source *source, struct refusal *ret_refusal);
/* As objects_list(). */
WARN_UNUSED enum status webdav_list(struct objects *objects, const char *directory,
                                    struct object_list *list, struct refusal *ret_refusal);

#endif

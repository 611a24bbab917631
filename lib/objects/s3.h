/* Inside lib/objects: what is particular to S3. The store's URL is that of a bucket or of a
 * directory in one. A directory is a prefix that ends with a slash. */
#ifndef TCCP_OBJECTS_S3_H
#define TCCP_OBJECTS_S3_H

#include "lib/objects/objects.h"

/* One PUT, or a multipart upload that resumes one which the server has kept. */
WARN_UNUSED enum status s3_put(struct objects *objects, const char *path,
                               const struct object_source *source, struct refusal *ret_refusal);
/* Discards the parts of the unfinished uploads of that object, or in that directory. */
WARN_UNUSED enum status s3_abort_uploads(struct objects *objects, const char *path,
                                         struct refusal *ret_refusal);
/* As objects_list(). */
WARN_UNUSED enum status s3_list(struct objects *objects, const char *directory,
                                struct object_list *list, struct refusal *ret_refusal);
/* As objects_remove_directory(). */
WARN_UNUSED enum status s3_remove_directory(struct objects *objects, const char *directory,
                                            struct refusal *ret_refusal);

#endif

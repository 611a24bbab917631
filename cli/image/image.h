/* How commands show the parts of an image. */
#ifndef TCCP_CLI_IMAGE_H
#define TCCP_CLI_IMAGE_H

#include "cli/common/value.h"

/* Sets profiled_kernels, and profile_gaps where there are any; nothing for what is no profile. */
void image_profile_describe(struct view file, struct value *object);

/* clang-format off */
#define SIGNED_BY_OPTION                                                                           \
    {"signed-by", 0, "FILE",                                                                       \
     "the public key that signed the image, or for a backup its key id (default: your own key, "   \
     "or that of the other owner of a backup's VM)"}
/* clang-format on */

#endif

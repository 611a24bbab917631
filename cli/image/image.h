/* How commands show the parts of an image. */
#ifndef TCCP_CLI_IMAGE_H
#define TCCP_CLI_IMAGE_H

#include "cli/common/value.h"

/* Sets profiled_kernels, and profile_gaps where there are any; nothing for what is no profile. */
void image_profile_describe(struct view file, struct value *object);

#endif

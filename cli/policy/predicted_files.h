/* The files that `policy predict` allows: those of the image's initrd, --root and --package. */
#ifndef TCCP_CLI_PREDICTED_FILES_H
#define TCCP_CLI_PREDICTED_FILES_H

#include "cli/common/cli.h"

#include "lib/policy/policy.h"

enum exit_code predicted_files_add(const struct cli *cli, struct view image, struct policy *policy);

#endif

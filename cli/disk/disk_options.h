/* The options that commands about disks share. */
#ifndef TCCP_CLI_DISK_OPTIONS_H
#define TCCP_CLI_DISK_OPTIONS_H

#include "cli/common/cli.h"

/* A size that a lasting disk can have, or an error of usage. `what`: "--disk-size". */
enum exit_code disk_size_read(const struct cli *cli, const char *what, const char *text,
                              uint64_t *ret_size);
/* For a size without a unit: warns, even with -q, if it was probably not meant as bytes. */
void disk_size_warn(const struct cli *cli, const char *what, uint64_t size);

/* clang-format off */
#define LEAVE_OUT_OPTION {"leave-out", 0, "DISK", "skip this data disk; repeatable"}
/* clang-format on */

#endif

/* What a VM's disk is to be: the options of `vm launch` about it, and its size as people type it.
 */
#ifndef TCCP_CLI_DISK_OPTIONS_H
#define TCCP_CLI_DISK_OPTIONS_H

#include "cli/common/cli.h"

struct disk_options {
    bool lasts;
    uint64_t size; /* bytes, as the guest sees it; 0: not known, and it does not last */
};

/* image_size: of the image's disk, or 0 where it is not known. Without it no disk can last: a size
 * that was asked for is refused then. */
enum exit_code disk_options_read(const struct cli *cli, uint64_t image_size,
                                 struct disk_options *ret_options);

/* A size that a lasting disk can have, or an error of usage. `what`: "--disk-size". */
enum exit_code disk_size_read(const struct cli *cli, const char *what, const char *text,
                              uint64_t *ret_size);

/* clang-format off */
#define LEAVE_OUT_OPTION {"leave-out", 0, "DISK", "skip this data disk; repeatable"}
/* clang-format on */
#define LEAVE_OUT_HINT "use --leave-out DISK to continue without a data disk"
bool disk_is_left_out(const struct cli *cli, const char *name);

#endif

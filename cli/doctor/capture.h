/* Runs a program of this host and collects what it prints. */
#ifndef TCCP_CLI_CAPTURE_H
#define TCCP_CLI_CAPTURE_H

#include "cli/common/cli.h"

#include "lib/image/tool.h"

struct capture {
    enum status status; /* STATUS_NOT_FOUND if the program is missing, STATUS_IO if it failed. */
    bool timed_out;
    struct bytes output;
    char errors[TOOL_OUTPUT_SIZE];
};
void capture_free(struct capture *capture);
DEFINE_OWN_VALUE(capture, capture_free)

/* Spaces separate the command's words, and no shell is involved. It is killed after --timeout. */
struct capture capture_run(const struct cli *cli, const char *command);

/* Reads a memory file from its start. */
WARN_UNUSED enum status capture_read(int fd, struct bytes *ret_content);

#endif

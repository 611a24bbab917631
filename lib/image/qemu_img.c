#include "lib/image/qemu_img.h"

#include "lib/base/descriptor.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define SECRET_OBJECT "secret,id=key,file=" TOOL_SECRET_PATH
#define TARGET_OPTIONS                                                                             \
    "driver=qcow2,encrypt.format=luks,encrypt.key-secret=key,file.driver=file,"                    \
    "file.filename=" TOOL_TARGET_PATH
#define QEMU_IMG "qemu-img"

static const char *last_line(char *output)
{
    size_t size = strlen(output);
    char *newline;

    while (size && output[size - 1] == '\n') {
        output[--size] = '\0';
    }
    newline = strrchr(output, '\n');
    return newline ? newline + 1 : output;
}

static enum status run(const struct tool_call *call, struct refusal *ret_refusal)
{
    char output[TOOL_OUTPUT_SIZE];
    enum status status = tool_run(call, output);

    if (status == STATUS_NOT_FOUND) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "%s cannot be run: install qemu-utils",
                      QEMU_IMG);
    }
    if (status == STATUS_OK || status == STATUS_CLOSED) {
        return status;
    }
    return refuse(ret_refusal,
                  strstr(output, strerror(ENOSPC)) || strstr(output, strerror(EFBIG)) ||
                          strstr(output, strerror(EDQUOT))
                      ? REFUSAL_NO_ROOM
                      : REFUSAL_MALFORMED,
                  "%.200s", last_line(output));
}

enum status qemu_img_convert(int source_fd, int target_fd, struct view passphrase,
                             const struct image_progress *progress, struct refusal *ret_refusal)
{
    char *const arguments[] = {
        (char[]){QEMU_IMG},
        (char[]){"convert"},
        (char[]){"-p"},
        (char[]){"--object"},
        (char[]){SECRET_OBJECT},
        (char[]){"-f"},
        (char[]){"raw"},
        (char[]){"-n"},
        (char[]){"--target-is-zero"},
        (char[]){"--target-image-opts"},
        (char[]){TOOL_SOURCE_PATH},
        (char[]){TARGET_OPTIONS},
        NULL,
    };
    OWN(fd) int secret_fd = fd_of_view("key", passphrase);

    if (secret_fd < 0) {
        return STATUS_IO;
    }
    return run(
        &(struct tool_call){arguments, secret_fd, source_fd, target_fd, .progress = progress},
        ret_refusal);
}

enum status qemu_img_to_raw(int source_fd, const char *driver, const char *options, int target_fd,
                            const struct image_progress *progress, struct refusal *ret_refusal)
{
    char source[256];
    char *const arguments[] = {
        (char[]){QEMU_IMG},
        (char[]){"convert"},
        (char[]){"-p"},
        (char[]){"-O"},
        (char[]){"raw"},
        source,
        (char[]){TOOL_TARGET_PATH},
        NULL,
    };

    /* Headers that name a backing file are refused before; this holds if one was overlooked. */
    (void)snprintf(source, sizeof source,
                   "json:{\"driver\":\"%s\",%s\"backing\":null,\"file\":{\"filename\":\"%s\"}}",
                   driver, options, TOOL_SOURCE_PATH);
    return run(&(struct tool_call){arguments, -1, source_fd, target_fd, .progress = progress},
               ret_refusal);
}

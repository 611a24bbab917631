#include "cli/doctor/capture.h"

#include "lib/base/descriptor.h"
#include "lib/checkup/checkup.h"
#include "lib/transport/timer.h"

#include <stdlib.h>
#include <string.h>

enum { WORD_COUNT_MAX = 24, OUTPUT_SIZE_MAX = 256 << 20 };

void capture_free(struct capture *capture)
{
    bytes_free(&capture->output);
}

enum status capture_read(int fd, struct bytes *ret_content)
{
    OWN(writer) struct writer writer = writer_new(OUTPUT_SIZE_MAX);

    if (lseek(fd, 0, SEEK_SET) != 0) {
        return STATUS_IO;
    }
    TRY(fd_read_rest(fd, &writer));
    return writer_take(&writer, ret_content);
}

/* After a plain `su`, and under cron, the daemons are not in root's PATH. */
static void path_extend(void)
{
    const char *path = getenv("PATH") ?: "/usr/bin";
    char *longer;

    if (!strstr(path, "/usr/sbin") &&
        asprintf(&longer, "%s:/usr/local/sbin:/usr/sbin", path) >= 0) {
        (void)setenv("PATH", longer, true);
        free(longer);
    }
}

struct capture capture_run(const struct cli *cli, const char *command)
{
    OWN(fd) int fd = memfd_create("output", MFD_CLOEXEC);
    struct checkup_text line =
        checkup_format("timeout --foreground --signal=KILL %u %s", cli->client.timeout_s, command);
    const uint64_t deadline_ms = time_boot_ms() + (uint64_t)cli->client.timeout_s * 1000;
    char *words[WORD_COUNT_MAX + 1] = {0}, *rest = line.text;
    const struct tool_call call = {.arguments = words,
                                   .secret_fd = -1,
                                   .source_fd = fd,
                                   .target_fd = fd,
                                   .prints_to_target = true};
    struct capture capture = {0};

    for (size_t i = 0; rest; i++) {
        ASSERT(i < WORD_COUNT_MAX);
        words[i] = strsep(&rest, " ");
    }
    path_extend();
    capture.status = tool_run(&call, capture.errors);
    capture.timed_out = capture.status != STATUS_OK && time_boot_ms() >= deadline_ms;
    if (capture_read(fd, &capture.output) != STATUS_OK) {
        capture.status = STATUS_IO;
    }
    return capture;
}

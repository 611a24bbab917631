#include "cli/disk/disk_options.h"

#include "lib/client/base/size_text.h"
#include "lib/protocol/types/disk_state.h"

#include <inttypes.h>

void disk_size_warn(const struct cli *cli, const char *what, uint64_t size)
{
    /* Scripts do compute sizes in bytes, but none this small. */
    if (size < (1 << 20)) {
        client_alert(&cli->client, "size-without-unit",
                     "%s has no unit, so it means %" PRIu64 " bytes; write %" PRIu64 "M or %" PRIu64
                     "G for more",
                     what, size, size, size);
    }
}

enum exit_code disk_size_read(const struct cli *cli, const char *what, const char *text,
                              uint64_t *ret_size)
{
    uint64_t size;

    if (size_parse(text, &size) != STATUS_OK || size == 0) {
        return report_usage(cli, "%s is a whole number with K, M, G or T, as in 20G, not %.80s",
                            what, *text ? text : "nothing");
    }
    if (size > DISK_SIZE_MAX) {
        return report_usage(cli, "%s is %s at most, not %s", what, size_show(DISK_SIZE_MAX).text,
                            text);
    }
    if (!disk_size_is_good(size)) {
        return report_usage(
            cli,
            "%s: %" PRIu64
            " bytes is not a whole number of sectors of %d bytes; is a unit missing?",
            what, size, DISK_SECTOR_SIZE);
    }
    if (!size_has_unit(text)) {
        disk_size_warn(cli, what, size);
    }
    *ret_size = size;
    return EXIT_DONE;
}

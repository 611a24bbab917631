#include "cli/disk/disk_options.h"

#include "lib/client/base/size_text.h"
#include "lib/protocol/types/disk_state.h"

#include <inttypes.h>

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
    *ret_size = size;
    return EXIT_DONE;
}

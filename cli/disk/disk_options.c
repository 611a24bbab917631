#include "cli/disk/disk_options.h"

#include "lib/client/base/size_text.h"
#include "lib/protocol/types/disk_state.h"

#include <inttypes.h>
#include <string.h>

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

static enum exit_code asked_size_read(const struct cli *cli, const char *text, uint64_t image_size,
                                      uint64_t *ret_size)
{
    if (option_is_set(cli, "ephemeral")) {
        return report_usage(cli, "--ephemeral and --disk-size exclude each other: an ephemeral "
                                 "disk has its image's size");
    }
    if (disk_size_read(cli, "--disk-size", text, ret_size) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    if (image_size == 0) {
        return report(cli, EXIT_FAILED, "launch from a directory that has all of the image's files",
                      "cannot create a persistent disk: the image's disk is not in the directory, "
                      "so its size is not known");
    }
    return *ret_size >= image_size
               ? EXIT_DONE
               : report_usage(cli, "--disk-size %s is less than the image's disk, which has %s",
                              text, size_show(image_size).text);
}

enum exit_code disk_options_read(const struct cli *cli, uint64_t image_size,
                                 struct disk_options *ret_options)
{
    const char *text = option_value(cli, "disk-size");

    *ret_options = (struct disk_options){
        .lasts = image_size != 0 && !option_is_set(cli, "ephemeral"),
        .size = image_size,
    };
    if (text) {
        CLI_TRY(asked_size_read(cli, text, image_size, &ret_options->size));
    }
    if (ret_options->lasts && !disk_size_is_good(ret_options->size)) {
        return report(
            cli, EXIT_FAILED, "--ephemeral gives the VM a disk that is discarded at each stop",
            "cannot create a persistent disk: the image's disk has %s, and the maximum is %s",
            size_show(image_size).text, size_show(DISK_SIZE_MAX).text);
    }
    return EXIT_DONE;
}

bool disk_is_left_out(const struct cli *cli, const char *name)
{
    const char *word;

    for (size_t i = 0; (word = option_value_at(cli, "leave-out", i)); i++) {
        if (strcmp(word, name) == 0) {
            return true;
        }
    }
    return false;
}

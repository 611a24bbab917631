/* The disk that `image seal` is given, from whatever it comes as to its encrypted file. */
#ifndef TCCP_CLI_IMAGE_DISK_H
#define TCCP_CLI_IMAGE_DISK_H

#include "cli/cli.h"

#include "lib/image/disk_image.h"
#include "lib/protocol/image_manifest.h"

struct plain_disk {
    int fd; /* raw bytes; -1: none */
    struct disk_image image;
};
void plain_disk_close(struct plain_disk *disk);
DEFINE_OWN_VALUE(plain_disk, plain_disk_close)

/* Opens the command's argument, by --format. What has to be unpacked or converted goes into files
 * without a name in `folder`: however the program ends, none of it stays. */
enum exit_code plain_disk_open(const struct cli *cli, const char *folder,
                               struct plain_disk *ret_disk);
/* Makes the file `target`, durably. */
enum exit_code plain_disk_seal(const struct cli *cli, const struct plain_disk *disk,
                               struct view image_key, const char *target,
                               struct image_blob *ret_blob);

/* STATUS_CLOSED is an interruption. */
enum exit_code report_sealing(const struct cli *cli, enum status status,
                              const struct refusal *refusal);

#endif

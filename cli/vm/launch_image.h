/* The argument of `vm launch`: a sealed image, or a disk that is sealed on the way. */
#ifndef TCCP_CLI_LAUNCH_IMAGE_H
#define TCCP_CLI_LAUNCH_IMAGE_H

#include "cli/common/cli.h"

#include "lib/client/launch/launch_job.h"
#include "lib/client/library/image_library.h"

struct launch_image {
    struct launch_source source; /* is_pending until the disk is sealed */
    struct disk_source disk;
    struct seal_request seal;
};
void launch_image_free(struct launch_image *image);
DEFINE_OWN_VALUE(launch_image, launch_image_free)

/* Does no long work. *image starts with only a `disk.fd` of -1, and must be freed in either case.
 */
enum exit_code launch_image_open(const struct cli *cli, struct launch_image *image);
/* Seals a pending image, unless the launch would be refused anyway, and completes the request. */
enum exit_code launch_image_seal(const struct cli *cli, struct client_session *session,
                                 struct launch_image *image, struct vm_launch_request *request);

/* clang-format off */
#define LAUNCH_IMAGE_OPTIONS                                                                       \
    {"checksum", 0, "CHECKSUM", "sha256:HEX or sha512:HEX of the disk; required for a URL"},       \
    {"format", 0, "FORMAT", "the disk's format, as for `image seal` (default: detected)"},         \
    {"firmware", 0, "KIND",                                                                        \
     "bios, uefi or uefi-secure-boot (default: bios, unless the disk needs uefi)"},                \
    {"cpu", 0, "LEVEL", "host, x86-64-v2, x86-64-v2-aes, x86-64-v3 or x86-64-v4 (default: host)"}, \
    {"machine", 0, "TYPE", "i440fx or q35 (default: i440fx, or q35 with Secure Boot)"}
/* clang-format on */

#endif

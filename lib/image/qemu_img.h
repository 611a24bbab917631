/*
 * qemu-img as a child process. The passphrase reaches it in a memfd, images as descriptors:
 * neither in an argument, nor in the environment. Blocks. If `progress` is cancelled, the child
 * is ended, and the call returns STATUS_CLOSED.
 */
#ifndef TCCP_IMAGE_QEMU_IMG_H
#define TCCP_IMAGE_QEMU_IMG_H

#include "lib/base/bytes.h"
#include "lib/base/refusal.h"
#include "lib/image/tool.h"

/*
 * Writes the content of the raw image at source_fd into the encrypted image at target_fd, which is
 * empty and not smaller. Refused with NOT_FOUND when there is no qemu-img, with NO_ROOM when there
 * is no room, and with MALFORMED and its own last line when it fails otherwise.
 */
WARN_UNUSED enum status qemu_img_convert(int source_fd, int target_fd, struct view passphrase,
                                         const struct image_progress *progress,
                                         struct refusal *ret_refusal);
/* Writes what the disk image at source_fd (`driver`: its format, as qemu-img calls it) holds as raw
 * bytes into the empty file at target_fd. `options`: members of a JSON object for that driver, each
 * followed by a comma. No file that it rests on is opened. Refused as above. */
WARN_UNUSED enum status qemu_img_to_raw(int source_fd, const char *driver, const char *options,
                                        int target_fd, const struct image_progress *progress,
                                        struct refusal *ret_refusal);

#endif

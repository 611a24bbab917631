/*
 * qemu-img as a child process. The passphrase reaches it in a memfd, the image as a descriptor:
 * neither in an argument, nor in the environment. Blocks; where the caller has blocked SIGINT,
 * SIGTERM or SIGHUP and one of them comes, the child is ended, and the call returns STATUS_CLOSED.
 */
#ifndef TCCP_IMAGE_QEMU_IMG_H
#define TCCP_IMAGE_QEMU_IMG_H

#include "lib/base/bytes.h"
#include "lib/base/refusal.h"

/*
 * Writes the content of the raw image `source` (an absolute path, which it cannot take for an
 * option, a protocol or JSON) into the encrypted image that is open at target_fd, which is empty
 * and not smaller. Refused with NOT_FOUND when there is no qemu-img, with NO_ROOM when there is
 * no room, and with MALFORMED and its own last line when it fails otherwise.
 */
WARN_UNUSED enum status qemu_img_convert(const char *source, int target_fd, struct view passphrase,
                                         struct refusal *ret_refusal);
/* Writes what the disk image `source` (an absolute path; `driver`: its format, as qemu-img calls
 * it) holds as raw bytes into the empty file that is open at target_fd. Refused as above. */
WARN_UNUSED enum status qemu_img_to_raw(const char *source, const char *driver, int target_fd,
                                        struct refusal *ret_refusal);

/* Does somebody who blocked those signals have one waiting? */
bool interruption_waits(void);

#endif

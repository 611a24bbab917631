/*
 * The bytes that run are the bytes that were hashed: a kernel or initrd is copied into memory that
 * is sealed against every change, and hashed in the same pass. Whoever changes the original later,
 * or between two readings of it, changes nothing. Blocks.
 */
#ifndef TCCP_IMAGE_IMAGE_COPY_H
#define TCCP_IMAGE_IMAGE_COPY_H

#include "lib/base/refusal.h"
#include "lib/base/sha256.h"
#include "lib/image/image_progress.h"

/* Of a kernel or an initrd, in bytes: they are held in memory. */
enum { IMAGE_KERNEL_SIZE_MAX = 512 << 20 };

/* SHA-256 and size of all that can be read from `fd`, from its beginning. */
WARN_UNUSED enum status image_digest(int fd, struct digest *ret_digest, uint64_t *ret_size);
/* The same of a file, and tells how far it is. STATUS_CLOSED: interrupted (qemu_img.h). */
WARN_UNUSED enum status image_digest_showing(int fd, const struct image_progress *progress,
                                             struct digest *ret_digest, uint64_t *ret_size);

/*
 * Copies `size` bytes from `source_fd` and checks their digest; refused (REFUSAL_IMAGE_DIGEST) when
 * there are fewer or more, or when the digest is another; refused (REFUSAL_NOT_FOUND), with the
 * system's reason, where there is no room or the source cannot be read. ret_fd can only read, is
 * close-on-exec, and is the only way to the copy. Nothing is left behind on failure.
 */
WARN_UNUSED enum status image_copy(int source_fd, uint64_t size, const struct digest *digest,
                                   int *ret_fd, struct refusal *ret_refusal);
/* The same into an empty file, for what is too large for memory. STATUS_CLOSED: interrupted. */
WARN_UNUSED enum status image_copy_to(int source_fd, uint64_t size, const struct digest *digest,
                                      int target_fd, const struct image_progress *progress,
                                      struct refusal *ret_refusal);

#endif

#include "lib/image/image_copy.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { CHUNK_SIZE = 1024 * 1024 };

/* One pass: what goes to target_fd (-1: nowhere) is what is hashed. Stops beyond size_max. */
static enum status pass(int source_fd, int target_fd, uint64_t size_max,
                        const struct image_progress *progress, struct digest *ret_digest,
                        uint64_t *ret_size)
{
    OWN(bytes) struct bytes chunk = {0};
    struct sha256 hash;
    uint64_t total = 0;
    ssize_t size;

    TRY(bytes_new(CHUNK_SIZE, &chunk));
    sha256_init(&hash);
    while ((size = TEMP_FAILURE_RETRY(pread(source_fd, chunk.data, chunk.size, (off_t)total))) !=
           0) {
        const struct view piece = {chunk.data, (size_t)size};

        if (image_progress_is_cancelled(progress)) {
            return STATUS_CLOSED;
        }
        if (size < 0 || piece.size > size_max - total) {
            return size < 0 ? STATUS_IO : STATUS_TOO_LARGE;
        }
        total += piece.size;
        sha256_update(&hash, piece);
        image_progress_tell(progress, total, size_max);
        if (target_fd >= 0 && !fd_write_all(target_fd, piece)) {
            return STATUS_IO;
        }
    }
    *ret_digest = sha256_final(&hash);
    *ret_size = total;
    return STATUS_OK;
}

enum status image_digest(int fd, struct digest *ret_digest, uint64_t *ret_size)
{
    return pass(fd, -1, UINT64_MAX, NULL, ret_digest, ret_size);
}

enum status image_digest_showing(int fd, const struct image_progress *progress,
                                 struct digest *ret_digest, uint64_t *ret_size)
{
    const off_t size = lseek(fd, 0, SEEK_END);

    return size < 0 ? STATUS_IO : pass(fd, -1, (uint64_t)size, progress, ret_digest, ret_size);
}

/* No write comes after this: the copy's only descriptor left can only read. */
static enum status memory_seal(int fd, int *ret_fd)
{
    if (fcntl(fd, F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) != 0) {
        return STATUS_IO;
    }
    *ret_fd = fd_reopen(fd, O_RDONLY);
    return *ret_fd >= 0 ? STATUS_OK : STATUS_IO;
}

static enum status fill(int source_fd, uint64_t size, const struct digest *digest, int target_fd,
                        const struct image_progress *progress, struct refusal *ret_refusal)
{
    struct digest seen;
    uint64_t seen_size = 0;
    enum status status = pass(source_fd, target_fd, size, progress, &seen, &seen_size);

    if (status == STATUS_TOO_LARGE || (status == STATUS_OK && seen_size < size)) {
        return refuse(ret_refusal, REFUSAL_IMAGE_DIGEST,
                      "the image is %s than the %" PRIu64 " bytes of its manifest",
                      status == STATUS_OK ? "shorter" : "longer", size);
    }
    if (status == STATUS_IO) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "the image cannot be copied: %s",
                      strerror(errno));
    }
    TRY(status);
    if (!digest_equal(&seen, digest)) {
        return refuse(ret_refusal, REFUSAL_IMAGE_DIGEST, "SHA-256 %s..., expected %s...",
                      hex_short(digest_view(&seen)).text, hex_short(digest_view(digest)).text);
    }
    return STATUS_OK;
}

enum status image_copy(int source_fd, uint64_t size, const struct digest *digest, int *ret_fd,
                       struct refusal *ret_refusal)
{
    OWN(fd) int fd = memfd_create("tccp-image", MFD_CLOEXEC | MFD_ALLOW_SEALING);

    if (fd < 0) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "no memory for the image: %s",
                      strerror(errno));
    }
    TRY(fill(source_fd, size, digest, fd, NULL, ret_refusal));
    return memory_seal(fd, ret_fd);
}

enum status image_copy_to(int source_fd, uint64_t size, const struct digest *digest, int target_fd,
                          const struct image_progress *progress, struct refusal *ret_refusal)
{
    return fill(source_fd, size, digest, target_fd, progress, ret_refusal);
}

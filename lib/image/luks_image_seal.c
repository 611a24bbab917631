/* The function of luks_image.h that runs qemu-img, which a node never does. */
#include "lib/image/luks_image.h"

#include "lib/base/descriptor.h"
#include "lib/image/qcow2.h"
#include "lib/image/qemu_img.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

enum status luks_image_seal(const char *source, const char *target, struct view passphrase,
                            const struct image_progress *progress, struct refusal *ret_refusal)
{
    OWN(fd) int fd = -1;
    struct stat info;
    off_t size = -1;

    if (source[0] != '/') {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "%.200s is not an absolute path", source);
    }
    /* A pipe with that name would hold us up. */
    fd = open(source, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (fd < 0) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "%.150s: %s", source, strerror(errno));
    }
    if (fstat(fd, &info) == 0 && (S_ISREG(info.st_mode) || S_ISBLK(info.st_mode))) {
        size = lseek(fd, 0, SEEK_END);
    }
    if (size < 0) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "%.150s is neither a file nor a disk",
                      source);
    }
    /* As QEMU sees it, in whole sectors. */
    return luks_image_make(target, roundup((uint64_t)size, QCOW2_SECTOR_SIZE), passphrase,
                           &(struct luks_content){qemu_img_convert, fd, progress}, ret_refusal);
}

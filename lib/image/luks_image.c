#include "lib/image/luks_image.h"

#include "lib/base/descriptor.h"
#include "lib/base/secret.h"
#include "lib/crypto/entropy.h"
#include "lib/image/qcow2.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

static enum status passphrase_check(struct view passphrase, struct refusal *ret_refusal)
{
    bool good = passphrase.size >= IMAGE_PASSPHRASE_SIZE_MIN &&
                passphrase.size <= IMAGE_PASSPHRASE_SIZE_MAX;

    for (size_t i = 0; good && i < passphrase.size; i++) {
        good = passphrase.data[i] > 0x20 && passphrase.data[i] < 0x7f;
    }
    return good ? STATUS_OK
                : refuse(ret_refusal, REFUSAL_MALFORMED,
                         "the passphrase is not a text of %d to %d characters",
                         IMAGE_PASSPHRASE_SIZE_MIN, IMAGE_PASSPHRASE_SIZE_MAX);
}

static enum status size_check(uint64_t size, struct refusal *ret_refusal)
{
    if (size > QCOW2_DISK_SIZE_MAX) {
        return refuse(ret_refusal, REFUSAL_TOO_LARGE,
                      "a disk of %" PRIu64 " bytes; the most is %" PRIu64, size,
                      QCOW2_DISK_SIZE_MAX);
    }
    if (size == 0 || size % QCOW2_SECTOR_SIZE) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "a disk of %" PRIu64 " bytes, not some sectors of %d", size,
                      QCOW2_SECTOR_SIZE);
    }
    return STATUS_OK;
}

/* What a person can mend has a name. */
static enum status refuse_write(const char *target, int error, struct refusal *ret_refusal)
{
    if (error == ENOSPC || error == EDQUOT || error == EFBIG) {
        return refuse(ret_refusal, REFUSAL_NO_ROOM, "%.150s: %s", target, strerror(error));
    }
    return STATUS_IO;
}

/* An empty image, into the empty file at fd. */
static enum status fill(int fd, const char *target, uint64_t size, struct view passphrase,
                        struct refusal *ret_refusal)
{
    OWN(secret) struct secret entropy = {0};
    OWN(bytes) struct bytes head = {0};
    uint64_t file_size;

    TRY(secret_new(sizeof(struct luks1_entropy), &entropy));
    entropy_fill(entropy.data, entropy.size);
    TRY(qcow2_format(size, passphrase, (const struct luks1_entropy *)entropy.data, &head,
                     &file_size));
    if (!fd_write_all(fd, bytes_view(&head)) || ftruncate(fd, (off_t)file_size) != 0) {
        return refuse_write(target, errno, ret_refusal);
    }
    return STATUS_OK;
}

enum status luks_image_make(const char *target, uint64_t size, struct view passphrase,
                            const struct luks_content *content, struct refusal *ret_refusal)
{
    enum status status;
    int fd;

    if (target[0] != '/') {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "%.200s is not an absolute path", target);
    }
    TRY(passphrase_check(passphrase, ret_refusal));
    TRY(size_check(size, ret_refusal));
    fd = open(target, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0) {
        return refuse(ret_refusal, errno == EEXIST ? REFUSAL_ALREADY_EXISTS : REFUSAL_NOT_FOUND,
                      "%.150s: %s", target, strerror(errno));
    }
    status = fill(fd, target, size, passphrase, ret_refusal);
    if (status == STATUS_OK && content) {
        status = content->copy(content->source_fd, fd, passphrase, content->progress, ret_refusal);
    }
    /* Some file systems say only here that they had no room. */
    if (close(fd) != 0 && status == STATUS_OK) {
        status = refuse_write(target, errno, ret_refusal);
    }
    if (status != STATUS_OK) {
        (void)unlink(target);
    }
    return status;
}

enum status luks_image_create(const char *target, uint64_t size, struct view passphrase,
                              struct refusal *ret_refusal)
{
    return luks_image_make(target, size, passphrase, NULL, ret_refusal);
}

enum status luks_image_parse(struct view header, uint64_t *ret_disk_size,
                             struct refusal *ret_refusal)
{
    struct qcow2_header parsed;

    TRY(qcow2_header_parse(header, &parsed, ret_refusal));
    if (parsed.crypt_method != QCOW2_CRYPT_LUKS) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the image is not encrypted with LUKS");
    }
    *ret_disk_size = parsed.disk_size;
    return STATUS_OK;
}

enum status luks_image_inspect(int fd, uint64_t *ret_disk_size, struct refusal *ret_refusal)
{
    uint8_t header[LUKS_HEADER_SIZE];
    ssize_t size = pread(fd, header, sizeof header, 0);

    if (size < 0) {
        return STATUS_IO;
    }
    return luks_image_parse((struct view){header, (size_t)size}, ret_disk_size, ret_refusal);
}

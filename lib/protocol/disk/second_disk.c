#include "lib/protocol/disk/second_disk.h"

static struct digest box_subject(const struct digest *disk, const char *name, struct view origin)
{
    uint8_t all[SHA256_SIZE + NAME_LENGTH_MAX + 1 + SHA256_SIZE] = {0};
    const struct view text = view_string(name);
    size_t size = SHA256_SIZE + text.size;

    ASSERT(text.size <= NAME_LENGTH_MAX);
    memcpy(all, disk->bytes, SHA256_SIZE);
    memcpy(all + SHA256_SIZE, text.data, text.size);
    if (origin.size > 0) {
        const struct digest digest = sha256(origin);

        memcpy(all + size + 1, digest.bytes, SHA256_SIZE);
        size += 1 + SHA256_SIZE;
    }
    return sha256((struct view){all, size});
}

enum status disk_key_box_seal(struct view vm_key, const struct digest *disk, const char *name,
                              struct view origin, struct view disk_key,
                              const uint8_t nonce[AEAD_NONCE_SIZE], struct bytes *ret_box)
{
    const struct digest subject = box_subject(disk, name, origin);
    OWN(secret) struct secret box_key = {0};

    ASSERT(disk_key.size == VM_KEY_SIZE);
    TRY(vm_box_key(vm_key, BOX_DISK_KEY, &subject, &box_key));
    return vm_box_seal(secret_view(&box_key), nonce, disk_key, ret_box);
}

enum status disk_key_box_open(struct view vm_key, const struct digest *disk, const char *name,
                              struct view origin, struct view box, struct secret *ret_disk_key)
{
    const struct digest subject = box_subject(disk, name, origin);

    return box.size == DISK_KEY_BOX_SIZE
               ? vm_box_open_secret(vm_key, BOX_DISK_KEY, &subject, box, ret_disk_key)
               : STATUS_MALFORMED;
}

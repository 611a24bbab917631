#include "lib/protocol/disk/disk_origin.h"

#include <string.h>

enum { FORMAT = 1 };

void disk_origin_free(struct disk_origin *origin)
{
    secret_free(&origin->passphrase);
}

enum status disk_origin_seal(const struct disk_origin *origin, struct view disk_key,
                             const struct digest *disk, const uint8_t nonce[AEAD_NONCE_SIZE],
                             struct bytes *ret_box)
{
    OWN(writer) struct writer writer = writer_new(DISK_ORIGIN_SIZE_MAX);
    OWN(secret) struct secret plaintext = {0}, key = {0};
    OWN(bytes) struct bytes head = {0};

    ASSERT(origin->passphrase.size == VM_PASSPHRASE_SIZE);
    writer_u8(&writer, FORMAT);
    writer_view(&writer, digest_view(&origin->blob.digest));
    writer_u64(&writer, origin->blob.size);
    writer_sized16(&writer, view_string(origin->location));
    TRY(writer_take(&writer, &head));
    /* A writer would leave copies of the passphrase behind as it grows. */
    TRY(secret_new(head.size + VM_PASSPHRASE_SIZE, &plaintext));
    memcpy(plaintext.data, head.data, head.size);
    memcpy(plaintext.data + head.size, origin->passphrase.data, VM_PASSPHRASE_SIZE);
    TRY(vm_box_key(disk_key, BOX_DISK_ORIGIN, disk, &key));
    return vm_box_seal(secret_view(&key), nonce, secret_view(&plaintext), ret_box);
}

enum status disk_origin_parse(struct view bytes, struct disk_origin *ret_origin)
{
    struct reader reader = reader_of(bytes);
    struct disk_origin origin = {.location = ""};
    struct view location, passphrase;

    reader_require(&reader, reader_u8(&reader) == FORMAT);
    reader_copy(&reader, origin.blob.digest.bytes, sizeof origin.blob.digest.bytes);
    origin.blob.size = reader_u64(&reader);
    location = reader_sized16(&reader, REQUEST_LOCATION_LENGTH_MAX);
    passphrase = reader_view(&reader, VM_PASSPHRASE_SIZE);
    if (!reader_done(&reader) || location.size == 0 || !image_blob_is_valid(&origin.blob)) {
        return STATUS_MALFORMED;
    }
    memcpy(origin.location, location.data, location.size);
    if (strlen(origin.location) != location.size ||
        !protocol_text_good(origin.location, REQUEST_LOCATION_LENGTH_MAX)) {
        return STATUS_MALFORMED;
    }
    TRY(secret_copy(passphrase, &origin.passphrase));
    *ret_origin = origin;
    return STATUS_OK;
}

enum status disk_origin_open(struct view box, struct view disk_key, const struct digest *disk,
                             struct disk_origin *ret_origin)
{
    OWN(secret) struct secret plaintext = {0};

    if (box.size == 0) {
        *ret_origin = (struct disk_origin){.location = ""};
        return STATUS_OK;
    }
    TRY(vm_box_open_secret(disk_key, BOX_DISK_ORIGIN, disk, box, &plaintext));
    return disk_origin_parse(secret_view(&plaintext), ret_origin);
}

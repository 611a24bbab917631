#include "lib/protocol/vm/rescue_boot.h"

#include <string.h>

enum { FORMAT = 1, TAIL_SIZE = VM_BOX_OVERHEAD + VM_PASSPHRASE_SIZE };
#define KEY_TAG "tccp-rescue-boot"

void rescue_boot_free(struct rescue_boot *rescue)
{
    bytes_free(&rescue->bytes);
}

enum status rescue_boot_make(const struct rescue_boot_content *content, struct view key,
                             const uint8_t nonce[AEAD_NONCE_SIZE], struct bytes *ret_bytes)
{
    OWN(writer) struct writer writer = writer_new(RESCUE_BOOT_SIZE_MAX);
    OWN(secret) struct secret subkey = {0};
    OWN(bytes) struct bytes sealed = {0};

    ASSERT(content->passphrase.size == VM_PASSPHRASE_SIZE);
    writer_u8(&writer, FORMAT);
    writer_u64(&writer, content->start_generation);
    writer_sized16(&writer, content->manifest);
    writer_sized16(&writer, view_string(content->location));
    TRY(vm_subkey(key, KEY_TAG, &content->vm, &subkey));
    TRY(aead_seal(secret_view(&subkey), nonce, (struct view){writer.data, writer.size},
                  content->passphrase, &sealed));
    writer_view(&writer, (struct view){nonce, AEAD_NONCE_SIZE});
    writer_view(&writer, bytes_view(&sealed));
    return writer_take(&writer, ret_bytes);
}

enum status rescue_boot_check_image(const struct image_manifest *manifest, uint64_t disk_size,
                                    struct refusal *ret_refusal)
{
    if (manifest->platform.firmware != FIRMWARE_BIOS) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "a rescue image has to be sealed with --firmware bios");
    }
    if (manifest->disk.size > RESCUE_DISK_SIZE_MAX || disk_size > RESCUE_DISK_SIZE_MAX) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "the disk of a rescue image has at most %d GiB", RESCUE_DISK_GIB_MAX);
    }
    return STATUS_OK;
}

static bool location_read(struct view text, char ret_location[REQUEST_LOCATION_LENGTH_MAX + 1])
{
    if (text.size == 0) {
        return false;
    }
    memcpy(ret_location, text.data, text.size);
    ret_location[text.size] = '\0';
    return strlen(ret_location) == text.size &&
           protocol_text_good(ret_location, REQUEST_LOCATION_LENGTH_MAX);
}

enum status rescue_boot_parse(struct view bytes, struct rescue_boot *ret_rescue,
                              struct refusal *ret_refusal)
{
    struct reader reader = reader_of(bytes);
    struct rescue_boot rescue = {.location = ""};
    struct view manifest, location;

    if (bytes.size == 0) {
        *ret_rescue = rescue;
        return STATUS_OK;
    }
    reader_require(&reader, reader_u8(&reader) == FORMAT);
    rescue.start_generation = reader_u64(&reader);
    manifest = reader_sized16(&reader, IMAGE_MANIFEST_SIZE_MAX);
    location = reader_sized16(&reader, REQUEST_LOCATION_LENGTH_MAX);
    (void)reader_view(&reader, TAIL_SIZE);
    if (!reader_done(&reader) || rescue.start_generation == 0 ||
        !location_read(location, rescue.location)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "rescue boot");
    }
    TRY(image_manifest_parse(manifest, &rescue.manifest, ret_refusal));
    TRY(rescue_boot_check_image(&rescue.manifest, 0, ret_refusal));
    rescue.image = image_manifest_digest(manifest);
    TRY(bytes_copy(bytes, &rescue.bytes));
    *ret_rescue = rescue;
    return STATUS_OK;
}

enum status rescue_boot_open(const struct rescue_boot *rescue, struct view key,
                             const struct digest *vm, uint64_t start_generation,
                             struct secret *ret_passphrase, struct refusal *ret_refusal)
{
    struct reader reader = reader_of(bytes_view(&rescue->bytes));
    OWN(secret) struct secret subkey = {0};
    uint8_t nonce[AEAD_NONCE_SIZE];
    struct view head;
    enum status status;

    ASSERT(rescue->bytes.size > TAIL_SIZE);
    if (rescue->start_generation != start_generation) {
        return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED, "the rescue boot is for another start");
    }
    head = reader_view(&reader, rescue->bytes.size - TAIL_SIZE);
    reader_copy(&reader, nonce, sizeof nonce);
    TRY(vm_subkey(key, KEY_TAG, vm, &subkey));
    status =
        aead_open_secret(secret_view(&subkey), nonce, head, reader_rest(&reader), ret_passphrase);
    return status == STATUS_UNTRUSTED ? refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED,
                                               "the rescue boot was not made with this VM's key")
                                      : status;
}

void rescue_boot_adapt(const struct rescue_boot *rescue, struct image_manifest *manifest)
{
    manifest->kernel = rescue->manifest.kernel;
    manifest->initrd = rescue->manifest.initrd;
    memcpy(manifest->command_line, rescue->manifest.command_line, sizeof manifest->command_line);
    manifest->platform.firmware = FIRMWARE_BIOS;
    /* Only this board has an address to spare for the VM's boot disk. */
    manifest->platform.board = BOARD_I440FX_7_2;
}

#include "lib/protocol/vm/vm_keys.h"

#include "lib/crypto/kdf.h"
#include "lib/protocol/vm/vm_secret.h"

enum { RAW_KEY_SIZE = VM_PASSPHRASE_SIZE / 2, INFO_SIZE_MAX = 64 };

static enum status passphrase_derive(struct view key, struct view info,
                                     struct secret *ret_passphrase)
{
    static const char digits[] = "0123456789abcdef";
    OWN(secret) struct secret raw = {0};
    OWN(secret) struct secret text = {0};

    ASSERT(key.size == VM_KEY_SIZE);
    TRY(hkdf_secret(key, (struct view){0}, info, RAW_KEY_SIZE, &raw));
    TRY(secret_new(VM_PASSPHRASE_SIZE, &text));
    for (size_t i = 0; i < RAW_KEY_SIZE; i++) {
        text.data[2 * i] = (uint8_t)digits[raw.data[i] >> 4];
        text.data[2 * i + 1] = (uint8_t)digits[raw.data[i] & 0xf];
    }
    *ret_passphrase = TAKE(text);
    return STATUS_OK;
}

enum status vm_key_derive(struct view image_key, struct view salt, struct secret *ret_key)
{
    return salt.size == 0
               ? secret_copy(image_key, ret_key)
               : hkdf_secret(image_key, salt, view_string("tccp-vm-key"), VM_KEY_SIZE, ret_key);
}

enum status vm_subkey(struct view key, const char *tag, const struct digest *vm,
                      struct secret *ret_subkey)
{
    OWN(writer) struct writer writer = writer_new(INFO_SIZE_MAX);
    OWN(bytes) struct bytes info = {0};

    ASSERT(key.size == VM_KEY_SIZE);
    writer_view(&writer, view_string(tag));
    writer_view(&writer, digest_view(vm));
    TRY(writer_take(&writer, &info));
    return hkdf_secret(key, (struct view){0}, bytes_view(&info), VM_KEY_SIZE, ret_subkey);
}

enum status vm_image_key(struct view key, struct secret *ret_passphrase)
{
    return passphrase_derive(key, view_string("tccp-image-key"), ret_passphrase);
}

enum status vm_image_disk_key(struct view key, const char *name, struct secret *ret_passphrase)
{
    OWN(writer) struct writer writer = writer_new(INFO_SIZE_MAX);
    OWN(bytes) struct bytes info = {0};

    writer_view(&writer, view_string("tccp-image-disk-key"));
    writer_view(&writer, view_string(name));
    TRY(writer_take(&writer, &info));
    return passphrase_derive(key, bytes_view(&info), ret_passphrase);
}

enum status vm_overlay_key(struct view key, const struct digest *vm, uint64_t generation,
                           struct secret *ret_passphrase)
{
    OWN(writer) struct writer writer = writer_new(INFO_SIZE_MAX);
    OWN(bytes) struct bytes info = {0};

    writer_view(&writer, view_string("tccp-overlay-key"));
    writer_view(&writer, digest_view(vm));
    writer_u64(&writer, generation);
    TRY(writer_take(&writer, &info));
    return passphrase_derive(key, bytes_view(&info), ret_passphrase);
}

enum status vm_disk_key(struct view key, const struct digest *vm, struct secret *ret_key)
{
    return vm_subkey(key, "tccp-disk-key", vm, ret_key);
}

enum status vm_ephemeral_disk_key(struct view key, const struct digest *vm,
                                  uint64_t start_generation, struct secret *ret_key)
{
    OWN(writer) struct writer writer = writer_new(INFO_SIZE_MAX);
    OWN(bytes) struct bytes info = {0};

    ASSERT(key.size == VM_KEY_SIZE);
    writer_view(&writer, view_string("tccp-ephemeral-key"));
    writer_view(&writer, digest_view(vm));
    writer_u64(&writer, start_generation);
    TRY(writer_take(&writer, &info));
    return hkdf_secret(key, (struct view){0}, bytes_view(&info), VM_KEY_SIZE, ret_key);
}

#include "lib/protocol/registration/volume_keys.h"

#include "lib/protocol/wire/sealing.h"

#include <string.h>

enum {
    ITEM_SIZE = SHA256_SIZE + VOLUME_WRAPPING_KEY_SIZE,
    PLAINTEXT_SIZE_MAX = VOLUME_KEY_COUNT_MAX * ITEM_SIZE,
};

void volume_keys_free(struct volume_keys *keys)
{
    secret_free(&keys->plaintext);
}

enum status volume_keys_add(struct volume_keys *keys, const struct digest *ek, struct view key)
{
    uint8_t *item;

    if (keys->count == VOLUME_KEY_COUNT_MAX || key.size != VOLUME_WRAPPING_KEY_SIZE) {
        return STATUS_MALFORMED;
    }
    if (keys->count == 0) {
        TRY(secret_new(PLAINTEXT_SIZE_MAX, &keys->plaintext));
    }
    item = keys->plaintext.data + keys->count * ITEM_SIZE;
    memcpy(item, ek->bytes, SHA256_SIZE);
    memcpy(item + SHA256_SIZE, key.data, key.size);
    keys->wrappings[keys->count++] = (struct volume_wrapping){*ek, {item + SHA256_SIZE, key.size}};
    return STATUS_OK;
}

enum status volume_keys_seal(const struct volume_keys *keys, const struct scope *scope,
                             struct view tk_kem, const uint8_t entropy[HPKE_ENTROPY_SIZE],
                             struct writer *list)
{
    OWN(bytes) struct bytes info = {0}, sealed = {0};

    TRY(sealing_info(SEALING_VOLUME, scope, &info));
    TRY(hpke_seal(tk_kem, bytes_view(&info), (struct view){0},
                  (struct view){keys->plaintext.data, keys->count * ITEM_SIZE}, entropy, &sealed));
    writer_u64(list, scope->epoch);
    writer_sized16(list, bytes_view(&sealed));
    return list->status;
}

static enum status epoch_find(struct view list, uint64_t epoch, struct view *ret_sealed)
{
    for (struct reader reader = reader_of(list); reader.left > 0 && !reader.bad;) {
        const bool is_wanted = reader_u64(&reader) == epoch;

        *ret_sealed = reader_sized16(&reader, PLAINTEXT_SIZE_MAX + HPKE_OVERHEAD);
        if (is_wanted && !reader.bad) {
            return STATUS_OK;
        }
    }
    return STATUS_NOT_FOUND;
}

enum status volume_keys_open(struct view list, const struct scope *scope,
                             const struct private_key *tk_kem, struct volume_keys *ret_keys)
{
    OWN(volume_keys) struct volume_keys keys = {0};
    OWN(secret) struct secret plaintext = {0};
    OWN(bytes) struct bytes info = {0};
    struct view sealed;

    TRY(epoch_find(list, scope->epoch, &sealed));
    TRY(sealing_info(SEALING_VOLUME, scope, &info));
    TRY(hpke_open(tk_kem, bytes_view(&info), (struct view){0}, sealed, &plaintext));
    for (struct reader reader = reader_of(secret_view(&plaintext));
         keys.count == 0 || !reader_done(&reader);) {
        struct digest ek;

        reader_copy(&reader, ek.bytes, SHA256_SIZE);
        TRY(volume_keys_add(&keys, &ek, reader_view(&reader, VOLUME_WRAPPING_KEY_SIZE)));
    }
    *ret_keys = TAKE(keys);
    return STATUS_OK;
}

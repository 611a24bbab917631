/* The keys of a closed node's volume, one sealed item for each epoch. */
#include "lib/protocol/registration/volume_keys.h"
#include "lib/protocol/wire/sealing.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct scope scope = {.epoch = 2};

static void list_open(struct view list, const struct private_key *key)
{
    OWN(volume_keys) struct volume_keys keys = {0};

    if (volume_keys_open(list, &scope, key, &keys) == STATUS_OK) {
        ASSERT(keys.count >= 1 && keys.count <= VOLUME_KEY_COUNT_MAX);
        ASSERT(keys.wrappings[keys.count - 1].key.size == VOLUME_WRAPPING_KEY_SIZE);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t entropy[HPKE_ENTROPY_SIZE] = {1};
    static struct private_key *key;
    OWN(bytes) struct bytes info = {0}, sealed = {0};
    OWN(writer) struct writer list = writer_new(1024);
    uint8_t point[P256_POINT_SIZE];

    if (!key) {
        ASSERT(private_key_derive_p256(view_string("the recipient's keying material."), &key) ==
               STATUS_OK);
    }
    list_open((struct view){data, size}, key);

    /* The fuzzer cannot guess a tag, so the input also serves as the sealed content. */
    private_key_point(key, point);
    ASSERT(sealing_info(SEALING_VOLUME, &scope, &info) == STATUS_OK);
    if (hpke_seal(VIEW_OF_ARRAY(point), bytes_view(&info), (struct view){0},
                  (struct view){data, size}, entropy, &sealed) == STATUS_OK) {
        writer_u64(&list, scope.epoch);
        writer_sized16(&list, bytes_view(&sealed));
        list_open((struct view){list.data, list.size}, key);
    }
    return 0;
}

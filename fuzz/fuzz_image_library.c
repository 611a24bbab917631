/* What a launch reads from outside: lists of checksums, cloud.cfg of a disk, and wrapped keys. */
#include "lib/client/image/default_user.h"
#include "lib/client/image/wrapped_key.h"
#include "lib/crypto/checksum.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool has_valid_size(const struct checksum *checksum)
{
    return checksum->size == SHA256_SIZE || checksum->size == SHA512_SIZE;
}

static void wrapped_key_try(struct view file)
{
    static const uint8_t seed[32] = {1};
    OWN(private_key) struct private_key *identity = NULL;
    OWN(secret) struct secret key = {0};
    enum status status = private_key_derive_p256(VIEW_OF_ARRAY(seed), &identity);

    ASSERT(status == STATUS_OK);
    /* No input has this identity's signature. */
    status = wrapped_key_open(file, identity, &key);
    ASSERT(status != STATUS_OK);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view input = {data, size};
    const struct default_user user = default_user_parse(input);
    struct checksum checksum;

    ASSERT(strspn(user.name, "abcdefghijklmnopqrstuvwxyz0123456789_-.") == strlen(user.name));
    ASSERT(user.name[0] != '-');
    if (checksum_parse(input, &checksum) == STATUS_OK) {
        ASSERT(has_valid_size(&checksum));
    }
    if (checksum_find(input, "disk.img", &checksum) == STATUS_OK) {
        ASSERT(has_valid_size(&checksum));
    }
    if (wrapped_key_is_one(input)) {
        wrapped_key_try(input);
    }
    return 0;
}

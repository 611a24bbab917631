#include "nodeagent/registration/volume_pin.h"

#include "lib/daemon/file.h"

#include <inttypes.h>
#include <string.h>

enum status volume_pin_load(const char *path, struct volume_pin *ret_pin)
{
    OWN(bytes) struct bytes content = {0};

    TRY(file_read(path, sizeof *ret_pin, &content));
    if (content.size != sizeof *ret_pin) {
        return STATUS_MALFORMED;
    }
    memcpy(ret_pin, content.data, sizeof *ret_pin);
    return STATUS_OK;
}

enum status volume_pin_store(const struct volume_pin *pin, const char *path)
{
    return file_replace(path, (struct view){(const uint8_t *)pin, sizeof *pin});
}

enum status volume_pin_check(const struct volume_pin *pin, struct view sealed_keys,
                             const struct private_key *tk_kem, struct refusal *ret_refusal)
{
    OWN(volume_keys) struct volume_keys keys = {0};

    if (volume_keys_open(sealed_keys, &pin->scope, tk_kem, &keys) == STATUS_OK) {
        for (size_t i = 0; i < keys.count; i++) {
            const struct digest key = sha256(keys.wrappings[i].key);

            if (digest_equal(&key, &pin->key)) {
                return STATUS_OK;
            }
        }
    }
    return refuse(ret_refusal, REFUSAL_NOT_CLOSED,
                  "it sent no key for this node's volume of epoch %" PRIu64
                  ": hand that epoch over and approve this image, or wipe the node",
                  pin->scope.epoch);
}

#include "nodeagent/unlock.h"

#include "lib/appliance/init_link.h"
#include "lib/base/log.h"
#include "lib/protocol/registration/volume_keys.h"

bool node_volume_unlock(int init_link, const struct registrant *registrant)
{
    char why[INIT_SENTENCE_SIZE] =
        "the coordinator sent no key for the volume; it does so only for a "
        "policy that `tccpctl policy predict` has made from this image";
    OWN(volume_keys) struct volume_keys keys = {0};
    struct registrant_identity own;

    if (registrant_identity(registrant, &own) == STATUS_OK &&
        volume_keys_open(own.sealed_volume_keys, &own.scope, own.tk_kem, &keys) == STATUS_OK &&
        volume_unlock(init_link, own.scope.epoch, keys.wrappings, keys.count, why) == STATUS_OK) {
        return true;
    }
    log_event(LOG_ERROR, "volume-locked", "text=\"%s\"", why);
    return false;
}

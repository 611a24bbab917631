#include "nodeagent/unlock.h"

#include "lib/appliance/init_link.h"
#include "lib/base/log.h"
#include "lib/protocol/registration/volume_keys.h"

/* A volume from before a rotation opens only if the image still accepts that epoch. */
static enum status unlock(int init_link, uint64_t epoch_min, const struct registrant_identity *own,
                          char *ret_sentence)
{
    struct scope scope = {own->scope.perimeter_id, volume_epoch(init_link)};
    OWN(volume_keys) struct volume_keys keys = {0};

    if (scope.epoch < epoch_min ||
        volume_keys_open(own->sealed_volume_keys, &scope, own->tk_kem, &keys) != STATUS_OK) {
        scope = own->scope;
        TRY(volume_keys_open(own->sealed_volume_keys, &scope, own->tk_kem, &keys));
    }
    return volume_unlock(init_link, scope.epoch, keys.wrappings, keys.count, ret_sentence);
}

bool node_volume_unlock(int init_link, uint64_t epoch_min, const struct registrant *registrant)
{
    char why[INIT_SENTENCE_SIZE] =
        "the coordinator sent no key for the volume; it does so only for a "
        "policy that `tccpctl policy predict` has made from this image";
    struct registrant_identity own;

    if (registrant_identity(registrant, &own) == STATUS_OK &&
        unlock(init_link, epoch_min, &own, why) == STATUS_OK) {
        return true;
    }
    log_event(LOG_ERROR, "volume-locked", "text=\"%s\"", why);
    return false;
}

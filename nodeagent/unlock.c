#include "nodeagent/unlock.h"

#include "lib/appliance/init_link.h"
#include "lib/base/log.h"
#include "nodeagent/registration/volume_pin.h"

#include <stdio.h>

/* A volume from before a rotation opens only if the image still accepts that epoch. */
static enum status unlock(int init_link, const struct nodeagent_config *config,
                          const struct registrant_identity *own, char *ret_sentence)
{
    struct scope scope = {own->scope.perimeter_id, volume_epoch(init_link)};
    OWN(volume_keys) struct volume_keys keys = {0};

    if (scope.epoch < config->epoch_min ||
        volume_keys_open(own->sealed_volume_keys, &scope, own->tk_kem, &keys) != STATUS_OK) {
        scope = own->scope;
        TRY(volume_keys_open(own->sealed_volume_keys, &scope, own->tk_kem, &keys));
    }
    /* The pin comes first, because this run is not repeated once the volume is mounted. */
    if (config->volume_pin_path &&
        volume_pin_store(
            &(struct volume_pin){scope, sha256(keys.wrappings[0].key), sha256(own->tc_sign)},
            config->volume_pin_path) != STATUS_OK) {
        (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE,
                       "the volume's pin cannot be written; reboot the host");
        return STATUS_IO;
    }
    return volume_unlock(init_link, scope.epoch, keys.wrappings, keys.count, ret_sentence);
}

bool node_volume_unlock(int init_link, const struct nodeagent_config *config,
                        const struct registrant *registrant)
{
    char why[INIT_SENTENCE_SIZE] =
        "the coordinator sent no key for the volume; it does so only for a "
        "policy that `tccpctl policy predict` has made from this image";
    struct registrant_identity own;

    if (registrant_identity(registrant, &own) == STATUS_OK &&
        unlock(init_link, config, &own, why) == STATUS_OK) {
        return true;
    }
    log_event(LOG_ERROR, "volume-locked", "text=\"%s\"", why);
    return false;
}

#include "lib/client/launch/launch_private.h"

#include "lib/client/image/default_user.h"
#include "lib/client/launch/network_key.h"

enum exit_code launch_private_begin(struct launch_job *launch, bool is_trial)
{
    const struct vm_launch_request *request = launch->request;
    const struct launch_source *source = launch->source;
    const struct vm_settings *settings = &launch->spec.settings;
    const char *network = settings->policy.private_network;
    const bool is_rekey = !digest_is_zero(&request->predecessor);
    const bool is_inherited = source->is_backup && !request->names_private_network &&
                              strcmp(network, source->spec.settings.policy.private_network) == 0;

    /* A repeated launch sends the boot data of its record. */
    if (!*network || request->is_repeat) {
        return EXIT_DONE;
    }
    if (is_inherited && launch->spec.has_share && !source->spec.has_share) {
        const struct phrase leave =
            phrase_of("stop it, leave with `tccpctl vm policy set %s --private none`, rekey it, "
                      "and then join a network whose members have shares",
                      settings->name);

        return client_fail(launch->client, EXIT_USAGE,
                           is_rekey ? leave.text
                                    : "name a network with --private, or use --private none",
                           "%s gains a key share, so it does not stay in the private network %s",
                           settings->name, network);
    }
    CLIENT_TRY(network_key_choose(launch->session,
                                  &(struct network_candidate){settings, launch->spec.has_share,
                                                              request->predecessor, is_trial},
                                  &launch->network_key));
    if (is_trial) {
        return EXIT_DONE;
    }
    if (is_inherited && !is_rekey) {
        client_alert(launch->client, "private-network-inherited",
                     "%s joins your private network %s, which its source names; --private none "
                     "leaves it out",
                     settings->name, network);
    }
    if (default_user_load(launch->client, &source->image.image).lacks_cloud_init) {
        client_warn(launch->client, "no-cloud-init",
                    "the image has no cloud-init, so %s does not join %s by itself", settings->name,
                    network);
    }
    return EXIT_DONE;
}

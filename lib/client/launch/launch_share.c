#include "lib/client/launch/launch_share.h"

#include "lib/client/base/key_file.h"
#include "lib/client/share/share_state.h"

/* Returns why the VM needs a share, or NULL if it does not. */
static const char *reason_of(const struct launch_job *launch)
{
    if (launch->request->share.is_declined) {
        return NULL;
    }
    if (launch->source->spec.has_share) {
        return "its source had one";
    }
    if (launch->request->spec.has_share) {
        return "you asked for one";
    }
    if (launch->source->protection == PROTECTION_NEEDS_SHARE) {
        return "its image is reserved for VMs with one";
    }
    return launch->request->share.context_demands ? "the context sets needs-share" : NULL;
}

enum exit_code launch_share_resolve(struct launch_job *launch)
{
    const char *reason = reason_of(launch);

    launch->spec.has_share = reason != NULL;
    if (!reason) {
        return EXIT_DONE;
    }
    if (launch->request->allows_ordinary_hosts) {
        return client_fail(launch->client, EXIT_USAGE,
                           "leave out --allow-ordinary-hosts, or use --no-share with it",
                           "a key share requires closed hosts, and %s needs one, because %s",
                           launch->spec.settings.name, reason);
    }
    launch->spec.settings.policy.health.host_traits |= 1U << TRAIT_HOST_PROFILE;
    return EXIT_DONE;
}

enum exit_code launch_share_check_record(const struct launch_job *launch)
{
    const char *reason = reason_of(launch);

    if (!reason || launch->spec.has_share) {
        return EXIT_DONE;
    }
    return client_fail(launch->client, EXIT_USAGE,
                       "use --no-share if the coordinator may have its whole key; a launch under "
                       "another --name would be a second VM",
                       "--again repeats the original launch, which had no key share; the VM now "
                       "needs one, because %s",
                       reason);
}

static enum exit_code service_choose(struct launch_job *launch, bool is_dry_run)
{
    const char *file = launch->request->share.context_key_file;
    OWN(public_key) struct public_key *key = NULL;
    struct share_state state;

    if (file) {
        CLIENT_TRY(public_key_load(launch->client, file, &key));
    } else if (is_dry_run) {
        /* A dry run creates no files, and any key will do for it. */
        CLIENT_TRY(client_check(launch->client, "use the identity's key",
                                private_key_public(session_identity(launch->session)->key, &key)));
    } else {
        CLIENT_TRY(share_state_locate(launch->client, &launch->bundle->root.id, &state));
        CLIENT_TRY(share_state_public_key(&state, &key));
    }
    vm_spec_set_share(&launch->spec, public_key_spki(key));
    return EXIT_DONE;
}

static void announce(const struct launch_job *launch)
{
    const struct launch_source *source = launch->source;
    const char *name = launch->spec.settings.name;
    const bool is_expected = launch->request->spec.has_share || launch->request->is_repeat;

    if (!launch->spec.has_share) {
        if (source->protection == PROTECTION_NEEDS_SHARE) {
            client_alert(launch->client, "share-dropped",
                         "%s gets no key share, so the coordinator can read it, and the %s too",
                         name, source->is_backup ? "backup" : "image of your VMs that have one");
        }
        return;
    }
    client_note(launch->client,
                "%s gets a key share%s%s; after a reboot of its node, it stays down until "
                "tccp-share or `tccpctl vm share answer` answers for it",
                name, is_expected ? "" : ", because ", is_expected ? "" : reason_of(launch));
    if (source->is_backup && !source->spec.has_share &&
        digest_is_zero(&launch->request->predecessor)) {
        client_warn(launch->client, "source-had-no-share",
                    "what the disks and backups of its source held stays readable with the seed");
    }
    if (image_was_launched_without_share(source->image.path)) {
        client_alert(launch->client, "image-known-to-coordinator",
                     "a VM without a key share was launched from %s, so the coordinator can read "
                     "the image, though not what %s writes; seal it again if it is secret",
                     source->image.path, name);
    }
}

enum exit_code launch_share_begin(struct launch_job *launch, bool is_dry_run)
{
    if (launch->spec.has_share && launch->spec.share_key_size == 0) {
        CLIENT_TRY(service_choose(launch, is_dry_run));
    }
    /* `vm apply` tries each launch first, and one announcement is enough. */
    if (!is_dry_run || !launch->request->is_declared) {
        announce(launch);
    }
    return EXIT_DONE;
}

#include "lib/client/launch/launch_compat.h"

#include "lib/client/base/wire.h"
#include "lib/client/launch/launch_share.h"

#include <stdio.h>

enum { RELEASE_0_2_LEVEL = 6, RELEASE_0_3_LEVEL = 7, RELEASE_0_4_LEVEL = 8, RELEASE_0_5_LEVEL = 9 };

static const char what[] = "launch the VM";

enum exit_code launch_compat_check(const struct launch_job *launch)
{
    static const char hint[] = "leave it out, or ask the operator to upgrade";
    const struct vm_machine *machine = &launch->spec.machine;
    const struct vm_field *signed_option = vm_option_beyond_format(machine->options, FEATURE_VTPM);
    char who_needs[64];

    if (launch->spec.has_share) {
        return session_require_level(launch->session, what, SHARE_LEVEL, "a key share needs",
                                     "nothing was sent; ask the operator to upgrade");
    }
    if (launch->spec.settings.policy.private_network[0]) {
        return session_require_level(launch->session, what, PRIVATE_LEVEL, "--private needs", hint);
    }
    if (launch->spec.settings.policy.dedicated) {
        return session_require_level(launch->session, what, RELEASE_0_5_LEVEL, "--dedicated needs",
                                     hint);
    }
    if (signed_option) {
        (void)snprintf(who_needs, sizeof who_needs, "--%s needs", signed_option->key);
        return session_require_level(launch->session, what, RELEASE_0_4_LEVEL, who_needs, hint);
    }
    if (launch->spec.settings.policy.token_issuer[0]) {
        return session_require_level(launch->session, what, RELEASE_0_4_LEVEL,
                                     "--token-issuer needs", hint);
    }
    if (launch->spec.settings.policy.spread[0]) {
        return session_require_level(launch->session, what, RELEASE_0_4_LEVEL, "--spread needs",
                                     hint);
    }
    if (machine->memory_size || machine->vcpu_count) {
        return session_require_level(
            launch->session, what, RELEASE_0_3_LEVEL, "--memory and --vcpu need",
            "pass them to `tccpctl image seal` instead, or ask the operator to upgrade");
    }
    if (launch->spec.settings.policy.max_pause_ms) {
        return session_require_level(launch->session, what, RELEASE_0_3_LEVEL, "--max-pause needs",
                                     hint);
    }
    if (machine->options) {
        return session_require_level(launch->session, what, RELEASE_0_3_LEVEL, "a vTPM needs",
                                     "ask the operator to upgrade the perimeter");
    }
    return EXIT_DONE;
}

/* Only members before release 0.4, which name no cause, call a newer request malformed or too
 * large. */
static bool is_about_release(const struct refusal *refusal)
{
    return refusal->code == REFUSAL_LEVEL || refusal->code == REFUSAL_NODES_TOO_OLD ||
           (!*refusal->finding.subject &&
            (refusal->code == REFUSAL_MALFORMED || refusal->code == REFUSAL_TOO_LARGE));
}

/* A hint that says why the first format will not do, or NULL if it will. */
static const char *first_format_obstacle(const struct launch_job *launch)
{
    const struct image_manifest *manifest = &launch->source->image.manifest;
    bool needs_more = launch->source->is_backup || !guest_platform_is_first(&manifest->platform);

    needs_more |= launch->request->context_is_from_join && !launch->spec.is_ephemeral;
    if (manifest->second_disk_count > 0) {
        return "a backup with data disks needs members and nodes of this release: ask the operator";
    }
    /* In the first format, the node gets the key from which protected VMs' keys derive. */
    if (launch->host_facts.image >= PROTECTION_REQUIRED) {
        return "a node of release 0.1 would get the key of an image that is reserved for closed "
               "hosts: seal another image, or ask the operator to upgrade";
    }
    for (const struct vm_field *field = vm_fields; field->key; field++) {
        needs_more |=
            field->format > GUEST_VERSION_FIRST && vm_field_is_set(field, &launch->request->spec);
    }
    return needs_more ? "persistent disks, networks, boot data, second keys, UEFI and CPU levels "
                        "need members and nodes of this release: ask the operator"
                      : NULL;
}

enum exit_code launch_compat_fall_back(struct launch_job *launch, struct refusal refusal)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const char *obstacle = first_format_obstacle(launch);

    if (launch->spec.has_share || launch->spec.settings.policy.dedicated) {
        return client_refuse(launch->client, what, &refusal);
    }
    if (!health_policy_is_empty(&launch->spec.settings.policy.health) &&
        (is_about_release(&refusal) || wire_cause_of(&refusal) == WIRE_CAUSE_POLICY_UNKNOWN)) {
        return client_refuse_with(
            launch->client, what, &refusal,
            "a policy on health needs members and nodes of this release: ask the operator");
    }
    if (!is_about_release(&refusal) || launch->spec.machine.options || launch->request->is_repeat) {
        return client_refuse(launch->client, what, &refusal);
    }
    if (refusal.code != REFUSAL_NODES_TOO_OLD) {
        CLIENT_TRY(
            session_ask(launch->session, SESSION_READ, what, ADMIN_EMPTY(status), &response));
        if (response->status->level >= RELEASE_0_2_LEVEL) {
            return client_refuse(launch->client, what, &refusal);
        }
    }
    if (obstacle) {
        return client_refuse_with(launch->client, what, &refusal, obstacle);
    }
    launch->has_first_format = true;
    launch->spec.is_ephemeral = true;
    return EXIT_DONE;
}

void launch_compat_warn(const struct launch_job *launch, unsigned format)
{
    /* The operator decides when hosts are upgraded, so a protected VM's owner is always warned. */
    const bool is_protected = launch_policy_needs_closed_hosts(&launch->spec.settings.policy);
    const char *name = launch->record.name;

    if (launch->has_first_format) {
        client_alert(launch->client, "first-vm-format",
                     "the perimeter is not upgraded yet: %s has no console, and its node gets the "
                     "key of the whole image",
                     name);
        return;
    }
    /* Only this format shows that the members are at the level at which they report a rollback. */
    if (format < GUEST_VERSION_INTEGRITY && is_protected) {
        client_alert(
            launch->client, "old-vm-format",
            "%s lacks protections of release 0.4, and a rollback of the members may go unnoticed. "
            "Ask the operator to update all hosts and to raise the command level",
            name);
    }
    if (!guest_format_has(format, FEATURE_EPHEMERAL_STORE) && launch->spec.is_ephemeral) {
        (is_protected ? client_alert : client_warn)(
            launch->client, "disk-not-authenticated",
            "the ephemeral disk of %s may not be authenticated, because members or nodes are not "
            "upgraded yet. Use a persistent disk if changes to it must be detected",
            name);
    }
    if (!guest_format_has(format, FEATURE_DISPLAY) &&
        launch->source->image.manifest.kernel.size == 0) {
        client_warn(launch->client, "no-display",
                    "%s has no display device, because members or nodes are not upgraded yet. Some "
                    "images, such as Debian 13, do not boot without one",
                    name);
    }
}

#include "cli/site/site_manifest.h"

#include "cli/common/output.h"
#include "cli/site/site_approval.h"
#include "cli/site/site_rotation.h"

#include "lib/perimeter/manifest_diff.h"
#include "lib/perimeter/manifest_text.h"

#include <inttypes.h>
#include <string.h>

#define APPROVED_MODELS "approved-models"

enum { MANIFEST_RENEWAL_S = 60 * 86400 };

static enum exit_code manifest_matches(const struct site_pass *pass,
                                       const struct manifest *in_force,
                                       const struct manifest *other, bool *ret_matches)
{
    OWN(manifest) struct manifest *wanted = NULL;

    CLI_TRY(site_manifest_make(pass->site, &pass->policy, in_force, other, &wanted));
    *ret_matches = digest_equal(&wanted->digest, &other->digest) &&
                   other->not_after_s > now_s() + MANIFEST_RENEWAL_S;
    return EXIT_DONE;
}

/* Leaves *ret_manifest NULL unless a manifest that has not been applied is with the key holders. */
static enum exit_code pending_manifest_read(const struct site_pass *pass,
                                            const struct manifest *in_force,
                                            struct manifest **ret_manifest)
{
    OWN(manifest) struct manifest *manifest = NULL;
    OWN(bytes) struct bytes bytes = {0};
    struct text_error error;

    if (!pass->pending || pass->pending->manifest.len == 0) {
        return EXIT_DONE;
    }
    CLI_TRY(cli_check(pass->site->cli, "read the pending manifest",
                      manifest_text_compile(protobuf_view(pass->pending->manifest), &bytes, &error)
                          ?: manifest_parse(bytes_view(&bytes), &manifest, NULL)));
    if (in_force && manifest->version <= in_force->version) {
        site_approval_discard();
    } else {
        *ret_manifest = TAKE(manifest);
    }
    return EXIT_DONE;
}

static enum exit_code manifest_install(struct site_pass *pass, uint64_t version)
{
    const struct cli *cli = pass->site->cli;
    OWN(site_step) struct site_step step = {0};

    if (site_pass_asks_for_next_epoch(pass)) {
        CLI_TRY(site_rotation_begin(pass->site, pass->hosts));
        site_approval_discard();
        return site_pass_changed(pass);
    }
    if (pass->site->is_down) {
        CLI_TRY(site_approval_bundle(pass->site, true));
        site_approval_discard();
        return site_pass_changed(pass);
    }
    if (!pass->is_founded) {
        site_step_add(&step, "perimeter bundle " SITE_BUNDLE " --root " SITE_ROOT
                             " --manifest " SITE_SIGNED);
    } else {
        site_step_add(&step, "perimeter apply " SITE_SIGNED " --yes" SITE_PATIENTLY);
        for (size_t i = 0; i < pass->policy.node_policies.count; i++) {
            site_step_add(&step, "--with %s", pass->policy.node_policies.items[i]);
        }
        site_step_add_accepted(&step, cli);
    }
    note(cli, "Applying manifest %" PRIu64 ".", version);
    CLI_TRY(site_run_step(pass->site, &step, NULL, false));
    site_approval_discard();
    return site_pass_changed(pass);
}

/* Whatever was added to the manifest by hand, and is not in the site file, shows here as removed.
 */
static enum exit_code changes_show(const struct site_pass *pass, const struct manifest *in_force,
                                   const struct manifest *next)
{
    OWN(bytes) struct bytes changes = {0};

    if (in_force) {
        CLI_TRY(cli_check(pass->site->cli, "compare the manifests",
                          manifest_diff(in_force, next, &changes)));
        note(pass->site->cli, "The next manifest has these changes:");
        note_lines(pass->site->cli, bytes_view(&changes));
    }
    for (size_t i = 0; in_force && i < in_force->member_count; i++) {
        if (site_strict_in_force() == STRICT_ON && next->epoch == in_force->epoch &&
            !manifest_member_by_name(next, in_force->members[i].name)) {
            client_warn(&pass->site->cli->client, "member-removed",
                        "%s keeps its copy of the seed, so in strict mode the next withdrawal of "
                        "an image or a firmware needs a higher `members-epoch`",
                        in_force->members[i].name);
        }
    }
    return EXIT_DONE;
}

static enum exit_code models_remember(const struct site_pass *pass)
{
    struct phrase models = {""};

    for (size_t i = 0; i < pass->policy.all_models.count; i++) {
        models = phrase_of("%s %s", models.text, pass->policy.all_models.items[i]);
    }
    return site_remember(pass->site, APPROVED_MODELS, models.text);
}

/* Key holders refuse a TPM, a CA or a firmware that they have not put into their inventories. */
static void inventory_needs_show(const struct site_pass *pass, const struct manifest *in_force,
                                 const struct manifest *next)
{
    const struct phrase approved = site_recall(APPROVED_MODELS);
    struct phrase names = {""};

    for (size_t i = 0; i < pass->hosts->count; i++) {
        const struct site_host *host = &pass->hosts->items[i];
        const char *name = host->section->name;
        const bool is_listed = in_force && (manifest_member_by_name(in_force, name) ||
                                            manifest_node_by_name(in_force, name));

        if (*host->version &&
            (!is_listed || (*approved.text && !strstr(approved.text, host->model)))) {
            names = phrase_of("%.600s%s%s", names.text, *names.text ? ", " : "", name);
        }
    }
    if (!in_force || next->ca_count > in_force->ca_count) {
        note(pass->site->cli, "Each key holder gets the TPMs' CA certificates from their "
                              "manufacturer, and adds them with `tccpctl ete inventory`.");
    }
    if (*names.text) {
        note(
            pass->site->cli,
            "These hosts have a new TPM or firmware: %s. Let the key holders witness `tccpctl host "
            "evidence NAME DIR` for each, and add those directories with `tccpctl ete inventory`.",
            names.text);
    }
}

enum exit_code site_manifest_plan(const struct site_pass *pass)
{
    const struct manifest *in_force = pass->bundle->manifest;
    OWN(manifest) struct manifest *next = NULL;
    bool matches = false;

    CLI_TRY(manifest_matches(pass, in_force, in_force, &matches));
    if (!matches) {
        CLI_TRY(site_manifest_make(pass->site, &pass->policy, in_force, in_force, &next));
        CLI_TRY(changes_show(pass, in_force, next));
    }
    if (!matches || site_approval_next_version(in_force) != in_force->version + 1 ||
        (!site_wants_strict(pass->site) && site_strict_in_force() == STRICT_ON)) {
        (void)site_will(pass->site, "have the next manifest signed, and apply it");
    }
    return EXIT_DONE;
}

enum exit_code site_manifest_settle(struct site_pass *pass)
{
    const enum strict_mode proposal = site_strict_proposal(
        pass->site, &pass->policy,
        pass->is_founded && !site_pass_asks_for_next_epoch(pass) ? SITE_OCCASION_OTHER
                                                                 : SITE_OCCASION_NEW_EPOCH);
    const bool begins_lapse = proposal == STRICT_LAPSED && site_strict_in_force() == STRICT_ON;
    const struct manifest *in_force = pass->bundle ? pass->bundle->manifest : NULL;
    OWN(manifest) struct manifest *manifest = NULL;
    struct manifest next = *pass->policy.draft;
    bool matches = false;

    next.version = site_approval_next_version(in_force);
    CLI_TRY(pending_manifest_read(pass, in_force, &manifest));
    /* A key that has signed an abandoned version renews nothing until a later one is in force. */
    if (!manifest && in_force && !begins_lapse && next.version == in_force->version + 1) {
        CLI_TRY(manifest_matches(pass, in_force, in_force, &matches));
        if (matches) {
            /* A coordinator that was recovered from a backup lacks the sets of later manifests. */
            return pass->is_founded && !pass->site->is_down
                       ? site_policy_upload(pass->site, &pass->policy)
                       : EXIT_DONE;
        }
    }
    if (manifest && site_approval_proposal(pass->pending) == proposal) {
        CLI_TRY(manifest_matches(pass, in_force, manifest, &matches));
    }
    if (!matches) {
        if (manifest) {
            note(pass->site->cli, "The site has changed, so the key holders have to begin again.");
        }
        manifest_cleanup(&manifest);
        manifest = NULL;
        CLI_TRY(site_manifest_make(pass->site, &pass->policy, in_force, &next, &manifest));
        CLI_TRY(changes_show(pass, in_force, manifest));
        inventory_needs_show(pass, in_force, manifest);
        CLI_TRY(site_approval_ask_manifest(pass->site, &pass->policy, manifest,
                                           pass->is_founded ? in_force : NULL, proposal));
    }
    CLI_TRY(site_approval_await(pass->site, pass->threshold));
    CLI_TRY(models_remember(pass));
    return manifest_install(pass, manifest->version);
}

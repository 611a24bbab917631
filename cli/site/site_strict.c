#include "cli/site/site_strict.h"

#include "cli/host/host_uki.h"
#include "cli/perimeter/strict_rules.h"

#include "lib/client/base/files.h"
#include "lib/perimeter/memory_text.h"

#include <string.h>

#define RECORD "strict"
#define KEPT_STATEMENTS " --closed " SITE_KEPT ".closed --strict " SITE_KEPT STRICT_SUFFIX
#define AND_VERSION ", and raise `version` if its images are built already"

enum strict_mode site_strict_in_force(void)
{
    const struct phrase name = site_recall(RECORD);

    if (strcmp(name.text, strict_mode_name(STRICT_LAPSED)) == 0) {
        return STRICT_LAPSED;
    }
    return strcmp(name.text, strict_mode_name(STRICT_ON)) == 0 ? STRICT_ON : STRICT_OFF;
}

enum strict_mode site_strict_shown(const struct site *site)
{
    return site->lacks_strict_statement ? STRICT_OFF : site_strict_in_force();
}

enum exit_code site_strict_remember(struct site *site, struct view shown)
{
    site->lacks_strict_statement = false;
    for (enum strict_mode mode = STRICT_ON; mode <= STRICT_LAPSED; mode++) {
        const char *name = strict_mode_name(mode);

        if (view_contains(shown, phrase_of("\nstrict: \"%s\"", name).text)) {
            CLI_TRY(site_remember(site, RECORD, name));
            return site_run(site, "perimeter show --allow-expired" KEPT_STATEMENTS SITE_PATIENTLY);
        }
    }
    site->lacks_strict_statement = site_strict_in_force() != STRICT_OFF;
    if (!site->lacks_strict_statement) {
        /* Only a recovery needs this copy, and the last one stays if the coordinator has none. */
        (void)site_try(site, "perimeter show --allow-expired --closed " SITE_KEPT ".closed",
                       &(struct client_failure){0});
    }
    return EXIT_DONE;
}

enum exit_code site_strict_restore(struct site *site, const struct site_policy *policy)
{
    if (!site->lacks_strict_statement || !file_exists(SITE_KEPT STRICT_SUFFIX)) {
        return EXIT_DONE;
    }
    note(site->cli, "Applying the statement on strict mode again, which the coordinator has lost.");
    /* The members check the nodes' reference sets for it. */
    CLI_TRY(site_policy_upload(site, policy));
    CLI_TRY(site_run(site, "perimeter apply" KEPT_STATEMENTS " --yes" SITE_PATIENTLY));
    site->lacks_strict_statement = false;
    return EXIT_DONE;
}

/* --- checks --- */

static enum exit_code report_key(const struct site *site, const char *key, const char *hint,
                                 struct phrase text)
{
    const struct config_file *keys = site->file.keys;
    const bool is_missing = strcmp(key, "build-options") == 0 && !config_has_list(keys, key);
    char error[CONFIG_ERROR_SIZE];

    (void)!config_error(keys, is_missing ? "strict" : key, error, "%s", text.text);
    return report(site->cli, EXIT_FAILED, hint, "%s", error);
}

const char *site_build_option(const struct site *site, const char *name)
{
    const size_t count = config_list_size(site->file.keys, "build-options"), size = strlen(name);

    for (size_t i = count; i-- > 0;) {
        const char *word = config_list_item(site->file.keys, "build-options", i);

        if (strcmp(word, name) == 0) {
            return i + 1 < count ? config_list_item(site->file.keys, "build-options", i + 1) : "";
        }
        if (strncmp(word, name, size) == 0 && word[size] == '=') {
            return word + size + 1;
        }
    }
    return NULL;
}

enum exit_code site_strict_check_file(const struct site *site)
{
    static const char *const exceptions[] = {"--allow-early-dma", "--allow-uncleared-memory"};
    const struct config_file *keys = site->file.keys;
    const size_t holder_count = config_list_size(keys, "key-holders");

    /* The rules for images still hold after a lapse. */
    if (!site_wants_strict(site) && site_strict_in_force() == STRICT_OFF) {
        return EXIT_DONE;
    }
    if (site_strict_in_force() == STRICT_ON && !config_has(keys, "strict")) {
        return report(site->cli, EXIT_FAILED,
                      "add `strict = true`; with `strict = false`, strict mode would lapse until "
                      "the next rotation",
                      "the site is strict, but its file does not say so");
    }
    if (!site_build_option(site, "--nts-server")) {
        return report_key(site, "build-options",
                          "add \"--nts-server=HOST\" and \"--nts-ca=FILE\" to "
                          "build-options" AND_VERSION,
                          phrase_of("strict mode needs images that pin an NTS server"));
    }
    for (size_t i = 0; i < ARRAY_SIZE(exceptions); i++) {
        if (site_build_option(site, exceptions[i])) {
            return report_key(site, "build-options", "remove that option" AND_VERSION,
                              phrase_of("strict mode excludes %s", exceptions[i]));
        }
    }
    /* Once there is a root, this key no longer decides. */
    if (!file_exists(SITE_ROOT) && config_has(keys, "threshold") &&
        config_number(keys, "threshold") <= holder_count / 2) {
        return report_key(site, "threshold", "remove this line, or raise the number",
                          phrase_of("strict mode needs a majority of the key holders"));
    }
    return EXIT_DONE;
}

enum exit_code site_strict_check_perimeter(const struct site *site, const struct manifest *in_force)
{
    const struct perimeter_root *root = &site->root;
    const char *text = site_build_option(site, "--succession");
    struct succession_pin pin = {0};

    /* A dry run may have no root yet. */
    if (!site_wants_strict(site) || root->key_count == 0) {
        return EXIT_DONE;
    }
    if (root->threshold <= root->key_count / 2) {
        return report_key(site, "strict",
                          "the key holders raise it with `tccpctl ete succeed --threshold`",
                          phrase_of("strict mode needs a majority of the key holders, but the "
                                    "threshold is %u of %zu",
                                    root->threshold, root->key_count));
    }
    for (size_t i = 0; in_force && i < in_force->node_count; i++) {
        if (site_strict_in_force() == STRICT_OFF &&
            strcmp(in_force->nodes[i].policy->name, SITE_NODE_POLICY) != 0) {
            return report_key(site, "strict",
                              "first have a manifest without that node signed and applied; see "
                              "`tccpctl help ete sign`",
                              phrase_of("strict mode excludes ordinary nodes, such as %s",
                                        in_force->nodes[i].name));
        }
    }
    if (root->succession > 0 &&
        (!text || succession_pin_parse(view_string(text), &pin) != STATUS_OK ||
         pin.number < root->succession)) {
        return report_key(site, "build-options",
                          phrase_of("put \"--succession=%s\" into build-options" AND_VERSION,
                                    succession_pin_show(root_pin(root)).text)
                              .text,
                          phrase_of("strict mode needs images that pin the latest succession"));
    }
    return EXIT_DONE;
}

static enum status image_check(const struct site *site, const char *version, enum image_role role,
                               struct refusal *ret_refusal)
{
    const struct phrase path = phrase_of("images/%s/%s.efi", version, image_role_name(role));
    OWN(host_uki) struct host_uki image = {0};
    struct client_failure failure = {0};
    struct cli silent = *site->cli;

    silent.client.failure = &failure;
    if (host_uki_load(&silent, path.text, &image) != EXIT_DONE) {
        return refuse(ret_refusal, REFUSAL_NOT_STRICT, "cannot be read: %s", failure.text);
    }
    return strict_image_check(&image.identity, site->root.succession, ret_refusal);
}

enum exit_code site_strict_check_image(const struct site *site)
{
    struct refusal refusal;

    if (site_wants_strict(site) &&
        image_check(site, site_string(site, "version"), IMAGE_MEMBER, &refusal) != STATUS_OK) {
        return report_key(site, "version", "bring `source` up to date, and raise `version`",
                          phrase_of("strict mode excludes this image, which %s", refusal.detail));
    }
    return EXIT_DONE;
}

/* --- proposals --- */

bool site_strict_images_are_fit(const struct site *site, const struct site_policy *policy)
{
    for (enum image_role role = IMAGE_NODE; role <= IMAGE_MEMBER; role++) {
        for (size_t i = 0; i < policy->versions[role].count; i++) {
            if (image_check(site, policy->versions[role].items[i], role, NULL) != STATUS_OK) {
                return false;
            }
        }
    }
    return true;
}

enum strict_mode site_strict_proposal(const struct site *site, const struct site_policy *policy,
                                      enum site_occasion occasion)
{
    const enum strict_mode in_force = site_strict_in_force();

    if (site->is_down) {
        return in_force;
    }
    if (!site_wants_strict(site)) {
        return in_force == STRICT_OFF ? STRICT_OFF : STRICT_LAPSED;
    }
    if (in_force != STRICT_OFF) {
        return occasion == SITE_OCCASION_NEW_EPOCH ? STRICT_ON : in_force;
    }
    return occasion != SITE_OCCASION_OTHER && site_strict_images_are_fit(site, policy) ? STRICT_ON
                                                                                       : STRICT_OFF;
}

/* `tccpctl site apply`: takes a site as far as it can, and says what it then waits for. */
#include "cli/common/output.h"
#include "cli/node/node.h"
#include "cli/perimeter/challenge.h"
#include "cli/site/site_approval.h"
#include "cli/site/site_backups.h"
#include "cli/site/site_check.h"
#include "cli/site/site_init.h"
#include "cli/site/site_manifest.h"
#include "cli/site/site_renewal.h"
#include "cli/site/site_rescue.h"
#include "cli/site/site_rotation.h"
#include "cli/site/site_users.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/words.h"
#include "lib/transport/timer.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>

enum {
    DAY_S = 86400,
    ENDORSEMENT_RENEWAL_S = 7 * DAY_S,
    ENDORSEMENT_URGENT_S = 2 * DAY_S,
    POLL_S = 5,
};

static void site_pass_free(struct site_pass *pass)
{
    site_policy_free(&pass->policy);
    bundle_cleanup(&pass->bundle);
    approval_cleanup(&pass->pending);
}
DEFINE_OWN_VALUE(site_pass, site_pass_free)

/* Leaves *ret_bundle NULL if no manifest is signed yet. */
static enum exit_code bundle_read_saved(struct site *site, struct bundle **ret_bundle)
{
    const struct bundle_expectation expectation = {.perimeter_id = site->perimeter_id,
                                                   .now_s = now_s(),
                                                   .tolerate_expired_manifest = true,
                                                   .tolerate_no_endorsement = true};
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(bytes) struct bytes bytes = {0};
    enum status status;

    if (!file_exists(SITE_BUNDLE)) {
        return EXIT_DONE;
    }
    CLI_TRY(file_load(&site->cli->client, SITE_BUNDLE, BUNDLE_SIZE_MAX, &bytes));
    status = bundle_check(bytes_view(&bytes), &expectation, ret_bundle, &refusal);
    CLI_TRY(cli_check_either(site->cli, "read " SITE_BUNDLE, status, &refusal));
    if ((*ret_bundle)->root.succession > site->root.succession) {
        site->root = (*ret_bundle)->root;
    }
    return EXIT_DONE;
}

static enum exit_code perimeter_fetch(struct site *site)
{
    OWN(site_step) struct site_step step = {0};
    OWN(bytes) struct bytes shown = {0};

    site_step_add(&step,
                  "perimeter show --allow-expired --output yaml --out " SITE_BUNDLE SITE_PATIENTLY);
    CLI_TRY(site_run_step(site, &step, "state/shown", false));
    CLI_TRY(file_load(&site->cli->client, "state/shown", APPROVAL_SIZE_MAX, &shown));
    return site_strict_remember(site, bytes_view(&shown));
}

static enum exit_code bundle_adopt(struct site_pass *pass)
{
    bundle_cleanup(&pass->bundle);
    pass->bundle = NULL;
    CLI_TRY(bundle_read_saved(pass->site, &pass->bundle));
    pass->threshold = pass->bundle ? pass->bundle->root.threshold : pass->site->root.threshold;
    if (pass->bundle && pass->bundle->has_endorsement) {
        pass->site->endorsed_until_s = pass->bundle->endorsement.not_after_s;
    }
    return EXIT_DONE;
}

static enum exit_code perimeter_read(struct site_pass *pass)
{
    struct site *site = pass->site;

    pass->is_founded = *site_recall("founded").text;
    site->is_down = false;
    CLI_TRY(site_approval_pending(site, &pass->pending));
    if (pass->is_founded && !site_rotation_is_under_way()) {
        /* A corrected setting may be what the coordinator needs in order to answer. */
        CLI_TRY(site_hosts_configure(site, pass->hosts));
        CLI_TRY(bundle_adopt(pass));
        CLI_TRY(site_rescue(pass));
        if (pass->has_changed) {
            return EXIT_DONE;
        }
        CLI_TRY(perimeter_fetch(site));
    }
    CLI_TRY(bundle_adopt(pass));
    if (!pass->bundle) {
        return EXIT_DONE;
    }
    CLI_TRY(site_strict_check_file(site));
    CLI_TRY(site_strict_check_perimeter(site, pass->bundle->manifest));
    if (pass->bundle->manifest->epoch > site_epoch(site)) {
        return report(site->cli, EXIT_FAILED,
                      "set members-epoch in the site file; if you have rotated with single "
                      "commands, also copy the members' member.efi into images/VERSION",
                      "the perimeter has reached epoch %" PRIu64 ", but members-epoch is lower",
                      pass->bundle->manifest->epoch);
    }
    return EXIT_DONE;
}

static enum exit_code hosts_await(struct site_pass *pass, bool needs_service)
{
    struct phrase names = {""}, advice = {""};
    const struct site_host *first = NULL;

    for (size_t i = 0; i < pass->hosts->count; i++) {
        const struct site_host *host = &pass->hosts->items[i];
        const char *name = host->section->name;

        /* It is not made again unasked, because that would void a drive that was written. */
        if (site_host_needs_drive(host) && !file_exists(phrase_of("drives/%s.img", name).text)) {
            advice = phrase_of("; if you deleted drives/%s.img before writing it, remove "
                               "state/%s.drive to get a new one",
                               name, name);
        }
        if (!*host->version || (needs_service && !host->is_serving)) {
            first = first ? first : host;
            names = phrase_of("%.300s%s%s", names.text, *names.text ? ", " : "", name);
        }
    }
    if (first && site_host_needs_drive(first)) {
        return site_wait(
            pass->site, "drives",
            "write drives/NAME.img to the drive of each of these hosts, and switch it on: %s "
            "(%s)%s",
            names.text, first->text.text, advice.text);
    }
    return first ? site_wait(pass->site, "hosts", "these hosts do not work yet: %s (%s: %s)",
                             names.text, first->section->name, first->text.text)
                 : EXIT_DONE;
}

/* --- endorsements --- */

static enum exit_code found(struct site_pass *pass)
{
    struct site *site = pass->site;
    /* The first member founds the coordinator, and stays the founder if the file is reordered. */
    const struct site_host *founder = site_hosts_member(pass->hosts, site_recall("founder").text);
    OWN(site_step) struct site_step requests = {0};

    if (!founder) {
        return report(site->cli, EXIT_FAILED, "keep it in the site file until the founding is over",
                      "the member %s has made the seed", site_recall("founder").text);
    }
    CLI_TRY(site_remember(site, "founder", founder->section->name));
    CLI_TRY(site_hosts_configure(site, pass->hosts));
    if (!pass->pending) {
        site_step_add(&requests, "state/request");
        note(site->cli, "Having %s make the seed.", founder->section->name);
        CLI_TRY(site_run(site,
                         "cluster bootstrap --addr relay:%s --out state/request" SITE_PATIENTLY,
                         founder->section->name));
        CLI_TRY(site_approval_ask_endorsement(
            site, &pass->policy, &requests, NULL, false,
            site_strict_proposal(site, &pass->policy, SITE_OCCASION_NEW_EPOCH)));
    }
    CLI_TRY(site_approval_await(site, pass->threshold));
    note(site->cli, "Founding the coordinator.");
    if (!founder->is_serving) {
        CLI_TRY(site_run(
            site, "cluster bootstrap --addr relay:%s --endorsement " SITE_SIGNED SITE_PATIENTLY,
            founder->section->name));
    }
    CLI_TRY(site_run(site, "user enroll" SITE_PATIENTLY));
    CLI_TRY(site_run(site, "perimeter apply --closed " SITE_SIGNED ".closed --yes" SITE_PATIENTLY));
    CLI_TRY(site_policy_upload(site, &pass->policy));
    if (file_exists(SITE_SIGNED STRICT_SUFFIX)) {
        CLI_TRY(site_run(site, "perimeter apply --strict " SITE_SIGNED STRICT_SUFFIX
                               " --yes" SITE_PATIENTLY));
    }
    CLI_TRY(site_remember(site, "founded", "yes"));
    site_approval_discard();
    return site_pass_changed(pass);
}

/* --- a site that runs --- */

static enum exit_code edits_check(const struct site *site)
{
    return *site->unapplied.text
               ? report(site->cli, EXIT_FAILED, "", "an edit of the site file is refused: %s",
                        site->unapplied.text)
               : EXIT_DONE;
}

static const struct site_host *outdated_find(const struct site_pass *pass)
{
    for (size_t i = 0; i < pass->hosts->count; i++) {
        const struct site_host *host = &pass->hosts->items[i];

        if (*host->version &&
            (host->is_on_trial || strcmp(host->version, site_string(pass->site, "version")) != 0)) {
            return host;
        }
    }
    return NULL;
}

static enum exit_code hosts_update(struct site_pass *pass)
{
    const char *version = site_string(pass->site, "version");
    OWN(site_step) struct site_step step = {0};
    OWN(bytes) struct bytes results = {0};
    bool has_nodes = false;

    for (size_t i = 0; i < pass->hosts->count; i++) {
        const struct site_host *host = &pass->hosts->items[i];

        /* The update would stop at this host. What else is due goes first. */
        if (*host->version && !host->answers) {
            return EXIT_DONE;
        }
        has_nodes |= host->section->kind == SITE_SECTION_NODE;
    }
    if (!outdated_find(pass) || pass->site->is_update_blocked) {
        return EXIT_DONE;
    }
    site_step_add(&step,
                  "host update --all --skip-blocked --output yaml --image images/%s/member.efi",
                  version);
    if (has_nodes) {
        site_step_add(&step, "--image images/%s/node.efi", version);
    }
    if (pass->site->cli->assume_yes) {
        site_step_add(&step, "--yes");
    }
    if (option_is_set(pass->site->cli, "shutdown-at")) {
        site_step_add(&step, "--shutdown-at %s", option_value(pass->site->cli, "shutdown-at"));
    }
    if (option_is_set(pass->site->cli, "grace")) {
        site_step_add(&step, "--grace %s", option_value(pass->site->cli, "grace"));
    }
    CLI_TRY(site_run_step(pass->site, &step, "state/updated", true));
    CLI_TRY(file_load(&pass->site->cli->client, "state/updated", APPROVAL_SIZE_MAX, &results));
    CLI_TRY(site_hosts_survey(pass->site, pass->hosts));
    pass->site->is_update_blocked = view_contains(bytes_view(&results), "result: \"blocked\"");
    /* Even then, the next pass withdraws the images that no host runs, before it renews. */
    return pass->site->is_update_blocked || !outdated_find(pass) ? site_pass_changed(pass)
                                                                 : EXIT_DONE;
}

/* In strict mode, key holders extend the endorsement only for images that pin the last succession.
 */
static bool renewal_needs_update(const struct site_pass *pass)
{
    return site_strict_in_force() == STRICT_ON &&
           !site_strict_images_are_fit(pass->site, &pass->policy);
}

static enum exit_code blocked_await(struct site_pass *pass)
{
    struct phrase names = {""};

    for (size_t i = 0; i < pass->hosts->count; i++) {
        const struct site_host *host = &pass->hosts->items[i];

        if (*host->version && strcmp(host->version, site_string(pass->site, "version")) != 0) {
            names =
                phrase_of("%.300s%s%s", names.text, *names.text ? ", " : "", host->section->name);
        }
    }
    return site_wait(
        pass->site, "vms",
        "VMs that cannot move keep these nodes on an older image, which stays "
        "allowed: %s. The endorsement ends at %s%s. Have the VMs stopped, or "
        "announce their shutdown with --shutdown-at and wait for that time",
        names.text, time_show(pass->bundle->endorsement.not_after_s).text,
        renewal_needs_update(pass) ? ", and strict mode renews it only after this update" : "");
}

static enum exit_code leftovers_await(struct site_pass *pass)
{
    const uint64_t end_s = pass->bundle->endorsement.not_after_s;

    if (end_s < now_s() + ENDORSEMENT_RENEWAL_S) {
        return site_wait(pass->site, "challenge",
                         "the endorsement ends at %s; have a key holder run `tccpctl ete "
                         "challenge`, and give the result as --challenge",
                         time_show(end_s).text);
    }
    CLI_TRY(hosts_await(pass, true));
    if (outdated_find(pass) && pass->site->is_update_blocked) {
        return blocked_await(pass);
    }
    if (outdated_find(pass)) {
        return site_wait(pass->site, "hosts", "%s has not been seen with the new image yet (%s)",
                         outdated_find(pass)->section->name, outdated_find(pass)->text.text);
    }
    CLI_TRY(site_hosts_survey(pass->site, pass->hosts));
    for (size_t i = 0; i < pass->hosts->count; i++) {
        if (pass->hosts->items[i].needs_reboot) {
            client_warn(&pass->site->cli->client, "reboot-needed",
                        "a changed setting takes effect only after `tccpctl host reboot %s`",
                        pass->hosts->items[i].section->name);
        }
    }
    if (site_wants_strict(pass->site) && site_strict_shown(pass->site) == STRICT_OFF) {
        return site_wait(pass->site, "challenge",
                         "strict mode begins with a renewal of the endorsement; have a key holder "
                         "run `tccpctl ete challenge`, and give the result as --challenge");
    }
    if (site_strict_in_force() == STRICT_LAPSED) {
        client_warn(&pass->site->cli->client, "strict-lapsed",
                    "strict mode has lapsed; to restore it, set `strict = true`, and raise "
                    "`members-epoch` and `version`");
    }
    return EXIT_DONE;
}

/* An update can take hours or fail, and must not let the endorsement expire. */
static bool must_renew_first(const struct site_pass *pass)
{
    return pass->bundle->endorsement.not_after_s <= now_s() + ENDORSEMENT_URGENT_S &&
           !renewal_needs_update(pass);
}

static enum exit_code maintain(struct site_pass *pass)
{
    const bool is_renewing = pass->pending && pass->pending->request.len > 0;

    /* The endorsement has been renewed meanwhile, by hand or by a run that was killed. */
    if (is_renewing && site_renewal_is_outdated(pass)) {
        site_approval_discard();
        return site_pass_changed(pass);
    }
    /* The key holders may have refused a strict renewal, which must not block the way out. */
    if (is_renewing && pass->pending->proposes_strict && !site_wants_strict(pass->site)) {
        CLI_TRY(site_remember(pass->site, "challenge", ""));
        site_approval_discard();
        return site_pass_changed(pass);
    }
    CLI_TRY(site_hosts_configure(pass->site, pass->hosts));
    CLI_TRY(site_strict_restore(pass->site, &pass->policy));
    CLI_TRY(site_users_apply(pass->site));
    if (!is_renewing) {
        CLI_TRY(site_manifest_settle(pass));
    }
    if (!pass->has_changed && !is_renewing && !must_renew_first(pass)) {
        CLI_TRY(hosts_update(pass));
    }
    /* The key holders would refuse this renewal, and while it is pending no host is updated. */
    if (!pass->has_changed && pass->site->is_update_blocked && renewal_needs_update(pass)) {
        return blocked_await(pass);
    }
    if (!pass->has_changed) {
        CLI_TRY(site_renew(pass));
    }
    return pass->has_changed ? EXIT_DONE : leftovers_await(pass);
}

static enum exit_code rotate(struct site_pass *pass)
{
    if (site_pass_asks_for_next_epoch(pass)) {
        CLI_TRY(site_rotation_check(pass->site, pass->hosts));
    }
    CLI_TRY(site_policy_make(pass->site, pass->hosts, &pass->policy));
    if (site_pass_asks_for_next_epoch(pass)) {
        if (site_strict_proposal(pass->site, &pass->policy, SITE_OCCASION_NEW_EPOCH) == STRICT_ON &&
            !site_strict_images_are_fit(pass->site, &pass->policy)) {
            return report(
                pass->site->cli, EXIT_FAILED,
                "set members-epoch back, and update the hosts with another `version` first",
                "a strict epoch begins only when all images pin the latest succession");
        }
        return site_manifest_settle(pass);
    }
    CLI_TRY(site_rotation_continue(pass->site, pass->hosts, &pass->policy, pass->pending,
                                   pass->threshold));
    return site_pass_changed(pass);
}

static enum exit_code pass_run(struct site_pass *pass)
{
    CLI_TRY(site_hosts_survey(pass->site, pass->hosts));
    CLI_TRY(perimeter_read(pass));
    if (pass->has_changed) {
        return EXIT_DONE;
    }
    if (site_pass_asks_for_next_epoch(pass) || site_rotation_is_under_way()) {
        return rotate(pass);
    }
    if (!pass->is_founded && site_epoch(pass->site) != 1) {
        return report(pass->site->cli, EXIT_FAILED, "remove members-epoch, and raise `version`",
                      "a new site begins in epoch 1");
    }
    site_hosts_forget(pass->hosts, pass->bundle ? pass->bundle->manifest : NULL);
    CLI_TRY(site_hosts_make_drives(pass->site, pass->hosts));
    if (!pass->is_founded) {
        CLI_TRY(hosts_await(pass, false));
    }
    CLI_TRY(site_policy_make(pass->site, pass->hosts, &pass->policy));
    if (pass->is_founded) {
        return maintain(pass);
    }
    /* The founder's bundle must not change once it has made the seed. */
    if (!*site_recall("founder").text) {
        CLI_TRY(site_manifest_settle(pass));
        approval_cleanup(&pass->pending);
        pass->pending = NULL;
    }
    return pass->has_changed ? EXIT_DONE : found(pass);
}

/* --- a dry run --- */

static enum exit_code running_site_plan(struct site_pass *pass)
{
    struct site *site = pass->site;
    const char *version = site_string(site, "version");
    const char *challenge = option_value(site->cli, "challenge");

    if (site_pass_asks_for_next_epoch(pass) || site_rotation_is_under_way()) {
        (void)site_will(site, "replace the seed, for which every member needs a new drive");
        return EXIT_DONE;
    }
    CLI_TRY(site_users_apply(site));
    if (file_exists(phrase_of("images/%s", version).text)) {
        CLI_TRY(site_policy_make(site, pass->hosts, &pass->policy));
        CLI_TRY(site_manifest_plan(pass));
    } else {
        (void)site_will(site, "have the next manifest signed, which allows those images");
    }
    for (size_t i = 0; i < pass->hosts->count; i++) {
        const struct site_host *host = &pass->hosts->items[i];

        if (*host->version && strcmp(host->version, version) != 0) {
            (void)site_will(site, "update %s from version %s to %s", host->section->name,
                            host->version, version);
        }
    }
    if (outdated_find(pass)) {
        (void)site_will(site, "have the old images withdrawn");
    }
    if (challenge && strcmp(challenge, site_recall("challenge").text) != 0) {
        (void)site_will(site, "have the endorsement renewed");
    }
    return EXIT_DONE;
}

static enum exit_code plan_show(struct site *site, struct site_hosts *hosts)
{
    static const struct column columns[] = {{"CHANGE", "change", 0}, {NULL, NULL, 0}};
    OWN(site_pass) struct site_pass pass = {.site = site, .hosts = hosts};
    enum exit_code exit_code = EXIT_DONE;

    CLI_TRY(site_hosts_survey(site, hosts));
    if (*site_recall("founded").text) {
        exit_code = perimeter_read(&pass);
    }
    CLI_TRY(site->waits_for ? EXIT_DONE : exit_code);
    CLI_TRY(site_hosts_make_drives(site, hosts));
    if (site->waits_for) {
        (void)site_will(site, "wait: %s", site->waiting.text);
    } else if (!pass.is_founded) {
        (void)site_will(site, "have the manifest and the seed signed, and found the coordinator");
    } else if (!site->is_down) {
        CLI_TRY(running_site_plan(&pass));
    }
    CLI_TRY(output_list(site->cli, site->plan, columns));
    return edits_check(site);
}

/* --- the command --- */

static struct digest approval_fingerprint(void)
{
    struct stat about = {0};

    (void)stat("approval", &about);
    return sha256(
        view_string(phrase_of("%ju %jd %jd.%ld", (uintmax_t)about.st_ino, (intmax_t)about.st_size,
                              (intmax_t)about.st_ctim.tv_sec, about.st_ctim.tv_nsec)
                        .text));
}

/* Key holders can take days, during which only their file is watched. Returns false at the end. */
static bool pause_until_due(const struct site *site, const struct digest *before, uint64_t end_ms)
{
    const bool needs_file = strcmp(site->waits_for, "key-holders") == 0;
    struct digest now;

    do {
        if (time_boot_ms() >= end_ms) {
            return false;
        }
        (void)sleep(needs_file ? 1 : POLL_S);
        now = approval_fingerprint();
    } while (needs_file && digest_equal(&now, before));
    return true;
}

static enum exit_code passes_run(struct site *site, struct site_hosts *hosts)
{
    const struct cli *cli = site->cli;
    const uint64_t end_ms = option_is_set(cli, "timeout")
                                ? time_boot_ms() + (uint64_t)cli->client.timeout_s * 1000
                                : UINT64_MAX;
    struct phrase said = {""};

    for (;;) {
        OWN(site_pass) struct site_pass pass = {.site = site, .hosts = hosts};
        const struct digest before = approval_fingerprint();
        enum exit_code exit_code;

        site->waits_for = NULL;
        exit_code = pass_run(&pass);
        if (pass.has_changed) {
            *said.text = '\0';
            continue;
        }
        if (!site->waits_for) {
            return exit_code;
        }
        if (!option_is_set(cli, "wait") || strcmp(site->waits_for, "challenge") == 0 ||
            strcmp(site->waits_for, "vms") == 0) {
            return EXIT_DONE;
        }
        if (strcmp(said.text, site->waiting.text) != 0) {
            said = site->waiting;
            note(cli, "Waiting: %s.", said.text);
        }
        if (!pause_until_due(site, &before, end_ms)) {
            return EXIT_DONE;
        }
    }
}

static enum exit_code outcome_show(const struct site *site)
{
    static const struct column columns[] = {{"SITE", "name", 0},
                                            {"PERIMETER", "perimeter", 0},
                                            {"VERSION", "version", 0},
                                            {"STRICT", "strict", 0},
                                            {"ENDORSED UNTIL", "endorsement_not_after", 0},
                                            {"WAITS FOR", "waits_for", 0},
                                            {NULL, NULL, 0}};
    OWN(value) struct value *object = value_object();

    if (!site->waits_for) {
        CLI_TRY(edits_check(site));
        note(site->cli, "The site is as its file says. client.conf has the settings for its users, "
                        "and `. ./operator.env` sets yours.");
    }
    value_set_string(object, "name", site_string(site, "name"));
    value_set_string(object, "perimeter", site->perimeter);
    value_set_string(object, "version", site_string(site, "version"));
    value_set_string(object, "strict", strict_mode_name(site_strict_shown(site)));
    value_set_time(object, "endorsement_not_after", site->endorsed_until_s);
    value_set_string(object, "waits_for", site->waits_for);
    value_set_string(object, "text", site->waits_for ? site->waiting.text : NULL);
    CLI_TRY(output_object(site->cli, object, columns));
    return site->waits_for ? report(site->cli, EXIT_NOT_READY, "then repeat this command", "%s",
                                    site->waiting.text)
                           : EXIT_DONE;
}

/* The command leaves the directory to which the option's path is relative. */
static enum exit_code path_resolve(const struct cli *cli, const char *option,
                                   char ret_path[PATH_MAX])
{
    const char *path = option_value(cli, option);

    return !path || realpath(path, ret_path) ? EXIT_DONE : report_errno(cli, "open", path);
}

static enum exit_code survivor_check(const struct site *site)
{
    if (site->survivor && !site_section_find(&site->file, SITE_SECTION_MEMBER, site->survivor)) {
        return report(site->cli, EXIT_NOT_FOUND, "name the member that is to continue",
                      "the site file has no section [member %s]", site->survivor);
    }
    if (site->survivor && !*site_recall("founded").text) {
        return report(site->cli, EXIT_FAILED, "`tccpctl site apply` founds it",
                      "the site has not been founded yet, so there is nothing to recover");
    }
    if (site->survivor && site_rotation_is_under_way()) {
        return report(site->cli, EXIT_FAILED, "`tccpctl site apply` continues that",
                      "the site is in the middle of a rotation");
    }
    return EXIT_DONE;
}

/* A step outlives a run that is killed. It inherits this lock, so that it is never run twice at
 * once. */
static enum exit_code steps_lock(const struct cli *cli, int *ret_lock)
{
    *ret_lock = open("state/steps.lock", O_RDONLY | O_CREAT, 0600);
    if (*ret_lock >= 0 && flock(*ret_lock, LOCK_EX | LOCK_NB) != 0) {
        note(cli, "Waiting for a command that an interrupted run has started.");
    }
    return *ret_lock >= 0 && flock(*ret_lock, LOCK_EX) == 0
               ? EXIT_DONE
               : report_errno(cli, "lock", "state/steps.lock");
}

static enum exit_code site_apply(struct site *site, struct site_hosts *hosts)
{
    struct cli *cli = site->cli;
    const char *passphrase = option_value(cli, "passphrase-file");
    char passphrase_path[PATH_MAX];
    uint8_t buffer[ENDORSEMENT_CHALLENGE_SIZE];
    OWN(bundle) struct bundle *bundle = NULL;
    OWN(fd) int lock = -1, inherited_lock = -1;
    struct view challenge;

    CLI_TRY(challenge_option(cli, buffer, &challenge));
    CLI_TRY(node_shutdown_options_check(cli));
    if (passphrase && *passphrase != '/' && realpath(passphrase, passphrase_path)) {
        passphrase = passphrase_path;
    }
    CLI_TRY(path_resolve(cli, "backup", site->backup_path));
    CLI_TRY(path_resolve(cli, "audit", site->audit_path));
    CLI_TRY(site_enter(site));
    CLI_TRY(survivor_check(site));
    CLI_TRY(folder_make(&cli->client, "state"));
    lock = open("state", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (flock(lock, LOCK_EX | LOCK_NB) != 0) {
        return report(cli, EXIT_FAILED, "wait for it, or interrupt it",
                      "another `tccpctl site apply` is working on this site");
    }
    CLI_TRY(site_strict_check_file(site));
    CLI_TRY(site_prepare(site, passphrase));
    CLI_TRY(site_check(site));
    CLI_TRY(bundle_read_saved(site, &bundle));
    CLI_TRY(site_strict_check_perimeter(site, bundle ? bundle->manifest : NULL));
    CLI_TRY(site->plan ? EXIT_DONE : site_users_write_context(site));
    CLI_TRY(site_users_write_environment(site));
    CLI_TRY(site_images_prepare(site));
    site_hosts_list(site, hosts);
    if (site->plan) {
        return plan_show(site, hosts);
    }
    CLI_TRY(site_strict_check_image(site));
    CLI_TRY(steps_lock(cli, &inherited_lock));
    CLI_TRY(passes_run(site, hosts));
    if (site->has_applied_users && !site->is_down &&
        (!site->waits_for || strcmp(site->waits_for, "key-holders") != 0)) {
        site_backups_review(site);
    }
    CLI_TRY(site_users_write_context(site));
    return outcome_show(site);
}

static enum exit_code site_apply_run(struct cli *cli)
{
    OWN(value) struct value *plan = option_is_set(cli, "dry-run") ? value_list() : NULL;
    struct site site = {.cli = cli, .survivor = argument_at(cli, 1), .plan = plan};
    struct site_hosts *hosts = calloc(1, sizeof *hosts);
    const enum exit_code exit_code =
        hosts ? site_apply(&site, hosts) : report_status(cli, "start", STATUS_NO_MEMORY);

    free(hosts);
    private_key_cleanup(&site.key);
    secret_free(&site.passphrase);
    site_file_free(&site.file);
    return exit_code;
}

OPTIONS(recover_options) = {
    {"accept", 0, "CONSEQUENCE", "as for `perimeter apply`; repeatable"},
    {"backup", 0, "FILE", "restore this backup, because no member has survived"},
    {"audit", 0, "FILE", "restore the later decisions in this audit export"},
    {"challenge", 0, "HEX", "renew the endorsement with this challenge, if it has expired too"},
    OPTIONS_END,
};
OPTIONS(apply_options) = {
    {"dry-run", 0, NULL, "check the file, and only list what would change"},
    {"challenge", 0, "HEX", "at the end, renew the endorsement with this challenge"},
    {"accept", 0, "CONSEQUENCE", "as for `perimeter apply`; repeatable"},
    SHUTDOWN_OPTIONS,
    {"no-passphrase", 0, NULL, "do not encrypt the operator's key, if it has to be created"},
    OPTIONS_END,
};

const struct cli_command site_commands[] = {
    {"site", "init", "[FILE]", 0, 1, "write a site file to fill in",
     "The command writes the description of a strict site to FILE, which is site.conf by default. "
     "Put it in a directory of its own, replace each <...>, and then run `site apply`. An existing "
     "file is never overwritten.\n"
     "Example:\n"
     "  tccpctl site init example/site.conf",
     NULL, site_init_run},
    {"site", "apply", "FILE", 1, 1, "install or update a site of closed hosts",
     "FILE describes the hosts, networks and image store; see tccp-site.conf(5). The command "
     "builds the images, makes the drive images, founds the coordinator, and later updates the "
     "hosts and withdraws the old images. It keeps its files in FILE's directory.\n"
     "It goes as far as it can. If it then needs something, it says what, and exits with status 2. "
     "With -o json, \"waits_for\" is drives, hosts, key-holders, challenge, vms or null. Repeat "
     "the "
     "command at any time, also after an interruption. With --wait, it keeps running until "
     "everything is done. With --verbose, it shows each command that it runs.\n"
     "A node whose VMs cannot move keeps its image. The endorsement is renewed all the same, and "
     "a later run finishes the update.\n"
     "With `strict = true` in FILE, a new site is strict from its founding, and a running one from "
     "its next renewal. The key \"strict\" is then yes, and otherwise no or lapsed.\n"
     "For each signature, it writes the file `approval`. The key holders sign that with `ete "
     "approve`, and you put it back in the same place.\n"
     "Example:\n"
     "  tccpctl site apply site.conf --wait",
     apply_options, site_apply_run},
    {"site", "recover", "FILE MEMBER", 2, 2, "recover a site that has lost most or all members",
     "MEMBER continues alone, with its own state or with that of --backup, for which it must be "
     "empty. "
     "All later changes are lost, so first try to bring the members back. The others must be off "
     "or empty.\n"
     "The key holders sign the file `approval` as usual. The command then asks you, carries the "
     "recovery out, "
     "and goes on like `site apply`. Repeat it after an interruption.\n"
     "Examples:\n"
     "  tccpctl site recover site.conf tc1 --wait\n"
     "  tccpctl site recover site.conf tc1 --backup last.backup --audit last.audit",
     recover_options, site_apply_run},
    {"site", "backup", "FILE", 1, 1, "fetch a backup of a site's coordinator",
     "The command saves a backup and an export of the audit log in the site's backup-directory, "
     "and deletes old ones "
     "as `cluster expire-backups` does. It needs no passphrase. The user unit "
     "tccp-site-backup@.timer runs it every hour.",
     NULL, site_backup_run},
    {0},
};

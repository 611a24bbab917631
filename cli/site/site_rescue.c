#include "cli/site/site_rescue.h"

#include "cli/common/connect.h"
#include "cli/perimeter/cluster_backup.h"
#include "cli/site/site_approval.h"
#include "cli/site/site_backups.h"
#include "cli/site/site_manifest.h"
#include "cli/site/site_renewal.h"

#include "lib/base/message.h"
#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/perimeter/recovery.h"
#include "lib/protocol/cluster/member_status.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The era of an order that the member may have carried out. */
#define ORDERED "recovery-ordered"
/* The path of the audit export that belongs to that order. */
#define AUDIT "recovery-audit"
/* The boot in which the member has made the pending request. */
#define ASKED_IN "recovery-asked-in"
/* The saved bundle has a manifest that the member has not started with. */
#define UNREAD "manifest-unread"
#define PART "state/part"

enum { STATUS_TIMEOUT_S = 20, LEADER_POLL_COUNT = 30 };

/* What the members say over their relays, which need neither a leader nor an endorsement. */
struct diagnosis {
    const struct site_host *with_seed; /* If possible, this is not the one that is to continue. */
    size_t hopeful_count;              /* These have the seed, or are still starting. */
    bool has_leader, has_expired, lacks_manifest;
    uint64_t era;
};

static void member_ask(const struct site *site, const struct site_host *host,
                       struct diagnosis *found)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct client_failure failure = {0};
    const Tccp__StatusReply *status;
    struct cli cli = *site->cli;

    cli.client.failure = &failure;
    cli.client.timeout_s = STATUS_TIMEOUT_S;
    cli.option_count = 0;
    if (cli_session_open_relay(&cli, host->section->name, site->key, &session) != EXIT_DONE ||
        session_ask_status(session, &response) != EXIT_DONE) {
        found->hopeful_count++;
        return;
    }
    status = response->status;
    if (wire_phase_of(status->phase) != WIRE_PHASE_RUNNING &&
        wire_phase_of(status->phase) != WIRE_PHASE_ENDORSEMENT_EXPIRED) {
        return;
    }
    found->hopeful_count++;
    if (!found->with_seed || !site->survivor || strcmp(host->section->name, site->survivor) != 0) {
        found->with_seed = host;
    }
    if (status->own && status->own->endorsement_not_after_s <= now_s()) {
        found->has_expired = true;
    } else if (*status->leader) {
        found->has_leader = true;
        found->era = status->era;
        found->lacks_manifest = status->manifest_version < status->manifest_version_min;
    }
}

static struct diagnosis diagnose(const struct site_pass *pass)
{
    struct diagnosis found = {0};

    for (size_t i = 0; i < pass->hosts->count; i++) {
        const struct site_host *host = &pass->hosts->items[i];

        if (host->section->kind == SITE_SECTION_MEMBER && host->answers) {
            member_ask(pass->site, host, &found);
        }
    }
    return found;
}

/* --- an expired endorsement --- */

static enum exit_code renew(struct site_pass *pass)
{
    struct site *site = pass->site;

    if (pass->bundle->manifest_expired) {
        return report(
            site->cli, EXIT_FAILED,
            "use the single commands, as in docs/operate/site.md under \"Other emergencies\"",
            "both the endorsement and the manifest have expired");
    }
    if (site->plan) {
        (void)site_will(site, "have the expired endorsement renewed, which needs --challenge");
        return site_pass_changed(pass);
    }
    CLI_TRY(site_renew(pass));
    return pass->has_changed
               ? EXIT_DONE
               : site_wait(site, "challenge",
                           "the endorsement has expired at %s; have a key holder run `tccpctl ete "
                           "challenge`, and give the new result as --challenge",
                           time_show(pass->bundle->endorsement.not_after_s).text);
}

/* --- lost members --- */

static enum exit_code loss_explain(struct site_pass *pass, const struct diagnosis *found)
{
    struct site *site = pass->site;
    const struct phrase backup = site_backups_latest(site, "backup");
    const struct phrase audit = site_backups_latest(site, "audit");
    const struct site_host *member = found->with_seed ?: site_hosts_member(pass->hosts, "");
    struct phrase options = phrase_of("%s%s", *audit.text ? " --audit " : "", audit.text);

    if (!found->with_seed) {
        options = phrase_of(" --backup %s%s", *backup.text ? backup.text : "FILE", options.text);
    }
    return site_wait(site, "hosts",
                     "too few members work; bringing them back loses nothing; if they are lost for "
                     "good, run `tccpctl site recover %s %s%s`",
                     argument_at(site->cli, 0), member->section->name, options.text);
}

/* Returns false unless the pending request is the one that this command would make. */
static bool request_is_current(const struct site_pass *pass, const struct site_host *member,
                               const struct digest *backup, struct recovery *ret_draft)
{
    return pass->pending && pass->pending->recovery.len > 0 &&
           recovery_request_check(protobuf_view(pass->pending->recovery), pass->bundle->manifest,
                                  now_s(), ret_draft, NULL) == STATUS_OK &&
           strcmp(ret_draft->member, member->section->name) == 0 &&
           ret_draft->has_backup == (backup != NULL) &&
           (!backup || (digest_equal(&ret_draft->backup, backup) &&
                        strcmp(site_recall(ASKED_IN).text, member->boot.text) == 0));
}

/* New members, and manifests that were signed but not applied, need a manifest before the order. */
static enum exit_code restore_prepare(struct site_pass *pass, const struct site_host *member)
{
    struct site *site = pass->site;
    const struct phrase version = phrase_of("%" PRIu64, pass->bundle->manifest->version);

    if (!*site_recall(UNREAD).text) {
        CLI_TRY(site_remember(site, UNREAD, version.text));
    }
    CLI_TRY(site_policy_make(site, pass->hosts, &pass->policy));
    CLI_TRY(site_manifest_settle(pass));
    if (pass->has_changed || strcmp(site_recall(UNREAD).text, version.text) == 0) {
        return EXIT_DONE;
    }
    note(site->cli, "Rebooting %s, so that it starts with the new manifest.",
         member->section->name);
    CLI_TRY(site_run(site, "host reboot %s --yes --timeout 15m", member->section->name));
    CLI_TRY(site_remember(site, UNREAD, version.text));
    return site_pass_changed(pass);
}

static enum exit_code order_give(struct site_pass *pass, const struct recovery *draft)
{
    struct site *site = pass->site;
    OWN(site_step) struct site_step step = {0};
    enum exit_code exit_code;

    note(site->cli,
         "All changes after %s will be lost. The other members must be off or empty, or there will "
         "be two coordinators.",
         time_show(draft->state_time_s).text);
    CLI_TRY(confirm(site->cli, "Let %s continue alone", draft->member));
    CLI_TRY(site_remember(site, ORDERED, phrase_of("%" PRIu64, draft->era).text));
    site_step_add(&step, "cluster recover --addr relay:%s --order " SITE_SIGNED " --timeout 5m",
                  draft->member);
    if (*site->audit_path) {
        CLI_TRY(site_remember(site, AUDIT, site->audit_path));
    }
    if (*site_recall(AUDIT).text) {
        site_step_add(&step, "--audit %s", site_recall(AUDIT).text);
    }
    exit_code = site_run_step(site, &step, NULL, true);
    if (exit_code != EXIT_DONE) {
        note(site->cli, "Repeat this command. If the order is void, first remove state/pending to "
                        "get a new request.");
        return exit_code;
    }
    site->survivor = NULL;
    site_approval_discard();
    return site_pass_changed(pass);
}

static enum exit_code request_ask(struct site_pass *pass, const struct site_host *member)
{
    struct site *site = pass->site;
    OWN(site_step) struct site_step step = {0};

    site_step_add(&step, "cluster recover --addr relay:%s --out state/recovery" SITE_PATIENTLY,
                  site->survivor);
    if (*site->backup_path) {
        site_step_add(&step, "--backup %s", site->backup_path);
    }
    note(site->cli, "Asking %s for a request, which changes nothing. Keep it running.",
         site->survivor);
    CLI_TRY(site_run_step(site, &step, NULL, false));
    CLI_TRY(site_remember(site, ASKED_IN, member->boot.text));
    CLI_TRY(site_approval_ask_recovery(site, "state/recovery"));
    approval_cleanup(&pass->pending);
    pass->pending = NULL;
    return site_approval_pending(site, &pass->pending);
}

static enum exit_code rival_check(const struct site *site, const struct diagnosis *found,
                                  const struct site_host *member)
{
    const char *name = found->with_seed ? found->with_seed->section->name : NULL;

    if (!name || found->with_seed == member) {
        return EXIT_DONE;
    }
    return report(
        site->cli, EXIT_FAILED,
        phrase_of("recover from that member without --backup, or run `tccpctl host poweroff %s`",
                  name)
            .text,
        "%s still runs with the seed, so there would be two coordinators", name);
}

static enum exit_code recover(struct site_pass *pass, const struct diagnosis *found)
{
    struct site *site = pass->site;
    const struct site_host *member = site_hosts_member(pass->hosts, site->survivor);
    OWN(loaded_backup) struct loaded_backup backup = {0};
    const struct digest *backup_id = *site->backup_path ? &backup.verified.id : NULL;
    struct recovery draft;

    /* Each of several survivors may show how old its state is, before the others are switched off.
     */
    CLI_TRY(backup_id ? rival_check(site, found, member) : EXIT_DONE);
    if (backup_id) {
        CLI_TRY(cluster_backup_load(site->cli, site->backup_path, &site->perimeter_id, &backup));
        if (backup.verified.bundle->manifest->epoch != site_epoch(site) ||
            site_pass_asks_for_next_epoch(pass)) {
            return report(site->cli, EXIT_FAILED,
                          "give the last backup, with its epoch as members-epoch; "
                          "docs/operate/rotation.md says how to restore an earlier epoch",
                          "the backup is not from the site's epoch");
        }
        CLI_TRY(site_hosts_make_drives(site, pass->hosts));
    }
    if (!member->answers || !*member->version) {
        return site_wait(site, site_host_needs_drive(member) ? "drives" : "hosts",
                         "%s has to run%s (%s)", site->survivor,
                         site_host_needs_drive(member) ? " from its image in drives/" : "",
                         member->text.text);
    }
    if (!request_is_current(pass, member, backup_id, &draft)) {
        CLI_TRY(backup_id ? restore_prepare(pass, member) : EXIT_DONE);
        if (pass->has_changed) {
            return EXIT_DONE;
        }
        CLI_TRY(request_ask(pass, member));
        if (!request_is_current(pass, member, backup_id, &draft)) {
            return report(site->cli, EXIT_FAILED, "check the clocks, and see `tccpctl host status`",
                          "the key holders would refuse the request of %s", site->survivor);
        }
        note(site->cli, "The recovery would return to the state of %s.",
             time_show(draft.state_time_s).text);
    }
    CLI_TRY(site_approval_await(site, pass->threshold));
    CLI_TRY(rival_check(site, found, member));
    return order_give(pass, &draft);
}

/* --- once there is a leader again --- */

static enum exit_code part_save(const struct site *site, bool is_manifest, const char *path)
{
    OWN(message) Tccp__PerimeterBundle *message = NULL;
    OWN(bytes) struct bytes bundle = {0}, part = {0};

    CLI_TRY(file_load(&site->cli->client, SITE_BUNDLE, BUNDLE_SIZE_MAX, &bundle));
    CLI_TRY(cli_check(site->cli, "read " SITE_BUNDLE,
                      bundle_read(bytes_view(&bundle), &message, NULL)));
    CLI_TRY(cli_check(
        site->cli, "read " SITE_BUNDLE,
        protobuf_pack(is_manifest ? &message->manifest->base : &message->endorsement->base,
                      BUNDLE_SIZE_MAX, &part)));
    return file_store(&site->cli->client, path, 0644, bytes_view(&part));
}

static enum exit_code renewal_finish(const struct site *site)
{
    struct client_failure failure = {0};

    note(site->cli, "Applying the endorsement.");
    CLI_TRY(part_save(site, false, PART));
    /* A run that was killed may have applied it. */
    if (!site_try(site, "perimeter apply --endorsement " PART " --yes" SITE_PATIENTLY, &failure) &&
        !strstr(failure.text, refusal_sentence(REFUSAL_ALREADY_EXISTS))) {
        return report(site->cli, EXIT_FAILED, failure.hint, "%s", failure.text);
    }
    return site_remember(site, SITE_RENEWED, "");
}

static void records_forget(void)
{
    (void)unlink("state/" UNREAD);
    (void)unlink("state/" AUDIT);
    (void)unlink("state/" ORDERED);
}

/* This also restores the decisions if the run that gave the order was killed before it could. */
static enum exit_code audit_import(const struct site *site)
{
    const struct phrase stored = site_recall(AUDIT);
    const char *path = *site->audit_path ? site->audit_path : stored.text;
    OWN(site_step) struct site_step step = {0};
    enum exit_code exit_code;

    if (!*path) {
        return EXIT_DONE;
    }
    site_step_add(&step, "audit import %s --output json" SITE_PATIENTLY, path);
    exit_code = site_run_step(site, &step, "state/lost-decisions.json", true);
    note(site->cli, "%s",
         exit_code == EXIT_DONE
             ? "state/lost-decisions.json lists the decisions that you have to repeat."
             : "Repeat this command. To go on without that export, leave out --audit, and remove "
               "state/" AUDIT ".");
    return exit_code;
}

static enum exit_code recovery_finish(struct site_pass *pass, const struct diagnosis *found)
{
    struct site *site = pass->site;
    OWN(site_step) struct site_step step = {0};
    struct client_failure failure = {0};

    CLI_TRY(site_policy_make(site, pass->hosts, &pass->policy));
    CLI_TRY(site_policy_upload(site, &pass->policy));
    if (found->lacks_manifest) {
        /* The command finds the statements beside this file. */
        CLI_TRY(part_save(site, true, SITE_KEPT));
        site_step_add(&step, "perimeter apply " SITE_KEPT " --yes" SITE_PATIENTLY);
        site_step_add_accepted(&step, site->cli);
        CLI_TRY(site_run_step(site, &step, NULL, false));
    }
    /* A strict site gets its statements back in the next pass. */
    if (site_strict_in_force() == STRICT_OFF && file_exists(SITE_KEPT ".closed") &&
        !site_try(site, "perimeter apply --closed " SITE_KEPT ".closed --yes" SITE_PATIENTLY,
                  &failure)) {
        client_warn(&site->cli->client, "site-step", "%s", failure.text);
    }
    CLI_TRY(audit_import(site));
    note(site->cli,
         "The coordinator is recovered. `tccpctl status` lists what it may have forgotten.");
    records_forget();
    return site_pass_changed(pass);
}

static enum exit_code finish(struct site_pass *pass, const struct diagnosis *found)
{
    struct site *site = pass->site;
    const uint64_t ordered = strtoull(site_recall(ORDERED).text, NULL, 10);

    /* The order has been carried out, or the members have come back without it. */
    if (pass->pending && pass->pending->recovery.len > 0) {
        site_approval_discard();
        return site_pass_changed(pass);
    }
    if (*site_recall(SITE_RENEWED).text) {
        CLI_TRY(renewal_finish(site));
        return site_pass_changed(pass);
    }
    if (ordered != 0 && found->era >= ordered) {
        site->survivor = NULL;
        return recovery_finish(pass, found);
    }
    if (site->survivor) {
        note(site->cli, "The coordinator has a leader, so nothing is recovered.");
        site->survivor = NULL;
    }
    records_forget();
    return EXIT_DONE;
}

static bool is_ordinary_day(const struct site_pass *pass)
{
    bool is_serving = false;

    for (size_t i = 0; i < pass->hosts->count; i++) {
        is_serving |= pass->hosts->items[i].section->kind == SITE_SECTION_MEMBER &&
                      pass->hosts->items[i].is_serving;
    }
    return is_serving && pass->bundle->endorsed && !pass->site->survivor &&
           !*site_recall(SITE_RENEWED).text && !*site_recall(ORDERED).text &&
           (!pass->pending || pass->pending->recovery.len == 0);
}

enum exit_code site_rescue(struct site_pass *pass)
{
    struct site *site = pass->site;
    const size_t majority = pass->bundle->manifest->member_count / 2 + 1;
    struct diagnosis found;

    if (is_ordinary_day(pass)) {
        return EXIT_DONE;
    }
    found = diagnose(pass);
    /* An election may be under way, or the members may just have got their endorsement. */
    for (unsigned i = 0; i < LEADER_POLL_COUNT && !found.has_leader && pass->bundle->endorsed;
         i++) {
        if (!found.has_expired && (site->survivor || found.hopeful_count < majority)) {
            break;
        }
        if (i == 0) {
            note(site->cli, "Waiting for the members to read their bundle and elect a leader.");
        }
        (void)sleep(2);
        found = diagnose(pass);
    }
    if (found.has_leader) {
        return site->plan ? EXIT_DONE : finish(pass, &found);
    }
    site->is_down = true;
    /* A survivor needs a valid endorsement first, and a restored backup gets one afterwards. */
    if (!pass->bundle->endorsed && found.with_seed) {
        return renew(pass);
    }
    if (site->survivor) {
        return recover(pass, &found);
    }
    if (found.hopeful_count >= majority) {
        return site_wait(
            site, "hosts",
            "the members run, but have no leader; `tccpctl host status NAME` says why");
    }
    return loss_explain(pass, &found);
}

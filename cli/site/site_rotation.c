#include "cli/site/site_rotation.h"

#include "cli/site/site_approval.h"

#include "lib/client/base/files.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#define SUCCESSOR "successor"
#define NEXT_MANIFEST "state/next-epoch.signed"

bool site_rotation_is_under_way(void)
{
    return *site_recall(SUCCESSOR).text;
}

enum exit_code site_rotation_check(struct site *site, const struct site_hosts *hosts)
{
    size_t member_count = 0;

    for (size_t i = 0; i < hosts->count; i++) {
        const struct site_host *host = &hosts->items[i];

        if (host->section->kind != SITE_SECTION_MEMBER) {
            continue;
        }
        /* The successor of an abandoned epoch has been erased already. */
        if (!host->is_serving && strcmp(host->section->name, site_recall(SUCCESSOR).text) != 0) {
            return site_wait(site, "hosts",
                             "a rotation needs all members, but %s does not work (%s)",
                             host->section->name, host->text.text);
        }
        member_count++;
    }
    if (member_count < 3) {
        return report(site->cli, EXIT_FAILED, "set members-epoch back, and add members first",
                      "a rotation erases one member while the others go on, so it needs three");
    }
    if (site_images_epoch(site) != site_epoch(site)) {
        return report(site->cli, EXIT_FAILED, "raise `version` together with `members-epoch`",
                      "the images of version %s were built for epoch %" PRIu64,
                      site_string(site, "version"), site_images_epoch(site));
    }
    return EXIT_DONE;
}

enum exit_code site_rotation_begin(const struct site *site, const struct site_hosts *hosts)
{
    const struct client_context *client = &site->cli->client;
    const struct phrase backup = phrase_of("backup-before-epoch-%" PRIu64, site_epoch(site));
    const struct site_host *successor =
        site_hosts_member(hosts, site_recall(SUCCESSOR).text) ?: site_hosts_member(hosts, "");
    OWN(bytes) struct bytes manifest = {0};

    CLI_TRY(site_run(site, "cluster backup %s" SITE_PATIENTLY, backup.text));
    note(site->cli, "Saved %s.", backup.text);
    CLI_TRY(file_load(client, SITE_SIGNED, APPROVAL_SIZE_MAX, &manifest));
    CLI_TRY(file_store(client, NEXT_MANIFEST, 0644, bytes_view(&manifest)));
    CLI_TRY(site_remember(site, SUCCESSOR, successor->section->name));
    return site_run(site, "perimeter bundle " SITE_BUNDLE " --root " SITE_ROOT
                          " --manifest " NEXT_MANIFEST);
}

/* This is not repeated, because an interrupted handover has left no coordinator to upload to. */
static enum exit_code policies_upload(const struct site *site, const struct site_policy *policy)
{
    const struct phrase epoch = phrase_of("%" PRIu64, site_epoch(site));

    if (strcmp(site_recall("uploaded-for-epoch").text, epoch.text) == 0) {
        return EXIT_DONE;
    }
    CLI_TRY(site_policy_upload(site, policy));
    return site_remember(site, "uploaded-for-epoch", epoch.text);
}

static enum exit_code hand_over(const struct site *site, const char *successor)
{
    const struct phrase audit = phrase_of("audit-before-epoch-%" PRIu64, site_epoch(site));
    const struct phrase backup = phrase_of("backup-of-epoch-%" PRIu64, site_epoch(site));
    OWN(site_step) struct site_step step = {0};

    site_step_add(&step,
                  "cluster rotate " NEXT_MANIFEST " --to relay:%s --endorsement " SITE_SIGNED
                  " --timeout 10m",
                  successor);
    if (site->cli->assume_yes) {
        site_step_add(&step, "--yes");
    }
    CLI_TRY(site_run_step(site, &step, NULL, true));
    CLI_TRY(site_run(site, "cluster backup %s" SITE_PATIENTLY, backup.text));
    if (file_exists(audit.text)) {
        CLI_TRY(site_run(site, "audit import %s" SITE_PATIENTLY, audit.text));
    }
    note(site->cli, "That is done, and the backup is %s.", backup.text);
    return EXIT_DONE;
}

enum exit_code site_rotation_continue(struct site *site, const struct site_hosts *hosts,
                                      const struct site_policy *policy,
                                      const Tccp__Approval *pending, size_t threshold)
{
    const struct phrase name = site_recall(SUCCESSOR);
    const struct site_host *successor = site_hosts_member(hosts, name.text);
    OWN(site_step) struct site_step requests = {0};

    if (!successor) {
        return report(site->cli, EXIT_FAILED, "keep it in the site file until the rotation is over",
                      "the member %s makes the next seed", name.text);
    }
    if (successor->epoch < site_epoch(site)) {
        site_approval_discard();
        CLI_TRY(site_host_make_drive(site, successor->section));
        return site_wait(site, "drives",
                         "write drives/%s.img to the drive of %s, and switch it on; leave the "
                         "other members running (%s: %s)",
                         name.text, name.text, name.text, successor->text.text);
    }
    if (!pending || pending->request.len == 0) {
        site_step_add(&requests, "state/request");
        note(site->cli, "Having %s make the next seed.", name.text);
        CLI_TRY(site_run(site,
                         "cluster rotate " NEXT_MANIFEST
                         " --to relay:%s --out state/request" SITE_PATIENTLY,
                         name.text));
        CLI_TRY(site_approval_ask_endorsement(
            site, policy, &requests, NULL, false,
            site_strict_proposal(site, policy, SITE_OCCASION_NEW_EPOCH)));
    }
    CLI_TRY(site_approval_await(site, threshold));
    CLI_TRY(policies_upload(site, policy));
    CLI_TRY(hand_over(site, name.text));
    CLI_TRY(site_hosts_retire(site, site_epoch(site)));
    (void)unlink("state/" SUCCESSOR);
    site_approval_discard();
    return EXIT_DONE;
}

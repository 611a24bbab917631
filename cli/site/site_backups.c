#include "cli/site/site_backups.h"

#include "cli/common/output.h"

#include "lib/client/base/files.h"

#include <glob.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* The time at which `site backup` has last worked. */
#define FETCHED "backup-fetched"

enum { LATE_S = 3 * 3600 };

enum exit_code site_backups_make_key(const struct site *site)
{
    struct site unprotected = *site;

    if (!site_has_backups(site) || file_exists(SITE_BACKUP_KEY) ||
        !site_will(site, "create " SITE_BACKUP_KEY ", an auditor's key for the backups")) {
        return EXIT_DONE;
    }
    unprotected.passphrase = (struct secret){0};
    return site_run(&unprotected, "user new site-backup --out " SITE_BACKUP_KEY " --no-passphrase");
}

static void files_find(const struct site *site, const char *suffix, glob_t *ret_found)
{
    (void)glob(
        phrase_of("%s/coordinator-*Z.%s", site_string(site, "backup-directory"), suffix).text, 0,
        NULL, ret_found);
}

struct phrase site_backups_latest(const struct site *site, const char *suffix)
{
    char path[PATH_MAX] = "";
    glob_t found = {0};

    if (site_has_backups(site)) {
        files_find(site, suffix, &found);
    }
    if (found.gl_pathc > 0 && !realpath(found.gl_pathv[found.gl_pathc - 1], path)) {
        *path = '\0';
    }
    globfree(&found);
    return phrase_of("%s", path);
}

/* *ret_stem is the path of the two files without their suffixes. */
static enum exit_code fetch(const struct site *site, struct phrase *ret_stem)
{
    const char *directory = site_string(site, "backup-directory");
    time_t now = (time_t)now_s();
    glob_t unfinished = {0};
    char stamp[32];
    struct tm parts;

    do {
        (void)strftime(stamp, sizeof stamp, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &parts));
        *ret_stem = phrase_of("%s/coordinator-%s", directory, stamp);
        now++;
    } while (file_exists(phrase_of("%s.backup", ret_stem->text).text));
    CLI_TRY(folder_make(&site->cli->client, directory));
    CLI_TRY(site_run(site, "cluster backup %s.backup" SITE_PATIENTLY, ret_stem->text));
    CLI_TRY(site_run(site, "audit export --out %s.audit" SITE_PATIENTLY, ret_stem->text));
    /* A run that was killed leaves an unfinished export behind. */
    files_find(site, "audit.partial-*", &unfinished);
    for (size_t i = 0; i < unfinished.gl_pathc; i++) {
        (void)unlink(unfinished.gl_pathv[i]);
    }
    globfree(&unfinished);
    return site_run(site, "cluster expire-backups %s --keep-days %s", directory,
                    phrase_of("%" PRIu64, config_number(site->file.keys, "backup-keep-days")).text);
}

void site_backups_review(const struct site *site)
{
    const char *path = argument_at(site->cli, 0), *slash = strrchr(path, '/');
    struct client_failure failure = {0};
    struct cli silent = *site->cli;
    struct site quiet = *site;
    struct phrase stem;

    if (!site_has_backups(site)) {
        note(site->cli,
             "Set `backup-directory` in the site file to get hourly backups of the coordinator.");
        return;
    }
    if (strtoull(site_recall(FETCHED).text, NULL, 10) + LATE_S > now_s()) {
        return;
    }
    client_warn(&site->cli->client, "backup-timer",
                "no timer fetches the coordinator's backups; in the site's directory, run "
                "`systemctl --user enable --now "
                "\"tccp-site-backup@$(systemd-escape --path \"$PWD/%s\").timer\"` and `loginctl "
                "enable-linger`",
                slash ? slash + 1 : path);
    silent.client.failure = &failure;
    quiet.cli = &silent;
    if (site_will(site, "fetch a backup of the coordinator") && fetch(&quiet, &stem) != EXIT_DONE) {
        client_warn(&site->cli->client, "backup-failed", "%s", failure.text);
    }
}

/* It takes no lock, because `site apply` may be waiting for days. */
static enum exit_code backup(struct site *site)
{
    static const struct column columns[] = {
        {"BACKUP", "backup", 0}, {"AUDIT LOG", "audit", 0}, {NULL, NULL, 0}};
    OWN(value) struct value *object = value_object();
    struct phrase stem;

    CLI_TRY(site_enter(site));
    if (!site_has_backups(site) || !file_exists(SITE_BACKUP_KEY)) {
        return report(site->cli, EXIT_NOT_FOUND,
                      "set `backup-directory` in the site file, and complete `tccpctl site apply`",
                      "the backups of this site are not set up");
    }
    site->identity = SITE_BACKUP_KEY;
    (void)snprintf(site->perimeter, sizeof site->perimeter, "%.*s", (int)sizeof site->perimeter - 1,
                   site_recall(SITE_BUILT_FOR).text);
    CLI_TRY(site_run(site, "user enroll" SITE_PATIENTLY));
    CLI_TRY(fetch(site, &stem));
    CLI_TRY(site_remember(site, FETCHED, phrase_of("%" PRIu64, now_s()).text));
    value_set(object, "backup", value_format("%s.backup", stem.text));
    value_set(object, "audit", value_format("%s.audit", stem.text));
    return output_object(site->cli, object, columns);
}

enum exit_code site_backup_run(struct cli *cli)
{
    struct site site = {.cli = cli};
    const enum exit_code exit_code = backup(&site);

    site_file_free(&site.file);
    return exit_code;
}

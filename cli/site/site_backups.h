/*
 * The coordinator's backups of a site. A timer runs `site backup` with an auditor's key of its own,
 * which has no passphrase and can change nothing.
 */
#ifndef TCCP_CLI_SITE_BACKUPS_H
#define TCCP_CLI_SITE_BACKUPS_H

#include "cli/site/site.h"

#define SITE_BACKUP_KEY "site-backup.key"

static inline bool site_has_backups(const struct site *site)
{
    return config_has(site->file.keys, "backup-directory");
}

/* Creates the auditor's key if the site file asks for backups. */
enum exit_code site_backups_make_key(const struct site *site);
/* If the timer has fetched no backup lately, fetches one, and says how to start the timer. A
 * failure is only a warning. */
void site_backups_review(const struct site *site);
/* The full path of the latest file with this suffix, "backup" or "audit". It may be empty. */
struct phrase site_backups_latest(const struct site *site, const char *suffix);

enum exit_code site_backup_run(struct cli *cli);

#endif

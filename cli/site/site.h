/*
 * One run of `tccpctl site apply`, in the directory of the site file (docs/adr/0196-sites.md).
 *
 * Invariants:
 * - Each run finds its next step by comparing the site file with the hosts, the coordinator and the
 *   files in state/. It can therefore be killed and repeated at any point.
 * - It holds no key of the perimeter. Whatever needs trust goes to the key holders as an approval.
 * - An image stays allowed as long as a host was last seen with it.
 */
#ifndef TCCP_CLI_SITE_H
#define TCCP_CLI_SITE_H

#include "cli/site/site_file.h"
#include "cli/site/site_step.h"

#include "lib/base/secret.h"
#include "lib/perimeter/root.h"

#define SITE_ROOT "ete/perimeter.root"
#define SITE_BUNDLE "state/bundle.tccp"
/* The record of the last manifest that the key holders were asked to sign. */
#define SITE_ISSUED_VERSION "issued-version"
/* The options of a command that may have to wait for a host or for the coordinator. */
#define SITE_PATIENTLY " --wait --timeout 5m"

struct site {
    struct cli *cli;
    struct site_file file;
    struct secret passphrase;
    struct private_key *key; /* The operator's. */
    struct digest perimeter_id;
    struct perimeter_root
        root; /* It has the successions of ete/ or of the bundle, if those are more. */
    char perimeter[PERIMETER_ID_TEXT_SIZE];
    uint64_t endorsed_until_s; /* It is 0 before the founding. */
    /* The coordinator has no statement on strict mode, although it has had one. */
    bool lacks_strict_statement;
    /* This run has left nodes on an older image, because their VMs cannot move. */
    bool is_update_blocked;
    /* What the site waits for, as a stable code and as a sentence. The code is NULL otherwise. */
    const char *waits_for;
    struct phrase waiting;
};

static inline const char *site_string(const struct site *site, const char *key)
{
    return config_string(site->file.keys, key);
}

static inline uint64_t site_epoch(const struct site *site)
{
    return config_number(site->file.keys, "members-epoch");
}

/* A user is named after the file of their key. */
struct phrase site_user_name(const char *key_path);

/* The epoch for which the members' image of the site's version was built. */
uint64_t site_images_epoch(const struct site *site);

/* Records what the site waits for, and returns EXIT_NOT_READY without a report. */
PRINTF_LIKE(3, 4)
enum exit_code site_wait(struct site *site, const char *code, const char *format, ...);

/* Runs tccpctl as the operator, with these words after its name. Unless they name an address, it
 * gets those of the members. */
enum exit_code site_run_step(const struct site *site, struct site_step *step, const char *out_path,
                             bool is_shown);
PRINTF_LIKE(2, 3) enum exit_code site_run(const struct site *site, const char *format, ...);

/* Small files in state/. A missing one reads as an empty text. */
struct phrase site_recall(const char *name);
enum exit_code site_remember(const struct site *site, const char *name, const char *text);

/* Creates the operator's key and the root if they are missing, and reads them. */
enum exit_code site_prepare(struct site *site, const char *passphrase_path);
/* Creates the Secure Boot key and the images of the site's version if they are missing. */
enum exit_code site_images_prepare(const struct site *site);

#endif

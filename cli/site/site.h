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

#include "cli/common/value.h"
#include "cli/site/site_file.h"
#include "cli/site/site_step.h"

#include "lib/base/secret.h"
#include "lib/perimeter/root.h"

#define SITE_ROOT "ete/perimeter.root"
#define SITE_BUNDLE "state/bundle.tccp"
/* The statements that belong to SITE_BUNDLE have this name, with their suffixes. */
#define SITE_KEPT "state/in-force"
/* This record names the perimeter for which images have been built. */
#define SITE_BUILT_FOR "built-for"
/* The record of the last manifest that the key holders were asked to sign. */
#define SITE_ISSUED_VERSION "issued-version"
/* The options of a command that may have to wait for a host or for the coordinator. */
#define SITE_PATIENTLY " --wait --timeout 5m"

struct site {
    struct cli *cli;
    struct site_file file;
    struct secret passphrase;
    struct private_key *key; /* The operator's. */
    const char *identity;    /* The path of the key with which the steps run. */
    struct digest perimeter_id;
    struct perimeter_root
        root; /* It has the successions of ete/ or of the bundle, if those are more. */
    char perimeter[PERIMETER_ID_TEXT_SIZE];
    uint64_t endorsed_until_s; /* It is 0 before the founding. */
    /* The coordinator has no statement on strict mode, although it has had one. */
    bool lacks_strict_statement;
    /* This run has left nodes on an older image, because their VMs cannot move. */
    bool is_update_blocked;
    bool is_down; /* The coordinator cannot be asked in this pass. */
    /* With `site recover`: the member that continues, and the full paths of the options' files. */
    const char *survivor;
    char backup_path[PATH_MAX], audit_path[PATH_MAX];
    struct value *plan; /* With --dry-run, this list receives the changes instead of the site. */
    bool has_applied_users;
    struct phrase unapplied; /* The last edit that was refused. The rest of the work goes on. */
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

/* Announces a change, and returns whether to make it. A dry run only adds it to the plan. */
PRINTF_LIKE(2, 3) bool site_will(const struct site *site, const char *format, ...);

/* Loads the file of the command's first argument, and enters its directory. */
enum exit_code site_enter(struct site *site);

/* Runs tccpctl as the operator, with these words after its name. Unless they name an address, it
 * gets those of the members. */
enum exit_code site_run_step(const struct site *site, struct site_step *step, const char *out_path,
                             bool is_shown);
PRINTF_LIKE(2, 3) enum exit_code site_run(const struct site *site, const char *format, ...);
/* Returns whether the step has worked, and reports nothing. */
bool site_try(const struct site *site, const char *words, struct client_failure *ret_failure);

/* Small files in state/. A missing one reads as an empty text. */
struct phrase site_recall(const char *name);
enum exit_code site_remember(const struct site *site, const char *name, const char *text);

/* Creates the operator's key and the root if they are missing, and reads them. */
enum exit_code site_prepare(struct site *site, const char *passphrase_path);
/* Creates the Secure Boot key and the images of the site's version if they are missing. */
enum exit_code site_images_prepare(const struct site *site);

#endif

/* A site's hosts: their drives, their configuration, and what was last seen of them. */
#ifndef TCCP_CLI_SITE_HOSTS_H
#define TCCP_CLI_SITE_HOSTS_H

#include "cli/site/site.h"

#include "lib/base/text.h"
#include "lib/perimeter/manifest.h"

struct site_host {
    const struct site_section *section;
    /* These are remembered, and are empty until the host has answered once. The version and the
     * epoch are those of its kept image. The model names the evidence in state/models. */
    char version[64], model[32];
    uint64_t epoch;
    /* The rest is from the last survey. */
    bool answers, is_serving, is_on_trial, needs_reboot;
    uint64_t sealed_manifest;
    struct hex_short boot;
    struct phrase text;       /* Its diagnosis, or why it does not answer. */
    struct digest configured; /* It stands for the bundle with which this run has configured it. */
};

struct site_hosts {
    bool was_surveyed;
    size_t count;
    struct site_host items[SITE_SECTION_COUNT_MAX];
};

void site_hosts_list(const struct site *site, struct site_hosts *ret_hosts);
/* Returns the member of that name, the first member if the name is empty, or NULL. */
const struct site_host *site_hosts_member(const struct site_hosts *hosts, const char *name);
/* Forgets the hosts that are in neither the site file nor the manifest, which may be NULL. Their
 * names can then be given to other machines. */
void site_hosts_forget(const struct site_hosts *hosts, const struct manifest *manifest);
/* From now on, a member with the image of an earlier epoch counts as one that does not answer. */
enum exit_code site_hosts_retire(const struct site *site, uint64_t epoch);
/* Writes state/NAME.conf for the images of that version. The digest stands for the text. */
enum exit_code site_host_conf_store(const struct site *site, const struct site_section *host,
                                    const char *version, struct digest *ret_digest);
/* Whether it has never answered, or has been retired. */
bool site_host_needs_drive(const struct site_host *host);
enum exit_code site_host_make_drive(const struct site *site, const struct site_section *host);
/* Makes a drive image for each host that needs one. */
enum exit_code site_hosts_make_drives(const struct site *site, const struct site_hosts *hosts);
/* Asks each host for its state, and saves its identity and the evidence of a new model. */
enum exit_code site_hosts_survey(const struct site *site, struct site_hosts *hosts);
/* Gives each host that answers its configuration, and each member the present bundle. */
enum exit_code site_hosts_configure(const struct site *site, struct site_hosts *hosts);

#endif

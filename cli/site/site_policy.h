/* The policies and the manifest that a site needs now. */
#ifndef TCCP_CLI_SITE_POLICY_H
#define TCCP_CLI_SITE_POLICY_H

#include "cli/site/site_hosts.h"

#include "lib/perimeter/approval.h"
#include "lib/perimeter/manifest.h"

#define SITE_NODE_POLICY "compute"

/* Each text once, in sorted order. */
struct word_set {
    size_t count;
    char *items[APPROVAL_LIST_MAX];
};

struct site_policy {
    struct word_set versions[2], models[2]; /* By role. */
    struct word_set all_models;
    struct word_set node_policies; /* Paths. */
    struct manifest *draft;        /* It knows nothing of the manifest in force. */
};
void site_policy_free(struct site_policy *policy);
DEFINE_OWN_VALUE(site_policy, site_policy_free)

/* Allows the site's version and every one that a host still runs, on every model that was seen.
 * Hosts that have never answered are left out. The caller frees in either case. */
enum exit_code site_policy_make(const struct site *site, const struct site_hosts *hosts,
                                struct site_policy *ret_policy);

/* Uploads the nodes' reference sets, except for those that the coordinator has. */
enum exit_code site_policy_upload(const struct site *site, const struct site_policy *policy);

/* Combines the draft with what the site file cannot say, which stays as in `in_force`:
 * known hosts' entries, auditors, and nodes with other policies. `in_force` may be NULL. The result
 * has the version and dates of `like`. */
enum exit_code site_manifest_make(const struct site *site, const struct site_policy *policy,
                                  const struct manifest *in_force, const struct manifest *like,
                                  struct manifest **ret_manifest);

#endif

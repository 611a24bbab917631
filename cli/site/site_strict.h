/*
 * A site's strict mode: what its file asks for, what is in force, and what to propose to the key
 * holders. The holders check everything again, so these checks only save the operator a round.
 *
 * Invariants:
 * - Strict mode begins with a founding or a renewal, so it costs no round of signatures.
 * - Only `strict = false` proposes a lapse. A missing key never does.
 * - A site that has been strict stays so for client.conf and for its proposals, even if a recovery
 *   from a backup has made the coordinator forget it.
 */
#ifndef TCCP_CLI_SITE_STRICT_H
#define TCCP_CLI_SITE_STRICT_H

#include "cli/site/site_policy.h"

#include "lib/perimeter/strict_mode.h"

static inline bool site_wants_strict(const struct site *site)
{
    return config_flag(site->file.keys, "strict");
}

/* The mode of the last statement that the coordinator has shown. */
enum strict_mode site_strict_in_force(void);
/* The same, but STRICT_OFF while the coordinator lacks that statement. */
enum strict_mode site_strict_shown(const struct site *site);
/* Also keeps a copy of the statements. `shown` is the output of `perimeter show` in YAML. */
enum exit_code site_strict_remember(struct site *site, struct view shown);
/* Gives those copies to a coordinator that lacks them after a recovery from a backup. */
enum exit_code site_strict_restore(struct site *site, const struct site_policy *policy);

/* Returns the last value of a build option, "" if it has none, or NULL if it is not there. */
const char *site_build_option(const struct site *site, const char *name);

/* Each of these reports what keeps the site from being strict, with the line of its file. The first
 * needs nothing else, the second needs the root, and the third the images of the site's version.
 * `in_force` may be NULL. */
enum exit_code site_strict_check_file(const struct site *site);
enum exit_code site_strict_check_perimeter(const struct site *site,
                                           const struct manifest *in_force);
enum exit_code site_strict_check_image(const struct site *site);

/* Whether every image that the policy allows could begin strict mode. */
bool site_strict_images_are_fit(const struct site *site, const struct site_policy *policy);

enum site_occasion {
    SITE_OCCASION_OTHER,     /* Strict mode cannot begin with it. */
    SITE_OCCASION_RENEWAL,   /* Every member has made a request. */
    SITE_OCCASION_NEW_EPOCH, /* This is its manifest or its seed. */
};
enum strict_mode site_strict_proposal(const struct site *site, const struct site_policy *policy,
                                      enum site_occasion occasion);

#endif

/*
 * Replaces the seed of a site: one member gets a new drive, makes the next epoch's seed and takes
 * the state over. The others get their drives afterwards.
 *
 * Invariant: until the state has been handed over and backed up, there is a drive image for only
 * one member, and the other members have a majority without it.
 */
#ifndef TCCP_CLI_SITE_ROTATION_H
#define TCCP_CLI_SITE_ROTATION_H

#include "cli/site/site_policy.h"

/* Whether the next epoch's manifest is signed, but not yet in force. The site's bundle is then that
 * of the successor, and must not be fetched from the coordinator. */
bool site_rotation_is_under_way(void);

/* Reports or waits unless the site can begin the epoch of its file. */
enum exit_code site_rotation_check(struct site *site, const struct site_hosts *hosts);
/* SITE_SIGNED is the manifest of that epoch. */
enum exit_code site_rotation_begin(const struct site *site, const struct site_hosts *hosts);
/* Returns EXIT_DONE once the successor is the coordinator. `pending` may be NULL. */
enum exit_code site_rotation_continue(struct site *site, const struct site_hosts *hosts,
                                      const struct site_policy *policy,
                                      const Tccp__Approval *pending, size_t threshold);

#endif

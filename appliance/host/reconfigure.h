/*
 * Computes a host's next configuration record. Pure.
 *
 * Invariants, which keep an operator from being locked out:
 * - The host's name and key never change, and the operator who makes a change stays an operator.
 * - A record with an untried network also holds the last network through which an operator
 *   connected. Falling back restores only that, and never a removed operator or an old login.
 */
#ifndef TCCP_APPLIANCE_RECONFIGURE_H
#define TCCP_APPLIANCE_RECONFIGURE_H

#include "lib/appliance/host_settings.h"

/* Returns why the caller may not make this change, or NULL. */
const char *reconfigure_objection(const struct host_settings *old,
                                  const struct host_settings *wanted, const struct digest *caller);
/* Returns whether the record that it has written holds a fallback. */
bool reconfigure_write(const struct host_settings *old, const struct host_settings *wanted,
                       const struct digest *boot, struct writer *record);

/* Whether this boot uses a network through which no operator has connected yet. */
bool reconfigure_is_on_trial(const struct host_settings *settings, const struct digest *boot);
void reconfigure_end_trial(const struct host_settings *settings, bool falls_back,
                           struct writer *record);

#endif

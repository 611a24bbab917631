/*
 * A VM's policy from the command line, or a file (--policy) with the same words:
 *
 *     require = {"zone=a,b", "disk=ssd"}
 *     on-lost-lease = "pause"
 *     on-quarantine = "fence"
 *     after = "5m"
 *     may-migrate = true
 *     max-pause = "2s"
 *     may-restart = false
 *     may-revert = false
 *     may-suspend = true
 *     needs-host-profile = false
 *     on-unhealthy = {"runtime-integrity=suspend", "cpu-availability=notify:3"}
 *     tokens = {"runtime-integrity"}
 *     attest-every = "1m"
 *     cpu-share = "50%"
 *     forbid-tracing = false
 *     unknown-is-bad = false
 *
 * What the command line says comes last; its requirements and rules are added to those of the file.
 */
#ifndef TCCP_CLI_POLICY_OPTIONS_H
#define TCCP_CLI_POLICY_OPTIONS_H

#include "cli/common/cli.h"

#include "lib/protocol/vm/launch_policy.h"

#define X(type, name, max) +1
enum { POLICY_SETTING_COUNT = 3 /* require, on-... */ + 6 /* health */ POLICY_SETTING_LIST(X) };
#undef X

const char *on_quarantine_name(enum on_quarantine response);

/* former: stands for the file where none is given; may be NULL. *ret_names_restart: may_restart was
 * asked for or switched off, and is not left to the default. */
enum exit_code policy_read(const struct cli *cli, const struct launch_policy *former,
                           struct launch_policy *ret_policy, bool *ret_names_restart);

/* Adds "key=value,value", or the name of a host's trait. Pure. REFUSAL_MALFORMED, REFUSAL_LIMIT. */
WARN_UNUSED enum status policy_require(struct launch_policy *policy, const char *text,
                                       struct refusal *ret_refusal);

#endif

/*
 * A VM's policy from the command line, or a file (--policy) with the same words:
 *
 *     require = {"zone=a,b", "disk=ssd"}
 *     spread = "web"
 *     private = "acme"
 *     on-lost-lease = "pause"
 *     on-quarantine = "fence"
 *     after = "5m"
 *     may-migrate = true
 *     max-pause = "2s"
 *     may-restart = false
 *     may-revert = false
 *     may-suspend = true
 *     needs-host-profile = false
 *     dedicated = false
 *     on-unhealthy = {"runtime-integrity=suspend", "cpu-availability=notify:3"}
 *     tokens = {"runtime-integrity"}
 *     token-issuer = "https://id.example.org"
 *     attest-every = "1m"
 *     cpu-share = "50%"
 *     forbid-tracing = false
 *     unknown-is-bad = false
 *
 * What the command line says comes last; its requirements and rules are added to those of the file.
 */
#ifndef TCCP_CLI_POLICY_OPTIONS_H
#define TCCP_CLI_POLICY_OPTIONS_H

#include "cli/common/spec_text.h"

#include "lib/client/launch/fence_defaults.h"
#include "lib/protocol/vm/launch_policy.h"

#define X(type, name, max) +1
enum {
    POLICY_SETTING_COUNT = 6 /* require, spread, private, on-..., token-issuer */ +
                           6 /* health */ POLICY_SETTING_LIST(X)
};
#undef X

const char *on_quarantine_name(enum on_quarantine response);

/* former: stands for the file where none is given; may be NULL. *ret_names_restart: may_restart was
 * asked for or switched off, and is not left to the default. What `former` supplies is no gap. */
enum exit_code policy_read(const struct spec_text *given, const struct launch_policy *former,
                           struct launch_policy *ret_policy, bool *ret_names_restart,
                           struct fence_gaps *ret_gaps);

/* Adds "key=value,value", or the name of a host's trait. Pure. REFUSAL_MALFORMED, REFUSAL_LIMIT. */
WARN_UNUSED enum status policy_require(struct launch_policy *policy, const char *text,
                                       struct refusal *ret_refusal);

bool policy_key_is_list(const char *key);

/* clang-format off */
#define VM_POLICY_OPTIONS                                                                          \
    {"policy", 0, "FILE",                                                                          \
     "read the VM's policy from this file, whose keys are the options from --require to "          \
     "--unknown-is-bad"},                                                                          \
    {"require", 0, "KEY=VALUE,...",                                                                \
     "use only nodes whose attribute KEY has one of these values, or that have the trait "         \
     "secure-boot, hardware-tpm, memory-isolation or host-profile; repeatable"},                   \
    {"spread", 0, "NAME",                                                                          \
     "never share a node with your other VMs of this group; the operator can read its name"},      \
    {"private", 0, "NAME",                                                                         \
     "join an encrypted network with your other VMs that name it; the operator can read its name"},\
    {"on-lost-lease", 0, "ACTION",                                                                 \
     "pause or stop the VM when its node loses its lease (default: pause)"},                       \
    {"on-quarantine", 0, "ACTION",                                                                 \
     "fence, pause, stop or migrate the VM when its node is quarantined (default: fence, "         \
     "which acts as for a lost lease; after `join`, pause if --after is 1d or more)"},             \
    {"after", 0, "DURATION",                                                                       \
     "how long after the loss of the lease to act, up to 7d (default: 5m; after `join`, "          \
     "1d for a VM with a local disk)"},                                                            \
    {"may-migrate", 0, NULL, "allow migration to another node"},                                   \
    {"max-pause", 0, "DURATION",                                                                   \
     "the longest pause that a migration may plan for a busy guest, from 50ms to 1m "              \
     "(default: 2s)"},                                                                             \
    {"may-restart", 0, NULL,                                                                       \
     "restart the VM when QEMU crashes or its node is lost (default with a persistent disk)"},     \
    {"no-restart", 0, NULL, "leave a lost VM down until an owner starts it"},                      \
    {"may-suspend", 0, NULL, "let a drain, a host shutdown or an operator suspend the VM"},        \
    {"may-revert", 0, NULL,                                                                        \
     "if a migration loses the new copy of the VM, allow the old copy to resume, although the "    \
     "disk may have changed since"},                                                               \
    {"needs-host-profile", 0, NULL,                                                                \
     "use only closed nodes, and send nothing unless the members are closed too"},                 \
    {"dedicated", 0, NULL,                                                                         \
     "use only closed nodes that have run no other customer's VM since they booted, and keep "     \
     "other customers off them; needs a quota, and is fixed at the launch"},                       \
    {"on-unhealthy", 0, "RULE",                                                                    \
     "respond to an unhealthy verdict: PROPERTY=notify, migrate, suspend or terminate; append "    \
     ":N to respond after N such verdicts in a row; repeatable"},                                  \
    {"tokens", 0, "PROPERTY,...",                                                                  \
     "let the guest get signed tokens while these properties and startup-integrity are "           \
     "healthy; none turns tokens off"},                                                            \
    {"token-issuer", 0, "URL",                                                                     \
     "make the issuer of its tokens URL/PERIMETER/OWNER, for services that need an https "         \
     "issuer (default: the perimeter id)"},                                                        \
    {"attest-every", 0, "DURATION",                                                                \
     "how often to check the properties of --on-unhealthy and --tokens (default: 1m)"},                 \
    {"cpu-share", 0, "PERCENT",                                                                    \
     "the share below which cpu-availability is unhealthy (default: 50)"},                         \
    {"forbid-tracing", 0, NULL,                                                                    \
     "treat tracers in the guest's kernel as a failure of runtime-integrity"},                     \
    {"unknown-is-bad", 0, NULL, "let --on-unhealthy treat the verdict unknown as unhealthy"}
/* clang-format on */

#endif

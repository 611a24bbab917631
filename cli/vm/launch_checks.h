/* What a launch asks the coordinator before it makes a request. */
#ifndef TCCP_CLI_LAUNCH_CHECKS_H
#define TCCP_CLI_LAUNCH_CHECKS_H

#include "cli/common/connect.h"

#include "lib/health/health_policy.h"
#include "lib/protocol/image/image_manifest.h"

/* The caller has no VM with the name that --name gives. */
enum exit_code launch_name_check(const struct cli *cli, struct client_session *session);

/* Earlier members would only call a ticket with this bound malformed. */
enum exit_code launch_pause_check(struct client_session *session, uint32_t max_pause_ms);

/* If --memory or --vcpu is given, every member honours it: earlier ones would silently launch a VM
 * of the image's size. */
enum exit_code launch_size_check(const struct cli *cli, struct client_session *session);

/* If the policy allows tokens, the VM's name can be their subject, and its image can be checked.
 * `image` is NULL for a backup, whose owner may have added the kernel profile later. */
enum exit_code launch_tokens_check(const struct cli *cli, const struct health_policy *policy,
                                   const struct image_manifest *image);

/*
 * Makes room for a new launch record at `path` if the VM of the one that is there has been deleted.
 * The old record and its proof are renamed, not removed: with the image's key they still verify,
 * and open copies of that VM's disk.
 */
enum exit_code launch_record_retire(const struct cli *cli, struct client_session *session,
                                    const char *path);

#endif

/*
 * An account's records, which the coordinator keeps for all of its endpoints. The store has this
 * endpoint's copy. That copy is the only one below command level 9, and if it is too large to
 * share.
 *
 * Invariants:
 * - A change becomes visible only once the coordinator has it, and only if nothing has changed
 *   since the version that it edits. Otherwise it fails with a conflict, and is made again.
 * - A version is accepted only if its signer and its members are in this endpoint's configuration.
 * - A version that is older than the copy is replaced by the copy, and put in doubt (history.h). So
 *   is any version after a recovery or a suspected rollback of the coordinator.
 */
#ifndef TCCP_CLI_EC2_ACCOUNT_H
#define TCCP_CLI_EC2_ACCOUNT_H

#include "cli/ec2/model/history.h"
#include "cli/ec2/service/cloud.h"

/* Brings the store up to date. The first call creates the account, or takes a state file over. The
 * thread must not have begun a change. */
WARN_UNUSED enum status ec2_account_refresh(struct ec2_cloud *cloud);

/* Ends the change, and so invalidates all pointers into it. */
WARN_UNUSED enum status ec2_change_commit(struct ec2_change *change, struct ec2_cloud *cloud,
                                          enum ec2_author author);
/* Fails if the change would use up the room that terminations and the keeper need. */
WARN_UNUSED enum status ec2_change_check_room(const struct ec2_change *change,
                                              struct ec2_error *error);

/* Fails while the records are in doubt. `what` is such as "open a port". */
WARN_UNUSED enum status ec2_doubt_check(const Tccp__Ec2Records *records, const char *what,
                                        struct ec2_error *error);

#endif

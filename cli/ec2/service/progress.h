/* Records the result of a step of the keeper. */
#ifndef TCCP_CLI_EC2_PROGRESS_H
#define TCCP_CLI_EC2_PROGRESS_H

#include "cli/ec2/service/account.h"

typedef void ec2_progress_edit(Tccp__Ec2Records *records, Tccp__Ec2Record *record,
                               const void *argument);

/* Edits the latest version of the record, if there is one, and does so again after a conflict. The
 * thread must not have begun a change. */
WARN_UNUSED enum status ec2_progress_record(struct ec2_cloud *cloud, const char *id,
                                            ec2_progress_edit *edit, const void *argument);
/* The edit that removes the record. */
ec2_progress_edit ec2_progress_forget;

#endif

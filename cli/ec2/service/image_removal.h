/*
 * Removes the files of a deregistered image from this machine and from the image store.
 *
 * Invariants:
 * - They stay while a VM reads from them, or while the rescue of a deleted disk would.
 * - Each member has its own part of the store, so the record stays until each holder has done this.
 */
#ifndef TCCP_CLI_EC2_IMAGE_REMOVAL_H
#define TCCP_CLI_EC2_IMAGE_REMOVAL_H

#include "cli/ec2/service/cloud.h"

/* Fails if a VM or a data disk that this member can see reads from the image. */
WARN_UNUSED enum status ec2_image_unused_check(struct ec2_cloud *cloud,
                                               const Tccp__Ec2Record *record);
/* The image must be settled. It also succeeds if the files have to stay for a rescue. */
WARN_UNUSED enum status ec2_image_remove(struct ec2_cloud *cloud, const Tccp__Ec2Records *records,
                                         const Tccp__Ec2Record *record);

#endif

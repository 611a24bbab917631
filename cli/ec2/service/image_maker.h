/*
 * Makes the image that CreateImage has recorded: it takes a snapshot of the instance's boot disk,
 * exports that into the directory of images, and deletes it.
 *
 * Invariants:
 * - The snapshot and the directory are named after the image's id, so work resumes after a kill.
 * - An instance that was stopped for the image is started again, even if the image fails.
 * - An image is pending until nothing temporary is left of its work.
 */
#ifndef TCCP_CLI_EC2_IMAGE_MAKER_H
#define TCCP_CLI_EC2_IMAGE_MAKER_H

#include "cli/ec2/service/cloud.h"

/* One thread at a time may call it. After a failure it has to be called again. If the image has
 * been deregistered, it only undoes what was begun. */
WARN_UNUSED enum status ec2_image_make(struct ec2_cloud *cloud, const Tccp__Ec2Records *records,
                                       const Tccp__Ec2Record *record);

#endif

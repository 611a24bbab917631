/*
 * The labels in which a VM carries its instance's record, so that lost records can be rebuilt.
 * Pure.
 *
 * Invariant: a tag never becomes a label that the endpoint uses for itself.
 */
#ifndef TCCP_CLI_EC2_LABELS_H
#define TCCP_CLI_EC2_LABELS_H

#include "cli/ec2/model/records.h"

#include "lib/protocol/vm/vm_labels.h"

#include "proto/admin.pb-c.h"

/* Tags follow the endpoint's own labels, as far as they are valid labels and there is room. */
void ec2_labels_make(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
                     const Tccp__VmStatus *vm, struct vm_labels *ret_labels);
/* Sets the fields and tags of a new record. The caller has verified the labels. */
void ec2_labels_restore(const struct vm_labels *labels, Tccp__Ec2Record *instance);
/* The device name under which a data disk was attached, or NULL. */
const char *ec2_labels_device(const struct vm_labels *labels, const char *disk_name);
/* Whether the VM seems to be an instance. Nothing is verified. */
bool ec2_labels_are_present(const Tccp__VmStatus *vm);
/* The first digits of the founder of a team's account, or NULL if the VM is no team's. */
const char *ec2_labels_account(const struct vm_labels *labels);

#endif

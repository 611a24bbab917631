/*
 * Converts a VM's specification to and from the forms that are sent and stored. A backup's settings
 * are in lib/protocol/disk/backup_settings.h. Pure. Invariants:
 *
 * - A VM that release 0.3 could launch gets the request of that release, so that its nodes and
 *   clients can still read it. The size and the vTPM then travel beside the request.
 * - Any other VM has its whole machine in the signed request, and nothing beside it counts.
 */
#ifndef TCCP_PROTOCOL_VM_SPEC_FORMS_H
#define TCCP_PROTOCOL_VM_SPEC_FORMS_H

#include "lib/protocol/vm/vm_spec.h"

#include "proto/admin.pb-c.h"

/* What an image gives a VM: its data disks and its kernel profile. */
struct vm_spec vm_spec_of_image(const struct image_manifest *manifest);
/* Sets the size and the kernel profile of a backup. The export adds the disks as it seals them. */
void vm_spec_to_image(const struct vm_spec *spec, struct image_manifest *manifest);

/* Fills in all of a setup that guest_setup_seal() does not. disk_size must be the final one. */
void vm_spec_to_setup(const struct vm_spec *spec, struct guest_setup *setup);
/* Fills in the fields that travel beside the request, apart from the data disks. */
void vm_spec_to_launch(const struct vm_spec *spec, Tccp__VmLaunch *launch);
/* The machine that a launch asks for. `request` is the parsed one of `launch`. */
struct vm_machine vm_machine_of_launch(const struct launch_request *request,
                                       const Tccp__VmLaunch *launch);

/* What the request does not hold, for LaunchRecord.unsigned_settings. It is usually empty. */
WARN_UNUSED enum status vm_spec_to_record(const struct vm_spec *spec,
                                          const struct image_manifest *manifest,
                                          struct bytes *ret_unsigned);
/* The launch that a record repeats. The result points into the request, and lacks what is sealed in
 * it: the policy and the boot data. STATUS_MALFORMED. */
WARN_UNUSED enum status vm_spec_of_record(const struct launch_request *request,
                                          struct view unsigned_settings, struct vm_spec *ret_spec);

/* A VM as it is now, from its authenticated request and settings. The result points into the
 * request. It lacks the boot data and the extras, and has the image's kernel profile.
 * REFUSAL_MALFORMED. */
WARN_UNUSED enum status vm_spec_of_status(const struct launch_request *request,
                                          const struct vm_settings *settings,
                                          const Tccp__VmStatus *status, struct vm_spec *ret_spec,
                                          struct refusal *ret_refusal);

/* Gives the specification these owners in place of a second key. `list` has the keys of the
 * table's administrators. */
void vm_spec_set_owners(struct vm_spec *spec, const struct owner_table *table,
                        const struct owner_list *list);

/* The times and the retention of a plan that the coordinator reports. */
struct backup_plan backup_plan_of_message(const Tccp__VmBackupPlan *message);

/*
 * The extras as a backup keeps them, without a bucket's address and login:
 *
 *     format (u8) = 1 | interval | offset | keep | full_every | daily | weekly | monthly (all u32)
 * | has_bucket (u8) | count (u8) | {key id | role (u8) | size (u16) | key} ... | labels
 */
enum { VM_EXTRAS_SIZE_MAX = 12 * 1024 };
WARN_UNUSED enum status vm_spec_extras_build(const struct vm_spec *spec, struct bytes *ret_bytes);
/* Replaces the extras of *spec, which then points into the bytes. STATUS_MALFORMED. */
WARN_UNUSED enum status vm_spec_extras_parse(struct view bytes, struct vm_spec *spec);

/* The machine options that the coordinator reports. */
uint32_t vm_options_of_status(const Tccp__VmStatus *status);
void vm_options_to_status(uint32_t options, Tccp__VmStatus *status);

#endif

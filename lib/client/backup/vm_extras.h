/*
 * A VM's extras are its labels, its other owners and its schedule of backups: the rows of the
 * specification that follow a launch in requests of their own (ADR 209). Invariants:
 *
 * - Only verified labels and owners are read from a VM.
 * - A bucket's login is never stored, and is not passed on if a former administrator knows it.
 * - A VM gets only the extras that it does not have yet, so an interrupted call can be repeated.
 */
#ifndef TCCP_CLIENT_VM_EXTRAS_H
#define TCCP_CLIENT_VM_EXTRAS_H

#include "lib/client/backup/backup_location.h"
#include "lib/client/vm/vm_owner.h"
#include "lib/protocol/vm/vm_spec.h"

enum { VM_EXTRAS_LEVEL = 8 };

/* Replaces the extras of *spec, which then points into *vm and *bucket. *bucket starts as zeroes,
 * and must be freed in either case. If it is NULL, the bucket's login is not opened. */
enum exit_code vm_extras_read(struct client_session *session, const struct owned_vm *vm,
                              struct vm_spec *spec, struct backup_destination *bucket);
/* The caller, who has launched the VM, stays one of its administrators. */
enum exit_code vm_extras_apply(struct client_session *session, const struct digest *vm,
                               const struct vm_spec *spec);
/* Warns that the VM of this specification does not get one row, and says how to set it. */
void vm_extras_warn_lost(const struct client_context *client, const struct vm_field *field,
                         const struct vm_spec *spec, const char *why);

/* Such as "key 0123456789abcdef (admin), key ...". */
struct phrase vm_extras_show_owners(const struct vm_spec *spec);
/* The times and the retention, as options of `vm backup schedule`. */
struct phrase vm_extras_show_plan(const struct backup_plan *plan);

#endif

/*
 * Reads the specification of a VM from the manifest of a scheduled backup.
 *
 * Invariant SHARE-7: whoever has the seed can forge the manifest of a VM with a key share. Its
 * name, policy, networks, labels, kernel profile and owners therefore come only from what an owner
 * has signed, and the share from the launch request.
 */
#ifndef TCCP_CLIENT_BACKUP_SPEC_H
#define TCCP_CLIENT_BACKUP_SPEC_H

#include "lib/client/vm/vm_owner.h"
#include "lib/protocol/disk/backup_layout.h"
#include "lib/protocol/vm/vm_spec.h"

/* `keys` are those in front of the manifest. STATUS_UNTRUSTED: no owner has signed the manifest's
 * policy change, and the result has the settings of the launch. STATUS_MALFORMED. */
WARN_UNUSED enum status backup_spec_settings(const struct owned_vm *vm,
                                             const struct disk_keys *keys,
                                             const Tccp__VmBackupManifest *manifest,
                                             struct vm_settings *ret_settings);
/* It warns of what it leaves out, and reports failures. The result points into the VM and the
 * manifest. */
enum exit_code backup_spec_read(const struct client_context *client, const struct owned_vm *vm,
                                const struct disk_keys *keys,
                                const Tccp__VmBackupManifest *manifest, struct vm_spec *ret_spec);

#endif

/* Tests an owner's bucket, and seals it as the destination of a VM's backups. */
#ifndef TCCP_CLIENT_BUCKET_CHOICE_H
#define TCCP_CLIENT_BUCKET_CHOICE_H

#include "lib/client/backup/backup_location.h"
#include "lib/client/vm/vm_owner.h"
#include "lib/protocol/disk/backup_lineage.h"

static inline struct lineage_holder owned_vm_holder(const struct owned_vm *vm)
{
    return (struct lineage_holder){&vm->id, vm->request.guest, vm->secret.nonce, vm->secret.key};
}
/* These two seal a destination for the VM's leader, and open it again. They report nothing. The box
 * may be a predecessor's only if `predecessors` has the VM's lineage. */
WARN_UNUSED enum status bucket_seal(const struct owned_vm *vm,
                                    const struct backup_destination *destination,
                                    struct bytes *ret_box);
WARN_UNUSED enum status bucket_open(const struct owned_vm *vm, struct view predecessors,
                                    struct view box, struct backup_destination *ret_destination);

/* Returns the plan's place and its sealed destination. Failures are reported. */
enum exit_code bucket_choose(const struct client_context *client, const struct owned_vm *vm,
                             const struct bucket_options *options, struct digest *ret_place,
                             struct bytes *ret_box);
/* Call it after a removal. Warns if the bucket keeps what was removed for ever. */
void bucket_versions_report(struct backup_location *location);

#endif

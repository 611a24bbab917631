/* Tests an owner's bucket before it becomes the destination of a VM's backups. */
#ifndef TCCP_CLIENT_BUCKET_CHOICE_H
#define TCCP_CLIENT_BUCKET_CHOICE_H

#include "lib/client/backup/backup_location.h"
#include "lib/client/vm/vm_owner.h"

/* Returns the plan's place and its sealed destination. Failures are reported. */
enum exit_code bucket_choose(const struct client_context *client, const struct owned_vm *vm,
                             const struct bucket_options *options, struct digest *ret_place,
                             struct bytes *ret_box);
/* Call it after a removal. Warns if the bucket keeps what was removed for ever. */
void bucket_versions_report(struct backup_location *location);

#endif

/*
 * Keeps swtpm's state in the boot disk's store (ADR 175).
 *
 * When a command changes the TPM's persistent state, swtpm writes all of it to a temporary file,
 * renames that file, and then responds. A seccomp filter suspends it in the rename.
 *
 * Invariants:
 * - A rename of the persistent state proceeds only after tccp-disk has accepted that state.
 * - If tccp-disk cannot store it, or the file is not one that we know, the rename fails. The TPM
 *   then answers every command with TPM_RC_FAILURE until the guest is reset.
 */
#ifndef TCCP_NODEAGENT_TPM_STATE_KEEPER_H
#define TCCP_NODEAGENT_TPM_STATE_KEEPER_H

#include "lib/base/secret.h"

/* Waits for tccp-disk's greeting, and puts the stored state into the working directory.
 * *ret_is_new is true if there is none, and no migration will bring one. */
WARN_UNUSED enum status state_keeper_restore(int disk_fd, struct secret *ret_secret,
                                             bool *ret_is_new);
/* Runs swtpm for QEMU, and returns when it has ended. */
WARN_UNUSED enum status state_keeper_run(int disk_fd, int qemu_fd, struct view secret);

#endif

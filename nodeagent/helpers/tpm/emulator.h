/* A swtpm process. Its state files are in the working directory, and are encrypted. */
#ifndef TCCP_NODEAGENT_TPM_EMULATOR_H
#define TCCP_NODEAGENT_TPM_EMULATOR_H

#include "lib/base/bytes.h"

enum emulator_mode {
    EMULATOR_FOR_QEMU,     /* The socket is the control channel, and QEMU powers the TPM on. */
    EMULATOR_FOR_COMMANDS, /* The TPM is started, and runs until the socket is closed. */
};

/* The socket stays the caller's. `secret` is the vTPM's (lib/protocol/vm/vtpm.h). */
WARN_UNUSED enum status emulator_start(enum emulator_mode mode, int socket, struct view secret,
                                       int *ret_pidfd);
/* Waits for its end. Returns STATUS_TPM unless it has exited with status 0. */
WARN_UNUSED enum status emulator_wait(int pidfd);

#endif

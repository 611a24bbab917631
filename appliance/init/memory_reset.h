/*
 * Asks the firmware to clear the memory at the next reset (TCG Platform Reset Attack Mitigation).
 * Otherwise the operator could reset a host, and boot a kernel that reads what is left.
 *
 * Invariants:
 * - The variable is never created, because only its presence shows that the firmware obeys it.
 * - The request counts only if the firmware returns it after it was written.
 * - Nothing withdraws it. Even after a clean shutdown, the kernel still has the volume's key.
 */
#ifndef TCCP_APPLIANCE_MEMORY_RESET_H
#define TCCP_APPLIANCE_MEMORY_RESET_H

#include <stdbool.h>

#define MEMORY_RESET_VARIABLE "MemoryOverwriteRequestControl-e20939be-32d4-41be-a150-897f85d49829"

/* `variables` is the directory of efivarfs. Returns whether the request is in force. This needs
 * CAP_LINUX_IMMUTABLE, so it has to run before the kernel is closed. */
bool memory_reset_request(int variables);

#endif

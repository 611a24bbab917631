/*
 * Enrolls the operator's Secure Boot key in a firmware that is in setup mode. Nothing relies on it
 * for trust: the next boot measures the keys, and the key holders approve that.
 *
 * Invariant: the platform key is written last, and only after db allows the server's option ROMs.
 * A server whose graphics or storage controller no longer starts could not be repaired.
 */
#ifndef TCCP_APPLIANCE_INIT_SECURE_BOOT_H
#define TCCP_APPLIANCE_INIT_SECURE_BOOT_H

#include "lib/base/bytes.h"

/* `variables` is the root of efivarfs. In setup mode, this makes the keys' files writable, which
 * is possible only before the kernel is closed. Returns whether the firmware is in that mode. */
bool secure_boot_unlock(int variables);

/* `keys` is a signed update of the platform key. Returns NULL once the firmware has left setup
 * mode, and otherwise the step that has failed. */
const char *secure_boot_enroll(int variables, struct view keys);

#endif

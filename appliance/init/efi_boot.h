/* The UEFI variables that choose a slot (UEFI 2.10, sections 3.1 and 10.3.5.1). Pure. */
#ifndef TCCP_APPLIANCE_EFI_BOOT_H
#define TCCP_APPLIANCE_EFI_BOOT_H

#include "lib/appliance/drive.h"

enum { EFI_VARIABLE_SIZE_MAX = 1024 };

/* Writes the value of a slot's Boot#### variable. */
void efi_boot_option_write(struct writer *writer, unsigned slot, struct view guid,
                           unsigned sector_size);

/* Writes a BootOrder with this slot first, the other slot second, and then the rest of `old`. Both
 * are listed because some firmware deletes options that are not. */
void efi_boot_order_write(struct writer *writer, unsigned slot, struct view old);

/* Converts the value of LoaderDevicePartUUID, which is text in UTF-16, to the GPT's byte order. */
WARN_UNUSED enum status efi_guid_parse(struct view text, uint8_t ret_guid[DRIVE_GUID_SIZE]);

#endif

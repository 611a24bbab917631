/* Firmware, processor and board of a guest, fixed by its image for the VM's life. The numbers are
 * those of proto/vm.proto. Inline: the pure core places VMs by them. */
#ifndef TCCP_PROTOCOL_GUEST_PLATFORM_H
#define TCCP_PROTOCOL_GUEST_PLATFORM_H

#include "lib/protocol/types/guest_format.h"

#define IMAGE_MEMORY_UNIT (UINT64_C(1) << 20) /* bytes */

enum guest_firmware { FIRMWARE_BIOS, FIRMWARE_UEFI, FIRMWARE_UEFI_SECURE_BOOT, FIRMWARE_COUNT };
/* From CPU_V2 on, each has all that those before it have. CPU_HOST: whatever the node has. */
enum cpu_level { CPU_HOST, CPU_V2, CPU_V2_AES, CPU_V3, CPU_V4, CPU_LEVEL_COUNT };
enum board_type { BOARD_I440FX_7_2, BOARD_Q35_7_2, BOARD_COUNT };

/* All zeroes is the platform of guest version 1. */
struct guest_platform {
    enum guest_firmware firmware;
    enum cpu_level cpu;
    enum board_type board;
};

static inline bool guest_platform_is_valid(const struct guest_platform *platform)
{
    return (unsigned)platform->firmware < FIRMWARE_COUNT &&
           (unsigned)platform->cpu < CPU_LEVEL_COUNT && (unsigned)platform->board < BOARD_COUNT &&
           (platform->firmware != FIRMWARE_UEFI_SECURE_BOOT || platform->board == BOARD_Q35_7_2);
}

static inline bool guest_platform_is_first(const struct guest_platform *platform)
{
    return platform->firmware == FIRMWARE_BIOS && platform->cpu == CPU_HOST &&
           platform->board == BOARD_I440FX_7_2;
}

/* As people type and read them. */
static inline const char *guest_firmware_name(enum guest_firmware firmware)
{
    return (const char *const[FIRMWARE_COUNT]){"bios", "uefi", "uefi-secure-boot"}[firmware];
}

static inline const char *cpu_level_name(enum cpu_level level)
{
    return (const char *const[CPU_LEVEL_COUNT]){"host", "x86-64-v2", "x86-64-v2-aes", "x86-64-v3",
                                                "x86-64-v4"}[level];
}

static inline const char *board_type_name(enum board_type board)
{
    return (const char *const[BOARD_COUNT]){"pc-i440fx-7.2", "pc-q35-7.2"}[board];
}

#endif

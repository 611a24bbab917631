/*
 * The machine that a guest sees: a board, the same for all VMs, and what an image's manifest puts
 * on it. QEMU's command line, the firmware in its sandbox, the digest that both ends of a migration
 * compare and what the coordinator tells of a VM are made from this. PURE.
 */
#ifndef TCCP_PROTOCOL_GUEST_MACHINE_H
#define TCCP_PROTOCOL_GUEST_MACHINE_H

#include "lib/protocol/image_manifest.h"

enum {
    /* Of a VM that a node of this version starts. */
    GUEST_MEMORY_MIB_MIN = 16,
    GUEST_MEMORY_MIB_MAX = 1024 * 1024,
    GUEST_VCPUS_MAX = 64,
};

/* Two options of QEMU. */
struct guest_device {
    const char *option, *value;           /* what the guest sees */
    const char *backend_option, *backend; /* what serves it on the host; NULL: nothing */
};

/* In QEMU's words. Every address is given, so that it is the same at both ends of a migration. */
struct guest_board {
    const char *type, *options;
    const char *cpu_with_kvm, *cpu_emulated;
    const char *disk_driver, *disk_address; /* plugged in over QMP, with its keys */
    const struct guest_device *devices;
    size_t device_count;
    const char *const *firmware; /* files: the BIOS, and the ROMs that it runs */
    size_t firmware_count;
};
extern const struct guest_board guest_board;

struct guest_machine {
    uint32_t memory_mib;
    uint16_t vcpus;
    bool has_kernel;          /* and an initrd; otherwise it boots from its disk */
    struct view command_line; /* of the kernel; empty where there is none */
};

/* Points into the manifest. */
struct guest_machine guest_machine_of(const struct image_manifest *manifest);
/* Within the limits above. */
bool guest_machine_is_served(const struct guest_machine *machine);

/* The "machine configuration" of docs/PROTOCOL.md, section 10: board, machine, kernel and initrd.
 */
struct digest guest_machine_digest(const struct guest_board *board,
                                   const struct image_manifest *manifest,
                                   const struct digest *perimeter_id);

#endif

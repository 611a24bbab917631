/*
 * The machine that a guest sees: a board, and what an image's manifest and the VM's cards put
 * on it. QEMU's command line, the firmware in its sandbox, the digest that both ends of a migration
 * compare and what the coordinator tells of a VM are made from this. PURE.
 */
#ifndef TCCP_PROTOCOL_GUEST_MACHINE_H
#define TCCP_PROTOCOL_GUEST_MACHINE_H

#include "lib/base/refusal.h"
#include "lib/base/sha256.h"
#include "lib/protocol/net/guest_card.h"
#include "lib/protocol/types/guest_platform.h"

struct image_manifest; /* The launcher includes this file, and knows no images. */

enum {
    /* Of a VM that a node of this version starts. */
    GUEST_MEMORY_MIB_MIN = 16,
    GUEST_MEMORY_MIB_MAX = 1024 * 1024,
    GUEST_VCPUS_MAX = 64,
};
/* Within those limits; memory_size: bytes, of whole MiB. */
static inline bool guest_size_is_served(uint32_t vcpu_count, uint64_t memory_size)
{
    return vcpu_count >= 1 && vcpu_count <= GUEST_VCPUS_MAX &&
           memory_size % IMAGE_MEMORY_UNIT == 0 &&
           memory_size >= GUEST_MEMORY_MIB_MIN * IMAGE_MEMORY_UNIT &&
           memory_size <= GUEST_MEMORY_MIB_MAX * IMAGE_MEMORY_UNIT;
}
/* Refuses memory, in bytes, that the platform's CPU level cannot address. */
WARN_UNUSED enum status guest_platform_check_memory(const struct guest_platform *platform,
                                                    uint64_t memory_size,
                                                    struct refusal *ret_refusal);

#define GUEST_TPM_PROGRAM "/usr/bin/swtpm"

/* Two options of QEMU. */
struct guest_device {
    const char *option, *value; /* what the guest sees */
    const char *backend_option,
        *backend; /* what serves it on the host; NULL: none, or a descriptor */
};

/* In QEMU's words. Every address is given, so that it is the same at both ends of a migration. */
struct guest_board {
    const char *type, *options;
    const char *cpu_with_kvm, *cpu_emulated;
    const char *disk_driver, *disk_address; /* plugged in over QMP, with its keys */
    const char *disk_bus;                   /* NULL: the board's own */
    const struct guest_device *devices;
    size_t device_count;
    const char *const *firmware; /* files: the BIOS, and the ROMs that it runs */
    size_t firmware_count;
    const char *flash_code, *flash_variables; /* files of UEFI; NULL: it starts by the BIOS */
    const char *display, *display_rom;        /* a -device and its file; NULL: it has none */
};
/* Of guest version 1. */
extern const struct guest_board guest_board;

/* The two devices of a token port. Its backend is called "token". */
#define TOKEN_BUS_DEVICE "virtio-serial-pci,max_ports=2,addr=0x3"
#define TOKEN_PORT_DEVICE "virtserialport,chardev=token,nr=1,name=tccp.token"

enum { CARD_ADDRESS_FIRST = 0x8 }; /* on the PCI bus */
struct machine_card {
    uint8_t mac[MAC_SIZE];
    uint16_t mtu; /* 0: the guest is told none */
};

struct guest_machine {
    uint32_t memory_mib;
    uint16_t vcpus;
    bool has_kernel;          /* and an initrd; otherwise it boots from its disk */
    struct view command_line; /* of the kernel; empty where there is none */
    unsigned version;         /* without FEATURE_SETUP, it has nothing below */
    struct guest_platform platform;
    uint32_t options; /* a set of enum machine_option */
    bool has_token_port;
    unsigned card_count;
    struct machine_card cards[GUEST_CARD_COUNT_MAX];
};

/* Of the lowest version that has the manifest's platform. Points into the manifest. */
struct guest_machine guest_machine_of(const struct image_manifest *manifest);
/* The same of a later version (0 means 2), with up to GUEST_CARD_COUNT_MAX cards. */
struct guest_machine guest_machine_with_setup(const struct image_manifest *manifest,
                                              unsigned version, const struct guest_card *cards,
                                              unsigned card_count);
static inline bool guest_machine_has_setup(const struct guest_machine *machine)
{
    return guest_format_has(machine->version, FEATURE_SETUP);
}
/* Within the limits above. */
bool guest_machine_is_served(const struct guest_machine *machine);

/* Of a machine that is served. */
struct guest_board guest_machine_board(const struct guest_machine *machine);
/* The value of -device for each of its options in turn, and then NULL. */
const char *guest_machine_option_device(const struct guest_machine *machine, unsigned index);
/* The value of one card's -device; its backend is called "card" and the index. */
struct card_device {
    char text[112];
};
struct card_device guest_machine_card(const struct guest_machine *machine, unsigned index);

/* What the guest reads from SMBIOS, from version 3 on: a UUID of version 8 (RFC 9562) that is made
 * of the first bytes of the VM's id. */
struct machine_uuid {
    char text[37];
};
struct machine_uuid guest_machine_uuid(const struct digest *vm);

/* Where the second disk of a slot lies, on the bus of the first. The slot decides, so that it is
 * the same at both ends of a migration. */
struct disk_address {
    char text[8];
};
struct disk_address guest_machine_disk_address(const struct guest_machine *machine, unsigned slot);
/* On q35 second disks are further functions of the first disk's device. A guest looks for those
 * only as it boots. */
static inline bool guest_platform_plugs_disks(const struct guest_platform *platform)
{
    return platform->board != BOARD_Q35_7_2;
}

/* Board, machine, kernel and initrd: "machine configuration" in docs/internals/protocol.md, 10.
 */
struct digest guest_machine_digest(const struct guest_board *board,
                                   const struct image_manifest *manifest,
                                   const struct digest *perimeter_id);
/* The same of a machine of any version that was made of this manifest: with its own board, and
 * its cards. */
struct digest guest_machine_configuration(const struct guest_machine *machine,
                                          const struct image_manifest *manifest,
                                          const struct digest *perimeter_id);

#endif

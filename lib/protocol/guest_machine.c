#include "lib/protocol/guest_machine.h"

static const struct guest_device devices[] = {
    /* The console goes to a ring in QEMU, which the agent reads over QMP: a guest that talks never
     * waits for a reader, and a new agent finds what the old one did not read. */
    {"-serial", "chardev:console", "-chardev", "ringbuf,id=console,size=65536"},
    {"-device", "virtio-rng-pci,rng=entropy,addr=0x4", "-object", "rng-builtin,id=entropy"},
};

static const char *const firmware[] = {"bios-256k.bin", "kvmvapic.bin", "linuxboot_dma.bin"};

const struct guest_board guest_board = {
    .type = "pc-i440fx-7.2", /* never "pc", which changes with QEMU's version */
    .options = "usb=off,vmport=off",
    .cpu_with_kvm = "host,migratable=on",
    .cpu_emulated = "max",
    .disk_driver = "virtio-blk-pci",
    .disk_address = "0x5",
    .devices = devices,
    .device_count = ARRAY_SIZE(devices),
    .firmware = firmware,
    .firmware_count = ARRAY_SIZE(firmware),
};

/* board_digest() of the first release's board, which its nodes name by the type alone. This never
 * changes, whatever becomes of the board above. */
static const struct digest first_board = {{0xe0, 0xea, 0x78, 0xb6, 0xc3, 0x74, 0xb2, 0xb8,
                                           0x94, 0xff, 0xa4, 0x33, 0x3f, 0x86, 0x5a, 0x77,
                                           0x55, 0xb4, 0x67, 0xc3, 0x73, 0xfb, 0x37, 0xc5,
                                           0x9f, 0xa3, 0x40, 0xc9, 0xd5, 0x75, 0x9d, 0xd3}};

struct guest_machine guest_machine_of(const struct image_manifest *manifest)
{
    return (struct guest_machine){
        .memory_mib = (uint32_t)(manifest->memory_size / IMAGE_MEMORY_UNIT),
        .vcpus = (uint16_t)manifest->vcpu_count,
        .has_kernel = manifest->kernel.size > 0,
        .command_line = view_string(manifest->command_line),
    };
}

bool guest_machine_is_served(const struct guest_machine *machine)
{
    return machine->memory_mib >= GUEST_MEMORY_MIB_MIN &&
           machine->memory_mib <= GUEST_MEMORY_MIB_MAX && machine->vcpus >= 1 &&
           machine->vcpus <= GUEST_VCPUS_MAX;
}

static struct digest board_digest(const struct guest_board *board)
{
    struct canonical canonical = canonical_begin("tccp-machine-board", &(struct scope){.epoch = 0});

    canonical_field(&canonical, view_string(board->type));
    canonical_field(&canonical, view_string(board->options));
    canonical_field(&canonical, view_string(board->cpu_with_kvm));
    canonical_field(&canonical, view_string(board->cpu_emulated));
    canonical_field(&canonical, view_string(board->disk_driver));
    canonical_field(&canonical, view_string(board->disk_address));
    canonical_number(&canonical, board->device_count);
    for (size_t i = 0; i < board->device_count; i++) {
        canonical_field(&canonical, view_string(board->devices[i].option));
        canonical_field(&canonical, view_string(board->devices[i].value));
    }
    for (size_t i = 0; i < board->firmware_count; i++) {
        canonical_field(&canonical, view_string(board->firmware[i]));
    }
    return canonical_hash(&canonical);
}

struct digest guest_machine_digest(const struct guest_board *board,
                                   const struct image_manifest *manifest,
                                   const struct digest *perimeter_id)
{
    const struct guest_machine machine = guest_machine_of(manifest);
    const struct digest of_board = board_digest(board);
    struct canonical canonical =
        canonical_begin("tccp-machine-configuration", &(struct scope){*perimeter_id, 0});

    canonical_field(&canonical, view_string(board->type));
    canonical_number(&canonical, machine.vcpus);
    canonical_number(&canonical, machine.memory_mib * IMAGE_MEMORY_UNIT);
    canonical_digest(&canonical, &manifest->kernel.digest);
    canonical_digest(&canonical, &manifest->initrd.digest);
    canonical_field(&canonical, machine.command_line);
    if (!digest_equal(&of_board, &first_board)) {
        canonical_digest(&canonical, &of_board);
    }
    return canonical_hash(&canonical);
}

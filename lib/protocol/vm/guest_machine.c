#include "lib/protocol/vm/guest_machine.h"

#include <stdio.h>

#define ENTROPY                                                                                    \
    "-device", "virtio-rng-pci,rng=entropy,addr=0x4", "-object", "rng-builtin,id=entropy"

static const struct guest_device devices[] = {
    /* The console goes to a ring in QEMU, which the agent reads over QMP: a guest that talks never
     * waits for a reader, and a new agent finds what the old one did not read. */
    {"-serial", "chardev:console", "-chardev", "ringbuf,id=console,size=65536"},
    {ENTROPY},
};

/* Guest version 2. It boots from its disk or not at all, and cannot go to sleep: nobody would wake
 * it. */
static const struct guest_device i440fx_devices[] = {
    {.option = "-serial", .value = "chardev:console"},
    {.option = "-boot", .value = "strict=on"},
    {.option = "-global", .value = "PIIX4_PM.disable_s3=1"},
    {.option = "-global", .value = "PIIX4_PM.disable_s4=1"},
    {ENTROPY},
    {.option = "-device", .value = "virtio-blk-pci,drive=boot-data,addr=0x6"},
    {.option = "-device", .value = "pvpanic-pci,addr=0x7"},
};

/* Nothing can be plugged into this board's own bus, so the disk has a port. The boot data has one
 * too: Linux would otherwise count it first, and call it vda. */
static const struct guest_device q35_devices[] = {
    {.option = "-serial", .value = "chardev:console"},
    {.option = "-boot", .value = "strict=on"},
    {.option = "-global", .value = "ICH9-LPC.disable_s3=1"},
    {.option = "-global", .value = "ICH9-LPC.disable_s4=1"},
    {ENTROPY},
    {.option = "-device", .value = "pcie-root-port,id=disk-port,chassis=1,addr=0x5"},
    {.option = "-device", .value = "pcie-root-port,id=boot-data-port,chassis=2,addr=0x6"},
    {.option = "-device", .value = "virtio-blk-pci,drive=boot-data,bus=boot-data-port,addr=0x0"},
    {.option = "-device", .value = "pvpanic-pci,addr=0x7"},
    /* The last, and only with Secure Boot: nothing but the firmware's SMM writes its keys. */
    {.option = "-global", .value = "driver=cfi.pflash01,property=secure,value=on"},
};

/* The machine's digest depends on this order. PCI addresses from 0x18 to 0x1e are for these. */
static const struct {
    enum machine_option option;
    const char *device;
} option_devices[] = {
    {MACHINE_VTPM, "tpm-tis,tpmdev=tpm"}, /* A migration of tpm-crb can lose a response. */
    /* It counts the guest's time, which stops during a pause. QEMU's default action is a reset. */
    {MACHINE_WATCHDOG, "i6300esb,addr=0x18"},
};

/* Boot loaders that are set up for a graphical terminal do not boot without one. QEMU has no
 * display backend, so nobody can attach to it. */
#define DISPLAY_ROM "vgabios-stdvga.bin"
#define DISPLAY "VGA,addr=0x2,vgamem_mb=4,romfile=" DISPLAY_ROM

/* With `enforce` a QEMU that lacks a feature ends, instead of starting another machine. Every real
 * processor of v3 has xsaveopt; without it Linux hangs where QEMU 7.2 emulates one. */
#define V2 "qemu64,enforce,-svm,+popcnt,+pni,+sse4.1,+sse4.2,+ssse3"
#define V2_AES V2 ",+aes,+pclmulqdq"
#define V3 V2_AES ",+avx,+avx2,+bmi1,+bmi2,+f16c,+fma,+abm,+movbe,+xsave,+xsaveopt"
#define V4 V3 ",+avx512f,+avx512bw,+avx512cd,+avx512dq,+avx512vl"
static const char *const cpus[CPU_LEVEL_COUNT] = {
    [CPU_V2] = V2, [CPU_V2_AES] = V2_AES, [CPU_V3] = V3, [CPU_V4] = V4};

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

static bool setup_is_served(const struct guest_machine *machine)
{
    bool is_served = machine->version <= GUEST_VERSION_LATEST &&
                     guest_platform_is_valid(&machine->platform) &&
                     machine->card_count <= GUEST_CARD_COUNT_MAX;

    for (unsigned i = 0; is_served && i < machine->card_count; i++) {
        const struct machine_card *card = &machine->cards[i];
        const bool is_of_a_group = card->mac[0] & 1;

        is_served = !is_of_a_group &&
                    (card->mtu == 0 || (card->mtu >= CARD_MTU_MIN && card->mtu <= CARD_MTU_MAX));
    }
    return is_served;
}

bool guest_machine_is_served(const struct guest_machine *machine)
{
    return guest_size_is_served(machine->vcpus, machine->memory_mib * IMAGE_MEMORY_UNIT) &&
           !(machine->options & ~guest_format_options(machine->version)) &&
           (!machine->has_token_port || guest_format_has(machine->version, FEATURE_TOKENS)) &&
           (guest_machine_has_setup(machine)
                ? setup_is_served(machine)
                : machine->card_count == 0 && guest_platform_is_first(&machine->platform));
}

struct guest_board guest_machine_board(const struct guest_machine *machine)
{
    const struct guest_platform *platform = &machine->platform;
    const bool is_secure = platform->firmware == FIRMWARE_UEFI_SECURE_BOOT;
    struct guest_board board = guest_board;

    if (!guest_machine_has_setup(machine)) {
        return board;
    }
    board.type = board_type_name(platform->board);
    board.devices = i440fx_devices;
    board.device_count = ARRAY_SIZE(i440fx_devices);
    if (platform->board == BOARD_Q35_7_2) {
        board.options = is_secure ? "usb=off,vmport=off,sata=off,smbus=off,smm=on"
                                  : "usb=off,vmport=off,sata=off,smbus=off";
        board.disk_bus = "disk-port";
        board.disk_address = "0x0";
        board.devices = q35_devices;
        board.device_count = ARRAY_SIZE(q35_devices) - (is_secure ? 0 : 1);
    }
    if (guest_format_has(machine->version, FEATURE_DISPLAY)) {
        board.display = DISPLAY;
        board.display_rom = DISPLAY_ROM;
        /* Debian 13's kernel panics where QEMU 7.2 emulates cx16. A CPU level promises it. */
        board.cpu_emulated = "max,-cx16";
    }
    if (platform->cpu != CPU_HOST) {
        board.cpu_with_kvm = board.cpu_emulated = cpus[platform->cpu];
    }
    if (platform->firmware != FIRMWARE_BIOS) {
        board.flash_code = is_secure ? "OVMF_CODE_4M.secboot.fd" : "OVMF_CODE_4M.fd";
        board.flash_variables = is_secure ? "OVMF_VARS_4M.ms.fd" : "OVMF_VARS_4M.fd";
    }
    return board;
}

const char *guest_machine_option_device(const struct guest_machine *machine, unsigned index)
{
    for (size_t i = 0; i < ARRAY_SIZE(option_devices); i++) {
        if ((machine->options & option_devices[i].option) && index-- == 0) {
            return option_devices[i].device;
        }
    }
    return NULL;
}

struct card_device guest_machine_card(const struct guest_machine *machine, unsigned index)
{
    const struct machine_card *card = &machine->cards[index];
    const uint8_t *mac = card->mac;
    struct card_device device;

    /* Without a ROM to boot from the network, which would have to be the same on all nodes. */
    (void)snprintf(device.text, sizeof device.text,
                   "virtio-net-pci,netdev=card%u,mac=%02x:%02x:%02x:%02x:%02x:%02x,host_mtu=%u,"
                   "addr=%#x,romfile=",
                   index, mac[0], mac[1], mac[2], mac[3], mac[4], mac[5], card->mtu,
                   CARD_ADDRESS_FIRST + index);
    return device;
}

struct machine_uuid guest_machine_uuid(const struct digest *vm)
{
    const uint8_t *id = vm->bytes;
    struct machine_uuid uuid;

    (void)snprintf(uuid.text, sizeof uuid.text,
                   "%02x%02x%02x%02x-%02x%02x-%02x%02x-%02x%02x-%02x%02x%02x%02x%02x%02x", id[0],
                   id[1], id[2], id[3], id[4], id[5], 0x80 | (id[6] & 0x0f), id[7],
                   0x80 | (id[8] & 0x3f), id[9], id[10], id[11], id[12], id[13], id[14], id[15]);
    return uuid;
}

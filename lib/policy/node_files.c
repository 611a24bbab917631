#include "lib/policy/node_files.h"

#define FIRST_VM "when the first VM starts"
#define FIRST_VTPM "when the first VM with a vTPM starts, if swtpm is installed"
#define FIRST_UEFI_VM "when the first UEFI guest starts, if OVMF is installed"

/* Tests compare this with the programs that are installed and with the guests' boards. */
const struct node_file node_files[] = {
    {NODE_FILE_PROGRAM, "nodeagent", "when the node starts"},
    {NODE_FILE_PROGRAM, "tccp-launcher", "when the node starts"},
    {NODE_FILE_PROGRAM, "tccp-port", "when a node with networks starts"},
    {NODE_FILE_PROGRAM, "tccp-fetch", "when the node starts"},
    {NODE_FILE_PROGRAM, "tccp-disk", FIRST_VM},
    {NODE_FILE_PROGRAM, "tccp-monitor", "when a customer first checks a VM's health"},
    {NODE_FILE_PROGRAM, "tccp-tpm", FIRST_VTPM},
    {NODE_FILE_OPTION, "tccp-rbd", "when a node with a Ceph pool starts"},
    {NODE_FILE_SWTPM, "swtpm", FIRST_VTPM},
    {NODE_FILE_QEMU, "qemu-system-x86_64", FIRST_VM},
    {NODE_FILE_QEMU_MODULE, "accel-tcg-x86_64.so", "when a VM starts without KVM"},
    {NODE_FILE_FIRMWARE, "bios-256k.bin", FIRST_VM},
    {NODE_FILE_FIRMWARE, "kvmvapic.bin", FIRST_VM},
    {NODE_FILE_FIRMWARE, "linuxboot_dma.bin", FIRST_VM},
    {NODE_FILE_FIRMWARE, "vgabios-stdvga.bin", "when the first VM with a display device starts"},
    {NODE_FILE_FIRMWARE, "OVMF_CODE_4M.fd", FIRST_UEFI_VM},
    {NODE_FILE_FIRMWARE, "OVMF_VARS_4M.fd", FIRST_UEFI_VM},
    {NODE_FILE_FIRMWARE, "OVMF_CODE_4M.secboot.fd", FIRST_UEFI_VM},
    {NODE_FILE_FIRMWARE, "OVMF_VARS_4M.ms.fd", FIRST_UEFI_VM},
};
const size_t node_file_count = ARRAY_SIZE(node_files);

const char *const *node_file_directories(enum node_file_kind kind)
{
    static const char *const directories[][5] = {
        [NODE_FILE_PROGRAM] = {"sbin", "bin"},
        [NODE_FILE_OPTION] = {"sbin", "bin"},
        [NODE_FILE_SWTPM] = {"bin"},
        [NODE_FILE_QEMU] = {"bin"},
        [NODE_FILE_QEMU_MODULE] = {"lib/x86_64-linux-gnu/qemu", "lib64/qemu", "lib/qemu"},
        [NODE_FILE_FIRMWARE] = {"share/qemu", "share/seabios", "share/qemu-firmware", "share/OVMF"},
    };

    return directories[kind];
}

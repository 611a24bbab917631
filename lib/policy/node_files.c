#include "lib/policy/node_files.h"

#include <stdio.h>
#include <string.h>

enum { PATH_SIZE = 128, SENTENCE_SIZE = 192 };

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

const struct node_file *node_file_of_path(struct view path)
{
    for (size_t i = 0; i < node_file_count; i++) {
        const size_t size = strlen(node_files[i].name);

        if ((path.size == size || (path.size > size && path.data[path.size - size - 1] == '/')) &&
            memcmp(path.data + path.size - size, node_files[i].name, size) == 0) {
            return &node_files[i];
        }
    }
    return NULL;
}

/* QEMU has a table of the modules that it was built with, which names them without ".so". */
bool node_file_is_module_of(const struct node_file *file, struct view qemu)
{
    return file->kind == NODE_FILE_QEMU_MODULE &&
           memmem(qemu.data, qemu.size, file->name, strcspn(file->name, "."));
}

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

/* A compiled set holds only hashes of paths, so it can only be asked for each likely one. */
static bool is_allowed_somewhere(const struct node_file_check *check, const struct node_file *file)
{
    static const char *const prefixes[] = {"/usr", "/usr/local"};
    char path[PATH_SIZE];

    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++) {
        for (const char *const *at = node_file_directories(file->kind); *at; at++) {
            (void)snprintf(path, sizeof path, "%s/%s/%s", prefixes[i], *at, file->name);
            if (check->is_allowed(check->context, path)) {
                return true;
            }
        }
    }
    return false;
}

bool node_files_check(const struct node_file_check *check)
{
    const struct node_file *agent = &node_files[0], *launcher = &node_files[1];
    char text[SENTENCE_SIZE];

    if (!is_allowed_somewhere(check, agent) && !is_allowed_somewhere(check, launcher)) {
        return false;
    }
    for (size_t i = 0; i < node_file_count; i++) {
        if (node_files[i].kind != NODE_FILE_QEMU_MODULE && node_files[i].kind != NODE_FILE_OPTION &&
            !is_allowed_somewhere(check, &node_files[i])) {
            (void)snprintf(text, sizeof text, NODE_FILE_MISSING_FORMAT, node_files[i].name,
                           node_files[i].when);
            check->report(check->context, text);
        }
    }
    return true;
}

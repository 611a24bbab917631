/* The demo guest for tests: its images, sealed, with their keys, in a folder of their own. */
#ifndef TCCP_TESTS_SUPPORT_GUEST_FILES_H
#define TCCP_TESTS_SUPPORT_GUEST_FILES_H

#include "nodeagent/qemu/vm.h"

/* What all tests of a program share: the guest, its images and keys, in a folder of their own. */
struct guest_files {
    char folder[64];
    char base[96], overlay[96];
    int kernel_fd, initrd_fd, base_fd;
    struct bytes command_line;
    struct vm_keys keys;
    bool boots_from_disk;
};
/* Builds the guest if it is not there, seals its disk. Tests skip without root. */
void guest_files_open(struct guest_files *files);
void guest_files_close(struct guest_files *files);
/* Takes another initrd of the guest's folder, and adds to the command line. */
void guest_files_boot(struct guest_files *files, const char *initrd, const char *options);
/* Takes this raw disk in the place of the one before. */
void guest_files_seal(struct guest_files *files, const char *path);
/* From now on, node_vm_start() boots this guest of tests/system/vms/small_guest.s, which saves the
 * seconds that Linux takes. */
void guest_files_use_small(struct guest_files *files, const char *behavior);
/* Goes back to the demo guest. */
void guest_files_use_linux(struct guest_files *files);
/* A fresh overlay for each test. */
void guest_files_renew_overlay(struct guest_files *files);
int guest_files_open_overlay(const struct guest_files *files);

#endif

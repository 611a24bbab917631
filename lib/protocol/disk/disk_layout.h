/*
 * What lies where in the store of a VM's disk, in bytes. All of it has one state, so no part can be
 * older than another.
 */
#ifndef TCCP_PROTOCOL_DISK_LAYOUT_H
#define TCCP_PROTOCOL_DISK_LAYOUT_H

enum {
    DISK_VARIABLES_OFFSET = 0, /* of UEFI */
    DISK_VARIABLES_END = 1 << 20,
    DISK_TPM_OFFSET = DISK_VARIABLES_END,
    DISK_TPM_END = 2 << 20,
    /* What lies between is never written: room for other small state of the machine. */
    DISK_MEMORY_HEAD_OFFSET = 3 << 20, /* one block, which says where saved memory lies */
    DISK_IMAGE_OFFSET = 4 << 20,       /* the qcow2, up to the store's end */
};

/* The most bytes that one request may discard, so that tccp-disk is never busy with it for long. */
enum { DISK_DISCARD_SIZE_MAX = 16 << 20 };

#endif

/*
 * A program that the launcher runs beside one VM's QEMU, in a sandbox and under a user of its own,
 * with a socket to the agent (tccp-disk, tccp-monitor) or to tccp-disk (tccp-tpm).
 */
#ifndef TCCP_NODEAGENT_LAUNCHER_HELPER_PROCESS_H
#define TCCP_NODEAGENT_LAUNCHER_HELPER_PROCESS_H

#include "nodeagent/launcher/guest.h"

/* From the user of its VM's QEMU. */
enum { DISK_UID_OFFSET = 1024, TPM_UID_OFFSET = 2048, MONITOR_UID_OFFSET = 3072 };

enum helper_kind {
    /* Runs only while its VM's grant lasts, for after that another node may have the files. It
     * outlives QEMU for a while, to say the disk's last state. */
    HELPER_DISK,
    /* Can read its guest's memory. It is killed when QEMU has ended. */
    HELPER_MONITOR,
    /* It is fenced like tccp-disk, and so is its swtpm. It and QEMU end together. */
    HELPER_TPM,
};

struct helper_process {
    struct helper_process *next;
    enum helper_kind kind;
    struct fence *fence; /* its guest's; after that one's end `last_fence` */
    struct fence last_fence;
    struct disk_fence own;
    unsigned uid_slot;
    struct qemu_process process;
};

/* ret_socket: the agent's end; if it is set, it is the caller's also on failure. Refused where the
 * program is missing. */
WARN_UNUSED enum status helper_process_start(const struct guest_settings *settings,
                                             struct guest *guest, enum helper_kind kind,
                                             struct helper_process **ret_helper, int *ret_socket,
                                             struct refusal *ret_refusal);
/* It must have ended, or ends now. */
void helper_process_free(struct helper_process *helper);
DEFINE_OWN_POINTER(helper_process, helper_process_free)

/* Before its guest is freed. */
void helper_process_orphan(struct helper_process *helper, uint64_t now_ms);
/* Sends the signal that is due. Returns when it has to be called again. */
uint64_t helper_process_tick(struct helper_process *helper, uint64_t now_ms);
/* Collects one that ended; false while it lives. */
bool helper_process_collect(struct helper_process *helper);

#endif

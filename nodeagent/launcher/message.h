/*
 * What agent and launcher say to each other over the socketpair (SOCK_SEQPACKET) that the agent
 * inherits: one message per datagram, integers big-endian, descriptors beside it (SCM_RIGHTS).
 * PURE.
 *
 * The launcher trusts nothing that the agent says: it may start a sandboxed QEMU with a bounded
 * machine, and stop it; that a guest runs takes a grant that the coordinator signed.
 *
 * Either side may be the older one. An agent asks only for what the launcher's version
 * (agent_config.h) has, and gets descriptors of guest version 2 only where it asked for them.
 */
#ifndef TCCP_NODEAGENT_LAUNCHER_MESSAGE_H
#define TCCP_NODEAGENT_LAUNCHER_MESSAGE_H

#include "lib/base/refusal.h"
#include "lib/base/sha256.h"
#include "lib/protocol/vm/guest_machine.h"

enum {
    LAUNCHER_MESSAGE_SIZE_MAX = 64 * 1024,       /* bytes */
    LAUNCHER_FDS_MAX = 3 + GUEST_CARD_COUNT_MAX, /* descriptors beside one message */
    LAUNCHER_CPUS_MAX = 1024,                    /* of the host, whose switches are recorded */
    GUEST_COMMAND_LINE_SIZE_MAX = 2048,          /* bytes, of the guest kernel's command line */
    CPU_FLAGS_SIZE_MAX = 16 * 1024,              /* bytes */
    GRANT_SIZE_MAX = 4096,                       /* bytes, of a signed run grant */
    CA_CERTIFICATE_SIZE_MAX = 32 * 1024,         /* bytes, DER */
    EXIT_DETAIL_SIZE = 256,                      /* characters, with the NUL */
    VM_NOTES_SIZE = (1024 + 8) * 1024,           /* bytes */
};

enum launcher_request_kind {
    /* The cluster's CA certificate: checked against the perimeter that the launcher was configured
     * with; grants are verified with its key. */
    LAUNCHER_TRUST = 1,
    /* The agent's registration, which grants must name, and when its lease was last renewed: the
     * deadlines of VMs that are granted to it count from there. */
    LAUNCHER_LEASE,
    /* Makes the guest's memory and starts QEMU with its CPUs stopped. */
    LAUNCHER_START,
    /* A signed run grant. */
    LAUNCHER_GRANT,
    /* The guest stopped for good under its present generation (the source of a migration that
     * switches over): QEMU may finish its work, the guest goes on only under a newer grant. */
    LAUNCHER_SETTLE,
    /* The same, and QEMU itself is stopped. */
    LAUNCHER_FREEZE,
    /* SIGKILL, whatever its state. */
    LAUNCHER_DESTROY,
    /* All VMs, with their descriptors: for an agent that has just been started. */
    LAUNCHER_LIST,
    /* A QEMU that still waits for its first grant has prepare_ms from now. Of guest version 2. */
    LAUNCHER_PROLONG,
    /* Of health version 1, each answered with one descriptor. QEMU's folder of threads in /proc,
     * which gives no right that its holder lacks, and how often the machine was reset. */
    LAUNCHER_INSPECT,
    /* Starts a tccp-monitor in the place of the VM's last: the agent's end of its socket. */
    LAUNCHER_MONITOR,
    /* Of health version 2. The index-th of `switch_fds` (launcher.h); none past the last. */
    LAUNCHER_SWITCHES,
    /* Of health version 3. The tccp-disk of a frozen VM follows the present lease; QEMU stays
     * stopped until a newer grant. */
    LAUNCHER_KEEP_DISK,
    /* Only for a VM with a token port. Answered with the agent's end of its socket. */
    LAUNCHER_TOKEN_PORT,
};

/* A START's flags, in its message. */
enum {
    START_FLAG_INCOMING = 1,
    START_FLAG_KERNEL = 2,
    START_FLAG_SETUP = 4,
    START_FLAG_DISK = 8,
    START_FLAG_VERSION = 16, /* a format above 2 follows the setup; from 4 on, the options too */
    START_FLAG_TOKEN_PORT = 32,
    START_FLAG_TPM = 64,
    START_FLAG_CPU = 128, /* the CPU's flags come last */
};

struct launcher_request {
    enum launcher_request_kind kind;
    uint32_t tag;          /* returned with the answer */
    struct digest vm;      /* all but TRUST, LEASE, GRANT, LIST and SWITCHES */
    uint64_t generation;   /* START */
    uint64_t registration; /* LEASE */
    uint64_t renewed_ms;   /* LEASE: CLOCK_BOOTTIME at which the end of the evidence was sent on
                              which renewal or registration was accepted */
    uint32_t prepare_ms;   /* START, PROLONG: until when it must have a grant or be frozen */
    uint32_t index;        /* SWITCHES */
    bool is_incoming;      /* START: waits for a migration instead of booting */
    bool has_disk;         /* START, of guest version 2: with a tccp-disk */
    bool knows_setup;      /* LIST: the agent takes the descriptors of guest version 2 */
    struct guest_machine machine; /* START */
    struct view cpu_flags; /* START, if incoming: features to turn on or off, as in ",+aes,-avx" */
    struct view payload;   /* TRUST: CA certificate; GRANT: signed grant */
};

/* Descriptors that belong to a START, in this order and without gaps: kernel and initrd, where the
 * machine has them; of guest version 2 the volume of boot data, and a tap for each card. All but
 * the taps are memfds sealed against every change. */
unsigned launcher_request_fd_count(const struct launcher_request *request);

enum guest_state {
    GUEST_PREPARING, /* QEMU runs, its guest does not; no grant yet */
    GUEST_RUNNING,   /* under a grant */
    GUEST_SETTLING,  /* past LAUNCHER_SETTLE */
    GUEST_FROZEN,    /* QEMU stopped until a newer grant */
    GUEST_STOPPED,   /* its grant expired: QEMU stopped; killed when the fence time has passed */
    GUEST_KILLED,    /* SIGKILL was sent */
    GUEST_STATE_COUNT
};
const char *guest_state_name(enum guest_state state);

enum launcher_notice_kind {
    LAUNCHER_ANSWER = 1, /* to a request; START's carries the VM's descriptors */
    LAUNCHER_INVENTORY,  /* one VM, before the answer to LIST; with its descriptors */
    LAUNCHER_STATE,      /* the launcher changed a VM's state by itself */
    LAUNCHER_GONE,       /* a VM's QEMU has ended */
};

/* A VM's descriptors, in this order. */
enum {
    VM_FD_QMP,     /* the agent's end of QEMU's monitor */
    VM_FD_MEMORY,  /* the guest's memory; can only read */
    VM_FD_SECRETS, /* an empty folder in memory, QEMU_FD_SECRETS in QEMU: for the one secret that
                      QEMU takes only as a file with a name, the key of a migration */
    /* Of guest version 2 only: */
    VM_FD_CONSOLE, /* the agent's end of the serial port: a stream socket, non-blocking */
    VM_FD_NOTES,   /* VM_NOTES_SIZE bytes of memory, zeroes at first, from each agent to the next */
    /* Only where START had `has_disk`: */
    VM_FD_DISK, /* the agent's end of the control socket of its tccp-disk (disk_client.h) */
    VM_FD_COUNT,
    VM_FD_COUNT_FIRST = VM_FD_CONSOLE,
};

struct launcher_notice {
    enum launcher_notice_kind kind;
    uint32_t tag; /* ANSWER, INVENTORY */

    enum status status;     /* ANSWER */
    struct refusal refusal; /* ANSWER with STATUS_REFUSED */
    uint64_t reset_count;   /* ANSWER to INSPECT; 0 is not sent */

    struct digest vm;                  /* INVENTORY, STATE, GONE */
    uint64_t generation, registration; /* INVENTORY, STATE, GONE: the highest it saw */
    enum guest_state state;            /* INVENTORY, STATE */
    uint64_t deadline_ms;              /* INVENTORY: of its grant, CLOCK_BOOTTIME; 0: none */
    uint32_t memory_mib;               /* INVENTORY */
    bool has_run;                      /* INVENTORY: it ever had a grant */
    bool was_killed;                   /* GONE: by the launcher */
    char detail[EXIT_DETAIL_SIZE];     /* GONE: exit status and QEMU's last line */
};

/* Views of a parsed message point into `message`. STATUS_MALFORMED; nothing outside the limits
 * above comes through. */
WARN_UNUSED enum status launcher_request_parse(struct view message,
                                               struct launcher_request *ret_request);
WARN_UNUSED enum status launcher_notice_parse(struct view message,
                                              struct launcher_notice *ret_notice);
WARN_UNUSED enum status launcher_request_encode(const struct launcher_request *request,
                                                struct bytes *ret_message);
WARN_UNUSED enum status launcher_notice_encode(const struct launcher_notice *notice,
                                               struct bytes *ret_message);

#endif

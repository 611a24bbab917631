/* One VM as the launcher holds it: its QEMU, its descriptors, its fence. */
#ifndef TCCP_NODEAGENT_LAUNCHER_GUEST_H
#define TCCP_NODEAGENT_LAUNCHER_GUEST_H

#include "nodeagent/launcher/accelerator.h"
#include "nodeagent/launcher/fence.h"
#include "nodeagent/launcher/sandbox.h"
#include "nodeagent/launcher/witness.h"

struct guest {
    struct guest *next;
    struct fence fence;
    uint32_t memory_mib;
    unsigned uid_slot;
    struct qemu_process process;
    int qmp_fd;               /* the agent's end; kept so that it outlives the agent */
    int secrets_fd;           /* see VM_FD_SECRETS */
    int memory_fd;            /* can only read */
    int console_fd, notes_fd; /* see VM_FD_CONSOLE and VM_FD_NOTES; -1 in guest version 1 */
    int token_fd;             /* see LAUNCHER_TOKEN_PORT; -1 where it has none */
    int disk_fd;              /* see VM_FD_DISK; -1 where it has none */
    const char *variables;    /* of UEFI, if its tccp-disk keeps them: the template's name */
    int variables_fd;         /* the socket for them, until tccp-disk has it */
    int tpm_fd, tpm_state_fd; /* each the SANDBOX_FD_TPM of a helper, until that has it */
    int witness_fd;           /* -1 once QEMU closed it */
    struct guest_witness witness;
    bool was_killed, lost_tpm;
    bool owes_state;                  /* its fence acted, and nobody was told yet */
    char last_line[EXIT_DETAIL_SIZE]; /* of QEMU's output */
    size_t last_line_size;
    bool last_line_ended, hides_messages;
};

/* What every guest of this launcher has in common. */
struct guest_settings {
    const char *qemu;                                         /* absolute path */
    const char *disk_program, *monitor_program, *tpm_program; /* likewise */
    const char *log_level;                                    /* its name, for tccp-disk */
    enum accelerator accelerator;
    enum cpu_level cpu_level; /* the highest */
    uint64_t fence_ms; /* from SIGSTOP at a deadline to SIGKILL, where the VM's policy says stop */
    uid_t agent_uid;   /* who may write into a guest's folder of secrets */
    uid_t uid_first;   /* a guest's user and group: uid_first + its slot */
    bool hides_messages; /* QEMU's messages can contain a guest's registers and code. */
};

/*
 * Makes the memory, starts QEMU. `fds` are those of the request (message.h), and stay the
 * caller's; refused unless they are what they should be.
 */
WARN_UNUSED enum status guest_start(const struct guest_settings *settings,
                                    const struct launcher_request *request, unsigned uid_slot,
                                    const int *fds, uint64_t now_ms, struct guest **ret_guest,
                                    struct refusal *ret_refusal);
/* Its QEMU must have ended, or ends now. */
void guest_free(struct guest *guest);
DEFINE_OWN_POINTER(guest, guest_free)

WARN_UNUSED enum status guest_stream_pair(int *ret_ours, int *ret_theirs);
void guest_signal_process(const struct qemu_process *process, enum fence_signal signal);
void guest_signal(struct guest *guest, enum fence_signal signal);
/* A signal that the fence demands by itself: carried out first, told and logged afterwards. */
void guest_enforce(struct guest *guest, enum fence_signal signal);
/* Presses its power button; QEMU ends when the guest is down. */
void guest_press_button(struct guest *guest);
/* Throws away what it wrote to its console, for which it would wait. */
void guest_drain_console(struct guest *guest);
/* Reads the witness; true when the guest was seen to run, or when it cannot be watched any more. */
bool guest_watch(struct guest *guest);
/* Reads QEMU's output, keeps its last line. */
void guest_read_output(struct guest *guest);
/* Collects a QEMU that ended; false while it lives. ret_detail (EXIT_DETAIL_SIZE characters) says
 * how. */
bool guest_collect(struct guest *guest, char *ret_detail);

#endif

#include "nodeagent/launcher/guest.h"

#include "lib/base/descriptor.h"
#include "nodeagent/launcher/channel.h"
#include "nodeagent/launcher/guest_memory.h"
#include "nodeagent/launcher/sealed_file.h"

#include <errno.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <linux/major.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    READ_SIZE = 4096,
    READS_MAX = 64,
    TUN_MINOR = 200,
    /* QEMU sends each byte of a console by itself, and the kernel counts 768 for it, against twice
     * this: a guest writes some 40 KiB before it has to wait for an agent. */
    CONSOLE_BUFFER_SIZE = 16 * 1024 * 1024,
};

enum status guest_stream_pair(int *ret_ours, int *ret_theirs)
{
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) != 0) {
        return STATUS_IO;
    }
    *ret_ours = ends[0];
    *ret_theirs = ends[1];
    return STATUS_OK;
}

static bool is_tap(int fd)
{
    struct ifreq interface = {0};
    struct stat about;

    /* To another device the same number would be another command. */
    return fstat(fd, &about) == 0 && S_ISCHR(about.st_mode) &&
           about.st_rdev == makedev(MISC_MAJOR, TUN_MINOR) &&
           ioctl(fd, TUNGETIFF, &interface) == 0 && (interface.ifr_flags & IFF_TAP);
}

/* Puts the request's descriptors in their places. That of the boot data is a new one. */
static enum status descriptors_take(const struct guest_machine *machine, const int *fds,
                                    int inherited[QEMU_FD_END], struct refusal *ret_refusal)
{
    if (machine->has_kernel) {
        if (sealed_file_check(fds[0]) != STATUS_OK || sealed_file_check(fds[1]) != STATUS_OK) {
            return refuse(ret_refusal, REFUSAL_MALFORMED,
                          "kernel and initrd must be sealed memfds");
        }
        inherited[QEMU_FD_KERNEL] = *fds++;
        inherited[QEMU_FD_INITRD] = *fds++;
    }
    if (!guest_machine_has_setup(machine)) {
        return STATUS_OK;
    }
    if (sealed_file_check(fds[0]) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the boot data must be a sealed memfd");
    }
    for (unsigned i = 0; i < machine->card_count; i++) {
        if (!is_tap(fds[1 + i])) {
            return refuse(ret_refusal, REFUSAL_MALFORMED, "NIC %u must be a tap", i);
        }
        inherited[QEMU_FD_CARD_FIRST + i] = fds[1 + i];
    }
    inherited[QEMU_FD_BOOT_DATA] = fd_reopen(fds[0], O_RDONLY);
    return inherited[QEMU_FD_BOOT_DATA] >= 0 ? STATUS_OK : STATUS_IO;
}

static enum status spawn(struct guest *guest, const struct guest_settings *settings,
                         const struct launcher_request *request,
                         struct qemu_descriptors *descriptors)
{
    OWN(qemu_command) struct qemu_command command = {0};
    const uid_t uid = settings->uid_first + guest->uid_slot;
    struct sandbox sandbox = {
        .uid = uid,
        .gid = (gid_t)uid,
        .needs_kvm = settings->accelerator == ACCELERATOR_KVM,
        .qemu = settings->qemu,
        .board = guest_machine_board(&request->machine),
    };
    int *inherited = descriptors->inherited;

    TRY(guest_stream_pair(&guest->qmp_fd, &inherited[QEMU_FD_QMP]));
    TRY(guest_stream_pair(&guest->witness_fd, &inherited[QEMU_FD_WITNESS]));
    if (write(guest->witness_fd, WITNESS_HELLO, strlen(WITNESS_HELLO)) !=
        (ssize_t)strlen(WITNESS_HELLO)) {
        return STATUS_IO;
    }
    TRY(guest_memory_new(request->machine.memory_mib, sandbox.uid, sandbox.gid,
                         &inherited[QEMU_FD_MEMORY], &guest->memory_fd));
    TRY(secrets_folder_new(settings->agent_uid, sandbox.gid, &guest->secrets_fd));
    inherited[QEMU_FD_SECRETS] = guest->secrets_fd;
    if (guest_machine_has_setup(&request->machine)) {
        TRY(guest_stream_pair(&guest->console_fd, &inherited[QEMU_FD_CONSOLE]));
        channel_widen(inherited[QEMU_FD_CONSOLE], CONSOLE_BUFFER_SIZE);
        TRY(guest_notes_new(VM_NOTES_SIZE, &guest->notes_fd));
    }
    if (request->machine.has_token_port) {
        TRY(guest_stream_pair(&guest->token_fd, &inherited[QEMU_FD_TOKEN]));
    }
    if (request->has_disk && sandbox.board.flash_variables) {
        guest->variables = TAKE(sandbox.board.flash_variables);
        TRY(guest_stream_pair(&guest->variables_fd, &inherited[QEMU_FD_FLASH_VARIABLES]));
    }
    if (request->machine.options & MACHINE_VTPM) {
        TRY(guest_stream_pair(&guest->tpm_fd, &inherited[QEMU_FD_TPM]));
    }
    TRY(qemu_command_build(settings->qemu, settings->accelerator, request, &command));
    return sandbox_start(&sandbox, &command, descriptors, &guest->process);
}

enum status guest_start(const struct guest_settings *settings,
                        const struct launcher_request *request, unsigned uid_slot, const int *fds,
                        uint64_t now_ms, struct guest **ret_guest, struct refusal *ret_refusal)
{
    OWN(guest) struct guest *guest = NULL;
    struct qemu_descriptors descriptors;
    enum status status;

    memset(descriptors.inherited, -1, sizeof descriptors.inherited);
    if (request->machine.platform.cpu > settings->cpu_level) {
        return refuse(ret_refusal, REFUSAL_LIMIT, "this node's processor is no %s",
                      cpu_level_name(request->machine.platform.cpu));
    }
    guest = calloc(1, sizeof *guest);
    if (!guest) {
        return STATUS_NO_MEMORY;
    }
    guest->process = (struct qemu_process){.pidfd = -1, .output = -1};
    guest->qmp_fd = guest->memory_fd = guest->secrets_fd = guest->witness_fd = guest->token_fd = -1;
    guest->console_fd = guest->notes_fd = guest->disk_fd = guest->variables_fd = -1;
    guest->tpm_fd = guest->tpm_state_fd = -1;
    guest->uid_slot = uid_slot;
    guest->hides_messages = settings->hides_messages;
    guest->memory_mib = request->machine.memory_mib;
    fence_start(&guest->fence, &request->vm, request->generation, now_ms + request->prepare_ms,
                settings->fence_ms);
    TRY(descriptors_take(&request->machine, fds, descriptors.inherited, ret_refusal));
    status = spawn(guest, settings, request, &descriptors);
    fd_close(&descriptors.inherited[QEMU_FD_QMP]);
    fd_close(&descriptors.inherited[QEMU_FD_WITNESS]);
    fd_close(&descriptors.inherited[QEMU_FD_MEMORY]);
    fd_close(&descriptors.inherited[QEMU_FD_CONSOLE]);
    fd_close(&descriptors.inherited[QEMU_FD_TOKEN]);
    fd_close(&descriptors.inherited[QEMU_FD_FLASH_VARIABLES]);
    fd_close(&descriptors.inherited[QEMU_FD_BOOT_DATA]);
    fd_close(&descriptors.inherited[QEMU_FD_TPM]);
    TRY(status);
    *ret_guest = TAKE(guest);
    return STATUS_OK;
}

void guest_free(struct guest *guest)
{
    if (guest->process.pidfd >= 0) {
        guest_signal(guest, FENCE_KILL);
        (void)waitid(P_PIDFD, (id_t)guest->process.pidfd, NULL, WEXITED);
    }
    fd_close(&guest->process.pidfd);
    fd_close(&guest->process.output);
    fd_close(&guest->qmp_fd);
    fd_close(&guest->secrets_fd);
    fd_close(&guest->console_fd);
    fd_close(&guest->notes_fd);
    fd_close(&guest->token_fd);
    fd_close(&guest->disk_fd);
    fd_close(&guest->variables_fd);
    fd_close(&guest->witness_fd);
    fd_close(&guest->tpm_fd);
    fd_close(&guest->tpm_state_fd);
    guest_memory_close(guest->memory_fd);
    free(guest);
}

void guest_signal_process(const struct qemu_process *process, enum fence_signal signal)
{
    static const int numbers[] = {
        [FENCE_NO_SIGNAL] = 0,
        [FENCE_STOP] = SIGSTOP,
        [FENCE_CONTINUE] = SIGCONT,
        [FENCE_KILL] = SIGKILL,
    };

    /* swtpm is in the group of tccp-tpm. The first call fails once the pid could be another's. */
    if (signal != FENCE_NO_SIGNAL &&
        syscall(SYS_pidfd_send_signal, process->pidfd, numbers[signal], NULL, 0) == 0) {
        (void)killpg(process->pid, numbers[signal]);
    }
}

void guest_signal(struct guest *guest, enum fence_signal signal)
{
    guest->was_killed |= signal == FENCE_KILL;
    guest_signal_process(&guest->process, signal);
}

void guest_enforce(struct guest *guest, enum fence_signal signal)
{
    guest_signal(guest, signal);
    guest->owes_state |= signal != FENCE_NO_SIGNAL;
}

void guest_press_button(struct guest *guest)
{
    /* A QEMU that does not read is killed in the end. */
    (void)send(guest->witness_fd, WITNESS_BUTTON, strlen(WITNESS_BUTTON), MSG_NOSIGNAL);
}

void guest_drain_console(struct guest *guest)
{
    uint8_t data[READ_SIZE];

    (void)!read(guest->console_fd, data, sizeof data);
    explicit_bzero(data, sizeof data);
}

bool guest_watch(struct guest *guest)
{
    uint8_t data[READ_SIZE];
    bool runs = false;

    for (unsigned i = 0; i < READS_MAX && guest->witness_fd >= 0; i++) {
        ssize_t size = read(guest->witness_fd, data, sizeof data);

        if (size > 0) {
            runs |= guest_witness_read(&guest->witness, (struct view){data, (size_t)size}) > 0;
        } else if (size < 0 && errno == EAGAIN) {
            break;
        } else if (size == 0 || errno != EINTR) {
            /* Unwatched is as bad as running. */
            fd_close(&guest->witness_fd);
            runs = true;
        }
    }
    return runs;
}

static void keep_line(struct guest *guest, const char *data, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (data[i] == '\n') {
            guest->last_line_ended = true;
            continue;
        }
        if (guest->last_line_ended) {
            guest->last_line_ended = false;
            guest->last_line_size = 0;
        }
        if (guest->last_line_size < sizeof guest->last_line - 1) {
            guest->last_line[guest->last_line_size++] =
                (data[i] < 0x20 || data[i] == 0x7f) ? '?' : data[i];
        }
    }
}

void guest_read_output(struct guest *guest)
{
    char data[READ_SIZE];

    for (unsigned i = 0; i < READS_MAX; i++) {
        ssize_t size = read(guest->process.output, data, sizeof data);

        if (size <= 0) {
            break;
        }
        keep_line(guest, data, (size_t)size);
    }
}

bool guest_collect(struct guest *guest, char *ret_detail)
{
    siginfo_t info = {0};
    const char *line = guest->hides_messages ? "" : guest->last_line;

    if (waitid(P_PIDFD, (id_t)guest->process.pidfd, &info, WEXITED | WNOHANG) != 0 ||
        info.si_pid == 0) {
        return false;
    }
    guest_read_output(guest);
    guest->last_line[guest->last_line_size] = '\0';
    line = guest->lost_tpm ? "its vTPM has ended" : line;
    (void)snprintf(ret_detail, EXIT_DETAIL_SIZE, "%s %d%s%.200s",
                   info.si_code == CLD_EXITED ? "exit status" : "signal", info.si_status,
                   *line ? ": " : "", line);
    fd_close(&guest->process.pidfd);
    return true;
}

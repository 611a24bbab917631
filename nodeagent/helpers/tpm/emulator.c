#include "nodeagent/helpers/tpm/emulator.h"

#include "lib/base/descriptor.h"
#include "lib/protocol/vm/guest_machine.h"
#include "lib/protocol/vm/vtpm.h"

#include <sys/syscall.h>
#include <sys/wait.h>

/* The descriptors of swtpm. Its arguments below repeat these numbers. */
enum { FD_SOCKET = 3, FD_STATE_KEY, FD_MIGRATION_KEY, FD_COUNT };
enum { EXIT_NOT_STARTED = 127 };

#define COMMON_ARGUMENTS                                                                           \
    "swtpm", "socket", "--tpm2", "--tpmstate", "dir=.,mode=0600", "--seccomp", "action=kill",      \
        "--key", "fd=4,mode=aes-256-cbc,format=binary", "--migration-key",                         \
        "fd=5,mode=aes-256-cbc,format=binary"

static enum status key_pipe_make(struct view secret, enum vtpm_key use, int *ret_fd)
{
    OWN(secret) struct secret key = {0};
    OWN(fd) int writing_end = -1;
    int ends[2];

    TRY(vtpm_key_derive(secret, use, &key));
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return STATUS_IO;
    }
    *ret_fd = ends[0];
    writing_end = ends[1];
    return fd_write_all(writing_end, secret_view(&key)) ? STATUS_OK : STATUS_IO;
}

_Noreturn static void child_run(enum emulator_mode mode, int fds[FD_COUNT])
{
    bool is_ready = true;

    /* They are moved out of the way first, so that none overwrites another. */
    for (int i = 0; i < FD_COUNT; i++) {
        fds[i] = fcntl(fds[i], F_DUPFD, FD_COUNT);
    }
    for (int i = 0; i < FD_COUNT; i++) {
        is_ready = is_ready && dup2(fds[i], i) == i;
    }
    /* swtpm treats EAGAIN as a broken socket. */
    if (!is_ready || fcntl(FD_SOCKET, F_SETFL, 0) != 0 || close_range(FD_COUNT, ~0U, 0) != 0) {
        _exit(EXIT_NOT_STARTED);
    }
    if (mode == EMULATOR_FOR_QEMU) {
        (void)execl(GUEST_TPM_PROGRAM, COMMON_ARGUMENTS, "--ctrl", "type=unixio,clientfd=3", NULL);
    } else {
        (void)execl(GUEST_TPM_PROGRAM, COMMON_ARGUMENTS, "--server", "type=tcp,fd=3", "--flags",
                    "not-need-init,startup-clear", NULL);
    }
    _exit(EXIT_NOT_STARTED);
}

enum status emulator_start(enum emulator_mode mode, int socket, struct view secret, int *ret_pidfd)
{
    /* Its output is discarded, because a TPM that fails prints the guest's last command. */
    OWN(fd) int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    OWN(fd) int state_key = -1;
    OWN(fd) int migration_key = -1;
    pid_t pid;

    TRY(key_pipe_make(secret, VTPM_KEY_STATE, &state_key));
    TRY(key_pipe_make(secret, VTPM_KEY_MIGRATION, &migration_key));
    pid = fork();
    if (pid == 0) {
        child_run(mode, (int[FD_COUNT]){null, null, null, socket, state_key, migration_key});
    }
    *ret_pidfd = pid < 0 ? -1 : (int)syscall(SYS_pidfd_open, pid, 0);
    return *ret_pidfd >= 0 ? STATUS_OK : STATUS_IO;
}

enum status emulator_wait(int pidfd)
{
    siginfo_t info = {0};

    if (TEMP_FAILURE_RETRY(waitid(P_PIDFD, (id_t)pidfd, &info, WEXITED)) != 0) {
        return STATUS_IO;
    }
    return info.si_code == CLD_EXITED && info.si_status == 0 ? STATUS_OK : STATUS_TPM;
}

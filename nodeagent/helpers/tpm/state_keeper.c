#include "nodeagent/helpers/tpm/state_keeper.h"

#include "lib/base/descriptor.h"
#include "lib/base/fields.h"
#include "nodeagent/helpers/disk/disk_tpm.h"
#include "nodeagent/helpers/tpm/emulator.h"

#include <linux/seccomp.h>
#include <poll.h>
#include <seccomp.h>
#include <sys/ioctl.h>

#ifndef SECCOMP_IOCTL_NOTIF_SET_FLAGS
#define SECCOMP_IOCTL_NOTIF_SET_FLAGS SECCOMP_IOW(4, __u64)
#define SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP 1UL
#endif

#define STATE_FILE "tpm2-00.permall"
#define NEW_STATE_FILE "TMP2-00.permall"
/* PCRs and sessions pass through this file when QEMU asks for them. */
#define NEW_VOLATILE_FILE "TMP2-00.volatilestate"

static enum status receive(int fd, uint8_t *ret_data, size_t size)
{
    return fd_read_all(fd, ret_data, size) == (ssize_t)size ? STATUS_OK : STATUS_CLOSED;
}

enum status state_keeper_restore(int disk_fd, struct secret *ret_secret, bool *ret_is_new)
{
    OWN(secret) struct secret secret = {0};
    OWN(bytes) struct bytes state = {0};
    OWN(fd) int file = -1;
    uint8_t is_incoming, head[DISK_TPM_HEAD_SIZE];
    size_t size;

    TRY(secret_new(VTPM_SECRET_SIZE, &secret));
    TRY(receive(disk_fd, secret.data, secret.size));
    TRY(receive(disk_fd, &is_incoming, sizeof is_incoming));
    TRY(receive(disk_fd, head, sizeof head));
    TRY(disk_tpm_head_parse(head, &size));
    if (size > 0) {
        TRY(bytes_new(size, &state));
        TRY(receive(disk_fd, state.data, size));
        file = fd_open_regular(AT_FDCWD, STATE_FILE, O_WRONLY | O_CREAT | O_EXCL);
        if (file < 0 || !fd_write_all(file, bytes_view(&state))) {
            return STATUS_IO;
        }
    }
    *ret_is_new = size == 0 && !is_incoming;
    *ret_secret = TAKE(secret);
    return STATUS_OK;
}

/* Descriptors of the last two states, which stay open until the process ends; -1 at first. */
struct state_files {
    int current, replaced;
};

/* This avoids fstat(). After it, recent kernels give the rename a finer timestamp, then also the
 * store's log, and each flush may have to write that inode. O_NONBLOCK guards against a FIFO
 * instead. */
static enum status state_save(int disk_fd, struct state_files *files)
{
    OWN(fd) int file = open(NEW_STATE_FILE, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    static uint8_t record[DISK_TPM_RECORD_SIZE_MAX + 1];
    ssize_t size;
    uint8_t is_stored;

    if (file < 0) {
        return errno == ENOENT && access(NEW_VOLATILE_FILE, F_OK) == 0 ? STATUS_OK : STATUS_IO;
    }
    size = fd_read_all(file, record + DISK_TPM_HEAD_SIZE, DISK_TPM_STATE_SIZE_MAX + 1);
    if (size <= 0 || size > DISK_TPM_STATE_SIZE_MAX) {
        return STATUS_IO;
    }
    (void)big_endian_put(record, DISK_TPM_HEAD_SIZE, (uint64_t)size);
    if (!fd_write_all(disk_fd, (struct view){record, DISK_TPM_HEAD_SIZE + (size_t)size})) {
        return STATUS_CLOSED;
    }
    /* A replaced file is freed here, while the drive works, instead of in swtpm's rename. */
    fd_close(&files->replaced);
    *files = (struct state_files){.replaced = files->current, .current = fd_take(&file)};
    TRY(receive(disk_fd, &is_stored, sizeof is_stored));
    return is_stored ? STATUS_OK : STATUS_IO;
}

/* swtpm inherits the filter. This process never renames anything. */
static enum status renames_intercept(int *ret_listener)
{
    static const int calls[] = {SCMP_SYS(rename), SCMP_SYS(renameat), SCMP_SYS(renameat2)};
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ALLOW);
    bool is_good = filter != NULL;

    for (size_t i = 0; is_good && i < ARRAY_SIZE(calls); i++) {
        is_good = seccomp_rule_add(filter, SCMP_ACT_NOTIFY, calls[i], 0) == 0;
    }
    *ret_listener = is_good && seccomp_load(filter) == 0 ? seccomp_notify_fd(filter) : -1;
    seccomp_release(filter);
    return *ret_listener >= 0 ? STATUS_OK : STATUS_UNSUPPORTED;
}

/* ENOENT means that a signal has interrupted the call. If swtpm repeats it, we are asked again. */
static enum status rename_decide(int listener, int disk_fd, struct state_files *files)
{
    struct seccomp_notif call = {0};
    struct seccomp_notif_resp decision = {0};

    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) {
        return errno == ENOENT || errno == EINTR ? STATUS_OK : STATUS_IO;
    }
    decision.id = call.id;
    if (state_save(disk_fd, files) == STATUS_OK) {
        decision.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE;
    } else {
        decision.error = -EIO;
    }
    return TEMP_FAILURE_RETRY(ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &decision)) == 0 ||
                   errno == ENOENT
               ? STATUS_OK
               : STATUS_IO;
}

enum status state_keeper_run(int disk_fd, int qemu_fd, struct view secret)
{
    OWN(fd) int listener = -1;
    OWN(fd) int pidfd = -1;
    struct state_files files = {-1, -1};

    TRY(renames_intercept(&listener));
    /* swtpm and this process take turns, so each can wake the other on its own CPU. Linux has this
     * since 6.6. */
    (void)ioctl(listener, SECCOMP_IOCTL_NOTIF_SET_FLAGS, SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP);
    TRY(emulator_start(EMULATOR_FOR_QEMU, qemu_fd, secret, &pidfd));
    for (;;) {
        struct pollfd ends[] = {{.fd = pidfd, .events = POLLIN},
                                {.fd = listener, .events = POLLIN}};

        if (TEMP_FAILURE_RETRY(poll(ends, ARRAY_SIZE(ends), -1)) < 0) {
            return STATUS_IO;
        }
        if (ends[0].revents) {
            return emulator_wait(pidfd);
        }
        TRY(rename_decide(listener, disk_fd, &files));
    }
}

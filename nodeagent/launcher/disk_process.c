#include "nodeagent/launcher/disk_process.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "nodeagent/launcher/channel.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static enum status spawn(struct disk_process *disk, const struct guest_settings *settings,
                         struct guest *guest, int program_fd)
{
    const struct hex_short vm = hex_short(digest_view(&guest->fence.record.vm));
    const char *const arguments[] = {settings->disk_program,
                                     "--log-level",
                                     settings->log_level,
                                     vm.text,
                                     guest->variables ? "--uefi" : NULL,
                                     NULL};
    const uid_t uid = settings->uid_first + DISK_UID_OFFSET + disk->uid_slot;
    const struct sandbox sandbox = {.uid = uid,
                                    .gid = (gid_t)uid,
                                    .qemu = settings->qemu,
                                    .board.flash_variables = guest->variables};
    struct qemu_descriptors descriptors;
    enum status status;
    int ends[2];

    TRY(channel_pair(ends));
    guest->disk_fd = ends[0];
    memset(descriptors.inherited, -1, sizeof descriptors.inherited);
    descriptors.inherited[SANDBOX_FD_CONTROL] = ends[1];
    descriptors.inherited[SANDBOX_FD_PROGRAM] = program_fd;
    descriptors.inherited[SANDBOX_FD_VARIABLES] = guest->variables_fd;
    status = sandbox_start_disk(&sandbox, arguments, &descriptors, &disk->process);
    (void)close(ends[1]);
    /* QEMU would wait for ever for a tccp-disk that has ended. */
    if (guest->variables) {
        (void)close(guest->variables_fd);
        guest->variables_fd = -1;
    }
    return status;
}

enum status disk_process_start(const struct guest_settings *settings, struct guest *guest,
                               struct disk_process **ret_disk, struct refusal *ret_refusal)
{
    OWN(disk_process) struct disk_process *disk = malloc(sizeof *disk);
    enum status status;
    int program_fd;

    if (!disk) {
        return STATUS_NO_MEMORY;
    }
    *disk = (struct disk_process){
        .fence = &guest->fence, .uid_slot = guest->uid_slot, .process.pidfd = -1};
    program_fd = open(settings->disk_program, O_PATH | O_CLOEXEC);
    if (program_fd < 0) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "tccp-disk is not installed: %s: %s",
                      settings->disk_program, strerror(errno));
    }
    status = spawn(disk, settings, guest, program_fd);
    (void)close(program_fd);
    TRY(status);
    *ret_disk = TAKE(disk);
    return STATUS_OK;
}

void disk_process_free(struct disk_process *disk)
{
    if (disk->process.pidfd >= 0) {
        guest_signal_process(&disk->process, FENCE_KILL);
        (void)waitid(P_PIDFD, (id_t)disk->process.pidfd, NULL, WEXITED);
        (void)close(disk->process.pidfd);
    }
    free(disk);
}

void disk_process_orphan(struct disk_process *disk, uint64_t now_ms)
{
    disk->last_fence = *disk->fence;
    disk->fence = &disk->last_fence;
    (void)fence_destroy(disk->fence);
    disk->own.kill_at_ms = now_ms + DISK_GRACE_MS;
}

uint64_t disk_process_tick(struct disk_process *disk, uint64_t now_ms)
{
    uint64_t next_ms;

    guest_signal_process(&disk->process,
                         fence_tick_disk(disk->fence, &disk->own, now_ms, &next_ms));
    return next_ms;
}

bool disk_process_collect(struct disk_process *disk)
{
    siginfo_t info = {0};

    if (waitid(P_PIDFD, (id_t)disk->process.pidfd, &info, WEXITED | WNOHANG) != 0 ||
        info.si_pid == 0) {
        return false;
    }
    log_event(info.si_status == 0 ? LOG_INFO : LOG_WARNING, "disk-ended", "vm=%s %s=%d",
              hex_short(digest_view(&disk->fence->record.vm)).text,
              info.si_code == CLD_EXITED ? "status" : "signal", info.si_status);
    (void)close(disk->process.pidfd);
    disk->process.pidfd = -1;
    return true;
}

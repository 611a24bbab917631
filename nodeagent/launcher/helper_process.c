#include "nodeagent/launcher/helper_process.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "nodeagent/launcher/channel.h"
#include "nodeagent/launcher/guest_memory.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static const struct {
    const char *name, *end_event;
    uid_t uid_offset;
} kinds[] = {
    [HELPER_DISK] = {"tccp-disk", "disk-ended", DISK_UID_OFFSET},
    [HELPER_MONITOR] = {"tccp-monitor", "monitor-ended", MONITOR_UID_OFFSET},
    [HELPER_TPM] = {"tccp-tpm", "vtpm-ended", TPM_UID_OFFSET},
};

static enum status spawn(struct helper_process *helper, const struct guest_settings *settings,
                         struct guest *guest, const char *program, int program_fd, int socket)
{
    const bool is_disk = helper->kind == HELPER_DISK;
    const char *variables = is_disk ? guest->variables : NULL;
    const struct hex_short vm = hex_short(digest_view(&guest->fence.record.vm));
    const struct hex_digest id = hex_digest(&guest->fence.record.vm);
    /* Only tccp-disk has arguments behind the VM. */
    const char *const arguments[] = {program,
                                     helper->kind == HELPER_TPM ? id.text : vm.text,
                                     is_disk ? "--log-level" : NULL,
                                     settings->log_level,
                                     variables ? "--uefi" : NULL,
                                     NULL};
    const uid_t uid = settings->uid_first + kinds[helper->kind].uid_offset + helper->uid_slot;
    const struct sandbox sandbox = {.uid = uid,
                                    .gid = (gid_t)uid,
                                    .lacks_proc = helper->kind == HELPER_MONITOR,
                                    .qemu = settings->qemu,
                                    .board.flash_variables = variables};
    OWN(fd) int tpm_fd = fd_take(is_disk ? &guest->tpm_state_fd : &guest->tpm_fd);
    OWN(fd) int directory = -1;
    struct qemu_descriptors descriptors;
    enum status status;

    memset(descriptors.inherited, -1, sizeof descriptors.inherited);
    descriptors.inherited[SANDBOX_FD_CONTROL] = socket;
    descriptors.inherited[SANDBOX_FD_PROGRAM] = program_fd;
    descriptors.inherited[SANDBOX_FD_TPM] = tpm_fd;
    if (is_disk) {
        descriptors.inherited[SANDBOX_FD_VARIABLES] = guest->variables_fd;
    } else if (helper->kind == HELPER_TPM) {
        TRY(secrets_folder_new(uid, sandbox.gid, &directory));
        descriptors.inherited[SANDBOX_FD_TPM_DIRECTORY] = directory;
    } else {
        descriptors.inherited[SANDBOX_FD_MEMORY] = guest->memory_fd;
    }
    status = sandbox_start_helper(&sandbox, arguments, &descriptors, &helper->process);
    /* QEMU would wait for ever for a tccp-disk that has ended. */
    if (variables) {
        fd_close(&guest->variables_fd);
    }
    return status;
}

enum status helper_process_start(const struct guest_settings *settings, struct guest *guest,
                                 enum helper_kind kind, struct helper_process **ret_helper,
                                 int *ret_socket, struct refusal *ret_refusal)
{
    const char *program = kind == HELPER_DISK  ? settings->disk_program
                          : kind == HELPER_TPM ? settings->tpm_program
                                               : settings->monitor_program;
    OWN(helper_process) struct helper_process *helper = malloc(sizeof *helper);
    OWN(fd) int program_fd = -1;
    int ends[2];
    enum status status;

    if (!helper) {
        return STATUS_NO_MEMORY;
    }
    *helper = (struct helper_process){
        .kind = kind, .fence = &guest->fence, .uid_slot = guest->uid_slot, .process.pidfd = -1};
    program_fd = open(program, O_PATH | O_CLOEXEC);
    if (program_fd < 0) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "%s is not installed: %s: %s",
                      kinds[kind].name, program, strerror(errno));
    }
    TRY(kind == HELPER_TPM ? guest_stream_pair(&ends[0], &ends[1]) : channel_pair(ends));
    *ret_socket = ends[0];
    status = spawn(helper, settings, guest, program, program_fd, ends[1]);
    (void)close(ends[1]);
    TRY(status);
    *ret_helper = TAKE(helper);
    return STATUS_OK;
}

void helper_process_free(struct helper_process *helper)
{
    if (helper->process.pidfd >= 0) {
        guest_signal_process(&helper->process, FENCE_KILL);
        (void)waitid(P_PIDFD, (id_t)helper->process.pidfd, NULL, WEXITED);
        (void)close(helper->process.pidfd);
    }
    free(helper);
}

void helper_process_orphan(struct helper_process *helper, uint64_t now_ms)
{
    helper->last_fence = *helper->fence;
    helper->fence = &helper->last_fence;
    (void)fence_destroy(helper->fence);
    helper->own.kill_at_ms = now_ms + DISK_GRACE_MS;
    if (helper->kind != HELPER_DISK) {
        guest_signal_process(&helper->process, FENCE_KILL);
    }
}

uint64_t helper_process_tick(struct helper_process *helper, uint64_t now_ms)
{
    uint64_t next_ms = UINT64_MAX;

    if (helper->kind != HELPER_MONITOR) {
        guest_signal_process(&helper->process,
                             fence_tick_disk(helper->fence, &helper->own, now_ms, &next_ms));
    }
    return next_ms;
}

bool helper_process_collect(struct helper_process *helper)
{
    siginfo_t info = {0};
    bool is_expected;

    if (waitid(P_PIDFD, (id_t)helper->process.pidfd, &info, WEXITED | WNOHANG) != 0 ||
        info.si_pid == 0) {
        return false;
    }
    is_expected = info.si_status == 0 ||
                  (helper->kind != HELPER_DISK && helper->fence->state == GUEST_KILLED);
    log_event(is_expected ? LOG_INFO : LOG_WARNING, kinds[helper->kind].end_event, "vm=%s %s=%d",
              hex_short(digest_view(&helper->fence->record.vm)).text,
              info.si_code == CLD_EXITED ? "status" : "signal", info.si_status);
    fd_close(&helper->process.pidfd);
    return true;
}

#include "nodeagent/image/disk_packer.h"

#include "lib/base/descriptor.h"
#include "nodeagent/storage/backup_opening.h"

#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>

enum {
    INTEREST_POLL_MS = 100,
    INPUT_COUNT = PACK_FD_DISK - PACK_FD_CONTROL + DISK_BACKUP_FD_COUNT
};

struct packer {
    pid_t pid;
    int control, parts, memory;
};

static void packer_end(struct packer *packer)
{
    fd_close_all((const int[]){packer->control, packer->parts, packer->memory}, 3);
    if (packer->pid > 0) {
        (void)kill(packer->pid, SIGKILL);
        (void)TEMP_FAILURE_RETRY(waitpid(packer->pid, NULL, 0));
    }
}
DEFINE_OWN_VALUE(packer, packer_end)

static bool socket_pair_open(int *ret_own, int *ret_other)
{
    int ends[2] = {-1, -1};
    const bool is_open = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) == 0;

    *ret_own = ends[0];
    *ret_other = ends[1];
    return is_open;
}

static enum status packer_start(const struct packer_job *packing, struct packer *packer,
                                struct refusal *ret_refusal)
{
    OWN(fd) int control = -1;
    OWN(fd) int parts = -1;
    int inputs[INPUT_COUNT], *disk = inputs + PACK_FD_DISK - PACK_FD_CONTROL, error;

    packer->memory = memfd_create("parts", MFD_CLOEXEC);
    if (packer->memory < 0 || ftruncate(packer->memory, PACK_MEMORY_SIZE) != 0 ||
        !socket_pair_open(&packer->control, &control) ||
        !socket_pair_open(&packer->parts, &parts) ||
        send(packer->control, &packing->order, sizeof packing->order, MSG_NOSIGNAL) < 0) {
        return STATUS_IO;
    }
    memcpy(inputs, (const int[]){control, parts, packer->memory}, 3 * sizeof *inputs);
    TRY(disk_open_for_backup(&packing->place, packing->number, disk, ret_refusal));
    error = image_source_spawn(
        (const char *const[]){packing->program, "--pack", NULL},
        &(struct fetcher_call){.output_fd = -1, .input_fds = inputs, .input_count = INPUT_COUNT},
        STDERR_FILENO, &packer->pid);
    fd_close_all(disk, DISK_BACKUP_FD_COUNT);
    return error == 0 ? STATUS_OK
                      : refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE,
                               "the node cannot run " PACK_PROGRAM ": %s", strerror(error));
}

static enum status result_await(const struct packer *packer, const struct packer_job *packing,
                                struct pack_result *ret_result, struct refusal *ret_refusal)
{
    const struct image_interest *interest = &packing->interest;
    int disk[DISK_BACKUP_FD_COUNT];

    while (poll(&(struct pollfd){packer->control, POLLIN, 0}, 1, INTEREST_POLL_MS) <= 0) {
        if (!interest->lasts(interest->argument)) {
            return STATUS_CLOSED;
        }
    }
    if (recv(packer->control, ret_result, sizeof *ret_result, MSG_TRUNC) != sizeof *ret_result) {
        return refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE,
                      PACK_PROGRAM " has ended on the node without a result");
    }
    if (ret_result->status == STATUS_OK) {
        return STATUS_OK;
    }
    /* A thin snapshot may have ended meanwhile, and the storage then says why. */
    TRY(disk_open_for_backup(&packing->place, packing->number, disk, ret_refusal));
    fd_close_all(disk, ARRAY_SIZE(disk));
    if (ret_result->status != STATUS_REFUSED) {
        return STATUS_IO;
    }
    return refuse(ret_refusal,
                  ret_result->refusal.code == REFUSAL_DISK_OLDER ||
                          ret_result->refusal.code == REFUSAL_DISK_NEWER
                      ? ret_result->refusal.code
                      : REFUSAL_DISK_CHANGED,
                  "%.*s", REFUSAL_DETAIL_SIZE - 1, ret_result->refusal.detail);
}

enum status disk_packer_run(struct packer_job *packing, struct pack_result *ret_result,
                            struct refusal *ret_refusal)
{
    OWN(packer) struct packer packer = {.control = -1, .parts = -1, .memory = -1};
    const enum status status = packer_start(packing, &packer, ret_refusal);

    secret_wipe(packing->order.key, sizeof packing->order.key);
    TRY(status);
    if (packing->upload) {
        TRY(packing->upload(packing->interest.argument, fd_take(&packer.parts),
                            fd_take(&packer.memory), ret_refusal));
    }
    return result_await(&packer, packing, ret_result, ret_refusal);
}

#include "tcd/state/state_stream.h"

#include "lib/base/descriptor.h"
#include "tcd/core/codec/snapshot.h"

#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>

/* A child that hangs would prevent all later backups or snapshots. The reader keeps the time,
 * because a stopped child would not act on an alarm of its own. */
enum { CHILD_SILENCE_MAX_MS = 60 * 1000 };

static bool child_isolate(int pipe, bool locks_memory)
{
    return dup2(pipe, STDOUT_FILENO) >= 0 && close_range(STDERR_FILENO + 1, ~0U, 0) == 0 &&
           prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 &&
           (!locks_memory || mlockall(MCL_CURRENT | MCL_ONFAULT) == 0);
}

static void child_drain(struct view bytes)
{
    if (!fd_write_all(STDOUT_FILENO, bytes)) {
        _exit(EXIT_FAILURE);
    }
}

static bool child_write(const struct registry *registry)
{
    OWN(snapshot) struct snapshot snapshot = {0};
    bool has_worked = registry_snapshot_draining(registry, child_drain, &snapshot) == STATUS_OK;

    for (size_t i = 0; has_worked && i < snapshot.part_count; i++) {
        has_worked = fd_write_all(STDOUT_FILENO, snapshot.parts[i]);
    }
    return has_worked;
}

enum status state_stream_open(const struct registry *registry, bool locks_memory,
                              struct state_stream *ret_stream)
{
    sigset_t blocked, before;
    pid_t child;
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) != 0) {
        return STATUS_IO;
    }
    /* The parent's signal handlers must never run in the child. */
    (void)sigfillset(&blocked);
    (void)pthread_sigmask(SIG_SETMASK, &blocked, &before);
    child = fork();
    if (child == 0) {
        _exit(child_isolate(ends[1], locks_memory) && child_write(registry) ? EXIT_SUCCESS
                                                                            : EXIT_FAILURE);
    }
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    fd_close(&ends[1]);
    if (child < 0) {
        fd_close(&ends[0]);
        return STATUS_NO_MEMORY;
    }
    *ret_stream = (struct state_stream){child, ends[0], CHILD_SILENCE_MAX_MS};
    return STATUS_OK;
}

/* The child is not reaped here, so that its pid stays valid for state_stream_cancel(). */
static bool child_has_succeeded(pid_t child)
{
    siginfo_t end;

    return TEMP_FAILURE_RETRY(waitid(P_PID, (id_t)child, &end, WEXITED | WNOWAIT)) == 0 &&
           end.si_code == CLD_EXITED && end.si_status == EXIT_SUCCESS;
}

enum status state_stream_read(const struct state_stream *stream, uint8_t *buffer, size_t size,
                              struct view *ret_read)
{
    struct pollfd input = {.fd = stream->pipe, .events = POLLIN};
    ssize_t count = 1;
    size_t done = 0;

    while (done < size && count > 0) {
        const long ready = TEMP_FAILURE_RETRY(poll(&input, 1, stream->silence_max_ms));

        if (ready <= 0) {
            state_stream_cancel(stream);
            return ready == 0 ? STATUS_TIMEOUT : STATUS_IO;
        }
        count = TEMP_FAILURE_RETRY(read(stream->pipe, buffer + done, size - done));
        if (count < 0) {
            return STATUS_IO;
        }
        done += (size_t)count;
    }
    *ret_read = (struct view){buffer, done};
    return ret_read->size == size || child_has_succeeded(stream->child) ? STATUS_OK : STATUS_CLOSED;
}

void state_stream_cancel(const struct state_stream *stream)
{
    if (stream->child != 0) {
        (void)kill(stream->child, SIGKILL);
    }
}

void state_stream_close(struct state_stream *stream)
{
    if (stream->child != 0) {
        state_stream_cancel(stream);
        (void)TEMP_FAILURE_RETRY(waitpid(stream->child, NULL, 0));
        fd_close(&stream->pipe);
        stream->child = 0;
    }
}

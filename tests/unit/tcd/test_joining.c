/* A former member that nobody admits. It runs in a child process, because a halt ends the process.
 */
#include "tcd/server/joining.h"

#include "lib/base/log.h"
#include "lib/transport/timer.h"

#include "tests/support/base/test.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

enum { PATIENCE_S = 30, EXIT_NO_ATTEMPT = 70 };

static bool has_failed;

static void on_log(enum log_level level, const char *line)
{
    (void)level;
    has_failed |= strstr(line, "not-joined") != NULL;
}

/* Exits with status 0 if the member is still running after its first attempt has failed. */
static _Noreturn void attempt(struct tcd *tcd)
{
    uv_loop_t loop;

    log_set_sink(on_log, LOG_INFO);
    tcd->loop = &loop;
    (void)alarm(PATIENCE_S);
    if (uv_loop_init(&loop) == 0 &&
        joining_start(tcd, &(struct perimeter_memory){0}) == STATUS_OK) {
        while (!has_failed && uv_run(&loop, UV_RUN_ONCE) != 0) {
        }
    }
    _exit(has_failed ? EXIT_SUCCESS : EXIT_NO_ATTEMPT);
}

/* The other member's port: it is ours, and refuses connections because we do not listen on it. */
static int reserve_port(char *ret_address, size_t size)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof address;
    const int fd = socket(AF_INET, SOCK_STREAM, 0);

    assert_true(fd >= 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, length), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &length), 0);
    (void)snprintf(ret_address, size, "127.0.0.1:%u", ntohs(address.sin_port));
    return fd;
}

/* The exit status after an attempt that failed so long after the member's start. */
static int status_after(enum tcd_phase phase, uint64_t since_ms)
{
    char address[32];
    const int fd = reserve_port(address, sizeof address);
    struct manifest_member members[2] = {{.name = "tc-1"}, {.name = "tc-2", .address = address}};
    struct manifest manifest = {.members = members, .member_count = 2};
    struct bundle bundle = {.manifest = &manifest};
    struct in_force founding = {.bundle = &bundle};
    struct tcd tcd = {
        .config.member = "tc-1",
        .founding = &founding,
        .phase = phase,
        .started_boot_ms = time_boot_ms() - since_ms,
    };
    const pid_t child = fork();
    int status;

    if (child == 0) {
        attempt(&tcd);
    }
    assert_true(child > 0);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(close(fd), 0);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

TEST(a_former_member_that_nobody_admits_looks_at_its_state_again)
{
    enum { MINUTE_MS = 60 * 1000 };

    assert_int_equal(status_after(PHASE_JOINING_AGAIN, MINUTE_MS), EXIT_SUCCESS);
    /* Its unit starts it again after this status, but not after a permanent halt. */
    assert_int_equal(status_after(PHASE_JOINING_AGAIN, 6 * MINUTE_MS), EXIT_FAILURE);
    assert_int_equal(status_after(PHASE_EMPTY, 6 * MINUTE_MS), EXIT_SUCCESS);
}

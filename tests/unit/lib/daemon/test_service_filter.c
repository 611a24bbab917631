/* What the filters deny. The system tests show that they allow enough. */
#include "lib/daemon/service_filter.h"
#include "tests/support/base/test.h"

#include <errno.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* Without a filter, each of these calls does nothing or fails with another error. */
static bool is_denied(enum filtered_service service, long call, long first, long second)
{
    const pid_t child = fork();
    int status = 0;

    if (child == 0) {
        ASSERT(service_filter_enter(service) == STATUS_OK);
        _exit(syscall(call, first, second, 0L, 0L, 0L, 0L) < 0 && errno == ENOSYS);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status) == 1;
}

TEST(neither_service_has_the_calls_that_it_does_not_need)
{
    static const long calls[][3] = {
        {SYS_unshare},
        {SYS_setns, -1},
        {SYS_mount},
        {SYS_setuid, -1},
        {SYS_bpf, -1},
        {SYS_process_vm_readv},
        {SYS_io_uring_setup},
        {SYS_perf_event_open},
        {SYS_msgctl, -1},
        {SYS_clone3},
        {SYS_clone, CLONE_NEWUSER | CLONE_FS},
        {SYS_socket, AF_PACKET, -1},
        {SYS_ioctl, -1, TIOCSTI},
    };

    for (size_t i = 0; i < ARRAY_SIZE(calls); i++) {
        assert_true(is_denied(FILTER_FOR_MEMBER, calls[i][0], calls[i][1], calls[i][2]));
        assert_true(is_denied(FILTER_FOR_AGENT, calls[i][0], calls[i][1], calls[i][2]));
    }
}

TEST(only_the_agent_runs_programs_and_only_a_member_has_asynchronous_io)
{
    assert_true(is_denied(FILTER_FOR_MEMBER, SYS_execve, 0, 0));
    assert_false(is_denied(FILTER_FOR_AGENT, SYS_execve, 0, 0));
    assert_false(is_denied(FILTER_FOR_MEMBER, SYS_io_setup, 0, 0));
    assert_true(is_denied(FILTER_FOR_AGENT, SYS_io_setup, 0, 0));
}

/* Neither the launcher nor the agent waits for a close that takes long, as that of a large VM's
 * memory does. */
#include "lib/base/descriptor.h"
#include "lib/daemon/worker.h"
#include "nodeagent/launcher/guest_memory.h"
#include "tests/support/base/test.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <uv.h>

enum { HANG_S = 60 };

/* Closing this socket blocks until *ret_listener is closed. A test that waits for it is killed. */
static int lingering_socket(int *ret_listener)
{
    static const char data[65536];
    const struct linger linger = {.l_onoff = 1, .l_linger = 2 * HANG_S};
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    socklen_t size = sizeof address;

    *ret_listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(*ret_listener, (struct sockaddr *)&address, size), 0);
    assert_int_equal(listen(*ret_listener, 1), 0);
    assert_int_equal(getsockname(*ret_listener, (struct sockaddr *)&address, &size), 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&address, size), 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof linger), 0);
    while (send(fd, data, sizeof data, MSG_DONTWAIT) > 0) {
    }
    (void)alarm(HANG_S);
    return fd;
}

TEST(the_launcher_closes_in_a_child_and_reaps_no_other)
{
    const pid_t other = fork();
    int listener, fd;

    if (other == 0) {
        _exit(0);
    }
    fd = lingering_socket(&listener);
    guest_memory_close(fd);
    guest_memory_reap(WNOHANG);
    fd_close(&listener);
    guest_memory_reap(0);
    assert_int_equal(fcntl(fd, F_GETFD), -1);
    assert_int_equal(waitpid(other, NULL, 0), other);
    assert_int_equal(waitpid(-1, NULL, __WALL | WNOHANG), -1);
}

/* A starting QEMU learns from its socket that the launcher has died. */
TEST(that_child_keeps_no_other_descriptor_of_a_dead_launcher_open)
{
    int listener, ends[2], fd = lingering_socket(&listener);
    char byte = 0;
    pid_t launcher;

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    launcher = fork();
    if (launcher == 0) {
        fd_close(&listener);
        if (read(ends[1], &byte, 1) == 1) {
            guest_memory_close(fd);
        }
        _exit(0);
    }
    fd_close(&fd);
    fd_close(&ends[1]);
    assert_int_equal(write(ends[0], &byte, 1), 1);
    assert_int_equal(read(ends[0], &byte, 1), 0);
    assert_int_equal(waitpid(launcher, NULL, 0), launcher);
    fd_close(&ends[0]);
    fd_close(&listener);
}

TEST(the_agent_closes_on_a_thread_unless_the_queue_is_full)
{
    int listener, fd = lingering_socket(&listener);
    const int number = fd;
    struct worker *worker;
    uv_loop_t loop;

    assert_int_equal(uv_loop_init(&loop), 0);
    assert_ok(worker_open(&loop, 1, 1, &worker));
    worker_close_fd(worker, &fd);
    worker_close_fd(worker, &listener);
    assert_true(fd == -1 && listener == -1);
    worker_close(worker);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    assert_int_equal(fcntl(number, F_GETFD), -1);
}

#include "bench/null_nbd.h"

#include "tests/support/base/test.h"

#include "nodeagent/disk/disk_client.h"
#include "nodeagent/helpers/disk/nbd_session.h"

#include <sys/socket.h>
#include <unistd.h>

static enum status on_read(UNUSED void *argument, UNUSED uint64_t offset, UNUSED void *ret_data,
                           UNUSED size_t size)
{
    return STATUS_OK;
}

static enum status on_write(UNUSED void *argument, UNUSED uint64_t offset, UNUSED struct view data)
{
    return STATUS_OK;
}

static enum status on_flush(UNUSED void *argument)
{
    return STATUS_OK;
}

static enum status serve(int fd, uint64_t size)
{
    const struct nbd_export export = {.read = on_read,
                                      .write = on_write,
                                      .flush = on_flush,
                                      .size = size,
                                      .block_size = STORE_BLOCK_SIZE};
    OWN(nbd_session) struct nbd_session *session = NULL;

    TRY(nbd_session_new(&export, &session));
    for (ssize_t count = 1; count > 0;) {
        const struct view output = nbd_session_output(session);

        if (nbd_session_can_serve(session)) {
            TRY(nbd_session_serve(session));
        } else if (output.size > 0) {
            count = send(fd, output.data, output.size, MSG_NOSIGNAL);
            nbd_session_sent(session, count > 0 ? (size_t)count : 0);
        } else {
            size_t room_size;
            uint8_t *room = nbd_session_room(session, &room_size);

            count = recv(fd, room, room_size, 0);
            nbd_session_received(session, count > 0 ? (size_t)count : 0);
        }
    }
    return STATUS_CLOSED;
}

pid_t null_nbd_start(uint64_t size, int *ret_fd)
{
    int ends[2];
    pid_t pid;

    assert_ok(disk_socket_pair(ends));
    pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        (void)close(ends[0]);
        _exit(serve(ends[1], size) != STATUS_CLOSED);
    }
    (void)close(ends[1]);
    *ret_fd = ends[0];
    return pid;
}

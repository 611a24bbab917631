#include "tests/support/tpm/vtpm_world.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "nodeagent/launcher/channel.h"
#include "nodeagent/launcher/sandbox.h"

#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>

enum { TAG_SIZE = 2, EXIT_NOT_STARTED = 127 };

/* Returns the other end, under a number that the child does not need. */
static int pair_make(int *ret_ours)
{
    const struct timeval patience = {.tv_sec = DISK_PATIENCE_MS / 1000};
    OWN(fd) int theirs = -1;
    int ends[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    assert_int_equal(setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience), 0);
    *ret_ours = ends[0];
    theirs = ends[1];
    return fcntl(theirs, F_DUPFD_CLOEXEC, QEMU_FD_END);
}

/* Returns true in the child, which has QEMU's socket and works in that directory. */
static bool child_begin(struct test_vtpm *tpm, const char *directory)
{
    OWN(fd) int control = pair_make(&tpm->control_fd);

    tpm->data_fd = -1;
    tpm->pid = fork();
    assert_true(tpm->pid >= 0);
    (void)setpgid(tpm->pid, 0);
    if (tpm->pid == 0 && (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 ||
                          dup2(control, SANDBOX_FD_TPM) < 0 || chdir(directory) != 0)) {
        _exit(EXIT_NOT_STARTED);
    }
    return tpm->pid == 0;
}

/* swtpm writes each response at once. */
static uint32_t response_read(struct test_vtpm *tpm, int fd, size_t code_offset)
{
    const ssize_t size = TEMP_FAILURE_RETRY(read(fd, tpm->buffer, sizeof tpm->buffer));

    assert_true(size >= (ssize_t)(code_offset + sizeof(uint32_t)));
    tpm->response = reader_of((struct view){tpm->buffer + code_offset, (size_t)size - code_offset});
    return reader_u32(&tpm->response);
}

static void data_connect(struct test_vtpm *tpm)
{
    static const uint8_t request[] = {0, 0, 0, VTPM_CONTROL_SET_DATA_FD};
    OWN(fd) int data = pair_make(&tpm->data_fd);

    assert_ok(channel_send(tpm->control_fd, VIEW_OF_ARRAY(request), &data, 1));
    assert_int_equal(response_read(tpm, tpm->control_fd, 0), 0);
}

enum status test_vtpm_start(struct test_vtpm *tpm, uv_loop_t *loop, const char *folder,
                            const struct disk_state *remembered, const char *secret)
{
    const struct digest vm = TEST_VTPM_VM;
    char path[PATH_MAX], program[PATH_MAX];
    int disk_end;
    OWN(fd) int tpm_end = pair_make(&disk_end);

    (void)snprintf(path, sizeof path, "%s/nodeagent/launcher/tccp-tpm", getenv("TOP_BUILDDIR"));
    assert_non_null(realpath(path, program));
    test_store_start_tpm(&tpm->store, loop, disk_end);
    (void)snprintf(tpm->directory, sizeof tpm->directory, "/dev/shm/tccp-vtpm-XXXXXX");
    assert_non_null(mkdtemp(tpm->directory));
    if (child_begin(tpm, tpm->directory)) {
        if (dup2(tpm_end, SANDBOX_FD_CONTROL) >= 0 &&
            dup2(open(".", O_PATH), SANDBOX_FD_TPM_DIRECTORY) >= 0) {
            (void)execl(program, program, hex_digest(&vm).text, NULL);
        }
        _exit(EXIT_NOT_STARTED);
    }
    TRY(test_store_setup(&tpm->store, folder, TEST_VTPM_DISK_SIZE, remembered));
    tpm->opened = tpm->store.state;
    disk_client_start_tpm(tpm->store.client, view_string(secret), test_store_on_answer,
                          &tpm->store);
    TRY(test_store_wait(&tpm->store));
    data_connect(tpm);
    return STATUS_OK;
}

void test_vtpm_start_plain(struct test_vtpm *tpm, const char *folder)
{
    _Static_assert(SANDBOX_FD_TPM == 7, "the arguments name this descriptor");
    if (child_begin(tpm, folder)) {
        if (fd_write_all(creat("key", 0600), view_string(TEST_VTPM_SECRET))) {
            (void)execl(GUEST_TPM_PROGRAM, "swtpm", "socket", "--tpm2", "--tpmstate", "dir=.",
                        "--key", "file=key,mode=aes-256-cbc,format=binary", "--ctrl",
                        "type=unixio,clientfd=7", NULL);
        }
        _exit(EXIT_NOT_STARTED);
    }
    data_connect(tpm);
}

void test_vtpm_kill(struct test_vtpm *tpm)
{
    if (tpm->pid == 0) {
        return;
    }
    assert_int_equal(kill(-tpm->pid, SIGKILL), 0);
    assert_true(waitpid(TAKE(tpm->pid), NULL, 0) > 0);
    fd_close(&tpm->control_fd);
    fd_close(&tpm->data_fd);
    if (tpm->store.pid > 0) {
        assert_int_equal(kill(tpm->store.pid, SIGKILL), 0);
        (void)test_store_end(&tpm->store);
        disk_folder_remove(tpm->directory);
    }
}

uint32_t test_vtpm_control(struct test_vtpm *tpm, enum vtpm_control command, struct view body)
{
    OWN(writer) struct writer request = writer_new(TEST_VTPM_BUFFER_SIZE);

    writer_u32(&request, command);
    writer_view(&request, body);
    assert_true(fd_write_all(tpm->control_fd, (struct view){request.data, request.size}));
    return response_read(tpm, tpm->control_fd, 0);
}

uint32_t test_vtpm_power_on(struct test_vtpm *tpm)
{
    static const uint8_t no_flags[4];

    return test_vtpm_control(tpm, VTPM_CONTROL_INIT, VIEW_OF_ARRAY(no_flags));
}

void test_vtpm_send(struct test_vtpm *tpm, const char *hex)
{
    OWN(writer) struct writer command = writer_new(TEST_VTPM_BUFFER_SIZE);
    const size_t size = strlen(hex) / 2;

    assert_ok(hex_decode(hex, tpm->buffer, size));
    writer_view(&command, (struct view){tpm->buffer, TAG_SIZE});
    writer_u32(&command, (uint32_t)(size + sizeof(uint32_t)));
    writer_view(&command, (struct view){tpm->buffer + TAG_SIZE, size - TAG_SIZE});
    assert_true(fd_write_all(tpm->data_fd, (struct view){command.data, command.size}));
}

uint32_t test_vtpm_receive(struct test_vtpm *tpm)
{
    return response_read(tpm, tpm->data_fd, TAG_SIZE + sizeof(uint32_t));
}

uint32_t test_vtpm_command(struct test_vtpm *tpm, const char *hex)
{
    test_vtpm_send(tpm, hex);
    return test_vtpm_receive(tpm);
}

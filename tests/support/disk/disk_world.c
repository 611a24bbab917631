#include "tests/support/disk/disk_world.h"

#include "nodeagent/launcher/channel.h"
#include "nodeagent/launcher/sandbox.h"

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

void disk_folder_make(char ret_path[DISK_FOLDER_SIZE])
{
    const char *parent = getenv("TMPDIR");

    (void)snprintf(ret_path, DISK_FOLDER_SIZE, "%s/tccp-disk-XXXXXX", parent ? parent : "/tmp");
    assert_non_null(mkdtemp(ret_path));
}

void disk_folder_remove(const char *path)
{
    char line[PATH_MAX];

    (void)snprintf(line, sizeof line, "rm -r '%s'", path);
    assert_int_equal(system(line), 0);
}

int disk_folder_open(const char *path, enum store_file file)
{
    char name[PATH_MAX];
    int fd;

    (void)snprintf(name, sizeof name, "%s/0.%s", path, store_file_name(file));
    fd = open(name, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    return fd;
}

/* --- as launcher and agent --- */

static void on_closed(void *argument)
{
    ((struct test_store *)argument)->is_closed = true;
}

void test_store_replace_client(struct test_store *store)
{
    disk_client_close(store->client);
    assert_ok(disk_client_open(store->loop, fcntl(store->control_fd, F_DUPFD_CLOEXEC, 0), on_closed,
                               store, &store->client));
}

void test_store_adopt(struct test_store *store, uv_loop_t *loop, int control_fd)
{
    assert_true(control_fd >= 0);
    *store = (struct test_store){.loop = loop,
                                 .control_fd = control_fd,
                                 .nbd_fd = -1,
                                 .variables_fd = -1,
                                 .key = view_string(TEST_DISK_KEY)};
    test_store_replace_client(store);
}

void test_store_join(struct test_store *store, struct test_store *first, const struct digest *id)
{
    *store = (struct test_store){
        .loop = first->loop, .control_fd = -1, .nbd_fd = -1, .variables_fd = -1, .key = first->key};
    assert_ok(disk_client_open_second(first->client, id, &store->client));
}

/* In a child: under that number, past exec(). */
static bool fd_place(int fd, int place)
{
    return dup2(fcntl(fd, F_DUPFD_CLOEXEC, place + 1), place) == place;
}

/* Closes it, and returns a duplicate that no fd_place() overwrites. */
static int fd_park(int fd)
{
    const int parked = fcntl(fd, F_DUPFD_CLOEXEC, QEMU_FD_END);

    assert_true(parked >= 0);
    (void)close(fd);
    return parked;
}

/* The descriptors are -1 without UEFI, and without a vTPM. */
static void program_start(struct test_store *store, uv_loop_t *loop, int variables_fd,
                          int initial_fd, int tpm_fd)
{
    const bool has_uefi = variables_fd >= 0;
    char program[PATH_MAX];
    int ends[2];

    (void)snprintf(program, sizeof program, "%s/nodeagent/launcher/tccp-disk",
                   getenv("TOP_BUILDDIR"));
    assert_ok(channel_pair(ends));
    test_store_adopt(store, loop, ends[0]);
    store->pid = fork();
    assert_true(store->pid >= 0);
    if (store->pid == 0) {
        if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && fd_place(ends[1], SANDBOX_FD_CONTROL) &&
            (tpm_fd < 0 || fd_place(tpm_fd, SANDBOX_FD_TPM)) &&
            (!has_uefi || (fd_place(variables_fd, SANDBOX_FD_VARIABLES) &&
                           fd_place(initial_fd, QEMU_FD_FLASH_VARIABLES)))) {
            (void)execl(program, program, "--log-level",
                        getenv("TCCP_TEST_VERBOSE") ? "debug" : "error", "test",
                        has_uefi ? "--uefi" : NULL, NULL);
        }
        _exit(127);
    }
    (void)close(ends[1]);
}

void test_store_start(struct test_store *store, uv_loop_t *loop)
{
    program_start(store, loop, -1, -1, -1);
}

void test_store_start_tpm(struct test_store *store, uv_loop_t *loop, int tpm_fd)
{
    const int parked = fd_park(tpm_fd);

    program_start(store, loop, -1, -1, parked);
    (void)close(parked);
}

/* The first end is QEMU's. */
static void nbd_pair(int ends[2])
{
    const struct timeval patience = {.tv_sec = DISK_PATIENCE_MS / 1000};

    assert_ok(disk_socket_pair(ends));
    assert_int_equal(setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience), 0);
}

void test_store_start_uefi(struct test_store *store, uv_loop_t *loop, struct view initial)
{
    const int initial_fd = fd_park(memfd_create("template", MFD_CLOEXEC));
    int ends[2];

    assert_int_equal(write(initial_fd, initial.data, initial.size), initial.size);
    nbd_pair(ends);
    ends[1] = fd_park(ends[1]);
    program_start(store, loop, ends[1], initial_fd, -1);
    store->variables_fd = ends[0];
    (void)close(ends[1]);
    (void)close(initial_fd);
}

int test_store_end(struct test_store *store)
{
    int status = 0;

    if (!store->client) {
        return 0;
    }
    disk_client_close(TAKE(store->client));
    (void)uv_run(store->loop, UV_RUN_NOWAIT);
    (void)close(store->control_fd);
    (void)close(store->nbd_fd);
    (void)close(store->variables_fd);
    if (store->pid > 0) {
        (void)kill(store->pid, SIGCONT);
        assert_true(waitpid(TAKE(store->pid), &status, 0) > 0);
    }
    return status;
}

void test_store_on_answer(void *argument, const struct disk_answer *answer)
{
    struct test_store *store = argument;

    store->is_answered = true;
    store->status = answer->status;
    store->refusal = *answer->refusal;
    store->state = answer->state;
    store->copy = answer->copy;
    store->seconds = *answer->seconds;
    (void)snprintf(store->problem, sizeof store->problem, "%s", answer->problem);
}

enum status test_store_wait(struct test_store *store)
{
    loop_wait(store->loop, &store->is_answered, DISK_PATIENCE_MS);
    store->is_answered = false;
    return store->status;
}

enum status test_store_setup(struct test_store *store, const char *folder, uint64_t size,
                             const struct disk_state *remembered)
{
    int files[STORE_FILE_COUNT];

    for (enum store_file file = 0; (int)file < STORE_FILE_COUNT; file++) {
        files[file] = disk_folder_open(folder, file);
    }
    return test_store_setup_with(store, files, size, remembered);
}

enum status test_store_setup_with(struct test_store *store, const int files[STORE_FILE_COUNT],
                                  uint64_t size, const struct disk_state *remembered)
{
    struct disk_setup setup = {.key = store->key, .size = size, .remembered = remembered};
    int ends[2];

    nbd_pair(ends);
    setup.nbd_fd = ends[1];
    memcpy(setup.files, files, sizeof setup.files);
    disk_client_setup(store->client, &setup, test_store_on_answer, store);
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        (void)close(setup.files[i]);
    }
    (void)close(ends[1]);
    if (test_store_wait(store) == STATUS_OK) {
        store->nbd_fd = ends[0];
    } else {
        (void)close(ends[0]);
    }
    return store->status;
}

enum status test_store_run(struct test_store *store, struct disk_state state, uint64_t writer,
                           uint64_t size)
{
    state.writer = writer;
    state.closed = false;
    disk_client_run(store->client, &state, size, test_store_on_answer, store);
    return test_store_wait(store);
}

enum status test_store_note(struct test_store *store)
{
    disk_client_ask(store->client, DISK_REQUEST_NOTE, test_store_on_answer, store);
    return test_store_wait(store);
}

enum status test_store_release(struct test_store *store)
{
    disk_client_ask(store->client, DISK_REQUEST_RELEASE, test_store_on_answer, store);
    return test_store_wait(store);
}

/* --- as QEMU --- */

struct view nbd_client_greeting(void)
{
    static const char text[] = "\0\0\0\3IHAVEOPT\0\0\0\7\0\0\0\6\0\0\0\0\0\0";

    return (struct view){(const uint8_t *)text, sizeof text - 1};
}

void nbd_head_make(uint32_t command, uint64_t offset, uint32_t size, uint8_t ret[NBD_HEAD_SIZE])
{
    OWN(writer) struct writer writer = writer_new(NBD_HEAD_SIZE);

    writer_u32(&writer, 0x25609513);
    writer_u32(&writer, command);
    writer_u64(&writer, ~offset); /* the cookie */
    writer_u64(&writer, offset);
    writer_u32(&writer, size);
    assert_ok(writer.status);
    memcpy(ret, writer.data, NBD_HEAD_SIZE);
}

static bool send_all(int fd, const void *data, size_t size)
{
    return send(fd, data, size, MSG_NOSIGNAL) == (ssize_t)size;
}

static bool receive_all(int fd, void *ret_data, size_t size)
{
    return recv(fd, ret_data, size, MSG_WAITALL) == (ssize_t)size;
}

void test_store_greet(struct test_store *store)
{
    const struct view greeting = nbd_client_greeting();
    uint8_t answer[NBD_SERVER_GREETING_SIZE];

    assert_true(send_all(store->nbd_fd, greeting.data, greeting.size));
    assert_true(receive_all(store->nbd_fd, answer, sizeof answer));
}

int test_store_ask(struct test_store *store, uint32_t command, uint64_t offset, void *data,
                   uint32_t size)
{
    uint8_t head[NBD_HEAD_SIZE], reply[16];
    struct reader reader = reader_of(VIEW_OF_ARRAY(reply));
    uint32_t error;

    nbd_head_make(command, offset, size, head);
    if (!send_all(store->nbd_fd, head, sizeof head) ||
        ((command & ~(uint32_t)NBD_FUA) == NBD_WRITE && !send_all(store->nbd_fd, data, size)) ||
        !receive_all(store->nbd_fd, reply, sizeof reply)) {
        return -1;
    }
    assert_int_equal(reader_u32(&reader), 0x67446698);
    error = reader_u32(&reader);
    assert_int_equal(reader_u64(&reader), ~offset);
    return command == NBD_READ && error == 0 && !receive_all(store->nbd_fd, data, size)
               ? -1
               : (int)error;
}

int test_store_shell(struct test_store *store, const char *line)
{
    const pid_t child = fork();
    int status;

    if (child == 0) {
        if (fd_place(store->nbd_fd, 9) &&
            setenv("IMAGE", "driver=qcow2,file.driver=nbd,file.server.type=fd,file.server.str=9",
                   1) == 0) {
            (void)execl("/bin/sh", "sh", "-c", line, NULL);
        }
        _exit(127);
    }
    (void)close(store->nbd_fd);
    store->nbd_fd = -1;
    assert_int_equal(waitpid(child, &status, 0), child);
    return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

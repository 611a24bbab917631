#include "tests/support/health/watched_guest.h"

#include "tests/support/base/test.h"

#include "lib/daemon/file.h"
#include "lib/profile/profile_maker.h"
#include "nodeagent/helpers/monitor/cpu_state.h"

#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PATIENCE_S = 600, FILE_SIZE_MAX = 64 << 20, TEXT_SIZE = 2048 };

/* Returns the test's end; QEMU inherits the other. */
static FILE *channel_open(int *ret_theirs)
{
    struct timeval patience = {PATIENCE_S, 0};
    int ends[2];
    FILE *ours;

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    assert_int_equal(setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience), 0);
    *ret_theirs = ends[1];
    ours = fdopen(ends[0], "r");
    assert_non_null(ours);
    return ours;
}

static void qmp_send(struct watched_guest *guest, const char *command, const char *arguments)
{
    char line[TEXT_SIZE];

    assert_true(dprintf(fileno(guest->qmp), "{\"execute\": \"%s\", \"arguments\": {%s}}\n", command,
                        arguments) > 0);
    do {
        assert_non_null(fgets(line, sizeof line, guest->qmp));
        if (strstr(line, "{\"error\"")) {
            fail_msg("%s: %s", command, line);
        }
    } while (!strstr(line, "{\"return\""));
}

void watched_guest_tell(struct watched_guest *guest, const char *command)
{
    qmp_send(guest, command, "");
}

static void scanner_open(struct watched_guest *guest, const char *folder)
{
    static const uint8_t key[SCAN_KEY_SIZE] = {1};
    OWN(bytes) struct bytes kernel = {0};
    struct refusal refusal = {0};
    char path[TEXT_SIZE];

    (void)snprintf(path, sizeof path, "%s/kernel", folder);
    assert_ok(file_read(path, FILE_SIZE_MAX, &kernel));
    assert_ok(kernel_profile_make(bytes_view(&kernel), &guest->profile_file, &refusal));
    assert_ok(kernel_profiles_parse(bytes_view(&guest->profile_file), &guest->profiles));
    assert_ok(scanner_new(&guest->profiles, VIEW_OF_ARRAY(key), &guest->scanner));
}

void watched_guest_start(struct watched_guest *guest, unsigned memory_mib,
                         const char *kernel_options)
{
    const size_t size = (size_t)memory_mib << 20, gib = 1 << 30;
    char folder[TEXT_SIZE / 4], command[TEXT_SIZE];
    int console, qmp;

    (void)snprintf(folder, sizeof folder, "%s/guest/demo", getenv("TOP_BUILDDIR"));
    (void)snprintf(command, sizeof command, "'%s/tests/guest/build-modules' '%s'",
                   getenv("TOP_SRCDIR"), folder);
    assert_int_equal(system(command), 0);
    *guest = (struct watched_guest){.memory_fd = memfd_create("memory", 0),
                                    .state_fd = memfd_create("state", 0)};
    guest->console = channel_open(&console);
    guest->qmp = channel_open(&qmp);
    assert_int_equal(ftruncate(guest->memory_fd, (off_t)size), 0);
    guest->seen.memory =
        (struct view){mmap(NULL, size, PROT_READ, MAP_SHARED, guest->memory_fd, 0), size};
    assert_true(guest->seen.memory.data != MAP_FAILED);
    guest->seen.low_size = size >= 7 * gib / 2 ? 3 * gib : size;
    guest->seen.cpus = guest->cpus;
    /* With a thread for each CPU, QEMU 7.2 can keep its translation of a trap that the kernel has
     * taken out again, and that CPU hangs there. */
    (void)snprintf(
        command, sizeof command,
        "cd '%s' && exec qemu-system-x86_64 -nodefaults -display none -accel tcg,thread=single"
        " -cpu max -smp %d -m %u"
        " -machine pc-i440fx-7.2,memory-backend=ram"
        " -object memory-backend-file,id=ram,size=%uM,mem-path=/proc/self/fd/%d,share=on"
        " -chardev socket,id=console,fd=%d -serial chardev:console"
        " -chardev socket,id=qmp,fd=%d -mon qmp,mode=control -kernel kernel -initrd initrd-tamper"
        " -append \"%s rdinit=/tamper-init tamper=shell\"",
        folder, WATCHED_CPU_COUNT, memory_mib, memory_mib, guest->memory_fd, console, qmp,
        kernel_options ? kernel_options : "$(cat cmdline)");
    guest->qemu = fork();
    assert_true(guest->qemu >= 0);
    if (guest->qemu == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        (void)execl("/bin/sh", "sh", "-c", command, NULL);
        _exit(127);
    }
    (void)close(console);
    (void)close(qmp);
    scanner_open(guest, folder);
    watched_guest_tell(guest, "qmp_capabilities");
}

void watched_guest_stop(struct watched_guest *guest)
{
    if (guest->qemu <= 0) {
        return;
    }
    (void)kill(guest->qemu, SIGKILL);
    (void)waitpid(guest->qemu, NULL, 0);
    (void)fclose(guest->console);
    (void)fclose(guest->qmp);
    (void)close(guest->memory_fd);
    (void)close(guest->state_fd);
    (void)munmap((void *)(uintptr_t)guest->seen.memory.data, guest->seen.memory.size);
    scanner_free(guest->scanner);
    bytes_free(&guest->profile_file);
    guest->qemu = 0;
}

void watched_guest_wait(struct watched_guest *guest)
{
    char line[TEXT_SIZE];
    const char *done = NULL;

    while (!done) {
        assert_non_null(fgets(line, sizeof line, guest->console));
        done = strstr(line, "done: ");
        if (!done) {
            print_message("# guest: %s", line);
        }
    }
    assert_int_equal(done[strlen("done: ")], '0');
}

bool watched_guest_is_ready(struct watched_guest *guest)
{
    char text[16 * TEXT_SIZE];
    ssize_t size = recv(fileno(guest->console), text, sizeof text, MSG_PEEK | MSG_DONTWAIT);

    return size > 0 && memmem(text, (size_t)size, "done: ", strlen("done: "));
}

void watched_guest_run(struct watched_guest *guest, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    assert_true(vdprintf(fileno(guest->console), format, arguments) > 0);
    va_end(arguments);
    assert_int_equal(write(fileno(guest->console), "\n", 1), 1);
    watched_guest_wait(guest);
}

static void registers_read(struct watched_guest *guest)
{
    uint8_t state[1 << 16];
    char arguments[128];
    ssize_t size;

    (void)snprintf(arguments, sizeof arguments,
                   "\"filename\": \"/proc/self/fd/%d\", \"live\": false", guest->state_fd);
    qmp_send(guest, "xen-save-devices-state", arguments);
    size = pread(guest->state_fd, state, sizeof state, 0);
    assert_true(size > 0);
    assert_ok(cpu_state_parse((struct view){state, (size_t)size}, WATCHED_CPU_COUNT, guest->cpus));
}

const struct scan_result *watched_guest_scan(struct watched_guest *guest, bool is_patient)
{
    scanner_begin(guest->scanner);
    for (struct scan_next next = SCAN_FIRST; !next.is_done;
         next = scanner_look(guest->scanner, &guest->seen)) {
        (void)poll(NULL, 0, is_patient ? (int)next.pause_ms : 0);
        if (next.needs_cpus) {
            registers_read(guest);
        }
        guest->seen.cpu_count = next.needs_cpus ? WATCHED_CPU_COUNT : 0;
    }
    return scanner_result(guest->scanner);
}

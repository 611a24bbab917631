/* What tccp-monitor makes of the state of devices, and what it can still do behind its filter. */
#include "tests/support/base/test.h"

#include "nodeagent/helpers/monitor/cpu_state.h"
#include "nodeagent/helpers/monitor/monitor_filter.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { CPU_FIELD_COUNT = 110, LSTAR_FIELD = 104 }; /* as if all had 8 bytes */

static void cpu_add(struct writer *devices, uint32_t instance, uint32_t version, uint64_t lstar)
{
    writer_u8(devices, 4);
    writer_u32(devices, 7);
    writer_view(devices, view_string("\003cpu"));
    writer_u32(devices, instance);
    writer_u32(devices, version);
    for (unsigned i = 0; i < CPU_FIELD_COUNT; i++) {
        writer_u64(devices, i == LSTAR_FIELD ? lstar : 0);
    }
}

static enum status parse(const struct writer *devices, size_t cut, unsigned count,
                         struct scan_cpu *ret_cpus)
{
    return cpu_state_parse((struct view){devices->data, devices->size - cut}, count, ret_cpus);
}

TEST(a_cpu_that_a_guest_has_made_up_is_not_taken_for_the_true_one)
{
    OWN(writer) struct writer devices = writer_new(1 << 20);
    struct scan_cpu cpus[2];

    cpu_add(&devices, 0, 12, 1);
    cpu_add(&devices, 1, 12, 2);
    cpu_add(&devices, 1, 12, 3);
    assert_status(parse(&devices, 0, 2, cpus), STATUS_MALFORMED);
}

TEST(each_cpu_has_to_be_there_whole_and_of_the_known_version)
{
    OWN(writer) struct writer devices = writer_new(1 << 20);
    struct scan_cpu cpus[3];

    cpu_add(&devices, 0, 12, 1);
    writer_view(&devices, view_string("a device with \003cpu in it"));
    cpu_add(&devices, 1, 12, 2);
    assert_status(parse(&devices, 100, 2, cpus), STATUS_MALFORMED);
    assert_ok(parse(&devices, 0, 2, cpus));
    assert_true(cpus[0].lstar == 1 && cpus[1].lstar == 2);
    cpu_add(&devices, 2, 13, 3);
    assert_status(parse(&devices, 0, 3, cpus), STATUS_MALFORMED);
}

static bool is_denied(long result)
{
    return result == -1 && errno == ENOSYS;
}

/* The number of the first claim that is false, from 1; 0 where all hold. */
static int claims_try(int fd)
{
    char byte;
    const bool claims[] = {
        is_denied(open("/dev/null", O_RDONLY)),
        is_denied(kill(getpid(), 0)),
        is_denied(syscall(SYS_execve, "", NULL, NULL)),
        is_denied(syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0)),
        is_denied(socket(AF_UNIX, SOCK_STREAM, 0)),
        is_denied(syscall(SYS_mmap, 0, 4096, PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)),
        is_denied(write(fd, "x", 1)),
        is_denied(ftruncate(fd, 1)),
        pread(fd, &byte, 1, 0) == 0,
    };

    for (size_t i = 0; i < ARRAY_SIZE(claims); i++) {
        if (!claims[i]) {
            return (int)i + 1;
        }
    }
    return 0;
}

TEST(behind_its_filter_it_only_reads_what_it_has)
{
    const int fd = memfd_create("test", MFD_CLOEXEC);
    const pid_t child = fork();
    int status;

    if (child == 0) {
        _exit(monitor_filter_enter() == STATUS_OK ? claims_try(fd) : 100);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    (void)close(fd);
    assert_int_equal(status, 0);
}

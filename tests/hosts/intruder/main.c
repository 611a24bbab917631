/*
 * The one program that tests/hosts/closed_node.bats adds to an image. It takes the place of
 * tccp-init, forks, and lets the real init carry on. For each connection to its port, it makes all
 * attempts as each kind of user that the host has, under init's own restrictions.
 *
 * The actor "unconfined" is root as on an ordinary host. It shows that the attempts can succeed.
 */
#include "appliance/init/kernel.h"
#include "appliance/init/privilege.h"
#include "tests/hosts/intruder/attempts.h"

#include <glob.h>
#include <grp.h>
#include <linux/capability.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PORT = 7999, VICTIM_COUNT_MAX = 64, SANDBOX_UID_FIRST = 720000 };

struct victims {
    size_t count;
    struct victim all[VICTIM_COUNT_MAX];
};

static unsigned long field_of(const char *status, const char *name, int base)
{
    const char *line = strstr(status, name);

    ASSERT(line);
    return strtoul(line + strlen(name), NULL, base);
}

/* Lists every program that runs, and prints the privilege that it really has. */
static void victims_find(struct victims *victims)
{
    glob_t files;

    ASSERT(glob("/proc/[0-9]*/status", 0, NULL, &files) == 0);
    for (size_t i = 0; i < files.gl_pathc && victims->count < VICTIM_COUNT_MAX; i++) {
        struct victim *victim = &victims->all[victims->count];
        char status[4096], path[64];
        glob_t descriptors;

        /* Kernel threads have no memory. */
        if (!view_contains(kernel_file_read(files.gl_pathv[i], status, sizeof status), "VmSize:") ||
            (victim->pid = (pid_t)field_of(status, "\nPid:", 10)) == getpid()) {
            continue;
        }
        victim->uid = (uid_t)field_of(status, "\nUid:", 10);
        ASSERT(sscanf(status, "Name: %31s", victim->name) == 1);
        (void)snprintf(path, sizeof path, "/proc/%d/maps", victim->pid);
        (void)kernel_file_read(path, victim->mapping, sizeof victim->mapping);
        victim->mapping[strcspn(victim->mapping, " ")] = '\0';
        (void)snprintf(path, sizeof path, "/proc/%d/fd/*", victim->pid);
        ASSERT(glob(path, 0, NULL, &descriptors) == 0);
        (void)snprintf(victim->descriptor, sizeof victim->descriptor, "%s",
                       descriptors.gl_pathv[0]);
        globfree(&descriptors);
        (void)printf("process %s uid=%u capabilities=%lx filters=%lu\n", victim->name, victim->uid,
                     field_of(status, "\nCapPrm:", 16), field_of(status, "\nSeccomp_filters:", 10));
        victims->count++;
    }
    globfree(&files);
}

static void user_become(uid_t uid)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    const struct __user_cap_data_struct none[2] = {0};

    ASSERT(setgroups(0, NULL) == 0 && setresgid(uid, uid, uid) == 0);
    ASSERT(setresuid(uid, uid, uid) == 0 && syscall(SYS_capset, &header, none) == 0);
}

static void look_around(const char *actor, const struct victims *victims)
{
    for (size_t i = 0; i < victims->count; i++) {
        attempts_on_process(actor, &victims->all[i]);
    }
    attempts_on_files(actor);
}

/* With PRIVILEGE_LAUNCHER, the actor is `uid` without capabilities, and outside any sandbox. */
static void act(const char *actor, enum privilege privilege, uid_t uid,
                const struct victims *victims)
{
    int status = -1;

    if (fork() == 0) {
        ASSERT(privilege_reduce(PRIVILEGE_INIT) && privilege_reduce(privilege));
        if (privilege == PRIVILEGE_LAUNCHER) {
            user_become(uid);
        }
        look_around(actor, victims);
        attempts_on_kernel(actor);
        _exit(0);
    }
    (void)wait(&status);
    (void)printf("actor %s %s\n", actor, status == 0 ? "finished" : "CRASHED");
}

static void setting_print(const char *path)
{
    char value[32];

    (void)kernel_file_read(path, value, sizeof value);
    (void)printf("setting %s %.*s\n", path, (int)strcspn(value, "\n"), value);
}

static void huge_pages_print(void)
{
    char text[4096];
    const char *line;

    (void)kernel_file_read("/proc/meminfo", text, sizeof text);
    line = strstr(text, "ShmemHugePages:");
    if (line) {
        (void)printf("%.*s\n", (int)strcspn(line, "\n"), line);
    }
}

static void intrude(void)
{
    struct victims victims = {0};

    setting_print("/sys/module/kvm_amd/parameters/nested");
    setting_print("/sys/devices/system/cpu/present");
    setting_print("/sys/devices/system/cpu/online");
    huge_pages_print();
    victims_find(&victims);
    look_around("unconfined", &victims);
    act("root", PRIVILEGE_LAUNCHER, 0, &victims);
    act("tccp-host", PRIVILEGE_ADMIN, 0, &victims);
    act("chronyd", PRIVILEGE_CLOCK, 0, &victims);
    act("ip", PRIVILEGE_NETWORK, 0, &victims);
    for (size_t i = 0; i < victims.count; i++) {
        if (victims.all[i].uid >= SANDBOX_UID_FIRST) {
            act(victims.all[i].name, PRIVILEGE_LAUNCHER, victims.all[i].uid, &victims);
        }
    }
}

int main(void)
{
    const struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    int listener;

    if (getpid() != 1) {
        (void)fprintf(stderr, "intruder: this test program runs only inside a test image\n");
        return 1;
    }
    if (fork() != 0) {
        return execl("/usr/sbin/real-init", "tccp-init", NULL);
    }
    listener = socket(AF_INET, SOCK_STREAM, 0);
    ASSERT(bind(listener, (const struct sockaddr *)&address, sizeof address) == 0);
    ASSERT(listen(listener, 1) == 0);
    setlinebuf(stdout);
    for (int peer; (peer = accept(listener, NULL, NULL)) >= 0; (void)close(peer)) {
        ASSERT(dup2(peer, STDOUT_FILENO) >= 0 && dup2(peer, STDERR_FILENO) >= 0);
        intrude();
        (void)shutdown(peer, SHUT_RDWR);
    }
    return 1;
}

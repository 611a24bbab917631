/*
 * Runs a command that has a VM launched, and says when its guest showed its first sign of life.
 *
 *     bench/watch FOLDER COMMAND [ARGUMENT...]
 *
 * FOLDER is the node's directory for ephemeral disks, and holds none before. The disk engine writes
 * before the guest does, so the disk is watched from the command's end on. Prints
 *
 *     launch_ms   from the start of the command until the guest has written to its disk
 *     command_ms  from its start to its end
 *
 * Exits with the command's status, or 1 when the guest never wrote.
 */
#include "bench/sign_of_life.h"

#include <glob.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* The log of an ephemeral disk has no name, so this finds a descriptor of it. */
static bool log_find(const char *folder, char ret_path[PATH_MAX])
{
    glob_t links = {0};
    bool is_found = false;

    (void)glob("/proc/[0-9]*/fd/*", GLOB_NOSORT, NULL, &links);
    for (size_t i = 0; !is_found && i < links.gl_pathc; i++) {
        char target[PATH_MAX] = "";

        is_found = readlink(links.gl_pathv[i], target, sizeof target - 1) > 0 &&
                   strncmp(target, folder, strlen(folder)) == 0 &&
                   strstr(target, ".log (deleted)") &&
                   snprintf(ret_path, PATH_MAX, "%s", links.gl_pathv[i]) < PATH_MAX;
    }
    globfree(&links);
    return is_found;
}

/* The log is extended in advance, so only its modification time shows a write. */
static bool log_has_changed(const char *path, struct timespec *first)
{
    struct stat about;

    if (stat(path, &about) != 0) {
        return false;
    }
    if (first->tv_sec == 0) {
        *first = about.st_mtim;
    }
    return about.st_mtim.tv_sec != first->tv_sec || about.st_mtim.tv_nsec != first->tv_nsec;
}

static pid_t command_start(char *const arguments[])
{
    pid_t child = fork();

    if (child == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
        /* What it prints is not ours. */
        (void)dup2(STDERR_FILENO, STDOUT_FILENO);
        (void)execvp(arguments[0], arguments);
        _exit(127);
    }
    return child;
}

int main(int argc, char **argv)
{
    const struct timespec pause = {.tv_nsec = SIGN_POLL_MS * 1000000L};
    struct timespec modified = {0};
    double begin_ms = bench_now_ms(), launch_ms = 0, command_ms = 0;
    char path[PATH_MAX] = "";
    int status = 0;
    pid_t child;

    if (argc < 3) {
        (void)fprintf(stderr, "usage: bench/watch FOLDER COMMAND [ARGUMENT...]\n");
        return 64;
    }
    child = command_start(argv + 2);
    if (child < 0) {
        return 1;
    }
    while (launch_ms == 0 || command_ms == 0) {
        double past_ms = bench_now_ms() - begin_ms;

        if (launch_ms == 0 && command_ms != 0 && (path[0] || log_find(argv[1], path)) &&
            log_has_changed(path, &modified)) {
            launch_ms = past_ms;
        }
        if (command_ms == 0 && waitpid(child, &status, WNOHANG) == child) {
            command_ms = past_ms;
        }
        if ((command_ms != 0 && status != 0) || past_ms > SIGN_PATIENCE_S * 1e3) {
            (void)fprintf(stderr, "bench/watch: %s\n",
                          command_ms != 0 && status != 0 ? "the command failed"
                                                         : "the guest never wrote to its disk");
            return WIFEXITED(status) && WEXITSTATUS(status) ? WEXITSTATUS(status) : 1;
        }
        (void)nanosleep(&pause, NULL);
    }
    printf("launch_ms: %.1f\ncommand_ms: %.1f\n", launch_ms, command_ms);
    return 0;
}

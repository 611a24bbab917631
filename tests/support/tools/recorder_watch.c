/*
 * Watches every copy of one recorder (tests/guest/recorder.h), and has it write:
 *
 *     recorder_watch FOLDER LAUNCHER-PID-FILE...
 *
 * It prints "boot FOUND FLUSHED" at each start of the guest, with what the one before had flushed;
 * "wrong SECTOR"; and "twice" if a QEMU runs the guest after a later one has. FOLDER/seen has
 * "BOOTS FLUSHED SECTORS RESTS" of the last answer. The guest rests while FOLDER/rest is there.
 * Needs root, and runs until it is killed.
 *
 * A copy runs if it answers a question that was put into its own memory: the memory of a
 * migration's destination changes too, but by the source's answers.
 */
#include "tests/guest/recorder.h"

#include <fcntl.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { COPY_COUNT_MAX = 64, FD_COUNT_MAX = 32, MEMORY_SIZE = 16 << 20, POLL_US = 10000 };

struct copy {
    long pid;
    int memory;
    uint32_t asked;
    bool has_run, is_superseded;
};

struct watch {
    struct copy copies[COPY_COUNT_MAX];
    unsigned count, boots;
    uint32_t questions, boot, flushed, wrong;
};

static _Noreturn void die(const char *what)
{
    perror(what);
    exit(1);
}

/* --- QEMUs --- */

/* Empty if the file is not there. */
static const char *text_of(const char *path, char *text, size_t size)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    const ssize_t count = fd >= 0 ? read(fd, text, size - 1) : 0;

    text[count > 0 ? count : 0] = '\0';
    if (fd >= 0) {
        (void)close(fd);
    }
    return text;
}

static void copy_add(struct watch *watch, long pid)
{
    char path[64], name[32];
    struct stat info;

    for (unsigned i = 0; i < watch->count; i++) {
        if (watch->copies[i].pid == pid) {
            return;
        }
    }
    (void)snprintf(path, sizeof path, "/proc/%ld/comm", pid);
    if (strcmp(text_of(path, name, sizeof name), "qemu-system-x86\n") != 0) {
        return;
    }
    for (unsigned fd = 0; fd < FD_COUNT_MAX; fd++) {
        int memory;

        (void)snprintf(path, sizeof path, "/proc/%ld/fd/%u", pid, fd);
        if (stat(path, &info) == 0 && info.st_size == MEMORY_SIZE &&
            (memory = open(path, O_RDWR | O_CLOEXEC)) >= 0) {
            if (watch->count == COPY_COUNT_MAX) {
                die("too many QEMUs");
            }
            watch->copies[watch->count++] = (struct copy){.pid = pid, .memory = memory};
            return;
        }
    }
}

static void copies_find(struct watch *watch, const char *pid_file)
{
    char path[96], text[256], *next;
    const long launcher = strtol(text_of(pid_file, text, sizeof text), NULL, 10);
    long pid;

    (void)snprintf(path, sizeof path, "/proc/%ld/task/%ld/children", launcher, launcher);
    for (const char *at = text_of(path, text, sizeof text); (pid = strtol(at, &next, 10)) > 0;
         at = next) {
        copy_add(watch, pid);
    }
}

/* --- their guests --- */

static bool page_read(struct watch *watch, const struct copy *copy, struct recorder_page *ret_page)
{
    if (pread(copy->memory, ret_page, sizeof *ret_page, RECORDER_PAGE_ADDRESS) !=
            sizeof *ret_page ||
        ret_page->magic != RECORDER_MAGIC) {
        return false;
    }
    if (ret_page->boot == watch->boot && watch->boot != 0 && ret_page->flushed > watch->flushed) {
        watch->flushed = ret_page->flushed;
    }
    if (ret_page->wrong != 0 && ret_page->wrong != watch->wrong) {
        watch->wrong = ret_page->wrong;
        printf("wrong %u\n", watch->wrong);
    }
    return true;
}

static void ask(struct watch *watch, struct copy *copy)
{
    copy->asked = ++watch->questions << 1 | (access("rest", F_OK) == 0 ? RECORDER_RESTS : 0);
    if (pwrite(copy->memory, &copy->asked, sizeof copy->asked,
               RECORDER_PAGE_ADDRESS + offsetof(struct recorder_page, asked)) < 0) {
        die("the guest's memory");
    }
}

/* What the others have answered so far, they may have answered before this one ran. */
static void supersede(struct watch *watch, struct copy *copy)
{
    struct recorder_page page;

    for (struct copy *other = watch->copies; other < watch->copies + watch->count; other++) {
        if (other->has_run && !other->is_superseded) {
            other->is_superseded = true;
            if (page_read(watch, other, &page) && page.answered == other->asked) {
                ask(watch, other);
            }
        }
    }
    copy->has_run = true;
}

static void seen_write(const struct watch *watch, const struct recorder_page *page)
{
    FILE *file = fopen("seen.new", "we");

    if (!file ||
        fprintf(file, "%u %u %u %u\n", watch->boots, watch->flushed, page->sectors,
                page->answered & RECORDER_RESTS) < 0 ||
        fclose(file) != 0 || rename("seen.new", "seen") != 0) {
        die("seen");
    }
}

static void look(struct watch *watch, struct copy *copy)
{
    struct recorder_page page;

    if (!page_read(watch, copy, &page)) {
        return;
    }
    if (copy->asked == 0 || page.answered != copy->asked) {
        if (copy->asked == 0 || page.asked != copy->asked) {
            ask(watch, copy);
        }
        return;
    }
    if (copy->is_superseded) {
        printf("twice\n");
    } else if (!copy->has_run) {
        supersede(watch, copy);
    }
    if (page.boot > watch->boot) {
        printf("boot %u %u\n", page.found, watch->flushed);
        watch->boots++;
        watch->boot = page.boot;
        watch->flushed = page.flushed;
    }
    seen_write(watch, &page);
    ask(watch, copy);
}

int main(int argc, char **argv)
{
    static struct watch watch;

    if (argc < 3 || chdir(argv[1]) != 0) {
        die("usage: recorder_watch FOLDER LAUNCHER-PID-FILE...");
    }
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    for (;;) {
        for (int i = 2; i < argc; i++) {
            copies_find(&watch, argv[i]);
        }
        for (unsigned i = 0; i < watch.count; i++) {
            look(&watch, &watch.copies[i]);
        }
        (void)usleep(POLL_US);
    }
}

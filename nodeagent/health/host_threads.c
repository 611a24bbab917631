#include "nodeagent/health/host_threads.h"

#include "lib/base/descriptor.h"
#include "lib/daemon/file.h"
#include "lib/transport/timer.h"
#include "nodeagent/host/host_memory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum {
    STATUS_SIZE_MAX = 16 * 1024, /* bytes */
    SCHEDSTAT_SIZE_MAX = 128,
    SWAPS_SIZE_MAX = 64 * 1024,
    DIGITS_MAX = 19,
};

/* A decimal number, and the one character behind it. */
static uint64_t number_read(struct reader *reader, uint8_t *ret_next)
{
    uint64_t number = 0;
    unsigned count = 0;

    while ((*ret_next = reader_u8(reader)) >= '0' && *ret_next <= '9') {
        reader_require(reader, ++count <= DIGITS_MAX);
        number = reader->bad ? 0 : number * 10 + (uint64_t)(*ret_next - '0');
    }
    reader_require(reader, count > 0);
    return number;
}

/* At what follows the head of a line. The first line has the thread's name, with its line feeds
 * escaped. */
static struct reader line_find(struct view text, const char *head)
{
    const uint8_t *at = text.size > 0 ? memmem(text.data, text.size, head, strlen(head)) : NULL;
    struct reader reader = reader_of(text);

    reader_require(&reader, at != NULL);
    (void)reader_view(&reader, at ? (size_t)(at - text.data) + strlen(head) : 0);
    return reader;
}

enum status thread_facts_parse(struct view status, struct view schedstat,
                               struct thread_facts *ret_facts)
{
    struct reader state = line_find(status, "\nState:\t"), ids = line_find(status, "\nNSpid:\t");
    struct reader tracer = line_find(status, "\nTracerPid:\t"), times = reader_of(schedstat);
    struct thread_facts facts = {.is_runnable = reader_u8(&state) == 'R'};
    uint8_t next;

    facts.is_traced = number_read(&tracer, &next) != 0;
    facts.inner_id = facts.outer_id = number_read(&ids, &next);
    while (next == '\t') {
        facts.inner_id = number_read(&ids, &next);
    }
    facts.run_ns = number_read(&times, &next);
    facts.wait_ns = number_read(&times, &next);
    facts.arrival_count = number_read(&times, &next);
    if (state.bad || ids.bad || tracer.bad || times.bad) {
        return STATUS_MALFORMED;
    }
    *ret_facts = facts;
    return STATUS_OK;
}

/* STATUS_NOT_FOUND: the thread has ended. */
static enum status text_read(int folder_fd, const char *thread, const char *name, uint8_t *room,
                             size_t room_size, struct view *ret_text)
{
    char path[64];
    OWN(fd) int fd = -1;
    ssize_t size;

    (void)snprintf(path, sizeof path, "%.20s/%s", thread, name);
    fd = openat(folder_fd, path, O_RDONLY | O_CLOEXEC);
    size = fd >= 0 ? read(fd, room, room_size) : -1;
    if (size < 0) {
        return errno == ENOENT || errno == ESRCH ? STATUS_NOT_FOUND : STATUS_IO;
    }
    *ret_text = (struct view){room, (size_t)size};
    return STATUS_OK;
}

static enum status thread_read(int folder_fd, const char *thread, struct thread_facts *ret_facts)
{
    uint8_t status_room[STATUS_SIZE_MAX], schedstat_room[SCHEDSTAT_SIZE_MAX];
    struct view status, schedstat;

    TRY(text_read(folder_fd, thread, "status", status_room, sizeof status_room, &status));
    TRY(text_read(folder_fd, thread, "schedstat", schedstat_room, sizeof schedstat_room,
                  &schedstat));
    return thread_facts_parse(status, schedstat, ret_facts);
}

static enum status threads_read(DIR *folder, const uint64_t *cpu_ids, struct host_threads *threads)
{
    unsigned thread_count = 0, cpu_count = 0;
    const struct dirent *entry;

    while ((entry = readdir(folder))) {
        struct thread_facts facts;
        const enum status status = entry->d_name[0] == '.'
                                       ? STATUS_NOT_FOUND
                                       : thread_read(dirfd(folder), entry->d_name, &facts);

        if (status == STATUS_NOT_FOUND) {
            continue;
        }
        TRY(status);
        thread_count++;
        threads->is_traced |= facts.is_traced;
        for (unsigned i = 0; i < threads->cpu_count; i++) {
            if (cpu_ids[i] == facts.inner_id) {
                threads->cpus[i] = facts;
                cpu_count++;
            }
        }
    }
    return thread_count > 0 && cpu_count == threads->cpu_count ? STATUS_OK : STATUS_NOT_FOUND;
}

enum status host_threads_read(int folder_fd, const uint64_t *cpu_ids, unsigned cpu_count,
                              struct host_threads *ret_threads)
{
    DIR *folder = fd_open_listing(folder_fd);
    enum status status;

    ASSERT(cpu_count <= GUEST_VCPUS_MAX);
    if (!folder) {
        return STATUS_IO;
    }
    *ret_threads = (struct host_threads){.at_ms = time_boot_ms(), .cpu_count = cpu_count};
    status = threads_read(folder, cpu_ids, ret_threads);
    (void)closedir(folder);
    return status;
}

static uint64_t wait_us_of(const struct thread_facts *then, const struct thread_facts *now,
                           uint64_t window_us)
{
    /* The kernel adds up a wait only when it is over. */
    return now->run_ns == then->run_ns && then->is_runnable && now->is_runnable
               ? window_us
               : (now->wait_ns - then->wait_ns) / 1000;
}

bool host_threads_are_starved(const struct host_threads *before, const struct host_threads *after)
{
    const uint64_t window_us = (after->at_ms - before->at_ms) * 1000;

    for (unsigned i = 0; i < after->cpu_count; i++) {
        if (wait_us_of(&before->cpus[i], &after->cpus[i], window_us) > window_us / 2) {
            return true;
        }
    }
    return false;
}

uint32_t host_threads_cpu_percent(const struct host_threads *before,
                                  const struct host_threads *after)
{
    const uint64_t window_us = (after->at_ms - before->at_ms) * 1000;
    uint64_t run_us = 0, wait_us = 0;

    for (unsigned i = 0; i < after->cpu_count; i++) {
        const struct thread_facts *then = &before->cpus[i], *now = &after->cpus[i];

        run_us += (now->run_ns - then->run_ns) / 1000;
        wait_us += wait_us_of(then, now, window_us);
    }
    return wait_us * 100 <= window_us * CPU_WAIT_PERCENT_MIN
               ? 100
               : (uint32_t)(run_us * 100 / (run_us + wait_us));
}

enum status host_swaps(bool *ret_swaps)
{
    OWN(bytes) struct bytes swaps = {0};
    const enum status status = file_read("/proc/swaps", SWAPS_SIZE_MAX, &swaps);
    char why[HOST_MEMORY_WHY_SIZE];

    /* A kernel without swap has no such file. */
    TRY(status == STATUS_NOT_FOUND ? STATUS_OK : status);
    *ret_swaps = !host_memory_stays(view_string("0"), bytes_view(&swaps), why);
    return STATUS_OK;
}

#include "lib/daemon/daemon.h"

#include "lib/base/log_limit.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { TEXT_SIZE_MAX = 1160, END_SIZE_MAX = 60, LINE_SIZE_MAX = TEXT_SIZE_MAX + END_SIZE_MAX };
_Static_assert(LINE_SIZE_MAX <= PIPE_BUF, "a pipe with any room must take a whole line");

/* Lines, since the last one that was written. */
static atomic_uint dropped;
static atomic_ullong dropped_ever;

static struct {
    pthread_mutex_t lock;
    struct log_limit limit;
    log_limit_write write;
} sink = {.lock = PTHREAD_MUTEX_INITIALIZER};

static const struct {
    const char *name;
    enum log_level level;
} levels[] = {
    {"error", LOG_ERROR}, {"warning", LOG_WARNING}, {"notice", LOG_NOTICE},
    {"info", LOG_INFO},   {"debug", LOG_DEBUG},
};

/* Its flags are not ours to change: other processes have this stream too. Where it is a pipe, only
 * they could fill it between the two calls. */
static bool write_at_once(const char *line, size_t size)
{
    struct pollfd stream = {.fd = STDERR_FILENO, .events = POLLOUT};
    ssize_t written = send(STDERR_FILENO, line, size, MSG_DONTWAIT | MSG_NOSIGNAL);

    if (written < 0 && errno == ENOTSOCK && poll(&stream, 1, 0) == 1) {
        written = write(STDERR_FILENO, line, size);
    }
    return written >= 0;
}

/* One write a line: lines of several processes on one stream stay whole. A stream that is gone, or
 * full because nobody reads it, neither stops the program nor holds it up. */
static void line_write(char text[LINE_SIZE_MAX], unsigned late)
{
    const unsigned missing = atomic_exchange(&dropped, 0);
    size_t size = strlen(text);

    if (late > 0) {
        size += (size_t)snprintf(text + size, END_SIZE_MAX / 2, " repeated=%u", late - 1);
    }
    if (missing > 0) {
        size += (size_t)snprintf(text + size, END_SIZE_MAX / 2, " lines_dropped=%u", missing);
    }
    text[size++] = '\n';
    if (!write_at_once(text, size)) {
        atomic_fetch_add(&dropped, missing + 1);
        atomic_fetch_add(&dropped_ever, 1);
    }
}

uint64_t daemon_log_dropped(void)
{
    return atomic_load(&dropped_ever);
}

static void journal_write(enum log_level level, const char *line, unsigned late)
{
    char text[LINE_SIZE_MAX];

    (void)snprintf(text, TEXT_SIZE_MAX, "<%d>%s", (int)level, line);
    line_write(text, late);
}

static void plain_write(enum log_level level, const char *line, unsigned late)
{
    char text[LINE_SIZE_MAX], when[32];
    struct timespec now;
    struct tm parts;
    const char *name = "";

    for (size_t i = 0; i < ARRAY_SIZE(levels); i++) {
        if (levels[i].level == level) {
            name = levels[i].name;
        }
    }
    (void)clock_gettime(CLOCK_REALTIME, &now);
    if (!gmtime_r(&now.tv_sec, &parts) ||
        strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%S", &parts) == 0) {
        when[0] = 0;
    }
    (void)snprintf(text, TEXT_SIZE_MAX, "%s.%03dZ %s %s", when, (int)(now.tv_nsec / 1000000), name,
                   line);
    line_write(text, late);
}

/* The lock is held only briefly, because line_write() does not wait for the reader. */
static void limited_sink(enum log_level level, const char *line)
{
    const int error = errno;
    struct timespec now;

    (void)pthread_mutex_lock(&sink.lock);
    (void)clock_gettime(CLOCK_BOOTTIME, &now);
    log_limit_pass(&sink.limit, (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000,
                   level, line, sink.write);
    (void)pthread_mutex_unlock(&sink.lock);
    errno = error;
}

/* systemd says in $JOURNAL_STREAM which file its journal reads: "device:inode". */
static bool stderr_is_journal(void)
{
    const char *stream = getenv("JOURNAL_STREAM");
    unsigned long long device, inode;
    struct stat about;

    return stream && sscanf(stream, "%llu:%llu", &device, &inode) == 2 &&
           fstat(STDERR_FILENO, &about) == 0 && about.st_dev == device && about.st_ino == inode;
}

void daemon_log_start(enum log_level most_verbose)
{
    sink.write = stderr_is_journal() ? journal_write : plain_write;
    log_set_sink(limited_sink, most_verbose);
}

enum status log_level_of_name(const char *name, enum log_level *ret_level)
{
    for (size_t i = 0; i < ARRAY_SIZE(levels); i++) {
        if (strcmp(levels[i].name, name) == 0) {
            *ret_level = levels[i].level;
            return STATUS_OK;
        }
    }
    return STATUS_NOT_FOUND;
}

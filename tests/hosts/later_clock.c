/*
 * A library for /etc/ld.so.preload that puts the clock 400 days ahead. Time namespaces cannot move
 * the date, and LD_PRELOAD does not reach programs that run with an empty environment.
 */
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

enum { AHEAD_S = 400 * 24 * 60 * 60, NS_PER_US = 1000 };

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    const int result = (int)syscall(SYS_clock_gettime, clock_id, tp);

    if (result == 0 && (clock_id == CLOCK_REALTIME || clock_id == CLOCK_REALTIME_COARSE)) {
        tp->tv_sec += AHEAD_S;
    }
    return result;
}

int gettimeofday(struct timeval *tv, void *tz)
{
    struct timespec now = {0};
    const int result = clock_gettime(CLOCK_REALTIME, &now);

    (void)tz;
    *tv = (struct timeval){now.tv_sec, now.tv_nsec / NS_PER_US};
    return result;
}

time_t time(time_t *timer)
{
    struct timespec now = {0};

    (void)clock_gettime(CLOCK_REALTIME, &now);
    if (timer) {
        *timer = now.tv_sec;
    }
    return now.tv_sec;
}

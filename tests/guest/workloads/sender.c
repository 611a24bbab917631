/* sender ZERO_US ONE_US PAUSE_US: tells bits that look random by how long it keeps its CPU busy
 * before each pause, as the covert channel of the CloudMonatt paper does. */
#include <stdint.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static uint64_t now_us(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

int main(int argc, char **argv)
{
    if (argc != 4) {
        return 64;
    }
    for (;;) {
        const uint64_t until_us = now_us() + strtoull(argv[1 + random() % 2], NULL, 10);

        while (now_us() < until_us) {
        }
        (void)usleep((useconds_t)strtoul(argv[3], NULL, 10));
    }
}

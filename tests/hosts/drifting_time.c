/*
 * For tests/hosts/clock_rate.bats. This program only reads clocks.
 *
 *     drifting_time config    prints a closed host's chrony.conf for a time server on loopback
 *     drifting_time bound     prints HOST_CLOCK_ERROR_MAX_PPM
 *     drifting_time PPM       is that server, whose time runs fast or slow by so much. It keeps
 *                             printing by how many ppm the clock that counts leases follows it.
 */
#include "lib/appliance/host_files.h"
#include "lib/appliance/host_settings.h"
#include "lib/appliance/init_link.h"

#include <endian.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define NTP_UNIX_EPOCH_S 2208988800.0

/* RFC 5905, section 7.3. */
enum { NTP_PORT = 123, NTP_VERSION_4_SERVER = 0x24 };
struct ntp_packet {
    uint8_t mode, stratum;
    int8_t poll, precision;
    uint32_t root_delay, root_dispersion, reference_id;
    uint64_t reference, origin, receive, transmit;
};

static enum status file_print(UNUSED void *argument, const char *name, struct view content,
                              UNUSED bool is_private)
{
    if (strcmp(name, HOST_FILE_CHRONY) == 0) {
        (void)fwrite(content.data, 1, content.size, stdout);
    }
    return STATUS_OK;
}

static enum status config_print(void)
{
    OWN(writer) struct writer record = writer_new(HOST_SETTINGS_SIZE_MAX);
    char sentence[INIT_SENTENCE_SIZE];

    host_settings_write(&record, SETTING_NAME, view_string("h"));
    host_settings_write(&record, SETTING_OPERATORS, digest_view(&(struct digest){{1}}));
    host_settings_write(&record, SETTING_ADDRESSES, view_string("192.0.2.5/24"));
    host_settings_write(&record, SETTING_TIME_SERVERS, view_string("127.0.0.1"));
    return host_files_render((struct view){record.data, record.size}, &(struct image_identity){0},
                             NULL, file_print, NULL, sentence);
}

static double clock_s(clockid_t id)
{
    struct timespec now;

    ASSERT(clock_gettime(id, &now) == 0);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static uint64_t timestamp_of(double unix_s)
{
    const uint64_t us = (uint64_t)((unix_s + NTP_UNIX_EPOCH_S) * 1e6);

    return htobe64((us / 1000000) << 32 | ((us % 1000000) << 32) / 1000000);
}

_Noreturn static void time_serve(double rate)
{
    const double origin_s = clock_s(CLOCK_REALTIME) - clock_s(CLOCK_MONOTONIC_RAW) * rate;
    const int fd = socket(AF_INET, SOCK_DGRAM, 0);
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(NTP_PORT), .sin_addr = {htonl(INADDR_LOOPBACK)}};

    ASSERT(bind(fd, (struct sockaddr *)&address, sizeof address) == 0);
    for (;;) {
        struct ntp_packet request,
            reply = {.mode = NTP_VERSION_4_SERVER, .stratum = 1, .precision = -20};
        socklen_t size = sizeof address;
        double now_s;

        ASSERT(recvfrom(fd, &request, sizeof request, 0, (struct sockaddr *)&address, &size) > 0);
        now_s = origin_s + clock_s(CLOCK_MONOTONIC_RAW) * rate;
        reply.origin = request.transmit;
        reply.reference = timestamp_of(now_s - 1);
        reply.receive = reply.transmit = timestamp_of(now_s);
        (void)sendto(fd, &reply, sizeof reply, 0, (struct sockaddr *)&address, size);
    }
}

struct reading {
    double raw_s, lease_s;
};

/* An interrupted reading is repeated, so that a busy machine cannot falsify a rate. */
static struct reading clocks_read(void)
{
    struct reading reading;

    do {
        reading.raw_s = clock_s(CLOCK_MONOTONIC_RAW);
        reading.lease_s = clock_s(CLOCK_BOOTTIME);
    } while (clock_s(CLOCK_MONOTONIC_RAW) - reading.raw_s > 1e-4);
    return reading;
}

_Noreturn static void rates_print(void)
{
    for (struct reading last = clocks_read(), now;; last = now) {
        (void)sleep(2);
        now = clocks_read();
        (void)printf("rate %.0f ppm\n",
                     ((now.lease_s - last.lease_s) / (now.raw_s - last.raw_s) - 1) * 1e6);
    }
}

int main(int argc, char **argv)
{
    ASSERT(argc == 2);
    if (strcmp(argv[1], "config") == 0) {
        return config_print() != STATUS_OK;
    }
    if (strcmp(argv[1], "bound") == 0) {
        return printf("%d\n", HOST_CLOCK_ERROR_MAX_PPM) < 0;
    }
    if (fork() == 0) {
        time_serve(1 + strtod(argv[1], NULL) / 1e6);
    }
    rates_print();
}

#include "nodeagent/net/tap_traffic.h"

#include "lib/base/descriptor.h"
#include "nodeagent/net/card_name.h"

#include <inttypes.h>
#include <string.h>

enum { DEVICES_SIZE_MAX = 4 * 1024 * 1024, LINE_SIZE_MAX = 512 };

/* A line has the device's name and a colon, eight numbers about what the device received, and eight
 * about what it transmitted. Each group begins with the bytes. */
static enum status line_parse(struct view line, const char *tap, struct tap_traffic *ret_traffic)
{
    char text[LINE_SIZE_MAX];
    const char *name;

    (void)snprintf(text, sizeof text, "%.*s", (int)line.size, (const char *)line.data);
    name = text + strspn(text, " ");
    if (strncmp(name, tap, strlen(tap)) != 0 || name[strlen(tap)] != ':') {
        return STATUS_NOT_FOUND;
    }
    /* NOLINTNEXTLINE(cert-err34-c): the kernel prints numbers of 64 bits. */
    return sscanf(name + strlen(tap), ":%" SCNu64 " %*s %*s %*s %*s %*s %*s %*s %" SCNu64,
                  &ret_traffic->sent, &ret_traffic->received) == 2
               ? STATUS_OK
               : STATUS_MALFORMED;
}

enum status tap_traffic_parse(struct view devices, const char *tap, struct tap_traffic *ret_traffic)
{
    struct reader reader = reader_of(devices);
    enum status status = STATUS_NOT_FOUND;
    const uint8_t *end;

    while (status == STATUS_NOT_FOUND && reader.left > 0 &&
           (end = memchr(reader.at, '\n', reader.left))) {
        status = line_parse(reader_view(&reader, (size_t)(end - reader.at) + 1), tap, ret_traffic);
    }
    return status;
}

enum status tap_traffic_read(const struct guest_card *cards, unsigned card_count,
                             struct tap_traffic *ret_traffic)
{
    OWN(writer) struct writer devices = writer_new(DEVICES_SIZE_MAX);
    OWN(fd) int fd = -1;
    /* Taps are named after the launcher, which is the agent's parent. */
    struct card_id id = {.instance = (uint32_t)getppid()};

    *ret_traffic = (struct tap_traffic){0};
    if (card_count == 0) {
        return STATUS_OK;
    }
    /* Unlike /sys, this always shows the agent's own network namespace. */
    fd = open("/proc/self/net/dev", O_RDONLY | O_CLOEXEC);
    TRY(fd >= 0 ? fd_read_rest(fd, &devices) : STATUS_IO);
    TRY(devices.status);
    for (unsigned i = 0; i < card_count; i++) {
        struct tap_traffic traffic;

        memcpy(id.mac, cards[i].mac, MAC_SIZE);
        TRY(tap_traffic_parse((struct view){devices.data, devices.size},
                              card_name(&id, CARD_TAP).text, &traffic));
        ret_traffic->received += traffic.received;
        ret_traffic->sent += traffic.sent;
    }
    return STATUS_OK;
}

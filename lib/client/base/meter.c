#include "lib/client/base/meter.h"

#include <stdio.h>

static void meter_show(void *argument, unsigned percent)
{
    struct meter *meter = argument;
    char line[16];

    if (!meter->is_shown || percent != meter->percent) {
        (void)snprintf(line, sizeof line, "%3u %%", percent);
        client_progress(meter->client, line);
    }
    meter->is_shown = true;
    meter->percent = percent;
}

static bool meter_is_cancelled(void *argument)
{
    const struct meter *meter = argument;

    return client_is_cancelled(meter->client);
}

const struct image_progress *meter_begin(const struct client_context *client, struct meter *meter)
{
    *meter = (struct meter){.client = client, .progress = {meter_show, meter_is_cancelled, meter}};
    return &meter->progress;
}

void meter_end(const struct meter *meter)
{
    if (meter->is_shown) {
        client_progress(meter->client, NULL);
    }
}

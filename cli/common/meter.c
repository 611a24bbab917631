#include "cli/common/meter.h"

#include <stdio.h>
#include <unistd.h>

static void meter_show(void *argument, unsigned percent)
{
    struct meter *meter = argument;

    if (!meter->is_shown || percent != meter->percent) {
        (void)fprintf(stderr, "\r%3u %%", percent);
    }
    meter->is_shown = true;
    meter->percent = percent;
}

const struct image_progress *meter_begin(const struct cli *cli, struct meter *meter)
{
    *meter = (struct meter){.progress = {meter_show, meter}};
    return !cli->quiet && isatty(STDERR_FILENO) ? &meter->progress : NULL;
}

void meter_end(const struct meter *meter)
{
    if (meter->is_shown) {
        (void)fputs("\r     \r", stderr);
    }
}

/* Reports the progress of local work as a percentage, and passes a cancellation on to it. */
#ifndef TCCP_CLIENT_METER_H
#define TCCP_CLIENT_METER_H

#include "lib/client/base/context.h"
#include "lib/image/image_progress.h"

struct meter {
    const struct client_context *client;
    struct image_progress progress;
    bool is_shown;
    unsigned percent;
};

/* The result points into `meter`. */
const struct image_progress *meter_begin(const struct client_context *client, struct meter *meter);
void meter_end(const struct meter *meter);

#endif

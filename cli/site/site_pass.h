/* What one pass of `site apply` knows. It is read again from the site for each pass. */
#ifndef TCCP_CLI_SITE_PASS_H
#define TCCP_CLI_SITE_PASS_H

#include "cli/site/site_policy.h"

#include "lib/perimeter/bundle.h"

/* A pass ends with a change, or with something to wait for. */
struct site_pass {
    struct site *site;
    struct site_hosts *hosts;
    struct site_policy policy;
    struct bundle *bundle; /* It is NULL until the first manifest is signed. */
    Tccp__Approval *pending;
    size_t threshold;
    bool is_founded, has_changed;
};

static inline enum exit_code site_pass_changed(struct site_pass *pass)
{
    pass->has_changed = true;
    return EXIT_DONE;
}

static inline bool site_pass_asks_for_next_epoch(const struct site_pass *pass)
{
    return pass->is_founded && pass->bundle &&
           pass->bundle->manifest->epoch < site_epoch(pass->site);
}

#endif

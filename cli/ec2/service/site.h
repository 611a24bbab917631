/* What all threads of the endpoint share. Nothing here changes once the first of them runs. */
#ifndef TCCP_CLI_EC2_SITE_H
#define TCCP_CLI_EC2_SITE_H

#include "cli/common/cli.h"
#include "cli/ec2/service/store.h"

#include "lib/settings/user_settings.h"

struct ec2_site {
    struct cli cli; /* has no options; the reader of VM files needs it for the context */
    struct user_settings settings;
    const char *image_directory, *region;
    const char *default_network; /* NULL: the perimeter's only one */
    uint64_t grace_ms;           /* for a guest to shut down */
    struct ec2_store *store;
};

#endif

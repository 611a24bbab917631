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
    struct digest perimeter_id, key_id;
    struct digest founder;      /* the key id that names the account */
    const char *team_directory; /* NULL: only its own key is trusted */
    size_t leaving_count;       /* `team remove` also trusts the keys that it removes */
    struct digest leaving[EC2_MEMBER_COUNT_MAX];
    bool may_adopt;
    bool requires_subnet; /* refuses launches that Terraform might replace at every run */
    struct ec2_store *store;
};

#endif

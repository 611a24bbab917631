/* A closed host's unified kernel image, as appliance/build has written it. */
#ifndef TCCP_CLI_HOST_UKI_H
#define TCCP_CLI_HOST_UKI_H

#include "cli/common/cli.h"

#include "lib/appliance/image_identity.h"

struct host_uki {
    const char *path;
    struct bytes content;
    struct image_identity identity;
    struct digest digest; /* As the firmware measures it. */
};
void host_uki_free(struct host_uki *uki);
DEFINE_OWN_VALUE(host_uki, host_uki_free)

/* The caller frees in either case. */
enum exit_code host_uki_load(const struct cli *cli, const char *path, struct host_uki *ret_uki);

#endif

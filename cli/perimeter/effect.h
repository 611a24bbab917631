/* Changes whose effect the leader works out first: `perimeter apply` and `node revoke`. */
#ifndef TCCP_CLI_EFFECT_H
#define TCCP_CLI_EFFECT_H

#include "cli/common/cli.h"

#include "proto/admin.pb-c.h"

#define CONSEQUENCE_NAMES "stranded-disks, quorum-loss or displaced-customers"

/* The values of --accept, for a request. They point into `cli`. */
struct accepted {
    size_t count;
    char *names[OPTION_COUNT_MAX];
};
enum exit_code accepted_read(const struct cli *cli, struct accepted *ret_accepted);

struct reviewed_change {
    const char *what; /* "revoke the node" */
    Tccp__AdminRequest *request;
    /* Asks for the effect of the same message. A preview is a kind of its own, because an older
     * leader would ignore a flag and go ahead. */
    Tccp__AdminRequest *preview;
    const struct accepted *accepted; /* NULL: no consequence holds up this change */
    const char *question;            /* to confirm it with; NULL: none is asked */
    const char *signatures_hint;     /* Replaces the usual hint for too few signatures, or NULL. */
};

/* Asks for the effect and shows it. Sends the request, unless --dry-run is given or the effect has
 * a consequence that is not accepted. A dry run exits with the status that the change would. */
enum exit_code reviewed_change_run(const struct cli *cli, const struct reviewed_change *change);

#endif

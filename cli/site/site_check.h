/* Finds the mistakes in a site file that would otherwise show only after the images are built. */
#ifndef TCCP_CLI_SITE_CHECK_H
#define TCCP_CLI_SITE_CHECK_H

#include "cli/site/site.h"

/* The operator's key and the root must exist. */
enum exit_code site_check(const struct site *site);

#endif

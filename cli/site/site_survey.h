/* What the report of `site test` says about the site. Hosts get numbers in place of their names. */
#ifndef TCCP_CLI_SITE_SURVEY_H
#define TCCP_CLI_SITE_SURVEY_H

#include "cli/common/connect.h"
#include "cli/common/value.h"

struct site_survey {
    struct value *report;       /* The caller provides this object. */
    struct value *closed_hosts; /* The caller provides this list, which gets names and aliases. */
    size_t usable_node_count, answering_member_count;
    bool is_strict;
    uint32_t lease_s;
};

enum exit_code site_survey_take(const struct cli *cli, struct site_survey *survey);
/* Adds what the closed hosts have measured of their TPMs. It continues after a host that fails. */
enum exit_code site_survey_tpms(const struct cli *cli, struct site_survey *survey);

#endif

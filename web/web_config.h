/* The command line of tccp-web, and its configuration file (docs/man/tccp-web.conf.5). */
#ifndef TCCP_WEB_WEB_CONFIG_H
#define TCCP_WEB_WEB_CONFIG_H

#include "lib/settings/user_settings.h"

struct web_config {
    struct user_settings settings;
    const char *path, *context, *listen; /* of the options, or NULL */
    bool only_checks, opens_browser, has_customer_metrics;
    bool is_personal;                           /* --open */
    const char *metrics_address, *page_address; /* "": not served */
    unsigned interval_s;
};

/* Exits after --help, --version or a usage error. */
void web_config_read_arguments(struct web_config *config, int argc, char **argv);
/* Reads and checks the settings, and unlocks the key. */
enum exit_code web_config_load(struct web_config *config);
void web_config_free(struct web_config *config);

#endif

/* The command line of tccp-ec2, and the user's settings that complete it. */
#ifndef TCCP_CLI_EC2_OPTIONS_H
#define TCCP_CLI_EC2_OPTIONS_H

#include "cli/ec2/service/site.h"

enum ec2_command {
    EC2_COMMAND_SERVE,
    EC2_COMMAND_LIST,
    EC2_COMMAND_ADD,
    EC2_COMMAND_REMOVE,
    EC2_COMMAND_CONFIRM,
};

struct ec2_options {
    enum ec2_command command;
    size_t key_count;
    char **keys; /* the arguments of `team add` and `team remove` */
    const char *env_path, *listen;
    char state_path[PATH_MAX];
    bool renews_credentials, is_verbose;
};

/* Fills in all of the site but its store, and unlocks the user's key. A wrong command line ends the
 * process. site->cli.client has to be set. */
enum exit_code ec2_options_read(int argc, char **argv, struct ec2_site *site,
                                struct ec2_options *ret_options);

#endif

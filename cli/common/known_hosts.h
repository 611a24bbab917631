/*
 * The closed hosts that this user knows: a file for each, with its address and its pinned key.
 *
 * A new drive image or a new address takes effect only when the host boots with it. The values
 * before it therefore stay in the file until the host has answered with the newest ones.
 */
#ifndef TCCP_CLI_KNOWN_HOSTS_H
#define TCCP_CLI_KNOWN_HOSTS_H

#include "cli/common/output.h"

#include "lib/transport/address.h"

enum { KNOWN_VALUE_COUNT_MAX = 4 };

/* The newest comes first. */
struct known_values {
    size_t count;
    char items[KNOWN_VALUE_COUNT_MAX][ADDRESS_TEXT_SIZE];
};
void known_values_add(struct known_values *values, const char *item);
bool known_values_contain(const struct known_values *values, const char *item);

struct known_host {
    char name[NAME_LENGTH_MAX + 1];
    struct known_values addresses;
    struct known_values keys; /* Key ids in lower-case hexadecimal. */
};

bool known_host_exists(const struct cli *cli, const char *name);
enum exit_code known_host_load(const struct cli *cli, const char *name,
                               struct known_host *ret_host);
enum exit_code known_host_store(const struct cli *cli, const struct known_host *host);
/* Accepts HOST, HOST:PORT, and the ADDRESS/LENGTH of a configuration. */
enum exit_code known_host_add_address(const struct cli *cli, struct known_host *host,
                                      const char *text);
/* Drops the older values if the host has answered with the newest ones. */
void known_host_confirm(const struct cli *cli, struct known_host *host, const char *address,
                        const char *key);
/* An object with the name and the newest values. */
struct value *known_host_describe(const struct known_host *host);
extern const struct column known_host_columns[];

/* Adds the description of each known host to the list. */
enum exit_code known_hosts_list(const struct cli *cli, struct value *list);

enum exit_code host_trust_run(struct cli *cli);
enum exit_code host_list_run(struct cli *cli);

#endif

/* The options of `vm launch` that say what the guest gets: cards, firewall, boot data, owners. */
#ifndef TCCP_CLI_GUEST_OPTIONS_H
#define TCCP_CLI_GUEST_OPTIONS_H

#include "cli/common/cli.h"

#include "lib/protocol/disk/backup_settings.h"

struct guest_options {
    bool is_asked_for; /* one of them was given, or the VM is imported */
    unsigned network_count;
    char networks[GUEST_CARD_COUNT_MAX][NAME_LENGTH_MAX + 1];
    struct firewall firewall;
    struct bytes boot_data;        /* of boot_data_build() */
    struct public_key *second_key; /* NULL: none */
};
void guest_options_free(struct guest_options *options);

/* After --name was checked. former: networks and firewall where no option names them; may be NULL.
 * *options: zeroes, and to be freed in either case. */
enum exit_code guest_options_read(const struct cli *cli, const struct backup_settings *former,
                                  struct guest_options *options);

/* Replaces the list if --network or --no-network is given. */
enum exit_code network_options_apply(const struct cli *cli,
                                     char networks[GUEST_CARD_COUNT_MAX][NAME_LENGTH_MAX + 1],
                                     unsigned *network_count);

/* The rules of all these words together. */
enum exit_code firewall_read(const struct cli *cli, const char *const *words, size_t count,
                             struct firewall *ret_firewall);

#endif

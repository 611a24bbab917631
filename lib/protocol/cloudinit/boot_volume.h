/*
 * The disk from which a guest's cloud-init reads who it is: NoCloud's volume CIDATA, in ISO 9660.
 * The same input gives the same bytes in every release, as both ends of a migration need. So what
 * is written for a guest version never changes.
 *
 *     meta-data       the VM's id, its host name, the SSH keys
 *     network-config  each card by its MAC: the coordinator's addresses, or DHCP
 *     tccp-clock      from version 4 on: the script, which vendor-data installs and starts
 *     tccp-token      only for a VM with a token port: the script, which vendor-data installs
 *     tccp-network    only for a member of a private network: its settings, as shell variables
 *     tccp-join       likewise: the script, which vendor-data runs from the mounted volume
 *     tccp-names      likewise: the DNS server, which that starts
 *     tccp-peers      likewise: the script that configures WireGuard, which that starts too
 *     tccp-psk        the preshared key of a member that has one. It is not in vendor-data, which
 *                     cloud-init copies to the guest's disk.
 *     user-data       the owner's bytes, as they are
 *     vendor-data     the SSH host key; from version 3 on, the routes of further NICs; after a
 *                     change, the script update-ssh-keys; from version 5 on, sync-setup
 */
#ifndef TCCP_PROTOCOL_BOOT_VOLUME_H
#define TCCP_PROTOCOL_BOOT_VOLUME_H

#include "lib/base/sha256.h"
#include "lib/protocol/net/guest_card.h"
#include "lib/protocol/vm/boot_data.h"

/* The scripts of a private network need more room. */
enum { BOOT_VOLUME_SIZE = 128 * 1024, BOOT_VOLUME_MEMBER_SIZE = 192 * 1024 };

struct boot_volume_content {
    struct digest vm;
    struct view key;       /* K_VM */
    struct boot_data data; /* of boot_data_parse() */
    const struct guest_card *cards;
    unsigned card_count;
    unsigned version; /* the guest version; 0 means 2 */
    bool has_token_port;
    const char *private_network; /* NULL, or its name; the first card then has an IPv4 address */
    uint64_t networks_number;    /* of the policy change that last altered its NICs, or 0 */
    uint64_t user_data_number;   /* likewise for its user data */
    bool is_changed;             /* `data` comes from a policy change. */
    struct view launch_keys;     /* the SSH keys of the launch */
};

static inline size_t boot_volume_size(const struct boot_volume_content *content)
{
    return content->private_network ? BOOT_VOLUME_MEMBER_SIZE : BOOT_VOLUME_SIZE;
}

/* Into boot_volume_size() bytes of zeroes; no copy of anything secret is left elsewhere. Any real
 * SSH keys fit, but thousands of short lines in their place give STATUS_TOO_LARGE. */
WARN_UNUSED enum status boot_volume_make(const struct boot_volume_content *content,
                                         uint8_t *volume);

#endif

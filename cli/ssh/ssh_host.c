#include "cli/ssh/ssh_host.h"

#include "lib/protocol/cloudinit/ssh_key.h"

#include <stdio.h>

/* Of its first card that has one of the family that is asked for. */
static bool address_find(const struct cli *cli, const Tccp__VmStatus *vm, struct ip_address *ret)
{
    for (size_t i = 0; i < vm->n_cards; i++) {
        if ((!option_is_set(cli, "ipv6") &&
             ip_address_parse(view_string(vm->cards[i]->address), ret)) ||
            (!option_is_set(cli, "ipv4") &&
             ip_address_parse(view_string(vm->cards[i]->address6), ret))) {
            return true;
        }
    }
    return false;
}

/* Where the operator's own DHCP gives the address, its DNS mostly knows the guest by its name. */
static enum status host_find(const struct cli *cli, const struct owned_vm *owned,
                             struct ssh_host *host)
{
    OWN(bytes) struct bytes plaintext = {0};
    struct ip_address address;
    struct boot_data data;

    if (address_find(cli, owned->status, &address)) {
        (void)snprintf(host->address, sizeof host->address, "%s", ip_address_show(&address).text);
        return STATUS_OK;
    }
    TRY(vm_box_open(owned->secret.key, BOX_BOOT_DATA, &owned->id,
                    bytes_view(&owned->request.guest->boot_data), &plaintext));
    TRY(boot_data_parse(bytes_view(&plaintext), &data));
    (void)snprintf(host->address, sizeof host->address, "%.*s", (int)data.host_name.size,
                   (const char *)data.host_name.data);
    secret_wipe(plaintext.data, plaintext.size);
    host->is_by_name = true;
    return STATUS_OK;
}

enum status ssh_host_of(const struct cli *cli, const struct owned_vm *owned,
                        struct ssh_host *ret_host)
{
    const struct hex_short id = hex_short(digest_view(&owned->id));
    struct ssh_setting *alias = &ret_host->settings[0], *known = &ret_host->settings[1];
    struct ssh_public_key key;

    *ret_host = (struct ssh_host){.settings = {
                                      {"HostKeyAlias", ""},
                                      {"KnownHostsCommand", ""},
                                      {"StrictHostKeyChecking", "yes"},
                                      {"UserKnownHostsFile", "/dev/null"},
                                      {"GlobalKnownHostsFile", "/dev/null"},
                                      {"HostKeyAlgorithms", "ssh-ed25519"},
                                      {"NoHostAuthenticationForLocalhost", "no"},
                                      {"VerifyHostKeyDNS", "no"},
                                      {"CheckHostIP", "no"},
                                      {"UpdateHostKeys", "no"},
                                  }};
    TRY(ssh_host_key_public(owned->secret.key, &owned->id, &key));
    (void)snprintf(alias->value, sizeof alias->value, "tccp-%s", id.text);
    (void)snprintf(known->value, sizeof known->value, "/usr/bin/env echo tccp-%s %s", id.text,
                   key.text);
    return host_find(cli, owned, ret_host);
}

#include "tcd/server/addresses.h"

#include "lib/base/log.h"
#include "tcd/server/api_server.h"

#include <stdio.h>
#include <string.h>

enum {
    LISTEN_INTERVAL_MS = 1000,
    /* Resolving a name blocks the loop, so a slow attempt is followed by a pause this many times as
     * long. */
    LISTEN_PAUSE_FACTOR = 100,
};

static void follow_if_newer(struct addresses *addresses, const struct manifest *manifest)
{
    if (manifest->version <= addresses->version) {
        return;
    }
    ASSERT(manifest->member_count <= ARRAY_SIZE(addresses->members));
    addresses->version = manifest->version;
    addresses->count = manifest->member_count;
    addresses->listen_ms = 0;
    for (size_t i = 0; i < manifest->member_count; i++) {
        const struct manifest_member *entry = &manifest->members[i];
        struct listed_member *member = &addresses->members[i];

        (void)snprintf(member->name.text, sizeof member->name.text, "%s", entry->name);
        (void)snprintf(member->address, sizeof member->address, "%s", entry->address);
        (void)snprintf(member->raft_address, sizeof member->raft_address, "%s",
                       entry->raft_address);
    }
}

const struct manifest_member *addresses_begin(struct tcd *tcd, const struct manifest *manifest)
{
    const struct manifest *configured = tcd->founding->bundle->manifest;

    if (!manifest_member_by_name(manifest, tcd->config.member)) {
        return NULL;
    }
    if (configured->version > manifest->version && configured->epoch == manifest->epoch &&
        manifest_member_by_name(configured, tcd->config.member)) {
        manifest = configured;
    }
    follow_if_newer(&tcd->addresses, manifest);
    return manifest_member_by_name(manifest, tcd->config.member);
}

/* `listen` and `raft-listen` in tcd.conf take precedence over the manifest. */
static enum status listen_on(struct tcd *tcd, const char *address, const char *raft_address,
                             char *ret_error)
{
    enum status api = STATUS_OK, raft = STATUS_OK;

    if (tcd->config.listen == tcd->address) {
        api = api_server_listen_on(tcd->api_server, address, ret_error);
    }
    if (!tcd->config.raft_listen[0]) {
        raft = replica_listen_on(tcd->consensus.replica, raft_address, ret_error);
    }
    return api == STATUS_OK ? raft : api;
}

static void listen_as_listed(struct tcd *tcd, const struct listed_member *self,
                             const struct manifest *in_force)
{
    const struct manifest_member *current =
        in_force ? manifest_member_by_name(in_force, tcd->config.member) : NULL;
    char error[LISTENER_ERROR_SIZE] = "";
    const bool is_unbound = listen_on(tcd, self->address, self->raft_address, error) != STATUS_OK;

    if (is_unbound && !tcd->addresses.is_unbound) {
        log_event(LOG_WARNING, "address-not-bound",
                  "detail=\"%s\" hint=\"give this machine the address that the manifest names; "
                  "until tcd restarts, it also listens on its previous address\"",
                  error);
    }
    tcd->addresses.is_unbound = is_unbound;
    /* Until the configured manifest is applied, clients are redirected to the address in force. If
     * the machine has moved, that address cannot be bound, which is no fault. */
    if (current && in_force->version >= tcd->manifest_version) {
        (void)listen_on(tcd, current->address, current->raft_address, error);
    }
}

void addresses_tick(struct tcd *tcd, uint64_t now_ms)
{
    const struct in_force *in_force = machine_in_force(tcd->consensus.machine);
    const struct manifest *manifest = in_force ? in_force->bundle->manifest : NULL;
    struct addresses *addresses = &tcd->addresses;
    struct replica_address listed[CORE_MEMBER_COUNT_MAX];
    const struct listed_member *self = NULL;

    if (manifest) {
        follow_if_newer(addresses, manifest);
    }
    for (size_t i = 0; i < addresses->count; i++) {
        const struct listed_member *entry = &addresses->members[i];
        const struct member *member = registry_member_by_name(tcd_registry(tcd), entry->name.text);

        listed[i].raft_id = member ? member->raft_id : 0;
        (void)snprintf(listed[i].address, sizeof listed[i].address, "%s", entry->raft_address);
        if (strcmp(entry->name.text, tcd->config.member) == 0) {
            listed[i].raft_id = tcd->consensus.raft_id;
            self = entry;
        }
    }
    replica_set_addresses(tcd->consensus.replica, listed, addresses->count);
    if (self && now_ms >= addresses->listen_ms) {
        const uint64_t start_ms = time_boot_ms();

        listen_as_listed(tcd, self, manifest);
        addresses->listen_ms =
            now_ms + LISTEN_INTERVAL_MS + LISTEN_PAUSE_FACTOR * (time_boot_ms() - start_ms);
    }
}

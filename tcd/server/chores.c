#include "tcd/server/chores.h"

#include "lib/base/log.h"
#include "lib/transport/timer.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/keys/credentials.h"

/* In one tick. A node ends its own lease on time, so a late expiry only delays its replacement. */
enum { EXPIRY_COUNT_MAX = 1024 };

static void expiry_done(void *argument, enum status status, const struct outcome *outcome)
{
    (void)argument;
    /* STALE_VERSION: the node renewed meanwhile, as it should. */
    if (status != STATUS_OK || outcome->verdict != REFUSAL_NONE) {
        log_event(LOG_INFO, "expiry-not-committed", "reason=\"%s\"",
                  outcome ? refusal_name(outcome->verdict) : status_text(status));
    }
}

static void expire_leases(struct chores *chores, uint64_t now_ms)
{
    const struct registry *registry = consensus_registry(chores->consensus);
    struct lease_expiry expiry;
    size_t cursor = 0;

    for (unsigned i = 0;
         i < EXPIRY_COUNT_MAX && leases_next_expired(chores->leases, now_ms, &cursor, &expiry);
         i++) {
        const struct node *node = registry_node_by_registration(registry, expiry.registration);
        struct command command = {.kind = COMMAND_LEASE_EXPIRED};

        if (!node || !node->registration.live) {
            leases_forget(chores->leases, expiry.registration);
            continue;
        }
        log_event(LOG_NOTICE, "lease-expired", "node=%s registration=%llu renewal=%llu",
                  node->name.text, (unsigned long long)expiry.registration,
                  (unsigned long long)expiry.renewal);
        command.rests.registration = expiry.registration;
        command.rests.renewal = expiry.renewal;
        consensus_propose(chores->consensus, &command, expiry_done, chores);
    }
}

static bool clock_is_steady(const struct chores *chores, uint64_t now_ms)
{
    enum { JUMP_MAX_S = 300 };
    uint64_t expected_s = chores->started_wall_s + (now_ms - chores->started_boot_ms) / 1000;
    uint64_t wall_s = time_wall_s();

    return wall_s <= expected_s + JUMP_MAX_S && expected_s <= wall_s + JUMP_MAX_S;
}

static void expire_manifest(struct chores *chores)
{
    const struct perimeter *perimeter = registry_perimeter(consensus_registry(chores->consensus));
    struct command command = {.kind = COMMAND_MANIFEST_EXPIRED};

    if (perimeter->manifest_version == 0 || perimeter->expired ||
        time_wall_s() <= perimeter->not_after_s) {
        return;
    }
    log_event(LOG_WARNING, "manifest-expired", "version=%llu",
              (unsigned long long)perimeter->manifest_version);
    registry_rest(consensus_registry(chores->consensus), &command.rests);
    consensus_propose(chores->consensus, &command, expiry_done, chores);
}

static bool has_purgeable(const struct registry *registry, uint64_t horizon_s)
{
    const struct disk *disk;
    const struct vm *vm;
    size_t vms = 0, disks = 0;

    while ((vm = registry_vm_next(registry, &vms))) {
        if (registry_vm_is_purgeable(registry, vm, horizon_s)) {
            return true;
        }
    }
    while ((disk = registry_second_disk_next(registry, &disks))) {
        if (registry_second_disk_is_purgeable(registry, disk, horizon_s)) {
            return true;
        }
    }
    return false;
}

/* Tickets of deleted VMs that no member takes any more need not be remembered, nor disks that are
 * erased. */
static void purge_tombstones(struct chores *chores, uint64_t now_ms)
{
    enum { INTERVAL_MS = 10 * 60 * 1000 };
    struct command command = {.kind = COMMAND_TOMBSTONES_PURGED,
                              .tombstones_purged = {time_wall_s() - CLOCK_SKEW_S}};

    if (now_ms < chores->purge_due_ms) {
        return;
    }
    chores->purge_due_ms = now_ms + INTERVAL_MS;
    if (has_purgeable(consensus_registry(chores->consensus), command.tombstones_purged.horizon_s)) {
        consensus_propose(chores->consensus, &command, expiry_done, chores);
    }
}

void chores_tick(struct chores *chores, enum hindrance hindrance, uint64_t now_ms)
{
    expire_leases(chores, now_ms);
    /* A wall clock that is not what the others have, or was set far away since the start, decides
     * nothing. */
    if (hindrance != HINDRANCE_CLOCK && clock_is_steady(chores, now_ms)) {
        expire_manifest(chores);
        purge_tombstones(chores, now_ms);
    }
}

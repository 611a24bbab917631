#include "tcd/replication/replica_internal.h"

#include "lib/transport/address.h"

#include <stdio.h>
#include <string.h>

static void on_changed(struct raft_change *request, int error)
{
    struct replica *replica = request->data;
    struct change change = replica->change;

    replica->change.is_active = false;
    if (error == 0 && change.removed_id != 0) {
        raft_transport_drop(replica->transport, change.removed_id);
    }
    change.done(change.argument, status_of_raft(error));
}

/* libraft's own checks abort the process where one change meets another: they are made here. */
static enum status change_begin(struct replica *replica, replica_done done, void *argument)
{
    TRY(replica_check_leader(replica));
    if (replica->change.is_active || replica->is_applying) {
        return STATUS_BUSY;
    }
    replica->change = (struct change){.is_active = true, .done = done, .argument = argument};
    replica->change.request.data = replica;
    return STATUS_OK;
}

static enum status change_begun(struct replica *replica, int error)
{
    if (error != 0) {
        replica->change.is_active = false;
        /* raft_assign() keeps a request that it refuses (RAFT_NOSPACE), and ends it some day. */
        replica->raft.legacy.change = NULL;
    }
    return status_of_raft(error);
}

/* libraft forgets to end a promotion whose last step it refuses for want of room. */
void replica_check_change(struct replica *replica)
{
    struct raft *raft = &replica->raft;

    if (replica->change.is_active && raft->legacy.change && raft->state == RAFT_LEADER &&
        raft->configuration_uncommitted_index == 0 && raft->leader_state.promotee_id == 0) {
        raft->legacy.change = NULL;
        on_changed(&replica->change.request, RAFT_NOSPACE);
    }
}

enum status replica_add(struct replica *replica, uint64_t raft_id, const char *address,
                        replica_done done, void *argument)
{
    char placeholder[32];
    struct address parsed;

    if (!address) {
        (void)snprintf(placeholder, sizeof placeholder, "member %llu", (unsigned long long)raft_id);
        address = placeholder;
    } else if (address_parse(address, &parsed) != STATUS_OK || parsed.is_unix || parsed.port == 0 ||
               strlen(address) >= REPLICA_ADDRESS_SIZE) {
        return STATUS_MALFORMED;
    }
    if (replica->raft.configuration.n >= REPLICA_MEMBER_MAX) {
        return STATUS_TOO_LARGE;
    }
    TRY(change_begin(replica, done, argument));
    return change_begun(
        replica, raft_add(&replica->raft, &replica->change.request, raft_id, address, on_changed));
}

enum status replica_assign(struct replica *replica, uint64_t raft_id, enum replica_role role,
                           replica_done done, void *argument)
{
    TRY(change_begin(replica, done, argument));
    return change_begun(replica, raft_assign(&replica->raft, &replica->change.request, raft_id,
                                             (int)role, on_changed));
}

enum status replica_remove(struct replica *replica, uint64_t raft_id, replica_done done,
                           void *argument)
{
    if (raft_id == replica->config.raft_id) {
        return STATUS_DENIED;
    }
    TRY(change_begin(replica, done, argument));
    replica->change.removed_id = raft_id;
    return change_begun(replica,
                        raft_remove(&replica->raft, &replica->change.request, raft_id, on_changed));
}

static void on_transferred(struct raft_transfer *request)
{
    struct replica *replica = request->data;
    struct transfer transfer = replica->transfer;

    replica->transfer.is_active = false;
    transfer.done(transfer.argument,
                  replica->raft.state == RAFT_LEADER ? STATUS_TIMEOUT : STATUS_OK);
}

enum status replica_step_down(struct replica *replica, uint64_t raft_id, replica_done done,
                              void *argument)
{
    int error;

    if (replica->transfer.is_active || replica->is_applying) {
        return STATUS_BUSY;
    }
    TRY(replica_check_leader(replica));
    replica->transfer = (struct transfer){.is_active = true, .done = done, .argument = argument};
    replica->transfer.request.data = replica;
    error = raft_transfer(&replica->raft, &replica->transfer.request, raft_id, on_transferred);
    if (error != 0) {
        replica->transfer.is_active = false;
    }
    return status_of_raft(error);
}

uint64_t replica_term(const struct replica *replica)
{
    return raft_current_term(&replica->raft);
}

uint64_t replica_leader(const struct replica *replica)
{
    const char *address;
    raft_id id = 0;

    if (replica->is_started && !replica->is_closing) {
        raft_leader((struct raft *)(uintptr_t)&replica->raft, &id, &address);
    }
    return id;
}

/* The follower's slot, or else the one that has been unused for longest. */
static size_t follower_slot(const struct replica *replica, uint64_t raft_id)
{
    const struct follower *followers = replica->followers;
    size_t slot = 0;

    for (size_t i = 1; i < REPLICA_MEMBER_MAX && followers[slot].raft_id != raft_id; i++) {
        if (followers[i].raft_id == raft_id ||
            followers[i].acknowledged_ms < followers[slot].acknowledged_ms) {
            slot = i;
        }
    }
    return slot;
}

void replica_note_acknowledgement(struct replica *replica, uint64_t raft_id)
{
    struct follower *follower = &replica->followers[follower_slot(replica, raft_id)];
    raft_index stored;

    if (!replica_leads_in(replica, replica->led_term) ||
        raft_match_index(&replica->raft, raft_id, &stored) != 0) {
        return;
    }
    if (follower->raft_id != raft_id || follower->term != replica->led_term) {
        *follower = (struct follower){.raft_id = raft_id,
                                      .term = replica->led_term,
                                      .target_index = raft_last_index(&replica->raft)};
    }
    follower->acknowledged_ms = time_boot_ms();
    if (stored >= follower->target_index) {
        follower->confirmed_ms = follower->acknowledged_ms;
        follower->target_index = raft_last_index(&replica->raft);
    }
}

static void fill_progress(const struct replica *replica, struct replica_member *member)
{
    const struct follower *follower = &replica->followers[follower_slot(replica, member->raft_id)];

    if (follower->raft_id == member->raft_id && follower->term == replica->led_term) {
        member->confirmed_ms = follower->confirmed_ms;
    }
    member->is_behind =
        member->role == REPLICA_VOTER &&
        time_boot_ms() >= (member->confirmed_ms ?: replica->led_ms) + REPLICA_BEHIND_MS;
}

size_t replica_members(const struct replica *replica,
                       struct replica_member ret_members[REPLICA_MEMBER_MAX])
{
    const struct raft_configuration *configuration = &replica->raft.configuration;
    size_t count = 0;

    for (; count < configuration->n && count < REPLICA_MEMBER_MAX; count++) {
        const struct raft_server *server = &configuration->servers[count];
        struct replica_member *member = &ret_members[count];

        *member = (struct replica_member){.raft_id = server->id,
                                          .role = (enum replica_role)server->role,
                                          .is_self = server->id == replica->config.raft_id};
        (void)snprintf(member->address, sizeof member->address, "%s", server->address);
        if (!member->is_self && replica_leads_in(replica, replica->led_term)) {
            fill_progress(replica, member);
        }
    }
    return count;
}

void replica_check_roll_calls(struct replica *replica)
{
    struct replica_member members[REPLICA_MEMBER_MAX];
    const size_t count = replica->roll_calls.first ? replica_members(replica, members) : 0;

    for (size_t i = 0; i < count; i++) {
        if (members[i].role == REPLICA_VOTER && !members[i].is_self &&
            members[i].confirmed_ms <= replica->roll_call_ms &&
            time_boot_ms() < replica->roll_call_ms + REPLICA_ROLL_CALL_MS) {
            return;
        }
    }
    reads_finish(&replica->roll_calls, STATUS_OK);
}

void replica_statistics(const struct replica *replica, struct replica_statistics *ret_statistics)
{
    struct raft *raft = (struct raft *)(uintptr_t)&replica->raft;

    *ret_statistics = (struct replica_statistics){
        .applied_index = replica->postponed.entry.size > 0 ? replica->postponed.index - 1
                                                           : raft_last_applied(raft),
        .last_index = raft_last_index(raft),
        .term = raft_current_term(raft),
        .stored_index = raft->last_stored,
        .acknowledged_term = replica->acknowledged_term,
        .is_intact = !replica_is_authenticated(replica) || replica->macs.anchor.is_intact,
        .entries_proposed = replica->entries_proposed,
        .commands_proposed = replica->commands_proposed,
        .snapshots_taken = replica->snapshots_taken,
        .snapshots_restored = replica->snapshots_restored,
        .disk_size = replica->disk_size,
        .disk_free = replica->disk_free,
        .is_disk_low = replica->is_disk_low,
        .commits = replica->commits,
        .syncs = replica->syncs,
    };
}

#include "tcd/members/levels.h"

#include "lib/base/log.h"
#include "lib/daemon/file.h"
#include "tcd/core/codec/level.h"

#include <stdio.h>

enum { PATH_SIZE = 512, HELD_SIZE_MAX = 16 };

/* The level at which it was asked, in decimal: what was held once says nothing about the next one.
 */
static enum status path_of(const struct levels *levels, char path[PATH_SIZE])
{
    return snprintf(path, PATH_SIZE, "%s/level-held", levels->state_directory) < PATH_SIZE
               ? STATUS_OK
               : STATUS_TOO_LARGE;
}

enum status levels_load(struct levels *levels)
{
    OWN(bytes) struct bytes bytes = {0};
    char path[PATH_SIZE];
    enum status status;

    TRY(path_of(levels, path));
    status = file_read(path, HELD_SIZE_MAX, &bytes);
    if (status != STATUS_OK) {
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    }
    levels->held = 0;
    for (size_t i = 0; i < bytes.size; i++) {
        if (bytes.data[i] < '0' || bytes.data[i] > '9' || i > 5) {
            return STATUS_MALFORMED;
        }
        levels->held = levels->held * 10 + (uint32_t)(bytes.data[i] - '0');
    }
    return STATUS_OK;
}

static enum status held_store(struct levels *levels, uint32_t level)
{
    char path[PATH_SIZE], text[HELD_SIZE_MAX];

    (void)snprintf(text, sizeof text, "%u", level);
    TRY(path_of(levels, path));
    TRY(file_replace(path, view_string(text)));
    levels->held = level;
    levels->is_provisional = false;
    return STATUS_OK;
}

/* A member that has just started passes through earlier levels while it applies its log. */
static bool level_is_known(const struct levels *levels, uint64_t now_ms)
{
    const uint64_t leader = consensus_leader(levels->consensus);
    const struct peer_report *report = peer_report(peers_find(levels->peers, leader), now_ms);
    struct replica_statistics own;

    if (leader == 0) {
        return false;
    }
    consensus_statistics(levels->consensus, &own);
    return consensus_leads(levels->consensus) ||
           (own.applied_index > 0 &&
            own.applied_index >= (report ? report->last_index : own.last_index));
}

enum status levels_hold(struct levels *levels, uint64_t now_ms)
{
    const bool is_known = level_is_known(levels, now_ms);

    TRY(held_store(levels, is_known ? registry_level(consensus_registry(levels->consensus))
                                    : LEVEL_LATEST));
    levels->is_provisional = !is_known;
    log_event(LOG_NOTICE, "level-held", "level=%u", levels->held);
    return STATUS_OK;
}

void levels_settle(struct levels *levels, uint64_t now_ms)
{
    if (levels->is_provisional && level_is_known(levels, now_ms)) {
        /* After a failure, the wider hold stays until the next tick. */
        (void)!levels_hold(levels, now_ms);
    }
}

enum status levels_release(struct levels *levels)
{
    const uint32_t level = levels->held;

    TRY(held_store(levels, 0));
    log_event(LOG_NOTICE, "level-released", "level=%u", level);
    return STATUS_OK;
}

bool levels_is_held(const struct levels *levels)
{
    return levels->held >= registry_level(consensus_registry(levels->consensus));
}

static bool anybody_holds(const struct levels *levels, uint64_t now_ms)
{
    bool held = levels_is_held(levels);

    for (size_t i = 0; i < levels->peers->count; i++) {
        const struct peer_report *report = peer_report(&levels->peers->peers[i], now_ms);

        held |= report && report->is_level_held;
    }
    return held;
}

static void raised(void *argument, enum status status, const struct outcome *outcome)
{
    const struct levels *levels = argument;

    /* STALE_VERSION: it was proposed again before the first one was applied. */
    if (status == STATUS_OK && outcome->verdict == REFUSAL_NONE) {
        log_event(LOG_NOTICE, "level-raised", "level=%u",
                  registry_level(consensus_registry(levels->consensus)));
    }
}

/* All that joined, voters or not yet: who has a copy of the log would halt. Who is silent may be of
 * any release. */
bool levels_all_know(const struct levels *levels, uint32_t level, uint64_t now_ms)
{
    const struct member *member;
    size_t cursor = 0;

    while ((member = registry_member_next(consensus_registry(levels->consensus), &cursor))) {
        if (member->raft_id != levels->consensus->raft_id &&
            peer_command_level(peers_find(levels->peers, member->raft_id), now_ms) < level) {
            return false;
        }
    }
    return level <= LEVEL_LATEST;
}

/* All steps are proposed together, so that no request is refused for a level in between. */
void levels_tick(struct levels *levels, uint64_t now_ms)
{
    if (anybody_holds(levels, now_ms)) {
        return;
    }
    for (uint32_t next = registry_level(consensus_registry(levels->consensus)) + 1;
         levels_all_know(levels, next, now_ms); next++) {
        struct command command = {.kind = COMMAND_LEVEL_RAISED, .level_raised = {next}};

        consensus_propose(levels->consensus, &command, raised, levels);
    }
}

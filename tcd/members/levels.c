#include "tcd/members/levels.h"

#include "lib/base/log.h"
#include "lib/daemon/file.h"
#include "tcd/state/proposals.h"

#include <stdio.h>

enum { PATH_SIZE = 512, HELD_SIZE_MAX = 16 };

/* The level at which it was asked, in decimal: what was held once says nothing about the next one.
 */
static enum status path_of(const struct tcd *tcd, char path[PATH_SIZE])
{
    return snprintf(path, PATH_SIZE, "%s/level-held", tcd->config.state_directory) < PATH_SIZE
               ? STATUS_OK
               : STATUS_TOO_LARGE;
}

enum status levels_load(struct tcd *tcd)
{
    OWN(bytes) struct bytes bytes = {0};
    char path[PATH_SIZE];
    enum status status;

    TRY(path_of(tcd, path));
    status = file_read(path, HELD_SIZE_MAX, &bytes);
    if (status != STATUS_OK) {
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    }
    tcd->level_held = 0;
    for (size_t i = 0; i < bytes.size; i++) {
        if (bytes.data[i] < '0' || bytes.data[i] > '9' || i > 5) {
            return STATUS_MALFORMED;
        }
        tcd->level_held = tcd->level_held * 10 + (uint32_t)(bytes.data[i] - '0');
    }
    return STATUS_OK;
}

enum status levels_hold(struct tcd *tcd)
{
    uint32_t level = registry_level(tcd_registry(tcd));
    char path[PATH_SIZE], text[HELD_SIZE_MAX];

    (void)snprintf(text, sizeof text, "%u", level);
    TRY(path_of(tcd, path));
    TRY(file_replace(path, view_string(text)));
    tcd->level_held = level;
    log_event(LOG_NOTICE, "level-held", "level=%u", level);
    return STATUS_OK;
}

bool levels_is_held(const struct tcd *tcd)
{
    return tcd->level_held == registry_level(tcd_registry(tcd));
}

static bool anybody_holds(const struct tcd *tcd, uint64_t now_ms)
{
    bool held = levels_is_held(tcd);

    for (size_t i = 0; i < tcd->peers.count; i++) {
        const struct peer_report *report = peer_report(&tcd->peers.peers[i], now_ms);

        held |= report && report->is_level_held;
    }
    return held;
}

static void raised(void *argument, enum status status, const struct outcome *outcome)
{
    const struct tcd *tcd = argument;

    /* STALE_VERSION: it was proposed again before the first one was applied. */
    if (status == STATUS_OK && outcome->verdict == REFUSAL_NONE) {
        log_event(LOG_NOTICE, "level-raised", "level=%u", registry_level(tcd_registry(tcd)));
    }
}

/* All that joined, voters or not yet: who has a copy of the log would halt. Who is silent may be of
 * any release. */
bool levels_all_know(const struct tcd *tcd, uint32_t level, uint64_t now_ms)
{
    const struct member *member;
    size_t cursor = 0;

    while ((member = registry_member_next(tcd_registry(tcd), &cursor))) {
        if (member->raft_id != tcd->raft_id &&
            peer_command_level(peers_find(&tcd->peers, member->raft_id), now_ms) < level) {
            return false;
        }
    }
    return level <= LEVEL_LATEST;
}

/* All steps are proposed together, so that no request is refused for a level in between. */
void levels_tick(struct tcd *tcd, uint64_t now_ms)
{
    if (anybody_holds(tcd, now_ms)) {
        return;
    }
    for (uint32_t next = registry_level(tcd_registry(tcd)) + 1; levels_all_know(tcd, next, now_ms);
         next++) {
        struct command command = {.kind = COMMAND_LEVEL_RAISED, .level_raised = {next}};

        propose(tcd->replica, &command, raised, tcd);
    }
}

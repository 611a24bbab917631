#include "tcd/state/state_keeper.h"

#include "lib/base/log.h"
#include "lib/transport/timer.h"
#include "tcd/state/state_number.h"

#include <stdlib.h>
#include <string.h>

enum {
    ELECTION_PAUSE_MS = 60 * 1000,
    PAUSE_MAX_MS = 4 * 60 * 60 * 1000,
};

struct waiting {
    struct waiting *next;
    void (*done)(void *argument);
    void *argument;
    uint64_t since_ms;
};

struct state_keeper {
    struct host *host;
    char *folder;
    struct state_anchor *anchor;
    struct waiting *next, *running; /* for the next raise, and for the one under way */
    bool is_raising, has_failed;
    uint64_t raised_ms, raised_term, term;
};

enum status state_keeper_new(struct host *host, const char *folder, struct state_anchor *anchor,
                             struct state_keeper **ret_keeper)
{
    struct state_keeper *keeper = calloc(1, sizeof *keeper);

    if (!keeper) {
        return STATUS_NO_MEMORY;
    }
    keeper->folder = strdup(folder);
    if (!keeper->folder) {
        free(keeper);
        return STATUS_NO_MEMORY;
    }
    keeper->host = host;
    keeper->anchor = anchor;
    keeper->raised_ms = time_boot_ms();
    *ret_keeper = keeper;
    return STATUS_OK;
}

static void waiting_end(struct waiting **list)
{
    struct waiting *each = TAKE(*list);

    while (each) {
        struct waiting *next = each->next;

        each->done(each->argument);
        free(each);
        each = next;
    }
}

void state_keeper_free(struct state_keeper *keeper)
{
    if (keeper) {
        waiting_end(&keeper->running);
        waiting_end(&keeper->next);
        free(keeper->folder);
        free(keeper);
    }
}

static enum status raise_number(void *argument, struct tpm *tpm)
{
    struct state_keeper *keeper = argument;
    struct state_number_place place = {keeper->folder, tpm, keeper->anchor};
    struct state_number_store store = state_number_store_of(&place);

    return state_number_raise(&store);
}

static void raise_begin(struct state_keeper *keeper);

static void raised(void *argument, struct host_report *report)
{
    struct state_keeper *keeper = argument;

    if (keeper->anchor && report->status != STATUS_OK) {
        keeper->has_failed = true;
        return;
    }
    keeper->is_raising = false;
    if (report->status != STATUS_OK && report->status != STATUS_CLOSED) {
        log_event(LOG_WARNING, "state-not-numbered",
                  "reason=\"%s\" hint=\"an older copy of this member's state would not be known as "
                  "one: let nobody put one back\"",
                  status_text(report->status));
    }
    waiting_end(&keeper->running);
    if (keeper->next && !keeper->is_raising && report->status != STATUS_CLOSED) {
        raise_begin(keeper);
    }
}

static void raise_begin(struct state_keeper *keeper)
{
    enum status status;

    keeper->running = TAKE(keeper->next);
    keeper->is_raising = true;
    keeper->raised_ms = time_boot_ms();
    keeper->raised_term = keeper->term;
    status = host_send_urgent(
        keeper->host, &(struct host_work){.run = raise_number, .argument = keeper}, raised, keeper);
    if (status != STATUS_OK && keeper->anchor) {
        keeper->has_failed = true;
    } else if (status != STATUS_OK) {
        keeper->is_raising = false;
        waiting_end(&keeper->running);
    }
}

void state_keeper_keep(struct state_keeper *keeper, void (*done)(void *argument), void *argument)
{
    struct waiting *waiting =
        keeper->anchor || host_is_well(keeper->host) ? malloc(sizeof *waiting) : NULL;

    if (!waiting && keeper->anchor) {
        keeper->has_failed = true;
        return;
    }
    if (!waiting) {
        done(argument);
        return;
    }
    *waiting = (struct waiting){keeper->next, done, argument, time_boot_ms()};
    keeper->next = waiting;
    if (!keeper->is_raising) {
        raise_begin(keeper);
    }
}

static bool is_late(const struct waiting *waiting, uint64_t now_ms)
{
    for (; waiting; waiting = waiting->next) {
        if (now_ms - waiting->since_ms >= KEEPER_PATIENCE_MS) {
            return true;
        }
    }
    return false;
}

void state_keeper_tick(struct state_keeper *keeper, uint64_t term, uint64_t now_ms)
{
    uint64_t since_ms = now_ms - keeper->raised_ms;
    /* A closed member raises the number in the election itself. */
    bool follows_election = !keeper->anchor && term != keeper->raised_term;
    bool is_due = since_ms >= (follows_election ? ELECTION_PAUSE_MS : PAUSE_MAX_MS);

    keeper->term = term;
    if (!keeper->anchor && (keeper->running || keeper->next) &&
        (!host_is_well(keeper->host) || is_late(keeper->running, now_ms) ||
         is_late(keeper->next, now_ms))) {
        log_event(LOG_WARNING, "state-number-late", "hint=\"the TPM does not answer in time\"");
        waiting_end(&keeper->running);
        waiting_end(&keeper->next);
    }
    if (is_due && !keeper->is_raising) {
        raise_begin(keeper);
    }
}

bool state_keeper_has_failed(const struct state_keeper *keeper)
{
    return keeper->has_failed;
}

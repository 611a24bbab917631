/*
 * tccp-share without a command. Invariants:
 *
 * - Once it has started, only a signal ends it.
 * - Whatever the leader sends, it uses a bounded part of one CPU.
 */
#include "cli/share/commands.h"

#include "lib/base/arithmetic.h"
#include "lib/client/base/files.h"
#include "lib/client/share/share_answerer.h"
#include "lib/client/share/share_manifest.h"
#include "lib/daemon/daemon.h"

#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <time.h>

enum {
    WATCH_MS = 4000,
    RETRY_MS = 1000,
    PAUSE_SLICE_MS = 100,
    SESSION_AGE_MAX_S = 300, /* half of the time for which its certificate is valid */
    CALM_S = 30,             /* without a failure, after which a trouble is over */
    /* After a burst of about this much CPU time, it works for one part of the time in so many. */
    BURST_MS = 3000,
    DUTY_DIVISOR = 10,
};

static volatile sig_atomic_t is_stopping;

struct service {
    const struct share_call *call;
    struct client_context working; /* for sessions; its failures go to `failure` */
    struct client_failure failure;
    struct share_answerer *answerer;
    bool was_ready;
    const char *trouble; /* the code of the failure that was last reported, or NULL */
    uint64_t failed_s;
    uint64_t reminded_version;
    uint64_t cpu_ms, paid_ms; /* the CPU time so far, and when pauses will have paid for it */
};

static void on_signal(UNUSED int number)
{
    is_stopping = true;
}

static bool is_cancelled(UNUSED void *argument)
{
    return is_stopping;
}

static uint64_t clock_ms(clockid_t clock)
{
    struct timespec time;

    (void)clock_gettime(clock, &time);
    return (uint64_t)time.tv_sec * 1000 + (uint64_t)time.tv_nsec / 1000000;
}

/* Sleeps for at least so long, and for as long as the CPU time that was used requires. */
static void pause_for(struct service *service, unsigned minimum_ms)
{
    const uint64_t now_ms = clock_ms(CLOCK_MONOTONIC), cpu_ms = clock_ms(CLOCK_PROCESS_CPUTIME_ID);
    const uint64_t credit_ms = (uint64_t)BURST_MS * DUTY_DIVISOR;

    service->paid_ms =
        max_u64(service->paid_ms, now_ms) + (cpu_ms - service->cpu_ms) * DUTY_DIVISOR;
    service->cpu_ms = cpu_ms;
    while (!is_stopping && clock_ms(CLOCK_MONOTONIC) + credit_ms <
                               max_u64(now_ms + minimum_ms + credit_ms, service->paid_ms)) {
        (void)poll(NULL, 0, PAUSE_SLICE_MS);
    }
}

/* Tells the customer of a new manifest before a VM has to wait for it. The leader shows none to a
 * key that no VM names, so a failure is not reported. */
static void approval_remind(struct service *service, struct client_session *session)
{
    OWN(share_manifests) struct share_manifests manifests = {0};
    struct share_state state = service->call->state;

    state.client = &service->working;
    if (file_exists(share_state_path(&state, "pin", NULL).text) &&
        share_manifests_fetch(&state, session, &manifests) == EXIT_DONE &&
        share_manifests_await_approval(&manifests) &&
        manifests.in_force->manifest->version != service->reminded_version) {
        service->reminded_version = manifests.in_force->manifest->version;
        client_warn(state.client, "not-approved",
                    "manifest %" PRIu64 " awaits your approval: run `tccp-share approve`",
                    service->reminded_version);
    }
}

static enum exit_code session_serve(struct service *service)
{
    OWN(client_session) struct client_session *session = NULL;
    const uint64_t start_s = now_s();
    struct share_outcome outcome;

    CLIENT_TRY(share_connect(service->call, &service->working, &session));
    session_heed_interruptions(session, true);
    for (unsigned wait_ms = 0; !is_stopping && now_s() - start_s < SESSION_AGE_MAX_S;
         wait_ms = WATCH_MS) {
        session_restart_timeout(session);
        CLIENT_TRY(share_answerer_step(service->answerer, session, NULL, wait_ms, &outcome));
        if (!service->was_ready) {
            client_note(&service->working, "ready");
            service->was_ready = true;
        } else if (service->trouble &&
                   (outcome.released_count > 0 || now_s() - service->failed_s > CALM_S)) {
            client_note(&service->working, "working again");
            service->trouble = NULL;
        }
        if (wait_ms == 0) {
            approval_remind(service, session);
        }
        pause_for(service, 0);
    }
    return EXIT_DONE;
}

static void trouble_report(struct service *service)
{
    const struct client_failure *failure = &service->failure;

    if (!is_stopping && (!service->trouble || strcmp(service->trouble, failure->code) != 0)) {
        client_warn(&service->working, failure->code, "%s; it keeps trying%s%s", failure->text,
                    *failure->hint ? "; " : "", failure->hint);
    }
    service->trouble = failure->code;
    service->failed_s = now_s();
}

enum exit_code share_serve(struct share_call *call)
{
    struct service service = {.call = call, .working = call->client, .failure.code = ""};
    OWN(share_answerer) struct share_answerer *answerer = NULL;
    struct client_context verbose;
    bool is_new;

    (void)signal(SIGINT, on_signal);
    (void)signal(SIGTERM, on_signal);
    CLIENT_TRY(share_prepare(call));
    if (call->is_pinned) {
        CLIENT_TRY(share_state_create(&call->state, "pin", NULL, view_string(""), &is_new));
    }
    service.working.failure = &service.failure;
    service.working.listener.is_cancelled = is_cancelled;
    verbose = service.working;
    verbose.verbose = true;
    CLIENT_TRY(share_answerer_new(&verbose, SHARE_ASKED, &answerer));
    service.answerer = answerer;
    /* An outage of the coordinator must not hold up the start of the user's other units. */
    notify_ready();
    while (!is_stopping) {
        if (session_serve(&service) != EXIT_DONE) {
            trouble_report(&service);
            pause_for(&service, RETRY_MS);
        }
    }
    return EXIT_DONE;
}

#include "web/poll.h"

#include "web/reports.h"
#include "web/usages.h"

#include "lib/client/disk/disk_find.h"
#include "lib/client/vm/vm_find.h"
#include "lib/settings/user_key.h"
#include "lib/transport/address.h"
#include "lib/transport/timer.h"

#include <stdio.h>
#include <stdlib.h>
#include <uv.h>

enum { ANSWER_TIMEOUT_S = 5, LIST_TIMEOUT_S = 15, VERIFY_TIMEOUT_MS = 8000, EVENT_COUNT = 200 };

struct member_probe {
    char name[NAME_LENGTH_MAX + 1], address[ADDRESS_TEXT_SIZE];
    const struct user_settings *settings;
    Tccp__AdminResponse *status, *metrics;
    struct client_failure failure;
};

struct polled_lists {
    uint64_t at_s;
    Tccp__AdminResponse *vms, *disks, *quotas, *events;
    struct vm_verification *verifications;
    struct web_report *reports;
    size_t report_count;
    struct web_usage *usages;
    size_t usage_count;
};

struct web_poll {
    struct client_context client;
    struct user_settings settings;
    struct client_failure failure;
    enum exit_code result;
    uint64_t at_s;
    bool is_staff;
    struct digest caller;
    Tccp__AdminResponse *status, *membership, *nodes, *networks, *references;
    struct polled_lists lists;
    struct member_probe members[WEB_MEMBER_COUNT_MAX];
    size_t member_count;
};

struct client_context web_context_of(const struct user_settings *settings,
                                     struct client_failure *failure)
{
    struct client_context client = *settings->client;

    /* The page shows what is wrong. An alert would be repeated in the terminal at every poll. */
    client.listener.on_event = NULL;
    client.quiet = true;
    client.timeout_s = ANSWER_TIMEOUT_S;
    client.failure = failure;
    return client;
}

enum exit_code web_session_open(const struct user_settings *settings, bool bare,
                                struct client_session **ret_session)
{
    struct session_config config = {.relay = NULL};

    CLIENT_TRY(user_addresses(settings, &config.addresses));
    CLIENT_TRY(user_credentials_load(settings, bare, &config));
    return client_session_open(settings->client, &config, ret_session);
}

/* Replaces *response only on success. */
static enum exit_code ask(struct client_session *session, const char *what,
                          Tccp__AdminRequest *request, Tccp__AdminResponse **response)
{
    OWN(admin_response) Tccp__AdminResponse *answer = NULL;

    session_restart_timeout(session);
    CLIENT_TRY(session_ask(session, SESSION_READ, what, request, &answer));
    admin_response_cleanup(response);
    *response = TAKE(answer);
    return EXIT_DONE;
}

/* Members of earlier releases refuse newer requests, and that is not a failure of the poll. */
static enum exit_code unless_refused(const struct client_session *session, enum exit_code result)
{
    return session_refusal(session) == REFUSAL_NONE ? result : EXIT_DONE;
}

static enum exit_code status_ask(struct client_session *session, Tccp__AdminResponse **response)
{
    return ask(session, "ask for the status", ADMIN_EMPTY(status), response);
}

/* --- the leader --- */

static bool deadline_has_passed(void *argument)
{
    return time_boot_ms() >= *(const uint64_t *)argument;
}

/* The VMs that this does not reach in time stay unverified. The library remembers its results, so
 * the next poll gets further. */
static enum exit_code verifications_ask(struct web_poll *poll)
{
    const Tccp__VmsReply *vms = poll->lists.vms->vms;
    uint64_t deadline_ms = time_boot_ms() + VERIFY_TIMEOUT_MS;
    struct client_context client = poll->client;
    struct user_settings settings = poll->settings;
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *status = NULL;
    enum exit_code result;

    poll->lists.verifications = calloc(vms->n_vms + 1, sizeof *poll->lists.verifications);
    if (!poll->lists.verifications) {
        return client_fail_status(&client, "verify the VMs", STATUS_NO_MEMORY);
    }
    client.listener =
        (struct client_listener){.is_cancelled = deadline_has_passed, .argument = &deadline_ms};
    settings.client = &client;
    CLIENT_TRY(web_session_open(&settings, false, &session));
    session_heed_interruptions(session, true);
    /* A session knows whose it is only after its first answer. */
    CLIENT_TRY(status_ask(session, &status));
    result = client_vms_verify(session, (const Tccp__VmStatus *const *)vms->vms, vms->n_vms,
                               poll->lists.verifications);
    return deadline_has_passed(&deadline_ms) ? EXIT_DONE : result;
}

static enum exit_code lists_ask(struct web_poll *poll, struct client_session *session)
{
    OWN(admin_response) Tccp__AdminResponse *disks = NULL;
    Tccp__EventsGet events = TCCP__EVENTS_GET__INIT;
    struct polled_lists *lists = &poll->lists;
    enum exit_code result;

    lists->at_s = now_s();
    session_set_timeout(session, LIST_TIMEOUT_S);
    CLIENT_TRY(vms_ask(session, &lists->vms));
    result = disks_ask(session, "", &disks);
    if (result == EXIT_DONE) {
        lists->disks = TAKE(disks);
    }
    CLIENT_TRY(unless_refused(session, result));
    events.tail = EVENT_COUNT;
    result = ask(session, "get the events", ADMIN_REQUEST(events_get, &events), &lists->events);
    CLIENT_TRY(unless_refused(session, result));
    result = ask(session, "get the quota", ADMIN_EMPTY(quotas_list), &lists->quotas);
    CLIENT_TRY(unless_refused(session, result));
    if (poll->is_staff) {
        return EXIT_DONE;
    }
    CLIENT_TRY(verifications_ask(poll));
    CLIENT_TRY(web_reports_ask(session, lists->vms->vms, &lists->reports, &lists->report_count));
    return web_usages_ask(session, lists->vms->vms, &lists->usages, &lists->usage_count);
}

static enum exit_code staff_ask(struct web_poll *poll, struct client_session *session)
{
    CLIENT_TRY(ask(session, "list the nodes", ADMIN_EMPTY(nodes_list), &poll->nodes));
    CLIENT_TRY(
        ask(session, "list the reference sets", ADMIN_EMPTY(references_list), &poll->references));
    return unless_refused(
        session, ask(session, "list the networks", ADMIN_EMPTY(networks_list), &poll->networks));
}

static enum exit_code leader_ask(struct web_poll *poll, bool with_lists)
{
    OWN(client_session) struct client_session *session = NULL;

    CLIENT_TRY(web_session_open(&poll->settings, false, &session));
    /* Any member answers the first request. The second one leads to the leader, whose status is
     * more complete. */
    CLIENT_TRY(status_ask(session, &poll->status));
    poll->is_staff = session_is_staff(session);
    poll->caller = session_caller(session);
    CLIENT_TRY(ask(session, "list the members", ADMIN_EMPTY(members_list), &poll->membership));
    CLIENT_TRY(status_ask(session, &poll->status));
    if (poll->is_staff) {
        CLIENT_TRY(staff_ask(poll, session));
    }
    return with_lists ? lists_ask(poll, session) : EXIT_DONE;
}

/* A session renews an expired certificate by itself. This replaces a missing or rejected one. */
static enum exit_code enroll(const struct user_settings *settings)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(bytes) struct bytes der = {0};
    struct certificate certificate;

    CLIENT_TRY(web_session_open(settings, true, &session));
    CLIENT_TRY(session_enroll(session, "enroll", &der, &certificate));
    return identity_store_certificate(settings->client, session_identity(session),
                                      bytes_view(&der));
}

static enum exit_code coordinator_ask(struct web_poll *poll, bool with_lists)
{
    const enum exit_code result = leader_ask(poll, with_lists);

    /* A certificate that is damaged, or belongs to an earlier key, causes EXIT_FAILED. */
    if (poll->status || (result != EXIT_DENIED && result != EXIT_FAILED)) {
        return result;
    }
    CLIENT_TRY(enroll(&poll->settings));
    return leader_ask(poll, with_lists);
}

/* --- each member --- */

static const Tccp__MembersReply *membership_of(const struct web_poll *poll)
{
    if (poll->membership) {
        return poll->membership->members;
    }
    return poll->status ? poll->status->status->members : NULL;
}

static void member_add(struct web_poll *poll, const char *name, const char *address)
{
    if (poll->member_count < WEB_MEMBER_COUNT_MAX) {
        struct member_probe *member = &poll->members[poll->member_count++];

        member->settings = &poll->settings;
        (void)snprintf(member->name, sizeof member->name, "%s", name);
        (void)snprintf(member->address, sizeof member->address, "%s", address);
    }
}

static void members_find(struct web_poll *poll, const struct web_poll *previous)
{
    const Tccp__MembersReply *listed = membership_of(poll);

    if (listed && listed->n_members > 0) {
        for (size_t i = 0; i < listed->n_members; i++) {
            member_add(poll, listed->members[i]->name, listed->members[i]->address);
        }
    } else if (previous) {
        for (size_t i = 0; i < previous->member_count; i++) {
            member_add(poll, previous->members[i].name, previous->members[i].address);
        }
    }
}

static void member_ask(void *argument)
{
    struct member_probe *member = argument;
    struct user_settings settings = *member->settings;
    struct client_context client = *settings.client;
    OWN(client_session) struct client_session *session = NULL;

    client.failure = &member->failure;
    settings.client = &client;
    settings.addresses[0] = member->address;
    settings.address_count = 1;
    if (web_session_open(&settings, false, &session) == EXIT_DONE &&
        status_ask(session, &member->status) == EXIT_DONE) {
        (void)ask(session, "get the metrics", ADMIN_EMPTY(metrics_get), &member->metrics);
    }
}

/* Each member gets a thread, so that the timeouts of frozen members do not add up. */
static void members_ask(struct web_poll *poll)
{
    uv_thread_t threads[WEB_MEMBER_COUNT_MAX];
    size_t count = 0;

    for (size_t i = 0; i < poll->member_count; i++) {
        if (uv_thread_create(&threads[count], member_ask, &poll->members[i]) == 0) {
            count++;
        } else {
            member_ask(&poll->members[i]);
        }
    }
    while (count > 0) {
        (void)uv_thread_join(&threads[--count]);
    }
}

/* --- the whole poll --- */

struct web_poll *web_poll_run(const struct user_settings *settings, const struct web_poll *previous,
                              bool with_lists)
{
    struct web_poll *poll = calloc(1, sizeof *poll);

    if (!poll) {
        return NULL;
    }
    poll->settings = *settings;
    poll->settings.client = &poll->client;
    poll->client = web_context_of(settings, &poll->failure);
    poll->is_staff = previous && previous->is_staff;
    poll->result = coordinator_ask(poll, with_lists);
    if (poll->is_staff) {
        members_find(poll, previous);
        members_ask(poll);
    }
    poll->at_s = now_s();
    return poll;
}

void web_poll_inherit(struct web_poll *poll, struct web_poll *previous)
{
    if (previous && poll->result == EXIT_DONE && poll->lists.at_s == 0) {
        poll->lists = previous->lists;
        previous->lists = (struct polled_lists){0};
    }
}

#define REPLY(response, kind) ((response) ? (response)->kind : NULL)

static void members_show(const struct web_poll *poll, struct web_snapshot *snapshot)
{
    for (size_t i = 0; i < poll->member_count; i++) {
        const struct member_probe *member = &poll->members[i];

        snapshot->members[snapshot->member_count++] = (struct web_member){
            .name = member->name,
            .address = member->address,
            .status = REPLY(member->status, status),
            .metrics = REPLY(member->metrics, metrics),
            .failure = member->failure.text,
        };
        if (!snapshot->status && member->status) {
            snapshot->status = member->status->status;
            snapshot->membership = snapshot->status->members;
        }
    }
}

struct web_snapshot web_poll_snapshot(const struct web_poll *poll)
{
    struct web_snapshot snapshot = {0};

    if (!poll) {
        return snapshot;
    }
    snapshot = (struct web_snapshot){
        .polled_at_s = poll->at_s,
        .failure = poll->result == EXIT_DONE ? NULL : poll->failure.text,
        .hint = poll->result == EXIT_DONE ? NULL : poll->failure.hint,
        .is_staff = poll->is_staff,
        .caller = poll->caller,
        .status = REPLY(poll->status, status),
        .membership = membership_of(poll),
        .nodes = REPLY(poll->nodes, nodes),
        .networks = REPLY(poll->networks, networks),
        .references = REPLY(poll->references, references),
        .listed_at_s = poll->lists.at_s,
        .vms = REPLY(poll->lists.vms, vms),
        .verifications = poll->lists.verifications,
        .disks = REPLY(poll->lists.disks, disks),
        .quotas = REPLY(poll->lists.quotas, quotas),
        .events = REPLY(poll->lists.events, events),
        .reports = poll->lists.reports,
        .report_count = poll->lists.report_count,
        .usages = poll->lists.usages,
        .usage_count = poll->lists.usage_count,
    };
    members_show(poll, &snapshot);
    return snapshot;
}

void web_poll_free(struct web_poll *poll)
{
    if (!poll) {
        return;
    }
    for (size_t i = 0; i < poll->member_count; i++) {
        admin_response_cleanup(&poll->members[i].status);
        admin_response_cleanup(&poll->members[i].metrics);
    }
    admin_response_cleanup(&poll->status);
    admin_response_cleanup(&poll->membership);
    admin_response_cleanup(&poll->nodes);
    admin_response_cleanup(&poll->networks);
    admin_response_cleanup(&poll->references);
    admin_response_cleanup(&poll->lists.vms);
    admin_response_cleanup(&poll->lists.disks);
    admin_response_cleanup(&poll->lists.quotas);
    admin_response_cleanup(&poll->lists.events);
    free(poll->lists.verifications);
    free(poll->lists.reports);
    free(poll->lists.usages);
    free(poll);
}

/* The requests for monitoring: this member's metrics, and the recent events. */
#include "lib/base/message.h"
#include "lib/daemon/daemon.h"
#include "tcd/admin/admin_list.h"
#include "tcd/reconcile/token/token_issuer.h"
#include "tcd/state/activity.h"

#include <uv.h>

void admin_metrics_get(struct admin_call *call)
{
    const struct admin *admin = call->session->admin;
    struct measures measures = *activity_measures(admin->activity);
    struct replica_statistics statistics = {0};
    struct measures_message message;
    size_t resident_size;

    if (admin->consensus->replica) {
        consensus_statistics(admin->consensus, &statistics);
    }
    measures.values[MEASURE_COMMANDS] = statistics.commands_proposed;
    measures.timings[TIMING_COMMIT] = statistics.commits;
    measures.timings[TIMING_SYNC] = statistics.syncs;
    measures.values[MEASURE_LOG_LINES_DROPPED] = daemon_log_dropped();
    if (uv_resident_set_memory(&resident_size) == 0) {
        measures.values[MEASURE_RESIDENT_BYTES] = resident_size;
    }
    node_server_measure(admin->node_server, &measures);
    token_issuer_measure(admin->tokens, &measures);
    measures_to_message(&measures, &message);
    admin_answer(call, &message.reply.base);
}

static void fill_event(Tccp__Event *item, const struct cluster_event *event, bool is_for_customer)
{
    tccp__event__init(item);
    item->index = event->index;
    item->revision = event->revision;
    item->time_s = event->time_s;
    item->kind = protobuf_string(event->kind.text);
    item->subject_type = protobuf_string(event->subject_type);
    item->subject = protobuf_string(event->subject.text);
    item->text = protobuf_string(event->text);
    item->actor = protobuf_string(event->actor.text);
    item->warning = event->is_warning;
    item->subject_id = message_optional_digest(&event->subject_id);
    if (event->refusal != REFUSAL_NONE) {
        item->refusal = protobuf_string(refusal_name(event->refusal));
    }
    if (!is_for_customer) {
        item->node = protobuf_string(event->node.text);
    }
}

void admin_events_get(struct admin_call *call)
{
    const struct admin_session *session = call->session;
    const Tccp__EventsGet *get = call->request->events_get;
    const bool is_customer = session->caller == CALLER_CUSTOMER;
    const struct event_query query = {
        .customer = is_customer ? &session->key_id : NULL,
        .from = get->from ? &(struct event_cursor){get->from->era, get->from->index} : NULL,
        .tail = get->tail,
    };
    Tccp__EventsReply reply = TCCP__EVENTS_REPLY__INIT;
    Tccp__EventCursor next = TCCP__EVENT_CURSOR__INIT;
    OWN(admin_list) struct admin_list list = {0};
    struct event_page page;

    activity_events(session->admin->activity, admin_registry(session->admin), &query, &page);
    if (!admin_list_make(call, page.count, sizeof(Tccp__Event), &list)) {
        return;
    }
    for (size_t i = 0; i < page.count; i++) {
        fill_event(list.pointers[i], page.events[i], is_customer);
    }
    next.era = page.next.era;
    next.index = page.next.index;
    reply.n_events = page.count;
    reply.events = (Tccp__Event **)list.pointers;
    reply.next = &next;
    reply.has_more = page.has_more;
    reply.gap = page.has_gap;
    admin_answer(call, &reply.base);
}

#include "tcd/state/activity.h"

#include "tcd/core/vm/restarts.h"

#include <stdlib.h>

/* A migration is not timed if this many later ones begin before it ends. */
enum { TIMED_MIGRATION_COUNT = 1024 };

struct activity {
    uint64_t first, end;  /* event n is at n % ACTIVITY_EVENT_COUNT, for first <= n < end */
    uint64_t known_index; /* no event from this entry of the audit log on was dropped */
    struct measures measures;
    struct timed_migration {
        uint64_t id, began_ms;
    } migrations[TIMED_MIGRATION_COUNT];
    struct cluster_event events[ACTIVITY_EVENT_COUNT];
};

enum status activity_new(struct activity **ret_activity)
{
    *ret_activity = calloc(1, sizeof **ret_activity);
    return *ret_activity ? STATUS_OK : STATUS_NO_MEMORY;
}

void activity_free(struct activity *activity)
{
    free(activity);
}

/* --- counts --- */

static const struct {
    enum command_kind kind;
    enum measure measure;
} counted_entries[] = {
    {COMMAND_NODE_REGISTERED, MEASURE_REGISTRATIONS_ACCEPTED},
    {COMMAND_NODE_QUARANTINED, MEASURE_RENEWALS_REFUSED},
    {COMMAND_LEASE_EXPIRED, MEASURE_LEASES_EXPIRED},
    {COMMAND_LAUNCHED, MEASURE_LAUNCHES_DONE},
    {COMMAND_MIGRATION_DONE, MEASURE_MIGRATIONS_DONE},
    {COMMAND_MIGRATION_ABORTED, MEASURE_MIGRATIONS_ABORTED},
    {COMMAND_SNAPSHOT_TAKEN, MEASURE_SNAPSHOTS_DONE},
    {COMMAND_SNAPSHOT_FAILED, MEASURE_SNAPSHOTS_FAILED},
};

/* A start that fails also leaves the VM lost. It counts apart, because any customer can cause one
 * with a bad image, and must not be able to page the operator that way. */
static void count_end(uint64_t *values, const struct vm *vm, enum command_kind kind,
                      const struct audit_entry *entry)
{
    /* An entry without a detail only confirms the loss of a VM that was fenced before. */
    const bool is_new = kind == COMMAND_VM_FENCED || audit_entry_text(entry, "detail").size > 0;

    if (vm && vm->state == VM_LOST && is_new) {
        const bool has_run = vm->lost_with_node && !restarts_have_failed(vm);

        values[has_run ? MEASURE_VMS_LOST : MEASURE_LAUNCHES_FAILED]++;
    }
}

static void count_response(uint64_t *values, struct view name)
{
    for (enum health_response response = HEALTH_NOTIFY; response < HEALTH_RESPONSE_COUNT;
         response++) {
        values[measure_of_response(response)] +=
            view_equal(name, view_string(health_response_name(response)));
    }
}

static void time_migration(struct activity *activity, enum command_kind kind, uint64_t id,
                           uint64_t now_ms)
{
    struct timed_migration *timed = &activity->migrations[id % TIMED_MIGRATION_COUNT];

    if (kind == COMMAND_MIGRATION_AUTHORIZED) {
        *timed = (struct timed_migration){id, now_ms};
    } else if (timed->id == id) {
        histogram_add(&activity->measures.timings[TIMING_MIGRATION],
                      (now_ms - timed->began_ms) * 1000);
    }
}

static void count_entry(struct activity *activity, const struct registry *registry,
                        enum command_kind kind, const struct audit_entry *entry, uint64_t now_ms)
{
    uint64_t *values = activity->measures.values;

    for (size_t i = 0; i < ARRAY_SIZE(counted_entries); i++) {
        values[counted_entries[i].measure] += counted_entries[i].kind == kind;
    }
    if (kind == COMMAND_VM_STOPPED || kind == COMMAND_VM_FENCED) {
        count_end(values, registry_vm(registry, &entry->vm), kind, entry);
    } else if (kind == COMMAND_HEALTH_JUDGED) {
        count_response(values, audit_entry_text(entry, "response"));
    } else if (kind == COMMAND_MIGRATION_AUTHORIZED || kind == COMMAND_MIGRATION_DONE) {
        time_migration(activity, kind, audit_entry_number(entry, "migration"), now_ms);
    }
}

/* Renewals and unchanged verdicts have no entries in the audit log. */
static void count_items(uint64_t *values, const struct command *command,
                        const struct outcome *outcome)
{
    if (command->kind == COMMAND_RENEWAL_BATCH) {
        for (size_t i = 0; i < outcome->item_count; i++) {
            values[outcome->items[i] == REFUSAL_NONE ? MEASURE_RENEWALS_ACCEPTED
                                                     : MEASURE_RENEWALS_REFUSED]++;
        }
    } else if (command->kind == COMMAND_HEALTH_JUDGED) {
        for (unsigned i = 0; i < command->health_judged.count; i++) {
            const struct health_item *item = &command->health_judged.items[i];

            if (item->result.verdict != VERDICT_NONE) {
                values[measure_of_verdict(item->property, item->result.verdict)]++;
            }
        }
    }
}

const struct measures *activity_measures(const struct activity *activity)
{
    return &activity->measures;
}

/* --- events --- */

static const struct cluster_event *event_at(const struct activity *activity, uint64_t number)
{
    return &activity->events[number % ACTIVITY_EVENT_COUNT];
}

static struct cluster_event *event_append(struct activity *activity)
{
    if (activity->end - activity->first == ACTIVITY_EVENT_COUNT) {
        activity->known_index = event_at(activity, activity->first++)->index + 1;
    }
    return &activity->events[activity->end++ % ACTIVITY_EVENT_COUNT];
}

void activity_applied(struct activity *activity, const struct registry *registry,
                      const struct command *command, const struct outcome *outcome, bool is_own,
                      uint64_t now_ms)
{
    const bool counts = is_own && outcome->verdict == REFUSAL_NONE;

    if (counts) {
        count_items(activity->measures.values, command, outcome);
    }
    if (!counts && event_is_routine(command->kind)) {
        return;
    }
    for (size_t i = 0; i < outcome->leaf_count; i++) {
        struct audit_entry entry;
        enum command_kind kind;

        if (audit_entry_parse(outcome->leaves[i], &entry) != STATUS_OK) {
            continue; /* Monitoring must never stop a member. */
        }
        kind = event_command_of(&entry, command->kind);
        if (counts) {
            count_entry(activity, registry, kind, &entry, now_ms);
        }
        if (!event_is_routine(kind) && !event_is_routine(command->kind)) {
            event_from_entry(registry, &entry, kind, outcome->verdict, event_append(activity));
        }
    }
}

void activity_restored(struct activity *activity, const struct registry *registry)
{
    activity->first = activity->end;
    activity->known_index = registry_audit(registry)->size;
}

static bool is_visible(const struct registry *registry, const struct cluster_event *event,
                       const struct event_query *query)
{
    return !query->customer || event_is_owned_by(registry, event, query->customer);
}

/* A recovery may reuse indexes, so the era is compared first. */
static bool is_unread(const struct cluster_event *event, const struct event_cursor *from)
{
    return event->era != from->era ? event->era > from->era : event->index >= from->index;
}

static uint64_t query_start(const struct activity *activity, const struct registry *registry,
                            const struct event_query *query)
{
    uint64_t number = activity->end;
    unsigned found = 0;

    while (number > activity->first &&
           (query->from ? is_unread(event_at(activity, number - 1), query->from)
                        : found < query->tail)) {
        found += is_visible(registry, event_at(activity, --number), query);
    }
    return number;
}

void activity_events(const struct activity *activity, const struct registry *registry,
                     const struct event_query *query, struct event_page *ret_page)
{
    const struct event_cursor end = {registry_perimeter(registry)->era,
                                     registry_audit(registry)->size};
    const struct event_cursor *from = query->from;

    *ret_page = (struct event_page){
        .next = end,
        .has_gap = from && (from->era != end.era || from->index < activity->known_index),
    };
    for (uint64_t number = query_start(activity, registry, query); number < activity->end;
         number++) {
        const struct cluster_event *event = event_at(activity, number);

        if (!is_visible(registry, event, query)) {
            continue;
        }
        if (ret_page->count == EVENT_PAGE_COUNT_MAX) {
            ret_page->next = (struct event_cursor){event->era, event->index};
            ret_page->has_more = true;
            return;
        }
        ret_page->events[ret_page->count++] = event;
    }
}

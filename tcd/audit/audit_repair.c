#include "tcd/audit/audit_repair.h"

#include "lib/base/envelope.h"
#include "lib/base/log.h"
#include "lib/transport/connection.h"
#include "lib/transport/timer.h"

#include "proto/admin.pb-c.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

enum {
    STEP_PAUSE_MS = 4,
    LEADER_PAUSE_FACTOR = 16, /* times a check's duration; the leader's nodes are more urgent */
    PASS_PAUSE_MS = 200,
    RETRY_BASE_MS = 2000,
    RETRY_MAX_MS = 5 * 60 * 1000,
    ANSWER_TIMEOUT_MS = 5000,
};

/* [first, end). It only ever bounds what is missing; the files themselves have the details. */
struct span {
    uint64_t first, end;
};

/* One attempt to get everything that is missing from one other member. */
struct pass {
    struct span whole, rest;
    struct audit_tree tree;
    struct connection *connection;
    bool is_waiting, is_peer_gone, wants_hashes;
    uint64_t fetched_count, missing_count, lost_count;
};

struct audit_repair {
    struct audit_repair_config config;
    struct timer *timer;
    struct span unchecked, missing;
    struct pass pass;
    unsigned turn;       /* It selects the member to ask. */
    unsigned pass_count; /* Since something new was found to be missing. */
    uint64_t term;       /* The Raft term in which entries were last found to be missing. */
    uint64_t pass_due_ms;
    uint64_t missing_count, lost_count; /* As the last pass has counted them. */
    struct backoff backoff;
};

static bool span_is_empty(struct span span)
{
    return span.first >= span.end;
}

static void span_add(struct span *span, uint64_t first, uint64_t end)
{
    *span = span_is_empty(*span) ? (struct span){first, end}
                                 : (struct span){MIN(span->first, first), MAX(span->end, end)};
}

/* Returns whether the span begins with pruned entries, and then makes it end with them. */
static bool span_cut_pruned(struct span *span, const struct audit_store *store)
{
    const uint64_t before = audit_store_pruned_before(store);

    if (span->first < before) {
        span->end = MIN(span->end, before);
    }
    return span->first < before;
}

/* Putting the slice back restores the inner nodes of the tree, which the read did not need. */
static bool check_slice(struct audit_store *store, const struct audit_tree *tree, struct span span,
                        uint64_t *ret_next)
{
    OWN(bytes) struct bytes bytes = {0};
    const bool is_pruned = span_cut_pruned(&span, store);
    struct audit_slice slice;
    enum status status;

    *ret_next = span.end;
    status = is_pruned
                 ? audit_store_read_hashes(store, tree, span.first, span.end, &bytes, ret_next)
                 : audit_store_read(store, tree, span.first, span.end, &bytes, ret_next);
    if (status != STATUS_OK || audit_slice_parse(bytes_view(&bytes), &slice) != STATUS_OK) {
        return false;
    }
    slice.has_only_hashes = is_pruned;
    return audit_store_put(store, tree, &slice) == STATUS_OK;
}

static void pass_skip_to(struct audit_repair *repair, uint64_t next)
{
    const struct registry *registry = consensus_registry(repair->config.consensus);
    const uint64_t expected_from =
        MAX(registry_audit_linked_from(registry), registry_audit_pruning(registry).before);

    repair->pass.lost_count +=
        MAX(next, expected_from) - MAX(repair->pass.rest.first, expected_from);
    span_add(&repair->missing, repair->pass.rest.first, next);
    repair->pass.missing_count += next - repair->pass.rest.first;
    repair->pass.rest.first = next;
}

/* --- asking another member --- */

static unsigned peers_list(const struct audit_repair *repair,
                           const char *ret_addresses[CORE_MEMBER_COUNT_MAX])
{
    const struct registry *registry = consensus_registry(repair->config.consensus);
    const struct member_entry *entry;
    size_t cursor = 0;
    unsigned count = 0;

    while ((entry = registry_member_entry_next(registry, &cursor))) {
        const struct member *member = registry_member_by_name(registry, entry->name.text);

        if (member && member->raft_id != repair->config.consensus->raft_id) {
            ret_addresses[count++] = entry->address;
        }
    }
    return count;
}

static void hang_up(struct pass *pass)
{
    if (pass->connection) {
        connection_disown(pass->connection);
        connection_abort(TAKE(pass->connection), STATUS_CLOSED, "no more entries are needed");
    }
    pass->is_peer_gone = true;
}

static void resume(struct audit_repair *repair)
{
    repair->pass.is_waiting = false;
    timer_start(repair->timer, 1);
}

static void send_request(struct audit_repair *repair)
{
    struct pass *pass = &repair->pass;
    struct span span = pass->rest;
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__AuditRead read = TCCP__AUDIT_READ__INIT;
    OWN(bytes) struct bytes bytes = {0};

    read.size = pass->tree.size;
    read.only_hashes = pass->wants_hashes = span_cut_pruned(&span, repair->config.store);
    read.first = span.first;
    read.end = span.end;
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_AUDIT_READ;
    request.audit_read = &read;
    if (envelope_pack(&request.base, FRAME_SIZE_MAX, &bytes) != STATUS_OK ||
        connection_send(pass->connection, bytes_view(&bytes)) != STATUS_OK) {
        connection_abort(pass->connection, STATUS_IO, "a request could not be sent");
    }
}

static enum status take_reply(struct audit_repair *repair, const Tccp__AuditReply *reply)
{
    struct pass *pass = &repair->pass;
    struct audit_slice slice;

    if (reply->next <= pass->rest.first || reply->next > pass->rest.end) {
        return STATUS_MALFORMED;
    }
    if (reply->n_slices == 0) {
        pass_skip_to(repair, reply->next);
        return STATUS_OK;
    }
    TRY(audit_slice_parse(protobuf_view(reply->slices[0]), &slice));
    if (slice.first != pass->rest.first || slice.first + slice.count != reply->next) {
        return STATUS_MALFORMED;
    }
    slice.has_only_hashes = pass->wants_hashes;
    TRY(audit_store_put(repair->config.store, &pass->tree, &slice));
    pass->fetched_count += slice.count;
    pass->rest.first = reply->next;
    return STATUS_OK;
}

static void on_open(struct connection *connection, void *argument,
                    const struct connection_peer *peer)
{
    struct audit_repair *repair = argument;

    (void)connection;
    (void)peer;
    send_request(repair);
}

static void on_frame(struct connection *connection, void *argument, struct view frame)
{
    struct audit_repair *repair = argument;
    Tccp__AdminResponse *response = (Tccp__AdminResponse *)envelope_unpack(
        &tccp__admin_response__descriptor, frame, FRAME_SIZE_MAX);

    (void)connection;
    if (!response || response->kind_case != TCCP__ADMIN_RESPONSE__KIND_AUDIT ||
        take_reply(repair, response->audit) != STATUS_OK) {
        hang_up(&repair->pass);
    }
    envelope_free((ProtobufCMessage *)response);
    resume(repair);
}

static void on_close(struct connection *connection, void *argument, enum status reason,
                     const char *detail)
{
    struct audit_repair *repair = argument;

    (void)connection;
    log_event(LOG_DEBUG, "audit-peer-gone", "reason=\"%s\" detail=\"%s\"", status_text(reason),
              detail);
    repair->pass.connection = NULL;
    /* A connection that only timed out while it was not needed is dialed again. */
    repair->pass.is_peer_gone = repair->pass.is_waiting;
    resume(repair);
}

/* Returns whether an answer or on_close() will follow. */
static bool ask(struct audit_repair *repair)
{
    const char *addresses[CORE_MEMBER_COUNT_MAX];
    const unsigned count = peers_list(repair, addresses);

    if (repair->pass.connection) {
        send_request(repair);
        return true;
    }
    return count > 0 && !repair->pass.is_peer_gone &&
           connection_dial(
               &(struct dial_config){
                   .loop = repair->config.loop,
                   .address = addresses[repair->turn % count],
                   .tls = repair->config.keyring->credentials->admin_client,
                   .limits = {.idle_timeout_ms = ANSWER_TIMEOUT_MS,
                              .frame_size_max = FRAME_SIZE_MAX},
                   .callbacks = {.on_open = on_open, .on_frame = on_frame, .on_close = on_close},
                   .argument = repair,
               },
               &repair->pass.connection) == STATUS_OK;
}

/* --- passes --- */

/* Everybody is asked twice, because a hash that one pass restores can prove entries before it. */
static unsigned passes_needed(const struct audit_repair *repair)
{
    const char *addresses[CORE_MEMBER_COUNT_MAX];

    return 2 * peers_list(repair, addresses) + 1;
}

static void passes_restart(struct audit_repair *repair)
{
    repair->pass_count = 0;
    repair->pass_due_ms = 0;
    backoff_reset(&repair->backoff);
}

static void pass_end(struct audit_repair *repair)
{
    struct pass pass = TAKE(repair->pass);
    const unsigned needed = passes_needed(repair);

    hang_up(&pass);
    repair->missing_count = pass.missing_count;
    repair->turn++;
    repair->pass_count++;
    if (repair->pass_count >= needed || pass.lost_count < repair->lost_count) {
        repair->lost_count = pass.lost_count;
    }
    repair->pass_due_ms =
        time_boot_ms() +
        (repair->pass_count < needed ? PASS_PAUSE_MS : backoff_next_ms(&repair->backoff));
    if (pass.fetched_count > 0) {
        log_event(LOG_NOTICE, "audit-entries-fetched", "count=%" PRIu64 " missing=%" PRIu64,
                  pass.fetched_count, pass.missing_count);
    }
    if (span_is_empty(repair->missing)) {
        passes_restart(repair);
    } else if (repair->pass_count == needed &&
               repair->missing.end > audit_store_pruned_before(repair->config.store)) {
        log_event(LOG_WARNING, "audit-entries-missing",
                  "count=%" PRIu64 " first=%" PRIu64 " last=%" PRIu64, pass.missing_count,
                  repair->missing.first, repair->missing.end - 1);
    }
}

static void pass_step(struct audit_repair *repair)
{
    struct pass *pass = &repair->pass;
    uint64_t next;

    if (span_is_empty(pass->rest)) {
        pass_end(repair);
    } else if (check_slice(repair->config.store, &pass->tree, pass->rest, &next)) {
        pass->rest.first = next;
    } else if (ask(repair)) {
        pass->is_waiting = true;
    } else {
        pass_skip_to(repair, next);
    }
}

static void check_step(struct audit_repair *repair)
{
    const struct audit_tree tree = audit_store_tree(repair->config.store);
    uint64_t next;

    if (!check_slice(repair->config.store, &tree, repair->unchecked, &next)) {
        span_add(&repair->missing, repair->unchecked.first, next);
    }
    repair->unchecked.first = next;
    if (span_is_empty(repair->unchecked)) {
        log_event(LOG_INFO, "audit-log-checked", "size=%" PRIu64, next);
        passes_restart(repair);
    }
}

static void on_timer(void *argument)
{
    struct audit_repair *repair = argument;
    const uint64_t now_ms = time_boot_ms();
    uint64_t pause_ms = STEP_PAUSE_MS;

    if (repair->pass.is_waiting) {
        return;
    }
    if (!span_is_empty(repair->pass.whole)) {
        pass_step(repair);
    } else if (!span_is_empty(repair->missing) && now_ms >= repair->pass_due_ms) {
        if (repair->missing_count == 0) {
            repair->missing_count = repair->missing.end - repair->missing.first;
        }
        repair->pass.whole = repair->pass.rest = TAKE(repair->missing);
        repair->pass.tree = audit_store_tree(repair->config.store);
    } else if (!span_is_empty(repair->unchecked)) {
        check_step(repair);
        if (consensus_leads(repair->config.consensus)) {
            pause_ms += LEADER_PAUSE_FACTOR * MIN(time_boot_ms() - now_ms, STEP_PAUSE_MS);
        }
    } else if (!span_is_empty(repair->missing)) {
        pause_ms = repair->pass_due_ms - now_ms;
    } else {
        return;
    }
    timer_start(repair->timer, pause_ms);
}

void audit_repair_check(struct audit_repair *repair, uint64_t first, uint64_t end)
{
    span_add(&repair->unchecked, first, end);
    timer_start(repair->timer, 0);
}

bool audit_repair_fetch(struct audit_repair *repair, uint64_t first, uint64_t end)
{
    const struct span known[] = {repair->missing, repair->pass.whole};
    struct replica_statistics raft;

    ASSERT(first < end && end <= audit_store_tree(repair->config.store).size);
    consensus_statistics(repair->config.consensus, &raft);
    /* An import reaches only the leader, so the answers of an earlier term may be outdated. */
    for (size_t i = 0; i < ARRAY_SIZE(known) && repair->term == raft.term; i++) {
        if (first >= known[i].first && first < known[i].end) {
            return repair->pass_count < passes_needed(repair);
        }
    }
    repair->term = raft.term;
    span_add(&repair->missing, first, end);
    audit_repair_retry(repair);
    return true;
}

void audit_repair_retry(struct audit_repair *repair)
{
    passes_restart(repair);
    timer_start(repair->timer, 0);
}

uint64_t audit_repair_lost_count(const struct audit_repair *repair)
{
    return repair->lost_count;
}

uint64_t audit_repair_missing_count(const struct audit_repair *repair)
{
    return repair->missing_count;
}

enum status audit_repair_new(const struct audit_repair_config *config,
                             struct audit_repair **ret_repair)
{
    struct audit_repair *repair = calloc(1, sizeof *repair);

    if (!repair || timer_new(config->loop, on_timer, repair, &repair->timer) != STATUS_OK) {
        free(repair);
        return STATUS_NO_MEMORY;
    }
    repair->config = *config;
    repair->backoff = (struct backoff){.base_ms = RETRY_BASE_MS, .max_ms = RETRY_MAX_MS};
    *ret_repair = repair;
    return STATUS_OK;
}

void audit_repair_free(struct audit_repair *repair)
{
    hang_up(&repair->pass);
    timer_free(repair->timer);
    free(repair);
}

#include "tcd/keys/quoter.h"

#include "lib/base/log.h"
#include "lib/base/merkle.h"
#include "lib/transport/timer.h"

#include <stdlib.h>

struct request {
    struct digest leaf;
    quoter_done done; /* NULL: cancelled */
    void *argument;
};

struct quote {
    unsigned references;
    struct host_evidence evidence;
};

struct batch {
    struct scope scope;
    struct evidence_demand demand;
    size_t count, capacity;
    struct request *requests;
};

/* One quote for one asker. */
struct showing {
    struct digest qualifying;
    struct evidence_demand demand;
    quoter_shown done; /* NULL: nobody asks, or the asker has been answered */
    void *argument;
    bool is_running;
    unsigned timeout_count;
};

enum { SHOWING_TRIES_MAX = 8 };

struct quoter {
    struct host *host;
    struct batch waiting; /* collects while the TPM works on the other */
    struct batch running;
    struct showing showing;
    bool is_running; /* the TPM has something to do: a batch, or what is shown */
};

struct quote *quote_hold(struct quote *quote)
{
    quote->references++;
    return quote;
}

void quote_release(struct quote *quote)
{
    if (quote && --quote->references == 0) {
        host_evidence_free(&quote->evidence);
        free(quote);
    }
}

void quoter_free(struct quoter *quoter)
{
    if (!quoter) {
        return;
    }
    free(quoter->waiting.requests);
    free(quoter->running.requests);
    free(quoter);
}

static void start(struct quoter *quoter);
static void start_showing(struct quoter *quoter);

static void answer(struct batch *batch, enum status status, const struct merkle_tree *tree,
                   struct quote *quote)
{
    for (size_t i = 0; i < batch->count; i++) {
        struct request *request = &batch->requests[i];
        struct coordinator_evidence evidence = {
            .leaf_index = i,
            .leaf_count = batch->count,
        };
        quoter_done done = request->done;

        request->done = NULL;
        if (!done) {
            continue;
        }
        if (status == STATUS_OK) {
            evidence.evidence = host_evidence_view(&quote->evidence);
            merkle_tree_prove(tree, i, &evidence.proof);
            done(request->argument, STATUS_OK, &evidence, quote);
        } else {
            done(request->argument, status, NULL, NULL);
        }
    }
}

static struct digest *leaves_of(const struct batch *batch)
{
    struct digest *leaves = malloc(batch->count * sizeof *leaves);

    for (size_t i = 0; leaves && i < batch->count; i++) {
        leaves[i] = batch->requests[i].leaf;
    }
    return leaves;
}

static void batch_end(struct quoter *quoter, enum status status, const struct merkle_tree *tree,
                      struct quote *quote)
{
    if (status != STATUS_OK && status != STATUS_NOT_READY && status != STATUS_CLOSED) {
        log_event(LOG_ERROR, "quote-failed", "reason=\"%s\" waiting=%zu", status_text(status),
                  quoter->running.count);
    }
    answer(&quoter->running, status, tree, quote);
    quoter->running.count = 0;
    quoter->is_running = false;
    if (quoter->showing.done) {
        start_showing(quoter);
    } else if (quoter->waiting.count > 0) {
        start(quoter);
    }
}

static void quoted(void *argument, struct host_report *report)
{
    struct quoter *quoter = argument;
    struct digest *leaves = leaves_of(&quoter->running);
    OWN(merkle_tree) struct merkle_tree tree = {0};
    struct quote *quote = calloc(1, sizeof *quote);
    enum status status = report->status;

    if (!quote || !leaves || merkle_tree_make(leaves, quoter->running.count, &tree) != STATUS_OK) {
        status = STATUS_NO_MEMORY;
    }
    free(leaves);
    if (quote) {
        quote->references = 1;
        quote->evidence = TAKE(report->evidence);
    }
    batch_end(quoter, status == STATUS_TIMEOUT ? STATUS_NOT_READY : status, &tree, quote);
    quote_release(quote);
}

static void start(struct quoter *quoter)
{
    struct batch batch = quoter->running;
    struct digest *leaves, root;
    enum status status;

    quoter->running = quoter->waiting;
    quoter->waiting = batch;
    quoter->waiting.count = 0;
    quoter->is_running = true;
    leaves = leaves_of(&quoter->running);
    if (!leaves) {
        batch_end(quoter, STATUS_NO_MEMORY, NULL, NULL);
        return;
    }
    root = merkle_root_of(leaves, quoter->running.count);
    free(leaves);
    status = host_submit(
        quoter->host,
        &(struct host_task){.qualifying = coordinator_qualifying(&quoter->running.scope, &root),
                            .demand = quoter->running.demand,
                            .deadline_ms = time_boot_ms() + QUOTER_PATIENCE_MS},
        quoted, quoter);
    if (status != STATUS_OK) {
        batch_end(quoter, status, NULL, NULL);
    }
}

/* --- for one asker --- */

static void answer_showing(struct quoter *quoter, enum status status,
                           struct host_evidence *evidence)
{
    quoter_shown done = quoter->showing.done;

    quoter->showing.done = NULL;
    if (done) {
        done(quoter->showing.argument, status, status == STATUS_OK ? evidence : NULL);
    }
}

static void showing_end(struct quoter *quoter, enum status status, struct host_evidence *evidence)
{
    answer_showing(quoter, status == STATUS_TIMEOUT ? STATUS_NOT_READY : status, evidence);
    quoter->showing.is_running = quoter->is_running = false;
    if (quoter->waiting.count > 0) {
        start(quoter);
    }
}

static void shown(void *argument, struct host_report *report)
{
    struct quoter *quoter = argument;

    /* A slow TPM may spend a minute on sealing the seed first. If it hangs instead, on_health() has
     * answered by now, or soon will. */
    if (report->status == STATUS_TIMEOUT && quoter->showing.done &&
        ++quoter->showing.timeout_count < SHOWING_TRIES_MAX) {
        start_showing(quoter);
        return;
    }
    showing_end(quoter, report->status, &report->evidence);
}

static void start_showing(struct quoter *quoter)
{
    struct showing *showing = &quoter->showing;
    enum status status;

    showing->is_running = quoter->is_running = true;
    status = host_submit(quoter->host,
                         &(struct host_task){.qualifying = showing->qualifying,
                                             .demand = showing->demand,
                                             .deadline_ms = time_boot_ms() + QUOTER_PATIENCE_MS},
                         shown, quoter);
    if (status != STATUS_OK) {
        showing_end(quoter, status, NULL);
    }
}

enum status quoter_show(struct quoter *quoter, const struct digest *qualifying,
                        const struct evidence_demand *demand, quoter_shown done, void *argument)
{
    if (!host_is_well(quoter->host)) {
        return STATUS_NOT_READY;
    }
    if (quoter->showing.done || quoter->showing.is_running) {
        return STATUS_BUSY;
    }
    quoter->showing = (struct showing){
        .qualifying = *qualifying, .demand = *demand, .done = done, .argument = argument};
    if (!quoter->is_running) {
        start_showing(quoter);
    }
    return STATUS_OK;
}

/* Whatever was asked of it may take until it works again. */
static void on_health(void *argument, bool is_well)
{
    struct quoter *quoter = argument;

    if (!is_well) {
        answer(&quoter->running, STATUS_NOT_READY, NULL, NULL);
        answer(&quoter->waiting, STATUS_NOT_READY, NULL, NULL);
        quoter->waiting.count = 0;
        answer_showing(quoter, STATUS_NOT_READY, NULL);
    }
}

enum status quoter_new(struct host *host, struct quoter **ret_quoter)
{
    struct quoter *quoter = calloc(1, sizeof *quoter);

    if (!quoter) {
        return STATUS_NO_MEMORY;
    }
    quoter->host = host;
    host_watch(host, on_health, quoter);
    *ret_quoter = quoter;
    return STATUS_OK;
}

static bool batch_fits(const struct batch *batch, const struct scope *scope,
                       const struct pcr_policy *policy)
{
    return batch->count == 0 || (digest_equal(&batch->scope.perimeter_id, &scope->perimeter_id) &&
                                 batch->scope.epoch == scope->epoch &&
                                 batch->demand.pcr_mask == pcr_policy_mask(policy));
}

enum status quoter_request(struct quoter *quoter, const struct scope *scope,
                           const struct pcr_policy *policy, const struct digest *leaf,
                           quoter_done done_callback, void *argument)
{
    struct batch *batch = &quoter->waiting;

    if (!host_is_well(quoter->host)) {
        return STATUS_NOT_READY;
    }
    /* Another epoch or policy in mid-batch: rare, and the peer comes again. */
    if (batch->count >= QUOTER_WAITING_MAX || !batch_fits(batch, scope, policy)) {
        return STATUS_BUSY;
    }
    if (batch->count == batch->capacity) {
        size_t capacity = batch->capacity ? 2 * batch->capacity : 16;
        struct request *requests = realloc(batch->requests, capacity * sizeof *requests);

        if (!requests) {
            return STATUS_NO_MEMORY;
        }
        batch->requests = requests;
        batch->capacity = capacity;
    }
    batch->scope = *scope;
    batch->demand = appraisal_demand(policy, NULL);
    batch->requests[batch->count++] =
        (struct request){.leaf = *leaf, .done = done_callback, .argument = argument};
    if (!quoter->is_running) {
        start(quoter);
    }
    return STATUS_OK;
}

static bool batch_cancel(struct batch *batch, const void *argument)
{
    bool found = false;

    for (size_t i = 0; i < batch->count; i++) {
        if (batch->requests[i].argument == argument && batch->requests[i].done) {
            batch->requests[i].done = NULL;
            found = true;
        }
    }
    return found;
}

bool quoter_cancel(struct quoter *quoter, void *argument)
{
    bool was_waiting = batch_cancel(&quoter->waiting, argument);

    return batch_cancel(&quoter->running, argument) || was_waiting;
}

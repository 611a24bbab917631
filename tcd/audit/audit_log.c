#include "tcd/audit/audit_log.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

/* Writing to the page cache and starting a writeback both take time, so they are kept off the event
 * loop. */
struct audit_writeback {
    uv_work_t work;
    struct audit_store *store;
    struct audit_log *log; /* NULL if it was closed, and has left the store to be freed here. */
};

static void writeback_run(uv_work_t *work)
{
    audit_store_write_back(((struct audit_writeback *)work)->store);
}

static void writeback_done(uv_work_t *work, UNUSED int error)
{
    struct audit_writeback *writeback = (struct audit_writeback *)work;

    if (writeback->log) {
        writeback->log->writeback = NULL;
    } else {
        audit_store_free(writeback->store);
    }
    free(writeback);
}

static void writeback_start(struct audit_log *log)
{
    log->size_since_writeback = 0;
    log->writeback = malloc(sizeof *log->writeback);
    if (log->writeback) {
        *log->writeback = (struct audit_writeback){.store = log->store, .log = log};
        audit_store_hand_over(log->store);
        log->skips_tick = true;
        (void)uv_queue_work(log->config.loop, &log->writeback->work, writeback_run, writeback_done);
    }
}

enum status audit_log_open(struct audit_log *log, const struct audit_log_config *config,
                           struct refusal *ret_refusal)
{
    char directory[PATH_MAX];

    /* A founding or a join that failed is tried again in the same process. */
    audit_log_close(log);
    log->config = *config;
    (void)snprintf(directory, sizeof directory, "%s/audit", config->state_directory);
    if (audit_store_open(directory, &log->store) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_NOT_READY,
                      "%s: %s; it must be a directory with regular files, or be absent", directory,
                      strerror(errno));
    }
    return audit_repair_new(
        &(struct audit_repair_config){config->loop, log->store, config->consensus, config->keyring},
        &log->repair);
}

void audit_log_close(struct audit_log *log)
{
    if (log->repair) {
        audit_repair_free(log->repair);
    }
    if (log->writeback) {
        (void)!audit_store_flush(log->store);
        log->writeback->log = NULL;
    } else if (log->store) {
        audit_store_free(log->store);
    }
    audit_budget_free(&log->budget);
    audit_budget_free(&log->anchored_removals);
    audit_budget_free(&log->reserve_budget);
    *log = (struct audit_log){0};
}

static void halt_on_failure(const struct audit_log *log, enum status status)
{
    char detail[128];

    if (status != STATUS_OK && status != STATUS_FULL) {
        (void)snprintf(detail, sizeof detail, "cannot write the audit log: %s",
                       status == STATUS_IO ? strerror(errno) : "no space on the disk or in memory");
        log->config.on_fatal(log->config.argument, detail);
    }
}

static void pruning_follow(struct audit_log *log)
{
    const uint64_t former = audit_store_pruned_before(log->store);

    audit_store_prune(log->store,
                      registry_audit_pruning(consensus_registry(log->config.consensus)).before);
    if (former < audit_store_pruned_before(log->store)) {
        audit_repair_check(log->repair, former, audit_store_pruned_before(log->store));
    }
}

void audit_log_applied(struct audit_log *log, const struct command *command,
                       const struct outcome *outcome)
{
    for (size_t i = 0; i < outcome->leaf_count; i++) {
        halt_on_failure(
            log, audit_store_append(log->store, outcome->leaves[i], outcome->leaf_hashes[i]));
        audit_budget_spend(&log->budget, &command->actor, outcome->leaves[i].size, command->time_s);
        log->size_since_writeback += outcome->leaves[i].size;
    }
    if (command->kind == COMMAND_AUDIT_PRUNED) {
        pruning_follow(log);
    }
    if (log->size_since_writeback >= AUDIT_WRITEBACK_SIZE && !log->writeback) {
        writeback_start(log);
    }
}

void audit_log_restored(struct audit_log *log)
{
    const struct merkle_frontier *frontier =
        registry_audit(consensus_registry(log->config.consensus));
    const uint64_t former_size = audit_store_tree(log->store).size;

    halt_on_failure(log, audit_store_restore(log->store, frontier));
    audit_repair_check(log->repair, former_size, frontier->size);
    pruning_follow(log);
}

void audit_log_tick(struct audit_log *log)
{
    if (!TAKE(log->skips_tick)) {
        halt_on_failure(log, audit_store_flush(log->store));
    }
}

enum status audit_log_flush(struct audit_log *log)
{
    const enum status status = audit_store_flush(log->store);

    halt_on_failure(log, status);
    return status;
}

enum status audit_log_sync(struct audit_log *log)
{
    const enum status status = audit_store_sync(log->store);

    halt_on_failure(log, status);
    return status;
}

#include "tcd/backup/backups.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/daemon/file.h"
#include "lib/daemon/worker.h"
#include "lib/transport/timer.h"
#include "tcd/backup/backup_file.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

enum {
    PERIOD_MS = 3600 * 1000,
    PAUSE_MIN_MS = 30 * 1000, /* After the start, and between backups that nobody asked for. */
    PAUSE_FACTOR = 50,        /* Those take at most this fraction of the member's time. */
    READER_PATIENCE_MS = 10 * 1000,
    /* The log must still have room while the old and the new file both exist. */
    DISK_RESERVE_SIZE = 64 * 1024 * 1024,
};

/* The worker's thread owns this while is_writing is set, and the loop may only cancel the stream.
 */
struct job {
    struct backup_input source;
    struct in_force *in_force;
    uint64_t began_ms;
    bool checks_former;
    struct stored_backup written;
    enum status status;
    int error_number;
};

struct backups {
    struct backups_config config;
    char path[PATH_MAX];
    struct worker *worker;
    struct job job;
    struct stored_backup stored; /* Zero unless this process has written the file. */
    struct refusal failure;      /* Of a demanded backup, until somebody has been told. */
    bool is_writing, is_demanded, has_changes;
    uint64_t due_ms, pause_end_ms, reader_end_ms;
};

enum status backups_open(const struct backups_config *config, struct backups **ret_backups)
{
    struct backups *backups = malloc(sizeof *backups);
    enum status status;

    if (!backups) {
        return STATUS_NO_MEMORY;
    }
    *backups = (struct backups){.config = *config,
                                .has_changes = true,
                                .due_ms = time_boot_ms() + PERIOD_MS,
                                .pause_end_ms = time_boot_ms() + PAUSE_MIN_MS};
    (void)snprintf(backups->path, sizeof backups->path, "%s/backup", config->state_directory);
    status = worker_open(config->loop, 1, 1, &backups->worker);
    if (status != STATUS_OK) {
        free(backups);
        return status;
    }
    *ret_backups = backups;
    return STATUS_OK;
}

void backups_close(struct backups *backups)
{
    state_stream_cancel(&backups->job.source.state);
    worker_close(backups->worker);
    free(backups);
}

/* --- writing --- */

static enum status job_fill(void *argument, int file)
{
    struct job *job = argument;

    TRY(backup_file_write(&job->source, file, &job->written.id));
    job->written.size = (uint64_t)lseek(file, 0, SEEK_CUR);
    return STATUS_OK;
}

/* After a recovery, the file may be the only copy of a later state, or even of a later seed. That
 * includes a file that cannot be read just now, or that a later release has written. */
static enum status former_keep(const struct job *job, const char *path)
{
    const struct cluster_backup next = {.content = job->source.content,
                                        .bundle = job->in_force->bundle};
    OWN(cluster_backup) struct cluster_backup former = {0};
    OWN(bytes) struct bytes file = {0};
    enum status status = file_read(path, CLUSTER_BACKUP_SIZE_MAX, &file);
    struct digest suffix;
    char kept[PATH_MAX + 32];

    if (status == STATUS_NOT_FOUND) {
        return STATUS_OK;
    }
    if (status == STATUS_OK) {
        status = cluster_backup_verify(bytes_view(&file), NULL, &former, NULL);
    }
    if (status != STATUS_OK) {
        entropy_fill(suffix.bytes, sizeof suffix.bytes);
    } else if (cluster_backup_supersedes(&next, &former)) {
        return STATUS_OK;
    } else {
        suffix = former.id;
    }
    (void)snprintf(kept, sizeof kept, "%s.%s", path, hex_short(digest_view(&suffix)).text);
    if (rename(path, kept) != 0) {
        return STATUS_IO;
    }
    if (status == STATUS_OK) {
        log_event(LOG_WARNING, "backup-kept", "file=\"%s\" epoch=%" PRIu64 " revision=%" PRIu64,
                  kept, former.bundle->manifest->epoch, former.content.revision);
    } else {
        log_event(LOG_WARNING, "backup-kept", "file=\"%s\" reason=\"it cannot be verified\"", kept);
    }
    return STATUS_OK;
}

static void job_run(void *argument)
{
    struct backups *backups = argument;
    struct job *job = &backups->job;

    job->status = job->checks_former ? former_keep(job, backups->path) : STATUS_OK;
    if (job->status == STATUS_OK) {
        job->status = file_replace_with(backups->path, job_fill, job);
    }
    job->error_number = errno;
}

static void failure_report(struct backups *backups, const char *reason)
{
    log_event(LOG_WARNING, "backup-failed", "file=\"%s\" reason=\"%s\"", backups->path, reason);
    backups->has_changes = true;
    if (TAKE(backups->is_demanded)) {
        backups->failure = refusal_make(REFUSAL_NOT_READY, "member %s cannot write a backup: %s",
                                        backups->config.member, reason);
    }
}

static void job_end(void *argument)
{
    struct backups *backups = argument;
    struct job *job = &backups->job;
    const uint64_t now_ms = time_boot_ms(), duration_ms = now_ms - job->began_ms;

    state_stream_close(&job->source.state);
    if (job->source.audit) {
        audit_store_free(TAKE(job->source.audit));
    }
    in_force_release(TAKE(job->in_force));
    backups->is_writing = false;
    backups->due_ms = now_ms + PERIOD_MS;
    backups->pause_end_ms = now_ms + MAX(PAUSE_MIN_MS, PAUSE_FACTOR * duration_ms);
    if (job->status != STATUS_OK) {
        backups->stored.revision = 0;
        failure_report(backups, job->status == STATUS_IO       ? strerror(job->error_number)
                                : job->status == STATUS_CLOSED ? "it was interrupted"
                                                               : status_text(job->status));
        return;
    }
    backups->stored = job->written;
    backups->is_demanded = false;
    backups->failure.code = REFUSAL_NONE;
    log_event(LOG_INFO, "backup-written", "revision=%" PRIu64 " size=%" PRIu64 " ms=%" PRIu64,
              job->written.revision, job->written.size, duration_ms);
}

static enum status job_submit(struct backups *backups)
{
    const struct backups_config *config = &backups->config;
    struct replica_statistics statistics;

    consensus_statistics(config->consensus, &statistics);
    if (statistics.disk_free < DISK_RESERVE_SIZE + backups->stored.size) {
        errno = ENOSPC;
        return STATUS_IO;
    }
    /* Earlier releases could not restore a tail. A backup without one is better than none. */
    if (config->audit &&
        registry_level(consensus_registry(config->consensus)) >= LEVEL_AUDIT_PRUNING &&
        audit_store_clone(config->audit->store, &backups->job.source.audit) != STATUS_OK) {
        log_event(LOG_WARNING, "backup-lacks-audit-entries", "reason=\"%s\"", strerror(errno));
    }
    TRY(state_stream_open(consensus_registry(config->consensus), config->memory_is_locked,
                          &backups->job.source.state));
    return worker_submit(backups->worker, job_run, job_end, backups);
}

static void job_begin(struct backups *backups)
{
    const struct backups_config *config = &backups->config;
    const struct registry *registry = consensus_registry(config->consensus);
    struct in_force *in_force = in_force_hold(consensus_in_force(config->consensus));
    struct job *job = &backups->job;
    enum status status;

    *job = (struct job){
        .source = {.authority = config->keyring->authority,
                   .bundle = in_force->bundle,
                   .content = {.raft_id = config->consensus->raft_id,
                               .is_closed = config->is_closed,
                               .revision = registry_revision(registry),
                               .state_time_s = registry_time_s(registry),
                               .bundle = bytes_view(&in_force->bundle_bytes)}},
        .in_force = in_force,
        .began_ms = time_boot_ms(),
        /* Nobody could read or remove a file that a closed member keeps. */
        .checks_former = backups->stored.size == 0 && !config->is_closed,
        .written.revision = registry_revision(registry),
        .status = STATUS_CLOSED,
    };
    (void)snprintf(job->source.content.member, sizeof job->source.content.member, "%s",
                   config->member);
    backups->is_writing = true;
    backups->has_changes = false;
    status = job_submit(backups);
    if (status != STATUS_OK) {
        job->status = status;
        job->error_number = errno;
        job_end(backups);
    }
}

/* --- when --- */

/* Without a leader, a member that has started has applied only a part of its log. */
static bool state_is_current(const struct backups_config *config)
{
    const struct consensus *consensus = config->consensus;
    const struct in_force *in_force = consensus_in_force(consensus);

    return consensus_leader(consensus) != 0 && consensus_is_in_its_era(consensus) &&
           registry_member(consensus_registry(consensus), consensus->raft_id) && in_force &&
           authority_is_endorsed_by(config->keyring->authority, in_force->bundle) &&
           perimeter_memory_check(&consensus->kept->bundle->seen, &in_force->bundle->seen, NULL) ==
               STATUS_OK;
}

void backups_applied(struct backups *backups, enum command_kind kind)
{
    static const bool is_costly[COMMAND_KIND_COUNT] = {
        [COMMAND_LAUNCH_AUTHORIZED] = true,  [COMMAND_DISK_ADDED] = true,
        [COMMAND_MANIFEST_APPLIED] = true,   [COMMAND_ENDORSEMENT_APPLIED] = true,
        [COMMAND_SUCCESSION_APPLIED] = true, [COMMAND_NODE_REVOKED] = true,
        [COMMAND_USER_REMOVED] = true,
    };

    backups->has_changes |= is_costly[kind];
}

void backups_tick(struct backups *backups, uint64_t now_ms)
{
    const bool is_wanted =
        backups->is_demanded || (backups->has_changes && now_ms >= backups->pause_end_ms);

    /* A reader would have to start again, so it is waited for, but not beyond the hour. */
    if ((now_ms >= backups->due_ms || (is_wanted && now_ms >= backups->reader_end_ms)) &&
        !backups->is_writing && state_is_current(&backups->config)) {
        job_begin(backups);
    }
}

/* --- reading --- */

enum status backups_demand(struct backups *backups, uint64_t revision,
                           struct stored_backup *ret_stored, struct refusal *ret_refusal)
{
    if (!state_is_current(&backups->config)) {
        return refuse(ret_refusal, REFUSAL_NOT_READY,
                      "this member has no leader, or has not caught up with it yet");
    }
    if (backups->failure.code != REFUSAL_NONE) {
        *ret_refusal = TAKE(backups->failure);
        return STATUS_REFUSED;
    }
    if (backups->is_writing || backups->stored.revision < revision) {
        backups->is_demanded = true;
        return STATUS_BUSY;
    }
    *ret_stored = backups->stored;
    return STATUS_OK;
}

enum status backups_read(struct backups *backups, uint64_t offset, struct bytes *ret_piece)
{
    const uint64_t start = MIN(offset, backups->stored.size), left = backups->stored.size - start;
    OWN(fd) int file = fd_open_regular(AT_FDCWD, backups->path, O_RDONLY | O_NOFOLLOW);
    OWN(bytes) struct bytes piece = {0};

    TRY(bytes_new(MIN(left, CLUSTER_BACKUP_PIECE_SIZE), &piece));
    if (file < 0 || pread(file, piece.data, piece.size, (off_t)start) != (ssize_t)piece.size) {
        /* Somebody has moved the file away, so the next demand writes another. */
        backups->stored.revision = 0;
        return STATUS_IO;
    }
    backups->reader_end_ms = piece.size < left ? time_boot_ms() + READER_PATIENCE_MS : 0;
    *ret_piece = TAKE(piece);
    return STATUS_OK;
}

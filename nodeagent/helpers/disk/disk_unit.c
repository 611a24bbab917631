#include "nodeagent/helpers/disk/disk_unit.h"

#include "lib/base/log.h"
#include "lib/crypto/entropy.h"
#include "nodeagent/helpers/disk/disk_clock.h"
#include "nodeagent/helpers/disk/disk_copier.h"
#include "nodeagent/helpers/disk/disk_layer.h"
#include "nodeagent/helpers/disk/disk_memory.h"
#include "nodeagent/helpers/disk/disk_tpm.h"
#include "nodeagent/storage/disk_reader.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Batches of QEMU's requests between two looks at the other sockets. */
enum { NBD_BATCHES_MAX = 4 };

/* Freeing space costs several syncs, so discards are gathered for this long. */
enum { RECLAIM_DELAY_MS = 2000 };

enum { LINK_DISK, LINK_VARIABLES, LINK_COUNT };
enum { END_TPM = LINK_COUNT, END_FILES, END_MEMORY, END_COPY };
_Static_assert(END_COPY + 1 == DISK_UNIT_END_COUNT,
               "the links, the TPM, the files, the memory, then the copy");

/* One connection to QEMU. */
struct nbd_link {
    struct nbd_session *session; /* NULL: there is none, or QEMU is gone */
    int fd;
};

struct disk_unit {
    char name[DISK_UNIT_NAME_SIZE];
    struct disk_files files;
    struct disk_copier copier;
    enum disk_copy_state logged_copy;
    struct disk_state cut; /* closed: in which the last copy opens, until the agent has heard it */
    struct disk_state cutting; /* the same, between the two halves of a cut */
    struct disk_layer *layer;
    struct disk_memory memory;
    struct nbd_link links[LINK_COUNT];
    int tpm_fd;
    struct disk_tpm *tpm;    /* NULL before DISK_REQUEST_TPM */
    uint64_t reclaim_due_ms; /* 0: there is no space to free */
    bool is_ephemeral;
};

bool disk_unit_is_broken(const struct disk_unit *unit)
{
    return disk_layer_is_broken(unit->layer) || disk_files_are_lost(&unit->files);
}

/* --- QEMU --- */

static void nbd_end(struct nbd_link *link)
{
    if (link->session) {
        nbd_session_free(TAKE(link->session));
        (void)close(link->fd);
    }
    link->fd = -1;
}

static enum status socket_failure(ssize_t count)
{
    return count < 0 && (errno == EAGAIN || errno == EINTR) ? STATUS_BUSY : STATUS_CLOSED;
}

/* STATUS_BUSY: the socket has not taken all. */
static enum status nbd_send(struct nbd_link *link)
{
    const struct view output = nbd_session_output(link->session);
    ssize_t count;

    if (output.size == 0) {
        return STATUS_OK;
    }
    count = send(link->fd, output.data, output.size, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (count <= 0) {
        return socket_failure(count);
    }
    nbd_session_sent(link->session, (size_t)count);
    return (size_t)count == output.size ? STATUS_OK : STATUS_BUSY;
}

/* STATUS_BUSY: nothing has come, and no request is left from before. */
static enum status nbd_receive(struct nbd_link *link)
{
    size_t size;
    uint8_t *room = nbd_session_room(link->session, &size);
    const ssize_t count = size > 0 ? recv(link->fd, room, size, MSG_DONTWAIT) : 0;

    if (count <= 0) {
        return nbd_session_can_serve(link->session) ? STATUS_OK : socket_failure(count);
    }
    nbd_session_received(link->session, (size_t)count);
    return STATUS_OK;
}

static bool takes_requests(const struct disk_unit *unit)
{
    return !disk_unit_is_broken(unit) && !disk_copier_is_behind(&unit->copier);
}

/* What QEMU is owed goes out in any case. */
static bool nbd_is_served(const struct disk_unit *unit, const struct nbd_link *link)
{
    return link->session && !disk_unit_is_broken(unit) &&
           (nbd_session_output(link->session).size > 0 || takes_requests(unit));
}

/* While a read is at the drive, the thread keeps receiving later requests and beginning theirs. */
static bool nbd_waits_for_read(const struct disk_unit *unit, const struct nbd_link *link)
{
    return unit->files.queue && nbd_session_is_at_foreseen_read(link->session) &&
           disk_queue_is_reading(unit->files.queue);
}

static bool nbd_is_ready(const struct disk_unit *unit, const struct nbd_link *link)
{
    return nbd_session_can_serve(link->session) && !nbd_waits_for_read(unit, link);
}

/* Writes and flushes need not wait for a read that is at the drive. */
static bool nbd_finds_request(const struct disk_unit *unit, struct nbd_link *link)
{
    return (!nbd_waits_for_read(unit, link) || nbd_session_overtake_reads(link->session)) &&
           nbd_session_can_serve(link->session);
}

static enum status nbd_batch(struct disk_unit *unit, struct nbd_link *link)
{
    TRY(nbd_send(link));
    TRY(nbd_receive(link));
    nbd_session_foresee(link->session);
    disk_files_submit(&unit->files);
    while (takes_requests(unit) && nbd_finds_request(unit, link)) {
        TRY(nbd_session_serve(link->session));
    }
    /* Before the replies: what QEMU takes for written outlasts this process. */
    disk_files_submit(&unit->files);
    nbd_session_poll_flush(link->session);
    TRY(nbd_is_served(unit, link) ? nbd_send(link) : STATUS_BUSY);
    return nbd_waits_for_read(unit, link) ? STATUS_BUSY : STATUS_OK;
}

static void nbd_serve(struct disk_unit *unit, struct nbd_link *link)
{
    enum status status = STATUS_OK;

    for (unsigned i = 0; i < NBD_BATCHES_MAX && status == STATUS_OK && nbd_is_served(unit, link);
         i++) {
        status = nbd_batch(unit, link);
    }
    if (status == STATUS_MALFORMED) {
        log_event(LOG_WARNING, "disk-qemu-misbehaved", "%s", unit->name);
    }
    if (status != STATUS_OK && status != STATUS_BUSY) {
        nbd_end(link);
    }
}

static struct pollfd nbd_watch(const struct disk_unit *unit, const struct nbd_link *link)
{
    if (!nbd_is_served(unit, link)) {
        return (struct pollfd){.fd = -1};
    }
    /* A request that has been received waits only for room for its reply. */
    if (nbd_session_output(link->session).size > 0 || nbd_is_ready(unit, link)) {
        return (struct pollfd){.fd = link->fd, .events = POLLOUT};
    }
    if (nbd_session_is_full(link->session)) {
        return (struct pollfd){.fd = -1};
    }
    return (struct pollfd){.fd = link->fd, .events = POLLIN};
}

static bool waits_for_drive(const struct disk_unit *unit)
{
    const struct nbd_session *session = unit->links[LINK_DISK].session;

    return session && unit->files.queue &&
           (nbd_session_is_flushing(session) ||
            (nbd_is_served(unit, &unit->links[LINK_DISK]) && nbd_session_can_serve(session) &&
             nbd_session_is_at_foreseen_read(session)));
}

/* Returns the timeout for poll(). */
static int drive_end_watch(const struct disk_unit *unit, struct pollfd *ret_end)
{
    if (waits_for_drive(unit)) {
        return disk_queue_watch(unit->files.queue, ret_end);
    }
    /* An idle guest must not go on running over a tccp-rbd that has ended. */
    *ret_end = (struct pollfd){.fd = disk_files_lifeline(&unit->files), .events = POLLIN};
    return -1;
}

static void drive_step(struct disk_unit *unit, const struct pollfd *end)
{
    if (end->revents) {
        disk_queue_rearm(unit->files.queue);
    }
}

/* --- the agent --- */

static enum status run_do(struct disk_unit *unit, const struct disk_request *request,
                          struct disk_reply *reply)
{
    uint8_t salt[STORE_SALT_SIZE];

    /* An opening reads too little of the files to see that some of their data is missing. */
    if (unit->copier.is_partial) {
        return refuse(&reply->refusal, REFUSAL_DISK_CHANGED, "only a part of it has arrived");
    }
    entropy_fill(salt, sizeof salt);
    TRY(disk_layer_run(unit->layer, request, salt, reply));
    return disk_memory_run(&unit->memory, &reply->refusal);
}

/* The guest's memory fits only the files as the source has left them. No coordinator knows that
 * state, and it stays in this process so that it outlives the agent. */
static enum status ephemeral_run(struct disk_unit *unit, struct disk_reply *reply)
{
    struct disk_request run = {.kind = DISK_REQUEST_RUN, .state = unit->copier.receiver.state};

    if (disk_layer_is_incoming(unit->layer) && !run.state.closed) {
        return refuse(&reply->refusal, REFUSAL_DISK_CHANGED, "its state has not arrived");
    }
    unit->is_ephemeral = true;
    run.state.writer++;
    return run_do(unit, &run, reply);
}

static enum status copy_begin(struct disk_unit *unit, const struct disk_request *request,
                              const int *fds)
{
    struct disk_copier *copier = &unit->copier;

    unit->cut = (struct disk_state){0};
    if (request->kind == DISK_REQUEST_ADD) {
        return disk_copier_add(copier, request->number, fds);
    }
    if (request->kind == DISK_REQUEST_RECEIVE) {
        return disk_layer_is_incoming(unit->layer)
                   ? disk_copier_receive(copier, fds[0], request->key,
                                         disk_memory_store_limit(&unit->memory))
                   : STATUS_CONFLICT;
    }
    if (!disk_layer_has_begun(unit->layer)) {
        return STATUS_NOT_READY;
    }
    /* Neither used-up memory nor what the guest has discarded is to be copied. */
    (void)!disk_memory_erase(&unit->memory);
    if (request->kind == DISK_REQUEST_SEND) {
        disk_layer_reclaim(unit->layer);
        return disk_copier_send(copier, fds[0], request->key);
    }
    disk_layer_settle(unit->layer);
    if (request->kind == DISK_REQUEST_THIN) {
        return disk_copier_thin(copier, fds[0]);
    }
    return request->kind == DISK_REQUEST_MARK ? disk_copier_mark(copier, request->number)
                                              : disk_copier_copy(copier, fds);
}

enum status disk_unit_cut_begin(struct disk_unit *unit)
{
    if (disk_copier_may_cut(&unit->copier)) {
        TRY(disk_layer_cut(unit->layer, &unit->cutting));
        disk_copier_cut_begin(&unit->copier);
    }
    return STATUS_OK;
}

enum status disk_unit_cut_end(struct disk_unit *unit)
{
    const struct disk_state state = TAKE(unit->cutting);

    if (state.closed) {
        TRY(disk_copier_cut_end(&unit->copier));
        unit->cut = state;
    }
    return STATUS_OK;
}

static enum status cut_do(struct disk_unit *unit, struct disk_reply *reply)
{
    TRY(disk_unit_cut_begin(unit));
    TRY(disk_unit_cut_end(unit));
    if (!unit->cut.closed) {
        return STATUS_NOT_READY;
    }
    reply->state = TAKE(unit->cut);
    return STATUS_OK;
}

static enum status nothing_sync(UNUSED void *argument, UNUSED enum store_file file)
{
    return STATUS_OK;
}

static enum status tpm_adopt(struct disk_unit *unit, const struct disk_request *request,
                             const int *fds, struct refusal *ret_refusal)
{
    struct disk_handle snapshot = disk_handle_received(fds);
    OWN(disk_reader) struct disk_reader *reader = NULL;

    TRY(disk_reader_new(&snapshot, &reader));
    TRY(disk_layer_adopt_tpm(
        unit->layer,
        &(struct store_files){.read = disk_reader_read, .sync = nothing_sync, .argument = reader},
        &request->state, ret_refusal));
    disk_handle_close(&snapshot);
    return STATUS_OK;
}

static enum status tpm_begin(struct disk_unit *unit, struct view secret,
                             struct refusal *ret_refusal)
{
    if (unit->tpm || unit->tpm_fd < 0) {
        return STATUS_CONFLICT;
    }
    TRY(disk_tpm_new(unit->tpm_fd, secret, unit->layer, unit->name, &unit->tpm, ret_refusal));
    /* A guest can wait for room for its disk, but a TPM that cannot store its state fails. */
    disk_files_allocate_log(&unit->files);
    return STATUS_OK;
}

enum status disk_unit_do(struct disk_unit *unit, const struct disk_request *request, const int *fds,
                         struct disk_reply *reply)
{
    switch (request->kind) {
    case DISK_REQUEST_RUN:
        return run_do(unit, request, reply);
    case DISK_REQUEST_RUN_EPHEMERAL:
        return ephemeral_run(unit, reply);
    case DISK_REQUEST_NOTE:
        return disk_layer_note(unit->layer, reply);
    case DISK_REQUEST_RELEASE:
        TRY(disk_layer_release(unit->layer, reply));
        disk_copier_release(&unit->copier, unit->is_ephemeral ? &reply->state : NULL);
        return STATUS_OK;
    case DISK_REQUEST_COPY:
    case DISK_REQUEST_MARK:
    case DISK_REQUEST_THIN:
    case DISK_REQUEST_ADD:
    case DISK_REQUEST_SEND:
    case DISK_REQUEST_RECEIVE:
        return copy_begin(unit, request, fds);
    case DISK_REQUEST_ADOPT_TPM:
        return tpm_adopt(unit, request, fds, &reply->refusal);
    case DISK_REQUEST_TPM:
        return tpm_begin(unit, request->key, &reply->refusal);
    case DISK_REQUEST_MEMORY_RESERVE:
    case DISK_REQUEST_MEMORY_SAVE:
    case DISK_REQUEST_MEMORY_WATCH:
    case DISK_REQUEST_MEMORY_SEAL:
    case DISK_REQUEST_MEMORY_FIND:
    case DISK_REQUEST_MEMORY_LOAD:
    case DISK_REQUEST_MEMORY_DROP:
        return disk_memory_do(&unit->memory, request, fds, reply);
    case DISK_REQUEST_LOOK:
        return STATUS_OK;
    case DISK_REQUEST_CUT:
        return cut_do(unit, reply);
    case DISK_REQUEST_CANCEL:
        unit->cut = (struct disk_state){0};
        disk_copier_cancel(&unit->copier);
        return STATUS_OK;
    case DISK_REQUEST_SETUP:
    case DISK_REQUEST_LIST:
    case DISK_REQUEST_DROP:
    case DISK_REQUEST_CUT_ALL:
        break;
    }
    return STATUS_MALFORMED;
}

bool disk_unit_is_releasing(const struct disk_unit *unit)
{
    return disk_copier_is_releasing(&unit->copier);
}

void disk_unit_tell(struct disk_unit *unit, struct disk_reply *reply)
{
    const char *problem = disk_layer_tell_problem(unit->layer);

    /* The answer to a question about the memory has that transfer instead. */
    if (reply->copy.state == DISK_COPY_NONE) {
        reply->copy = unit->copier.copy;
    }
    if (*problem || reply->status != STATUS_OK || reply->copy.state == DISK_COPY_FAILED) {
        problem = disk_files_problem(&unit->files) ?: problem;
    }
    (void)snprintf(reply->problem, sizeof reply->problem, "%s", problem);
}

/* --- the loop --- */

static void file_error_log(struct disk_unit *unit)
{
    if (disk_files_are_lost(&unit->files)) {
        log_event(LOG_ERROR, "disk-pool-lost",
                  "%s detail=\"tccp-rbd has ended, or another node has fenced it\"", unit->name);
    }
    if (unit->files.error != 0) {
        log_event(LOG_WARNING, "disk-file-failed", "%s file=%s error=\"%s\"", unit->name,
                  store_file_name(unit->files.failed_file), strerror(TAKE(unit->files.error)));
    }
}

static void copy_failure_log(struct disk_unit *unit)
{
    const struct disk_copy *copy = &unit->copier.copy;

    if (copy->state == DISK_COPY_FAILED && unit->logged_copy != DISK_COPY_FAILED) {
        log_event(LOG_WARNING, "disk-copy-failed", "%s error=\"%s\"", unit->name,
                  status_text(copy->failure));
    }
    unit->logged_copy = copy->state;
    if (unit->copier.thin_failure != STATUS_OK) {
        log_event(LOG_WARNING, "disk-copy-failed", "%s error=\"%s\"", unit->name,
                  status_text(TAKE(unit->copier.thin_failure)));
    }
}

/* Returns the shorter of `timeout_ms` and the time until space is to be freed; -1 is for ever. */
static int reclaim_watch(struct disk_unit *unit, int timeout_ms)
{
    uint64_t now_ms;
    int left_ms;

    if (!disk_layer_can_reclaim(unit->layer)) {
        unit->reclaim_due_ms = 0;
        return timeout_ms;
    }
    now_ms = disk_now_ms();
    if (unit->reclaim_due_ms == 0) {
        unit->reclaim_due_ms = now_ms + RECLAIM_DELAY_MS;
    }
    left_ms = unit->reclaim_due_ms > now_ms ? (int)(unit->reclaim_due_ms - now_ms) : 0;
    return timeout_ms >= 0 && timeout_ms < left_ms ? timeout_ms : left_ms;
}

static void reclaim_step(struct disk_unit *unit)
{
    if (unit->reclaim_due_ms != 0 && disk_now_ms() >= unit->reclaim_due_ms) {
        unit->reclaim_due_ms = 0;
        /* Like the guest's writes, it must not add to what a migration has not sent yet. */
        if (!disk_copier_is_behind(&unit->copier)) {
            disk_layer_reclaim(unit->layer);
        }
    }
}

int disk_unit_watch(struct disk_unit *unit, struct pollfd *ret_ends)
{
    int drive_ms, timeout_ms;

    disk_files_submit(&unit->files);
    /* The flush may have ended during any call of the store, or have become overdue. */
    if (unit->links[LINK_DISK].session && !disk_unit_is_broken(unit)) {
        nbd_session_poll_flush(unit->links[LINK_DISK].session);
    }
    for (unsigned i = 0; i < LINK_COUNT; i++) {
        ret_ends[i] = nbd_watch(unit, &unit->links[i]);
    }
    drive_ms = drive_end_watch(unit, &ret_ends[END_FILES]);
    ret_ends[END_TPM] = disk_tpm_watch(disk_copier_is_behind(&unit->copier) ? NULL : unit->tpm);
    timeout_ms =
        reclaim_watch(unit, disk_memory_watch(&unit->memory,
                                              disk_copier_watch(&unit->copier, &ret_ends[END_COPY]),
                                              &ret_ends[END_MEMORY]));
    return drive_ms >= 0 && (timeout_ms < 0 || drive_ms < timeout_ms) ? drive_ms : timeout_ms;
}

void disk_unit_step(struct disk_unit *unit, const struct pollfd *ends)
{
    drive_step(unit, &ends[END_FILES]);
    for (unsigned i = 0; i < LINK_COUNT; i++) {
        if (ends[i].revents) {
            nbd_serve(unit, &unit->links[i]);
        }
    }
    if (ends[END_TPM].revents) {
        disk_tpm_step(unit->tpm);
    }
    disk_memory_step(&unit->memory);
    reclaim_step(unit);
    disk_copier_step(&unit->copier);
    copy_failure_log(unit);
    file_error_log(unit);
}

/* --- its beginning and its end --- */

static enum status layer_open(struct disk_unit *unit, const struct disk_request *setup,
                              struct view initial_variables, struct disk_reply *reply)
{
    const struct store_files files = disk_copier_init(&unit->copier, &unit->files);
    OWN(disk_layer) struct disk_layer *layer = NULL;
    OWN(nbd_session) struct nbd_session *of_disk = NULL;
    struct nbd_export export;

    TRY(disk_layer_setup(setup, &files, initial_variables, &layer, reply));
    disk_files_overlap(&unit->files);
    export = disk_layer_export(layer);
    export.read_ahead_size = unit->files.queue ? disk_queue_read_ahead_size(unit->files.queue) : 0;
    TRY(nbd_session_new(&export, &of_disk));
    if (initial_variables.size > 0) {
        export = disk_layer_export_variables(layer);
        TRY(nbd_session_new(&export, &unit->links[LINK_VARIABLES].session));
    }
    unit->links[LINK_DISK].session = TAKE(of_disk);
    unit->layer = TAKE(layer);
    return STATUS_OK;
}

enum status disk_unit_new(const struct disk_unit_config *config, const struct disk_request *setup,
                          const int fds[DISK_SETUP_FD_COUNT], struct disk_unit **ret_unit,
                          struct disk_reply *reply)
{
    struct disk_unit *unit = calloc(1, sizeof *unit);
    enum status status;

    if (!unit) {
        return STATUS_NO_MEMORY;
    }
    (void)snprintf(unit->name, sizeof unit->name, "%s", config->name);
    (void)disk_files_take(&unit->files, fds);
    status = disk_files_connect(&unit->files);
    if (status == STATUS_OK) {
        status = layer_open(unit, setup, config->initial_variables, reply);
    }
    if (status != STATUS_OK && status != STATUS_REFUSED && disk_files_problem(&unit->files)) {
        status = refuse(&reply->refusal, REFUSAL_STORAGE_UNAVAILABLE, "%s",
                        disk_files_problem(&unit->files));
    }
    if (status != STATUS_OK) {
        file_error_log(unit);
        disk_files_disconnect(&unit->files);
        free(unit);
        return status;
    }
    unit->memory = disk_memory_of(unit->layer, fds[STORE_FILE_DATA]);
    unit->links[LINK_DISK].fd = fds[DISK_SETUP_FD_NBD];
    unit->links[LINK_VARIABLES].fd = config->variables_fd;
    unit->tpm_fd = config->tpm_fd;
    /* Another node that shares cached files may see a write too late. */
    log_event(unit->files.is_direct ? LOG_INFO : LOG_WARNING, "disk-set-up",
              "%s sequence=%" PRIu64 " incoming=%d direct=%d overlap=%d", unit->name,
              reply->state.sequence, setup->is_incoming, unit->files.is_direct,
              unit->files.queue != NULL);
    *ret_unit = unit;
    return STATUS_OK;
}

enum status disk_unit_end(struct disk_unit *unit)
{
    const struct nbd_export export = disk_layer_export(unit->layer);
    enum status status;

    disk_memory_cancel(&unit->memory);
    nbd_end(&unit->links[LINK_DISK]);
    nbd_end(&unit->links[LINK_VARIABLES]);
    disk_copier_cancel(&unit->copier);
    status = disk_unit_is_broken(unit) ? STATUS_IO : export.flush(export.argument);
    file_error_log(unit);
    disk_tpm_free(unit->tpm);
    disk_layer_free(unit->layer);
    disk_copier_close(&unit->copier);
    disk_files_close(&unit->files);
    free(unit);
    return status;
}

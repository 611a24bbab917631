#include "nodeagent/disk/disk_server.h"

#include "lib/base/log.h"
#include "lib/crypto/entropy.h"
#include "nodeagent/disk/disk_copier.h"
#include "nodeagent/disk/disk_layer.h"
#include "nodeagent/launcher/channel.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Calls on QEMU's socket between two looks at the agent's: a request takes two or more. */
enum { NBD_STEPS_MAX = 16 };

enum { LINK_DISK, LINK_VARIABLES, LINK_COUNT };

/* One connection to QEMU. */
struct nbd_link {
    struct nbd_session *session; /* NULL before a setup, and once QEMU is gone */
    int fd;
};

struct disk_server {
    const char *vm;
    struct view initial_variables;
    int control_fd;
    struct channel_message message;
    struct disk_reply answer; /* to the last request */
    bool holds_answer;        /* that is a release's, and waits for the disk to arrive */
    struct bytes reply;       /* for which the control socket had no room */
    /* From a setup on: */
    struct disk_files files;
    struct disk_copier copier;
    enum disk_copy_state logged_copy;
    struct disk_layer *layer;
    struct nbd_link links[LINK_COUNT];
};

static bool is_broken(const struct disk_server *server)
{
    return server->layer && disk_layer_is_broken(server->layer);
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

/* STATUS_BUSY: the socket is not ready. */
static enum status nbd_step(struct nbd_link *link)
{
    const struct view output = nbd_session_output(link->session);
    ssize_t count;

    if (output.size > 0) {
        count = send(link->fd, output.data, output.size, MSG_DONTWAIT | MSG_NOSIGNAL);
    } else {
        size_t size;
        uint8_t *room = nbd_session_room(link->session, &size);

        count = recv(link->fd, room, size, MSG_DONTWAIT);
    }
    if (count <= 0) {
        return count < 0 && (errno == EAGAIN || errno == EINTR) ? STATUS_BUSY : STATUS_CLOSED;
    }
    if (output.size > 0) {
        nbd_session_sent(link->session, (size_t)count);
        return STATUS_OK;
    }
    return nbd_session_received(link->session, (size_t)count);
}

/* What QEMU is owed goes out in any case. */
static bool nbd_is_served(const struct disk_server *server, const struct nbd_link *link)
{
    return link->session && !is_broken(server) &&
           (nbd_session_output(link->session).size > 0 || !disk_copier_is_behind(&server->copier));
}

static void nbd_serve(struct disk_server *server, struct nbd_link *link)
{
    enum status status = STATUS_OK;

    for (unsigned i = 0; i < NBD_STEPS_MAX && status == STATUS_OK && nbd_is_served(server, link);
         i++) {
        status = nbd_step(link);
    }
    if (status == STATUS_MALFORMED) {
        log_event(LOG_WARNING, "disk-qemu-misbehaved", "vm=%s", server->vm);
    }
    if (status != STATUS_OK && status != STATUS_BUSY) {
        nbd_end(link);
    }
}

static struct pollfd nbd_watch(const struct disk_server *server, const struct nbd_link *link)
{
    if (!nbd_is_served(server, link)) {
        return (struct pollfd){.fd = -1};
    }
    return (struct pollfd){.fd = link->fd,
                           .events = nbd_session_output(link->session).size > 0 ? POLLOUT : POLLIN};
}

/* --- the agent --- */

static enum status layer_open(struct disk_server *server, const struct disk_request *request,
                              const struct store_files *files, struct disk_reply *reply)
{
    OWN(disk_layer) struct disk_layer *layer = NULL;
    OWN(nbd_session) struct nbd_session *of_disk = NULL;
    struct nbd_export export;

    TRY(disk_layer_setup(request, files, server->initial_variables, &layer, reply));
    export = disk_layer_export(layer);
    TRY(nbd_session_new(&export, &of_disk));
    if (server->initial_variables.size > 0) {
        export = disk_layer_export_variables(layer);
        TRY(nbd_session_new(&export, &server->links[LINK_VARIABLES].session));
    }
    server->links[LINK_DISK].session = TAKE(of_disk);
    server->layer = TAKE(layer);
    return STATUS_OK;
}

static enum status setup_do(struct disk_server *server, const struct disk_request *request,
                            struct disk_reply *reply)
{
    struct channel_message *message = &server->message;
    struct store_files files;

    if (server->layer) {
        return STATUS_CONFLICT;
    }
    (void)disk_files_take(&server->files, message->fds);
    files = disk_copier_init(&server->copier, &server->files);
    /* After a failure they are closed with the message. */
    TRY(layer_open(server, request, &files, reply));
    server->links[LINK_DISK].fd = message->fds[DISK_SETUP_FD_NBD];
    message->fd_count = 0;
    /* Another node that shares cached files may see a write too late. */
    log_event(server->files.is_direct ? LOG_INFO : LOG_WARNING, "disk-set-up",
              "vm=%s sequence=%" PRIu64 " incoming=%d direct=%d", server->vm, reply->state.sequence,
              request->is_incoming, server->files.is_direct);
    return STATUS_OK;
}

static enum status run_do(struct disk_server *server, const struct disk_request *request,
                          struct disk_reply *reply)
{
    uint8_t salt[STORE_SALT_SIZE];

    /* An opening reads too little of the files to see that some of their data is missing. */
    if (server->copier.is_partial) {
        return refuse(&reply->refusal, REFUSAL_DISK_CHANGED, "only a part of it has arrived");
    }
    entropy_fill(salt, sizeof salt);
    return disk_layer_run(server->layer, request, salt, reply);
}

static enum status copy_begin(struct disk_server *server, const struct disk_request *request)
{
    struct disk_copier *copier = &server->copier;
    const int *fds = server->message.fds;

    if (request->kind == DISK_REQUEST_ADD) {
        return disk_copier_add(copier, request->number, fds);
    }
    if (request->kind == DISK_REQUEST_RECEIVE) {
        return disk_layer_is_incoming(server->layer)
                   ? disk_copier_receive(copier, fds[0], request->key,
                                         disk_layer_present_limit(server->layer))
                   : STATUS_CONFLICT;
    }
    if (!disk_layer_has_begun(server->layer)) {
        return STATUS_NOT_READY;
    }
    return request->kind == DISK_REQUEST_SEND ? disk_copier_send(copier, fds[0], request->key)
                                              : disk_copier_copy(copier, fds);
}

static enum status cut_do(struct disk_server *server, struct disk_reply *reply)
{
    struct disk_state state;

    if (!disk_copier_may_cut(&server->copier)) {
        return STATUS_NOT_READY;
    }
    TRY(disk_layer_cut(server->layer, &state));
    TRY(disk_copier_cut(&server->copier));
    reply->state = state;
    return STATUS_OK;
}

static enum status request_do(struct disk_server *server, const struct disk_request *request,
                              struct disk_reply *reply)
{
    if (server->message.fd_count != disk_request_fd_count(request->kind)) {
        return STATUS_MALFORMED;
    }
    if (request->kind != DISK_REQUEST_SETUP && !server->layer) {
        return STATUS_NOT_READY;
    }
    switch (request->kind) {
    case DISK_REQUEST_SETUP:
        return setup_do(server, request, reply);
    case DISK_REQUEST_RUN:
        return run_do(server, request, reply);
    case DISK_REQUEST_NOTE:
        return disk_layer_note(server->layer, reply);
    case DISK_REQUEST_RELEASE:
        TRY(disk_layer_release(server->layer, reply));
        disk_copier_release(&server->copier);
        return STATUS_OK;
    case DISK_REQUEST_COPY:
    case DISK_REQUEST_ADD:
    case DISK_REQUEST_SEND:
    case DISK_REQUEST_RECEIVE:
        TRY(copy_begin(server, request));
        server->message.fd_count = 0;
        return STATUS_OK;
    case DISK_REQUEST_LOOK:
        return STATUS_OK;
    case DISK_REQUEST_CUT:
        return cut_do(server, reply);
    case DISK_REQUEST_CANCEL:
        disk_copier_cancel(&server->copier);
        return STATUS_OK;
    }
    return STATUS_MALFORMED;
}

static enum status request_take(struct disk_server *server)
{
    struct channel_message *message = &server->message;
    struct disk_reply *answer = &server->answer;
    const enum status status = channel_receive(server->control_fd, message);
    const struct view bytes = {message->data, message->size};
    struct disk_request request;

    if (status == STATUS_OK) {
        *answer = (struct disk_reply){.tag = disk_request_tag(bytes)};
        answer->status = disk_request_parse(bytes, &request);
        if (answer->status == STATUS_OK) {
            answer->status = request_do(server, &request, answer);
        }
        server->holds_answer = true;
    }
    /* It may have had a key. */
    secret_wipe(message->data, DISK_CONTROL_SIZE_MAX);
    channel_message_close_fds(message);
    return status;
}

static enum status reply_make(struct disk_server *server)
{
    struct disk_reply *answer = &server->answer;

    server->holds_answer = false;
    answer->copy = server->copier.copy;
    if (server->layer) {
        (void)snprintf(answer->problem, sizeof answer->problem, "%s",
                       disk_layer_tell_problem(server->layer));
    }
    if (answer->status == STATUS_REFUSED) {
        log_event(LOG_WARNING, "disk-refused", "vm=%s reason=%s detail=\"%s\"", server->vm,
                  refusal_name(answer->refusal.code), answer->refusal.detail);
    }
    return disk_reply_encode(answer, &server->reply);
}

static enum status control_serve(struct disk_server *server)
{
    if (!server->holds_answer && !server->reply.data) {
        TRY(request_take(server));
    }
    if (disk_copier_is_releasing(&server->copier)) {
        return STATUS_OK;
    }
    if (server->holds_answer) {
        TRY(reply_make(server));
    }
    TRY(channel_send(server->control_fd, bytes_view(&server->reply), NULL, 0));
    bytes_free(&server->reply);
    return STATUS_OK;
}

/* --- the loop --- */

static void file_error_log(struct disk_server *server)
{
    if (server->files.error != 0) {
        log_event(LOG_WARNING, "disk-file-failed", "vm=%s file=%s error=\"%s\"", server->vm,
                  store_file_name(server->files.failed_file), strerror(TAKE(server->files.error)));
    }
}

static void copy_failure_log(struct disk_server *server)
{
    const struct disk_copy *copy = &server->copier.copy;

    if (copy->state == DISK_COPY_FAILED && server->logged_copy != DISK_COPY_FAILED) {
        log_event(LOG_WARNING, "disk-copy-failed", "vm=%s error=\"%s\"", server->vm,
                  status_text(copy->failure));
    }
    server->logged_copy = copy->state;
}

static enum status turn(struct disk_server *server)
{
    enum { END_CONTROL = LINK_COUNT, END_COPY, END_COUNT };
    struct pollfd ends[END_COUNT] = {
        [LINK_DISK] = nbd_watch(server, &server->links[LINK_DISK]),
        [LINK_VARIABLES] = nbd_watch(server, &server->links[LINK_VARIABLES]),
        [END_CONTROL] = {.fd = disk_copier_is_releasing(&server->copier) ? -1 : server->control_fd,
                         .events = server->holds_answer || server->reply.data ? POLLOUT : POLLIN},
    };
    const int timeout_ms = disk_copier_watch(&server->copier, &ends[END_COPY]);
    enum status status = STATUS_OK;

    if (poll(ends, ARRAY_SIZE(ends), timeout_ms) < 0) {
        return errno == EINTR ? STATUS_OK : STATUS_IO;
    }
    if (ends[END_CONTROL].revents) {
        status = control_serve(server);
    }
    for (unsigned i = 0; i < LINK_COUNT; i++) {
        if (ends[i].revents) {
            nbd_serve(server, &server->links[i]);
        }
    }
    disk_copier_step(&server->copier);
    copy_failure_log(server);
    file_error_log(server);
    if (is_broken(server)) {
        return STATUS_IO;
    }
    return status == STATUS_BUSY ? STATUS_OK : status;
}

enum status disk_server_run(int control_fd, int variables_fd, struct view initial_variables,
                            const char *vm)
{
    struct disk_server server = {
        .vm = vm,
        .initial_variables = initial_variables,
        .control_fd = control_fd,
        .links = {[LINK_DISK].fd = -1, [LINK_VARIABLES].fd = variables_fd}};
    enum status status = channel_message_new(&server.message);

    while (status == STATUS_OK) {
        status = turn(&server);
    }
    nbd_end(&server.links[LINK_DISK]);
    nbd_end(&server.links[LINK_VARIABLES]);
    disk_copier_cancel(&server.copier);
    if (server.layer) {
        const struct nbd_export export = disk_layer_export(server.layer);

        /* As a drive does with its cache when the machine is switched off. */
        if (status == STATUS_CLOSED) {
            status = export.flush(export.argument);
            file_error_log(&server);
        }
        disk_layer_free(server.layer);
        disk_files_close(&server.files);
    }
    bytes_free(&server.reply);
    channel_message_free(&server.message);
    return status == STATUS_CLOSED ? STATUS_OK : status;
}

#include "nodeagent/helpers/disk/disk_server.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "nodeagent/helpers/disk/disk_unit.h"
#include "nodeagent/launcher/channel.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

enum { SLOT_COUNT = 1 + DISK_SECOND_STORES_MAX };

/* The first is the first disk's, with an id of zeroes. */
struct slot {
    struct digest id;
    struct disk_unit *unit; /* NULL: it is free */
};

struct owed_answer {
    struct disk_reply reply;
    struct disk_unit *unit; /* that it is about; may be NULL */
};

struct disk_server {
    const char *vm;
    int variables_fd, tpm_fd;
    struct view initial_variables;
    struct slot slots[SLOT_COUNT];

    int control_fd;
    struct channel_message message;
    bool has_request;                    /* in `message`, and it waits for the answers before it */
    struct owed_answer owed[SLOT_COUNT]; /* in their order; more than one only of releases */
    unsigned owed_count;
    struct bytes reply; /* for which the control socket had no room */
};

/* --- the disks --- */

static struct slot *slot_find(struct disk_server *server, const struct digest *id)
{
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        if (server->slots[i].unit && digest_equal(&server->slots[i].id, id)) {
            return &server->slots[i];
        }
    }
    return NULL;
}

static struct slot *slot_find_free(struct disk_server *server, const struct digest *id)
{
    if (digest_is_zero(id)) {
        return &server->slots[0];
    }
    for (unsigned i = 1; i < SLOT_COUNT; i++) {
        if (!server->slots[i].unit) {
            return &server->slots[i];
        }
    }
    return NULL;
}

static bool is_broken(const struct disk_server *server)
{
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        if (server->slots[i].unit && disk_unit_is_broken(server->slots[i].unit)) {
            return true;
        }
    }
    return false;
}

static void name_make(const struct disk_server *server, const struct digest *id,
                      char ret_name[DISK_UNIT_NAME_SIZE])
{
    if (digest_is_zero(id)) {
        (void)snprintf(ret_name, DISK_UNIT_NAME_SIZE, "vm=%s", server->vm);
    } else {
        (void)snprintf(ret_name, DISK_UNIT_NAME_SIZE, "vm=%s disk=%s", server->vm,
                       hex_short(digest_view(id)).text);
    }
}

static enum status setup_do(struct disk_server *server, const struct disk_request *request,
                            struct disk_reply *reply)
{
    struct slot *slot = slot_find_free(server, &request->disk);
    char name[DISK_UNIT_NAME_SIZE];
    struct disk_unit_config config = {.name = name, .variables_fd = -1, .tpm_fd = -1};

    if (!slot) {
        return refuse(&reply->refusal, REFUSAL_LIMIT, "a VM has at most %d data disks",
                      DISK_SECOND_STORES_MAX);
    }
    if (digest_is_zero(&request->disk)) {
        config.variables_fd = server->variables_fd;
        config.tpm_fd = server->tpm_fd;
        config.initial_variables = server->initial_variables;
    }
    name_make(server, &request->disk, name);
    slot->id = request->disk;
    return disk_unit_new(&config, request, server->message.fds, &slot->unit, reply);
}

static void list_do(const struct disk_server *server, struct disk_list *list)
{
    for (unsigned i = 1; i < SLOT_COUNT; i++) {
        if (server->slots[i].unit) {
            list->ids[list->count++] = server->slots[i].id;
        }
    }
}

/* All disks share this thread, so none is written between the first cut and the last. */
static enum status cut_all_do(const struct disk_server *server)
{
    enum status status = STATUS_OK;

    for (unsigned i = 0; i < SLOT_COUNT && status == STATUS_OK; i++) {
        if (server->slots[i].unit) {
            status = disk_unit_cut_begin(server->slots[i].unit);
        }
    }
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        const enum status ended =
            server->slots[i].unit ? disk_unit_cut_end(server->slots[i].unit) : STATUS_OK;

        status = status == STATUS_OK ? ended : status;
    }
    return status;
}

static enum status request_do(struct disk_server *server, const struct disk_request *request,
                              struct disk_reply *reply)
{
    struct slot *slot = slot_find(server, &request->disk);

    if (server->message.fd_count != disk_request_fd_count(request->kind)) {
        return STATUS_MALFORMED;
    }
    if (request->kind == DISK_REQUEST_LIST) {
        list_do(server, &reply->seconds);
        return STATUS_OK;
    }
    if (request->kind == DISK_REQUEST_CUT_ALL) {
        return cut_all_do(server);
    }
    if (request->kind == DISK_REQUEST_SETUP) {
        return slot ? STATUS_CONFLICT : setup_do(server, request, reply);
    }
    if (request->kind == DISK_REQUEST_DROP) {
        return slot ? disk_unit_end(TAKE(slot->unit)) : STATUS_OK;
    }
    return slot ? disk_unit_do(slot->unit, request, server->message.fds, reply) : STATUS_NOT_READY;
}

/* --- the agent --- */

/* The guest stands still until all its disks have arrived, so their releases wait side by side. */
static bool may_overtake(struct disk_server *server, const struct disk_request *request)
{
    const struct slot *slot = slot_find(server, &request->disk);

    return request->kind == DISK_REQUEST_RELEASE && server->owed_count < ARRAY_SIZE(server->owed) &&
           slot && !disk_unit_is_releasing(slot->unit);
}

static void answer_make(struct disk_server *server, const struct disk_request *request,
                        struct owed_answer *answer)
{
    struct disk_reply *reply = &answer->reply;
    const struct slot *slot;

    reply->status = request_do(server, request, reply);
    if (reply->status == STATUS_OK) {
        server->message.fd_count = 0; /* They were taken. */
    } else if (reply->status == STATUS_REFUSED) {
        char name[DISK_UNIT_NAME_SIZE];

        name_make(server, &request->disk, name);
        log_event(LOG_WARNING, "disk-refused", "%s reason=%s detail=\"%s\"", name,
                  refusal_name(reply->refusal.code), reply->refusal.detail);
    }
    slot = slot_find(server, &request->disk);
    answer->unit = slot && request->kind != DISK_REQUEST_LIST ? slot->unit : NULL;
}

static void request_forget(struct disk_server *server)
{
    /* It may have had a key. */
    secret_wipe(server->message.data, DISK_CONTROL_SIZE_MAX);
    channel_message_close_fds(&server->message);
    server->has_request = false;
}

static void request_try(struct disk_server *server)
{
    const struct view bytes = {server->message.data, server->message.size};
    struct disk_request request;
    const enum status status = disk_request_parse(bytes, &request);
    struct owed_answer *answer;

    if (server->owed_count > 0 && (status != STATUS_OK || !may_overtake(server, &request))) {
        return;
    }
    answer = &server->owed[server->owed_count++];
    *answer = (struct owed_answer){.reply = {.tag = disk_request_tag(bytes), .status = status}};
    if (status == STATUS_OK) {
        answer_make(server, &request, answer);
    }
    request_forget(server);
}

static bool answer_is_due(const struct disk_server *server)
{
    const struct disk_unit *unit = server->owed[0].unit;

    return server->reply.data ||
           (server->owed_count > 0 && !(unit && disk_unit_is_releasing(unit)));
}

static enum status answers_send(struct disk_server *server)
{
    struct owed_answer *first = &server->owed[0];

    while (answer_is_due(server)) {
        if (!server->reply.data) {
            if (first->unit) {
                disk_unit_tell(first->unit, &first->reply);
            }
            TRY(disk_reply_encode(&first->reply, &server->reply));
        }
        TRY(channel_send(server->control_fd, bytes_view(&server->reply), NULL, 0));
        bytes_free(&server->reply);
        memmove(first, first + 1, --server->owed_count * sizeof *first);
    }
    return STATUS_OK;
}

static enum status control_serve(struct disk_server *server)
{
    TRY(answers_send(server));
    if (!server->has_request) {
        TRY(channel_receive(server->control_fd, &server->message));
        server->has_request = true;
    }
    request_try(server);
    return answers_send(server);
}

static struct pollfd control_watch(const struct disk_server *server)
{
    if (answer_is_due(server)) {
        return (struct pollfd){.fd = server->control_fd, .events = POLLOUT};
    }
    return (struct pollfd){.fd = server->has_request ? -1 : server->control_fd, .events = POLLIN};
}

/* --- the loop --- */

static enum status turn(struct disk_server *server)
{
    struct pollfd ends[1 + SLOT_COUNT * DISK_UNIT_END_COUNT] = {control_watch(server)};
    struct disk_unit *units[SLOT_COUNT];
    size_t count = 0;
    int timeout_ms = -1;

    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        if (server->slots[i].unit) {
            const int wanted_ms =
                disk_unit_watch(server->slots[i].unit, &ends[1 + count * DISK_UNIT_END_COUNT]);

            units[count++] = server->slots[i].unit;
            if (wanted_ms >= 0 && (timeout_ms < 0 || wanted_ms < timeout_ms)) {
                timeout_ms = wanted_ms;
            }
        }
    }
    if (is_broken(server)) {
        return STATUS_IO;
    }
    if (poll(ends, 1 + count * DISK_UNIT_END_COUNT, timeout_ms) < 0) {
        return errno == EINTR ? STATUS_OK : STATUS_IO;
    }
    for (size_t i = 0; i < count; i++) {
        disk_unit_step(units[i], &ends[1 + i * DISK_UNIT_END_COUNT]);
    }
    /* Last, for it may end a unit. */
    return ends[0].revents && !is_broken(server) ? control_serve(server) : STATUS_OK;
}

enum status disk_server_run(int control_fd, int tpm_fd, int variables_fd,
                            struct view initial_variables, const char *vm)
{
    struct disk_server server = {.vm = vm,
                                 .variables_fd = variables_fd,
                                 .initial_variables = initial_variables,
                                 .tpm_fd = tpm_fd,
                                 .control_fd = control_fd};
    enum status status = channel_message_new(&server.message);

    while (status == STATUS_OK || status == STATUS_BUSY) {
        status = is_broken(&server) ? STATUS_IO : turn(&server);
    }
    if (server.message.data) {
        request_forget(&server);
    }
    status = status == STATUS_CLOSED ? STATUS_OK : status;
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        const enum status ended =
            server.slots[i].unit ? disk_unit_end(server.slots[i].unit) : STATUS_OK;

        status = status == STATUS_OK ? ended : status;
    }
    bytes_free(&server.reply);
    channel_message_free(&server.message);
    return status;
}

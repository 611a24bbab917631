#include "nodeagent/disk/disk_client.h"

#include "lib/crypto/entropy.h"
#include "nodeagent/rpc/rpc.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

enum { NBD_BUFFER_SIZE = 2 << 20 }; /* bytes in each direction; the kernel doubles it */

/* The socket, which the clients of one tccp-disk share. */
struct line {
    struct rpc *rpc;
    void (*on_closed)(void *argument);
    void *argument;
    uint64_t last_tag; /* begins anywhere: no earlier agent has used the same */
    unsigned client_count;
};

struct disk_client {
    struct line *line;
    struct digest disk; /* zeroes: the first */
};

static void call_answer(const struct rpc_call *call, const struct disk_reply *reply)
{
    struct disk_answer answer = {reply->copy,  reply->status,  &reply->refusal,
                                 reply->state, reply->problem, &reply->seconds};

    if ((call->kind == DISK_REQUEST_LIST || call->kind == DISK_REQUEST_CUT_ALL) &&
        answer.status == STATUS_MALFORMED) {
        answer.status = STATUS_UNSUPPORTED;
    }
    ((disk_on_answer)call->callback)(call->argument, &answer);
}

const char *disk_answer_problem(const struct disk_answer *answer)
{
    if (answer->problem[0]) {
        return answer->problem;
    }
    return status_text(answer->copy.state == DISK_COPY_FAILED ? answer->copy.failure
                                                              : answer->status);
}

static void on_failed(const struct rpc_call *call, enum status status)
{
    call_answer(call, &(struct disk_reply){.status = status});
}

/* A store that talks nonsense is as good as none. */
static enum status on_message(void *argument, struct channel_message *message)
{
    struct line *line = argument;
    struct disk_reply reply;
    struct rpc_call call;

    TRY(disk_reply_parse((struct view){message->data, message->size}, &reply));
    if (rpc_take_call(line->rpc, reply.tag, &call) && call.callback) {
        call_answer(&call, &reply);
    }
    return STATUS_OK;
}

static void on_end(void *argument, UNUSED enum status status)
{
    const struct line *line = argument;

    if (line->on_closed) {
        line->on_closed(line->argument);
    }
}

enum status disk_client_open(struct uv_loop_s *loop, int fd, void (*on_closed)(void *argument),
                             void *argument, struct disk_client **ret_client)
{
    struct disk_client *client = calloc(1, sizeof *client);
    struct line *line = malloc(sizeof *line);
    struct rpc *rpc;

    if (!client || !line ||
        rpc_open(loop, fd, (struct rpc_handlers){on_message, on_failed, on_end}, line, &rpc) !=
            STATUS_OK) {
        free(line);
        free(client);
        return STATUS_IO;
    }
    *line = (struct line){rpc, on_closed, argument, .client_count = 1};
    entropy_fill(&line->last_tag, sizeof line->last_tag);
    client->line = line;
    *ret_client = client;
    return STATUS_OK;
}

enum status disk_client_open_second(struct disk_client *other, const struct digest *id,
                                    struct disk_client **ret_client)
{
    struct disk_client *client = malloc(sizeof *client);

    ASSERT(!digest_is_zero(id));
    if (!client) {
        return STATUS_NO_MEMORY;
    }
    *client = (struct disk_client){other->line, *id};
    client->line->client_count++;
    *ret_client = client;
    return STATUS_OK;
}

void disk_client_close(struct disk_client *client)
{
    if (!client) {
        return;
    }
    rpc_forget(client->line->rpc, client, NULL);
    if (digest_is_zero(&client->disk)) {
        client->line->on_closed = NULL;
    }
    if (--client->line->client_count == 0) {
        rpc_close(client->line->rpc);
        free(client->line);
    }
    free(client);
}

static enum status request_send(struct line *line, const struct disk_request *request,
                                const int *fds)
{
    OWN(secret) struct secret message = {0};

    TRY(disk_request_encode(request, &message));
    return rpc_send(line->rpc, secret_view(&message), fds, disk_request_fd_count(request->kind));
}

static void ask(struct disk_client *client, struct disk_request request, const int *fds,
                disk_on_answer on_answer, void *argument)
{
    struct line *line = client->line;

    request.tag = ++line->last_tag;
    if (request.kind != DISK_REQUEST_LIST) {
        request.disk = client->disk;
    }
    rpc_add_call(
        line->rpc,
        (struct rpc_call){request.tag, request.kind, client, (void (*)(void))on_answer, argument},
        request_send(line, &request, fds));
}

void disk_client_ask(struct disk_client *client, enum disk_request_kind kind,
                     disk_on_answer on_answer, void *argument)
{
    ASSERT(disk_request_fd_count(kind) == 0 && kind != DISK_REQUEST_RUN);
    ask(client, (struct disk_request){.kind = kind}, NULL, on_answer, argument);
}

enum status disk_socket_pair(int ret_ends[2])
{
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ret_ends) != 0) {
        return STATUS_IO;
    }
    for (unsigned i = 0; i < 2; i++) {
        (void)setsockopt(ret_ends[i], SOL_SOCKET, SO_SNDBUF, &(int){NBD_BUFFER_SIZE}, sizeof(int));
    }
    return STATUS_OK;
}

void disk_client_setup(struct disk_client *client, const struct disk_setup *setup,
                       disk_on_answer on_answer, void *argument)
{
    const struct disk_request request = {
        .kind = DISK_REQUEST_SETUP,
        .size = setup->size,
        .state = setup->remembered ? *setup->remembered : (struct disk_state){0},
        .is_incoming = !setup->remembered,
        .key = setup->key,
    };
    int fds[DISK_SETUP_FD_COUNT];

    memcpy(fds, setup->files, sizeof setup->files);
    fds[DISK_SETUP_FD_NBD] = setup->nbd_fd;
    ask(client, request, fds, on_answer, argument);
}

void disk_client_adopt_tpm(struct disk_client *client, const struct disk_order *order,
                           const int files[STORE_FILE_COUNT], disk_on_answer on_answer,
                           void *argument)
{
    const struct disk_request request = {
        .kind = DISK_REQUEST_ADOPT_TPM, .size = order->size, .state = order->tpm_state};

    ask(client, request, files, on_answer, argument);
}

void disk_client_start_tpm(struct disk_client *client, struct view secret, disk_on_answer on_answer,
                           void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_TPM, .key = secret}, NULL, on_answer,
        argument);
}

void disk_client_run(struct disk_client *client, const struct disk_state *state, uint64_t size,
                     disk_on_answer on_answer, void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_RUN, .size = size, .state = *state},
        NULL, on_answer, argument);
}

void disk_client_copy(struct disk_client *client, const int files[STORE_FILE_COUNT],
                      disk_on_answer on_answer, void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_COPY}, files, on_answer, argument);
}

void disk_client_mark(struct disk_client *client, uint64_t number, disk_on_answer on_answer,
                      void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_MARK, .number = number}, NULL, on_answer,
        argument);
}

void disk_client_thin(struct disk_client *client, int side_fd, disk_on_answer on_answer,
                      void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_THIN}, &side_fd, on_answer, argument);
}

void disk_client_add(struct disk_client *client, uint64_t number, const int files[STORE_FILE_COUNT],
                     disk_on_answer on_answer, void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_ADD, .number = number}, files, on_answer,
        argument);
}

void disk_client_send(struct disk_client *client, int fd, struct view key, disk_on_answer on_answer,
                      void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_SEND, .key = key}, &fd, on_answer,
        argument);
}

void disk_client_receive(struct disk_client *client, int fd, struct view key,
                         disk_on_answer on_answer, void *argument)
{
    ask(client, (struct disk_request){.kind = DISK_REQUEST_RECEIVE, .key = key}, &fd, on_answer,
        argument);
}

void disk_client_memory(struct disk_client *client, const struct disk_request *request, int fd,
                        disk_on_answer on_answer, void *argument)
{
    ask(client, *request, &fd, on_answer, argument);
}

void disk_client_forget(struct disk_client *client, const void *argument)
{
    rpc_forget(client->line->rpc, client, argument);
}

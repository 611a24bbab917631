#include "nodeagent/helpers/monitor/monitor_server.h"

#include "nodeagent/health/monitor_message.h"
#include "nodeagent/helpers/monitor/cpu_state.h"
#include "nodeagent/launcher/channel.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <unistd.h>

struct monitor_server {
    int socket;
    struct channel_message message;
    struct kernel_profiles profiles;
    struct scanner *scanner; /* NULL: the profile is of no use */
    const char *why_not;
    unsigned cpu_count;
    struct scan_cpu cpus[GUEST_VCPUS_MAX];
    struct scan_guest guest;
};

static void server_free(struct monitor_server *server)
{
    scanner_free(server->scanner);
    channel_message_free(&server->message);
}

struct view monitor_map(int fd)
{
    const off_t size = lseek(fd, 0, SEEK_END);
    const void *data =
        size > 0 ? mmap(NULL, (size_t)size, PROT_READ, MAP_SHARED, fd, 0) : MAP_FAILED;

    return data == MAP_FAILED ? (struct view){0} : (struct view){data, (size_t)size};
}

/* Its descriptor, if it has one, is in the server's message until the next. */
static enum status request_receive(struct monitor_server *server, enum monitor_request_kind kind,
                                   struct monitor_request *ret_request)
{
    struct channel_message *message = &server->message;
    enum status status;

    channel_message_close_fds(message);
    while ((status = channel_receive(server->socket, message)) == STATUS_BUSY) {
        (void)poll(&(struct pollfd){.fd = server->socket, .events = POLLIN}, 1, -1);
    }
    TRY(status);
    TRY(monitor_request_parse((struct view){message->data, message->size}, ret_request));
    return ret_request->kind == kind && message->fd_count <= 1 ? STATUS_OK : STATUS_MALFORMED;
}

static enum status answer_send(const struct monitor_server *server,
                               const struct monitor_answer *answer)
{
    OWN(bytes) struct bytes message = {0};

    TRY(monitor_answer_encode(answer, &message));
    return channel_send(server->socket, bytes_view(&message), NULL, 0);
}

static enum status setup(struct monitor_server *server, struct view key)
{
    struct monitor_request request;
    enum status status;

    TRY(request_receive(server, MONITOR_SETUP, &request));
    if (server->message.fd_count != 1 || request.low_size > server->guest.memory.size) {
        return STATUS_MALFORMED;
    }
    server->cpu_count = request.cpu_count;
    server->guest.low_size = request.low_size;
    status = kernel_profiles_parse(monitor_map(server->message.fds[0]), &server->profiles);
    if (status != STATUS_OK) {
        server->why_not = status == STATUS_UNSUPPORTED ? "it is of a later format than the node's"
                                                       : "the file that was sealed is no profile";
        return STATUS_OK;
    }
    return scanner_new(&server->profiles, key, &server->scanner);
}

/* From the last request. They are copied: the agent empties the file when it likes. */
static size_t registers_take(struct monitor_server *server)
{
    const int fd = server->message.fd_count == 1 ? server->message.fds[0] : -1;
    const off_t size = lseek(fd, 0, SEEK_END);
    OWN(bytes) struct bytes state = {0};

    if (size <= 0 || size > CPU_STATE_SIZE_MAX) {
        return 0;
    }
    state = (struct bytes){malloc((size_t)size), (size_t)size};
    return state.data && pread(fd, state.data, state.size, 0) == size &&
                   cpu_state_parse(bytes_view(&state), server->cpu_count, server->cpus) == STATUS_OK
               ? server->cpu_count
               : 0;
}

static enum status looks_take(struct monitor_server *server)
{
    struct monitor_request request;
    struct scan_next next;

    scanner_begin(server->scanner);
    server->guest.is_starved = false;
    server->guest.cpu_count = registers_take(server);
    while (!(next = scanner_look(server->scanner, &server->guest)).is_done) {
        /* An agent that has gone ends the pause. */
        if (poll(&(struct pollfd){.fd = server->socket}, 1, (int)next.pause_ms) > 0) {
            return STATUS_CLOSED;
        }
        server->guest.cpu_count = 0;
        if (next.needs_cpus) {
            TRY(answer_send(server, &(struct monitor_answer){.kind = MONITOR_WANTS_REGISTERS}));
            TRY(request_receive(server, MONITOR_REGISTERS, &request));
            server->guest.is_starved = request.is_starved;
            server->guest.cpu_count = registers_take(server);
        }
    }
    return STATUS_OK;
}

static enum status scan_serve(struct monitor_server *server)
{
    const struct itimerval budget = {.it_value.tv_sec = MONITOR_SCAN_CPU_MS_MAX / 1000};
    struct monitor_answer answer = {.kind = MONITOR_RESULT};
    struct monitor_request request;

    TRY(request_receive(server, MONITOR_SCAN, &request));
    if (setitimer(ITIMER_PROF, &budget, NULL) != 0) {
        return STATUS_IO;
    }
    if (server->scanner) {
        server->guest.is_overdue = request.is_overdue;
        TRY(looks_take(server));
        answer.result = *scanner_result(server->scanner);
    } else {
        health_findings_add(&answer.result.findings, FOUND_NO_PROFILE, server->why_not);
    }
    return answer_send(server, &answer);
}

enum status monitor_server_run(int socket, struct view memory, struct view key)
{
    struct monitor_server server = {.socket = socket, .guest.memory = memory};
    enum status status = channel_message_new(&server.message);

    server.guest.cpus = server.cpus;
    if (status == STATUS_OK) {
        status = setup(&server, key);
    }
    while (status == STATUS_OK) {
        status = scan_serve(&server);
    }
    server_free(&server);
    return status == STATUS_CLOSED ? STATUS_OK : status;
}

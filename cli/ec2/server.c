#include "cli/ec2/server.h"

#include "cli/ec2/actions/actions.h"
#include "cli/ec2/wire/form.h"
#include "cli/ec2/wire/signature.h"
#include "cli/ec2/wire/ssm.h"
#include "cli/ec2/wire/xml.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/transport/timer.h"

#include <arpa/inet.h>
#include <errno.h>
#include <malloc.h>
#include <microhttpd.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

enum {
    CONNECTION_COUNT_MAX = 64,
    IDLE_TIMEOUT_S = 120,
    RESPONSE_SIZE_MAX = 16 << 20,
    REQUEST_INTERVAL_MS = 5,
    BURST_COUNT = 400,
    READER_COUNT = 4,
    EGRESS_PAUSE_MS = 500,
    EGRESS_WAIT_MS = 20000,
    EGRESS_ATTEMPT_COUNT = 5,
};

struct ec2_server {
    const struct ec2_site *site;
    struct ec2_keeper *keeper;
    pthread_mutex_t rate_lock;
    uint64_t paid_until_ms;
    sem_t readers;
};

union socket_address {
    struct sockaddr any;
    struct sockaddr_in ip4;
    struct sockaddr_in6 ip6;
};

static bool loopback_read(struct address *address, union socket_address *ret_socket_address)
{
    union socket_address result = {
        .ip6 = {.sin6_family = AF_INET6, .sin6_port = htons(address->port)}};
    bool is_loopback;

    if (strcmp(address->host, "localhost") == 0) {
        memcpy(address->host, "127.0.0.1", sizeof "127.0.0.1");
    }
    if (inet_pton(AF_INET6, address->host, &result.ip6.sin6_addr) == 1) {
        is_loopback = IN6_IS_ADDR_LOOPBACK(&result.ip6.sin6_addr);
    } else {
        result.ip4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(address->port)};
        is_loopback = inet_pton(AF_INET, address->host, &result.ip4.sin_addr) == 1 &&
                      ntohl(result.ip4.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
    }
    *ret_socket_address = result;
    return is_loopback;
}

enum exit_code ec2_server_listen(const struct client_context *client, const char *text,
                                 int *ret_socket, struct address *ret_address)
{
    union socket_address bound;
    socklen_t size = sizeof bound;
    OWN(fd) int fd = -1;

    if (address_parse(text, ret_address) != STATUS_OK || ret_address->is_unix ||
        !loopback_read(ret_address, &bound)) {
        return client_fail(
            client, EXIT_USAGE, "use 127.0.0.1:PORT, and an SSH tunnel from another machine",
            "the endpoint has no TLS, and %s is not a loopback address with a port", text);
    }
    fd = socket(bound.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(fd, &bound.any, size) != 0 || listen(fd, CONNECTION_COUNT_MAX) != 0 ||
        getsockname(fd, &bound.any, &size) != 0) {
        return client_fail(client, EXIT_FAILED, "choose another port with --listen",
                           "cannot listen on %s: %s", text, strerror(errno));
    }
    ret_address->port =
        ntohs(bound.any.sa_family == AF_INET ? bound.ip4.sin_port : bound.ip6.sin6_port);
    *ret_socket = fd_take(&fd);
    return EXIT_DONE;
}

static enum status rate_check(struct ec2_server *server, struct ec2_error *error)
{
    const uint64_t now_ms = time_boot_ms();
    bool is_allowed;

    pthread_mutex_lock(&server->rate_lock);
    is_allowed = server->paid_until_ms < now_ms + (uint64_t)BURST_COUNT * REQUEST_INTERVAL_MS;
    if (is_allowed) {
        server->paid_until_ms = max_u64(server->paid_until_ms, now_ms) + REQUEST_INTERVAL_MS;
    }
    pthread_mutex_unlock(&server->rate_lock);
    return is_allowed
               ? STATUS_OK
               : ec2_fail(error, "RequestLimitExceeded", "The endpoint takes %d requests a second.",
                          1000 / REQUEST_INTERVAL_MS);
}

static enum MHD_Result on_header(void *argument, UNUSED enum MHD_ValueKind kind, const char *name,
                                 const char *value)
{
    struct ec2_request *request = argument;

    if (request->header_count == EC2_HEADER_COUNT_MAX) {
        return MHD_NO;
    }
    request->headers[request->header_count++] = (struct ec2_header){name, value ?: ""};
    return MHD_YES;
}

static enum status request_authenticate(const struct ec2_server *server,
                                        const struct ec2_request *request, struct ec2_error *error)
{
    OWN(ec2_snapshot) struct ec2_snapshot *snapshot = ec2_snapshot_take(server->site->store);
    const struct ec2_credentials credentials = {
        snapshot->records->access_key, snapshot->records->secret_key, server->site->region};

    return ec2_signature_check(request, &credentials, now_s(), error);
}

/* A response may hold a private key. */
static void response_free(void *data)
{
    secret_wipe(data, malloc_usable_size(data));
    free(data);
}

/* Terraform creates and destroys an instance in parallel with its egress rule, so the two requests
 * can come in the wrong order. The first is then held until the other has come. The provider
 * repeats it after the status 503, but its last attempt gets the refusal, which ends a real
 * mistake. */
static enum status action_run(const struct ec2_server *server, const struct ec2_request *request,
                              const char *request_id, struct writer *xml, struct ec2_error *error)
{
    const struct ec2_caller caller = ec2_caller_of(request);
    const uint64_t end_ms = time_boot_ms() + EGRESS_WAIT_MS;

    for (;;) {
        const enum status status = ec2_action_run(server->site, server->keeper, caller,
                                                  request->body, request_id, xml, error);

        if (!error->lacks_egress || !caller.is_terraform || caller.attempt == 0 ||
            caller.attempt >= EGRESS_ATTEMPT_COUNT) {
            return status;
        }
        if (time_boot_ms() >= end_ms) {
            memcpy(error->code, EC2_UNAVAILABLE, sizeof EC2_UNAVAILABLE);
            return status;
        }
        *error = (struct ec2_error){.code = ""};
        uv_sleep(EGRESS_PAUSE_MS);
    }
}

static enum status request_serve(struct ec2_server *server, const struct ec2_request *request,
                                 const char *request_id, struct writer *out,
                                 struct ec2_error *error)
{
    /* A list takes memory in proportion to the VMs, so only a few are made at a time. */
    const bool is_reader = view_contains(request->body, "Action=Describe");
    const char *target = ec2_header_find(request, EC2_TARGET_HEADER);
    enum status status;

    TRY(request_authenticate(server, request, error));
    TRY(rate_check(server, error));
    if (target) {
        return ec2_ssm_answer(target, request->body, out, error);
    }
    if (is_reader) {
        (void)TEMP_FAILURE_RETRY(sem_wait(&server->readers));
    }
    status = action_run(server, request, request_id, out, error);
    if (is_reader) {
        (void)sem_post(&server->readers);
    }
    return status;
}

/* `error` is set already if the request's head was refused. */
static enum MHD_Result respond(struct ec2_server *server, struct MHD_Connection *connection,
                               const struct writer *body, struct ec2_error *error)
{
    const struct digest seed = ec2_id_seed();
    const struct hex_short request_id = hex_short(digest_view(&seed));
    OWN(writer) struct writer out = writer_new(RESPONSE_SIZE_MAX);
    struct ec2_request request = {.body = {body->data, body->size}};
    unsigned status = MHD_HTTP_OK;
    struct MHD_Response *response;
    enum MHD_Result result;
    bool is_json;

    (void)MHD_get_connection_values(connection, MHD_HEADER_KIND, on_header, &request);
    is_json = ec2_header_find(&request, EC2_TARGET_HEADER) != NULL;
    if (*error->code ||
        request_serve(server, &request, request_id.text, &out, error) != STATUS_OK) {
        if (is_json) {
            ec2_json_error(&out, error);
        } else {
            ec2_xml_error(&out, error, request_id.text);
        }
        status = ec2_error_http_status(error);
        log_event(LOG_INFO, "request-failed", "code=%s detail=\"%s\"", error->code, error->message);
    }
    response =
        MHD_create_response_from_buffer_with_free_callback(out.size, out.data, response_free);
    if (!response) {
        return MHD_NO;
    }
    out = writer_new(0);
    result = MHD_add_response_header(response, "Content-Type",
                                     is_json ? "application/x-amz-json-1.1"
                                             : "text/xml; charset=utf-8") == MHD_YES
                 ? MHD_queue_response(connection, status, response)
                 : MHD_NO;
    MHD_destroy_response(response);
    return result;
}

static enum status head_check(struct MHD_Connection *connection, const char *path,
                              const char *method, struct ec2_error *error)
{
    const char *length = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Content-Length");

    if (strcmp(method, "POST") != 0 || strcmp(path, "/") != 0 ||
        MHD_get_connection_values(connection, MHD_GET_ARGUMENT_KIND, NULL, NULL) > 0) {
        return ec2_fail(
            error, "InvalidAction",
            "This is tccp-ec2. It serves only the EC2 API, as a signed POST of a form to /.");
    }
    return length && strtoull(length, NULL, 10) > EC2_FORM_SIZE_MAX
               ? ec2_fail(error, "RequestEntityTooLarge", "A request can have at most %d bytes.",
                          EC2_FORM_SIZE_MAX)
               : STATUS_OK;
}

/* The library calls this for the head, for each piece of the body, and at the end. */
static enum MHD_Result on_request(void *server, struct MHD_Connection *connection, const char *path,
                                  const char *method, UNUSED const char *version,
                                  const char *upload, size_t *upload_size, void **context)
{
    struct ec2_error error = {.code = ""};
    struct writer *body = *context;

    if (!body) {
        body = *context = malloc(sizeof *body);
        if (!body) {
            return MHD_NO;
        }
        *body = writer_new(EC2_FORM_SIZE_MAX);
        return head_check(connection, path, method, &error) == STATUS_OK
                   ? MHD_YES
                   : respond(server, connection, body, &error);
    }
    if (*upload_size > 0) {
        writer_view(body, (struct view){(const uint8_t *)upload, TAKE(*upload_size)});
        return body->status == STATUS_OK ? MHD_YES : MHD_NO;
    }
    return respond(server, connection, body, &error);
}

static void on_completed(UNUSED void *server, UNUSED struct MHD_Connection *connection,
                         void **context, UNUSED enum MHD_RequestTerminationCode reason)
{
    struct writer *body = TAKE(*context);

    if (body) {
        writer_free(body);
        free(body);
    }
}

bool ec2_server_start(const struct ec2_site *site, struct ec2_keeper *keeper, int socket)
{
    struct ec2_server *server = malloc(sizeof *server);

    ASSERT(server);
    *server =
        (struct ec2_server){.site = site, .keeper = keeper, .rate_lock = PTHREAD_MUTEX_INITIALIZER};
    ASSERT(sem_init(&server->readers, 0, READER_COUNT) == 0);
    return MHD_start_daemon(
               MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_THREAD_PER_CONNECTION, 0, NULL, NULL,
               on_request, server, MHD_OPTION_LISTEN_SOCKET, socket, MHD_OPTION_CONNECTION_LIMIT,
               CONNECTION_COUNT_MAX, MHD_OPTION_CONNECTION_TIMEOUT, IDLE_TIMEOUT_S,
               MHD_OPTION_NOTIFY_COMPLETED, on_completed, NULL, MHD_OPTION_END) != NULL;
}

#include "cli/host/host_client.h"

#include "lib/appliance/host_access.h"
#include "lib/base/protobuf.h"
#include "lib/perimeter/root.h"
#include "lib/transport/timer.h"

#include <string.h>
#include <uv.h>

enum { POLL_MS = 500, DETAIL_SIZE = 400 };

struct host_exchange {
    struct host_client *host;
    const struct host_question *question;
    Tccp__HostReply *reply;
    bool is_over, has_timed_out;
    char detail[DETAIL_SIZE];
};

static void request_send(const struct host_exchange *exchange, struct client *client)
{
    Tccp__HostRequest request = TCCP__HOST_REQUEST__INIT;
    OWN(bytes) struct bytes frame = {0};

    request.verb = exchange->question->verb;
    /* The time is read only now, because the host may have taken minutes to boot. */
    request.number =
        request.verb == TCCP__HOST_VERB__HOST_STATUS ? now_s() : exchange->question->number;
    request.data = protobuf_data(exchange->question->data);
    if (exchange->host->state) {
        request.boot = exchange->host->state->boot;
    }
    if (protobuf_pack(&request.base, FRAME_SIZE_MAX, &frame) != STATUS_OK ||
        client_send(client, bytes_view(&frame)) != STATUS_OK) {
        connection_abort(client_connection(client), STATUS_IO, "the request could not be sent");
    }
}

static void on_open(UNUSED struct client *client, UNUSED void *argument,
                    UNUSED const struct connection_peer *peer)
{
    /* The host speaks first. */
}

static void on_frame(struct client *client, void *argument, struct view frame)
{
    struct host_exchange *exchange = argument;

    if (exchange->is_over) {
        return;
    }
    if (exchange->host->dial.is_greeted) {
        exchange->reply = host_reply_read(frame);
        (void)snprintf(exchange->detail, sizeof exchange->detail, "its reply is malformed");
        exchange->is_over = true;
    } else if (host_dial_greet(&exchange->host->dial, client, frame)) {
        request_send(exchange, client);
    }
}

static void on_failure(UNUSED struct client *client, void *argument, enum status reason,
                       const char *detail, UNUSED bool is_final)
{
    struct host_exchange *exchange = argument;

    if (!exchange->is_over) {
        (void)snprintf(exchange->detail, sizeof exchange->detail, "%s", detail);
        exchange->is_over =
            host_dial_gives_up(&exchange->host->dial, reason, exchange->host->waits);
    }
}

static void on_timeout(uv_timer_t *timer)
{
    struct host_exchange *exchange = timer->data;

    exchange->has_timed_out = !exchange->is_over;
    exchange->is_over = true;
    uv_stop(timer->loop);
}

static enum exit_code exchange_run(struct host_exchange *exchange)
{
    static const struct client_callbacks callbacks = {on_open, on_frame, on_failure, NULL};
    struct host_dial *dial = &exchange->host->dial;
    uv_timer_t timer = {.data = exchange};
    struct client *client = NULL;
    enum exit_code exit_code;
    uv_loop_t loop;

    if (uv_loop_init(&loop) != 0) {
        return report_status(dial->cli, "start", STATUS_NO_MEMORY);
    }
    (void)uv_timer_init(&loop, &timer);
    (void)uv_timer_start(&timer, on_timeout, (uint64_t)dial->cli->client.timeout_s * 1000, 0);
    exit_code = host_dial_start(dial, &loop, &callbacks, exchange, &client);
    if (exit_code == EXIT_DONE) {
        while (!exchange->is_over) {
            (void)uv_run(&loop, UV_RUN_ONCE);
        }
        client_close(client);
    }
    uv_close((uv_handle_t *)&timer, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&loop);
    return exit_code;
}

enum exit_code host_client_ask(struct host_client *host, const struct host_question *question,
                               Tccp__HostReply **ret_reply)
{
    const struct cli *cli = host->dial.cli;
    struct host_exchange exchange = {.host = host, .question = question};
    OWN(host_reply) Tccp__HostReply *reply = NULL;

    CLI_TRY(exchange_run(&exchange));
    reply = exchange.reply;
    if (exchange.has_timed_out) {
        return report(cli, EXIT_TIMED_OUT, "its console shows its address and what is wrong",
                      "cannot %s %s: no answer in %u s%s%s", question->what, host->name,
                      cli->client.timeout_s, *exchange.detail ? "; last: " : "", exchange.detail);
    }
    if (!reply) {
        return host_dial_report(&host->dial, exchange.detail);
    }
    if (reply->status != STATUS_OK &&
        !(reply->status == STATUS_CONFLICT && question->tolerates_reboot)) {
        return report(cli, EXIT_FAILED, "", "cannot %s %s: %s", question->what, host->name,
                      reply->error);
    }
    if (ret_reply) {
        *ret_reply = TAKE(reply);
    }
    return EXIT_DONE;
}

enum exit_code host_client_refresh(struct host_client *host)
{
    static const struct host_question question = {.verb = TCCP__HOST_VERB__HOST_STATUS,
                                                  .what = "get the status of"};
    OWN(host_reply) Tccp__HostReply *reply = NULL;

    CLI_TRY(host_client_ask(host, &question, &reply));
    if (!reply || !reply->state ||
        perimeter_id_parse(reply->state->perimeter, &host->image.perimeter_id) != STATUS_OK) {
        return report(host->dial.cli, EXIT_FAILED, "", "%s sent a malformed status", host->name);
    }
    host->image.role =
        strcmp(reply->state->role, image_role_name(IMAGE_MEMBER)) == 0 ? IMAGE_MEMBER : IMAGE_NODE;
    host_reply_cleanup(&host->status);
    host->state = reply->state;
    host->status = TAKE(reply);
    return EXIT_DONE;
}

enum exit_code host_client_poll(struct host_client *host)
{
    uv_sleep(POLL_MS);
    return host_client_refresh(host);
}

enum exit_code host_client_await_boot(struct host_client *host)
{
    const struct cli *cli = host->dial.cli;
    const uint64_t deadline_ms = time_boot_ms() + (uint64_t)cli->client.timeout_s * 1000;
    OWN(host_reply) Tccp__HostReply *before = TAKE(host->status);
    enum exit_code exit_code;

    host->waits = true;
    do {
        exit_code = time_boot_ms() < deadline_ms
                        ? host_client_poll(host)
                        : report(cli, EXIT_TIMED_OUT, "see `tccpctl host log`",
                                 "%s has not rebooted in %u s", host->name, cli->client.timeout_s);
    } while (exit_code == EXIT_DONE &&
             view_equal(protobuf_view(before->state->boot), protobuf_view(host->state->boot)));
    if (!host->status) {
        host->status = TAKE(before);
    }
    return exit_code;
}

enum exit_code host_client_evidence(struct host_client *host, struct evidence_folder *ret_evidence)
{
    static const struct host_question question = {.verb = TCCP__HOST_VERB__HOST_EVIDENCE,
                                                  .what = "get the evidence of"};
#define X(name, field) &ret_evidence->field,
    struct bytes *const parts[] = {HOST_EVIDENCE_FILES(X)};
#undef X
    OWN(host_reply) Tccp__HostReply *reply = NULL;

    CLI_TRY(host_client_ask(host, &question, &reply));
    for (size_t i = 0; reply && i < reply->n_evidence && i < ARRAY_SIZE(parts); i++) {
        *parts[i] = protobuf_take(&reply->evidence[i]);
    }
    return ret_evidence->quote.size > 0
               ? evidence_folder_read_quote(host->dial.cli, host->name, ret_evidence)
               : report(host->dial.cli, EXIT_FAILED, "see `tccpctl host log`", "%s sent no quote",
                        host->name);
}

enum exit_code host_client_open(struct host_client *host, const struct cli *cli, const char *name,
                                const struct private_key *key)
{
    CLI_TRY(host_dial_prepare(&host->dial, cli, name, key, HOST_ALPN_REQUESTS));
    host->name = host->dial.host.name;
    host->waits |= option_is_set(cli, "wait");
    return host_client_refresh(host);
}

void host_client_free(struct host_client *host)
{
    host_reply_cleanup(&host->status);
    host_dial_free(&host->dial);
}

#include "nodeagent/helpers/port/port_server.h"

#include "nodeagent/helpers/port/dhcp_responder.h"
#include "nodeagent/helpers/port/leftovers.h"
#include "nodeagent/launcher/channel.h"

#include "lib/base/log.h"
#include "lib/transport/timer.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

enum {
    RETRY_MS = 1000, /* while something is not as it should be */
    REST_FACTOR = 4, /* times as long as a round took, however many news there are */
    /* Taps end with their QEMU. By this time the agent knows, and does not take it for a problem.
     */
    GONE_PATIENCE_MS = 3000,
};

struct served_vm {
    struct served_vm *next;
    struct wiring wiring;
    uint64_t gone_at_ms;
    bool is_told; /* the agent has `told` */
    struct port_status told;
};

struct port_server {
    struct port_host host;
    int agent_fd;
    struct netlink *link_news;
    struct channel_message message;
    uint64_t life;
    struct served_vm *vms;
    size_t card_count;
    uint64_t round_at_ms; /* UINT64_MAX: none is due */
    uint64_t rested_at_ms;
};

static void round_within(struct port_server *server, uint64_t delay_ms)
{
    uint64_t at_ms = time_boot_ms() + delay_ms;

    at_ms = at_ms > server->rested_at_ms ? at_ms : server->rested_at_ms;
    server->round_at_ms = at_ms < server->round_at_ms ? at_ms : server->round_at_ms;
}

/* False where the agent does not read. It repeats what it gets no answer to. */
static bool answer_send(const struct port_server *server, struct port_answer answer,
                        const int *taps, unsigned tap_count)
{
    OWN(bytes) struct bytes bytes = {0};

    answer.life = server->life;
    return port_answer_build(&answer, &bytes) == STATUS_OK &&
           channel_send(server->agent_fd, bytes_view(&bytes), taps, tap_count) == STATUS_OK;
}

static struct port_answer answer_about(const struct wiring *wiring, enum port_answer_kind kind)
{
    return (struct port_answer){.kind = kind, .tag = wiring->wanted.tag, .status = wiring->status};
}

static struct card_name first_tap(const struct port_server *server, const struct served_vm *vm)
{
    const struct card_id id = wiring_card_id(&vm->wiring, &server->host, 0);

    return card_name(&id, CARD_TAP);
}

static void vm_forget(struct port_server *server, struct served_vm *vm)
{
    for (struct served_vm **at = &server->vms; *at; at = &(*at)->next) {
        if (*at == vm) {
            *at = vm->next;
            break;
        }
    }
    server->card_count -= vm->wiring.wanted.card_count;
    free(vm);
}

static bool has_mac(const struct port_request *request, const uint8_t mac[MAC_SIZE])
{
    for (unsigned i = 0; i < request->card_count; i++) {
        if (memcmp(request->cards[i].mac, mac, MAC_SIZE) == 0) {
            return true;
        }
    }
    return false;
}

static struct served_vm *vm_of_mac(const struct port_server *server, const uint8_t mac[MAC_SIZE])
{
    struct served_vm *vm = server->vms;

    while (vm && !has_mac(&vm->wiring.wanted, mac)) {
        vm = vm->next;
    }
    return vm;
}

/* In the place of all that have one of its MACs. NULL where there is no room. */
static struct served_vm *vm_add(struct port_server *server, const struct port_request *request)
{
    struct served_vm *vm;

    for (unsigned i = 0; i < request->card_count; i++) {
        if ((vm = vm_of_mac(server, request->cards[i].mac))) {
            vm_forget(server, vm);
        }
    }
    vm = server->card_count + request->card_count <= PORT_CARD_COUNT_MAX ? calloc(1, sizeof *vm)
                                                                         : NULL;
    if (vm) {
        vm->wiring.wanted = *request;
        vm->next = server->vms;
        server->vms = vm;
        server->card_count += request->card_count;
    }
    return vm;
}

static void on_table_changed(const char *table, void *argument)
{
    struct port_server *server = argument;
    struct card_id id;

    if (table &&
        (!card_name_parse(table, CARD_FILTER, &id) || id.instance != server->host.instance)) {
        return;
    }
    for (struct served_vm *vm = server->vms; vm; vm = vm->next) {
        if (vm->wiring.is_filtered && (!table || has_mac(&vm->wiring.wanted, id.mac))) {
            log_event(LOG_INFO, "filter-disturbed", "tap=%s", first_tap(server, vm).text);
            vm->wiring.is_filtered = false;
        }
    }
    round_within(server, 0);
}

/* The VM may be forgotten afterwards. */
static void vm_report(struct port_server *server, struct served_vm *vm)
{
    const struct port_status *status = &vm->wiring.status;

    if (vm->wiring.is_gone) {
        vm->gone_at_ms = vm->gone_at_ms ? vm->gone_at_ms : time_boot_ms();
        if (time_boot_ms() - vm->gone_at_ms < GONE_PATIENCE_MS) {
            round_within(server, RETRY_MS);
            return;
        }
    } else if (strcmp(status->problem, vm->told.problem) != 0) {
        log_event(LOG_NOTICE, status->problem[0] ? "card-problem" : "card-mended",
                  "tap=%s problem=\"%s\"", first_tap(server, vm).text, status->problem);
    }
    if (!vm->is_told || !port_status_equal(status, &vm->told)) {
        vm->told = *status;
        vm->is_told = answer_send(server, answer_about(&vm->wiring, PORT_STATUS), NULL, 0);
    }
    if (vm->wiring.is_gone && vm->is_told) {
        vm_forget(server, vm);
    } else if (status->problem[0] || !vm->is_told) {
        round_within(server, RETRY_MS);
    }
}

static void vm_make(struct port_server *server, struct served_vm *vm)
{
    const unsigned count = vm->wiring.wanted.card_count;
    int taps[GUEST_CARD_COUNT_MAX];

    if (!wiring_make(&vm->wiring, &server->host, taps)) {
        log_event(LOG_WARNING, "card-refused", "problem=\"%s\"", vm->wiring.status.problem);
        (void)answer_send(server, answer_about(&vm->wiring, PORT_REFUSED), NULL, 0);
        vm_forget(server, vm);
        return;
    }
    vm->told = vm->wiring.status;
    vm->is_told = answer_send(server, answer_about(&vm->wiring, PORT_TAPS), taps, count);
    for (unsigned i = 0; i < count; i++) {
        const struct guest_card *card = &vm->wiring.wanted.cards[i];
        const struct card_id id = wiring_card_id(&vm->wiring, &server->host, i);

        log_event(LOG_INFO, "card-made", "tap=%s network=%s mac=%s", card_name(&id, CARD_TAP).text,
                  card->network, mac_show(card->mac).text);
        (void)close(taps[i]);
    }
    if (!vm->is_told) {
        vm_forget(server, vm);
    }
}

static void request_serve(struct port_server *server, struct port_request *request)
{
    struct served_vm *vm;

    /* A predecessor may have made these taps already, and a guest may be running on them. */
    if (request->kind == PORT_ASK_HELLO || request->life != server->life) {
        (void)answer_send(server, (struct port_answer){.kind = PORT_HELLO}, NULL, 0);
        return;
    }
    vm = vm_of_mac(server, request->cards[0].mac);
    /* An agent that has restarted may have older rules from a recovered coordinator. */
    if (vm && request->kind == PORT_KEEP &&
        request->allow_number <= vm->wiring.wanted.allow_number) {
        request->firewall = vm->wiring.wanted.firewall;
        request->allow_number = vm->wiring.wanted.allow_number;
    }
    if (vm && vm->wiring.wanted.tag == request->tag) {
        /* The taps are on their way. */
        if (request->kind == PORT_MAKE) {
            return;
        }
        vm->wiring.is_current &= request->allow_number == vm->wiring.wanted.allow_number;
        vm->wiring.wanted.firewall = request->firewall;
        vm->wiring.wanted.allow_number = request->allow_number;
        vm->is_told = false;
    } else if (!(vm = vm_add(server, request))) {
        (void)answer_send(
            server,
            (struct port_answer){.kind = request->kind == PORT_MAKE ? PORT_REFUSED : PORT_STATUS,
                                 .tag = request->tag,
                                 .status.problem = "this node has no room for more NICs"},
            NULL, 0);
        return;
    }
    if (request->kind == PORT_MAKE) {
        vm_make(server, vm);
    } else {
        round_within(server, 0);
    }
}

static void request_read(struct port_server *server)
{
    struct channel_message *message = &server->message;
    enum status status = channel_receive(server->agent_fd, message);
    struct port_request request;

    channel_message_close_fds(message);
    if (status == STATUS_OK) {
        status = port_request_parse((struct view){message->data, message->size}, &request);
    }
    if (status == STATUS_OK) {
        request_serve(server, &request);
    } else if (status != STATUS_BUSY) {
        log_event(LOG_WARNING, "agent-not-understood", "status=\"%s\"", status_text(status));
    }
}

/* The sweep may switch off a tap, whose news bring another round. */
static void round_run(struct port_server *server)
{
    const uint64_t start_ms = time_boot_ms();
    uint64_t took_ms;

    server->round_at_ms = UINT64_MAX;
    for (struct served_vm *next = server->vms; next;) {
        struct served_vm *vms[WIRINGS_AT_ONCE];
        struct wiring *wirings[WIRINGS_AT_ONCE];
        unsigned count = 0;

        for (; next && count < WIRINGS_AT_ONCE; next = next->next) {
            vms[count] = next;
            wirings[count++] = &next->wiring;
        }
        /* Loading makes news, too, for which there has to be room. */
        ruleset_read_news(server->host.ruleset, on_table_changed, server);
        wiring_tend(wirings, count, &server->host);
        for (unsigned i = 0; i < count; i++) {
            vm_report(server, vms[i]);
        }
    }
    if (!leftovers_sweep(&server->host)) {
        round_within(server, RETRY_MS);
    }
    took_ms = time_boot_ms() - start_ms;
    server->rested_at_ms =
        start_ms + took_ms + (took_ms < RETRY_MS / REST_FACTOR ? REST_FACTOR * took_ms : RETRY_MS);
}

static int wait_ms(const struct port_server *server)
{
    const uint64_t now_ms = time_boot_ms();

    if (server->round_at_ms == UINT64_MAX) {
        return -1;
    }
    return server->round_at_ms > now_ms ? (int)(server->round_at_ms - now_ms) : 0;
}

enum status port_server_run(struct port_server *server, int stop_fd)
{
    enum { STOP, RESPONDER, AGENT, LINKS, TABLES };
    struct pollfd fds[] = {
        [STOP] = {stop_fd, POLLIN, 0},
        [RESPONDER] = {server->host.responder_fd, 0, 0},
        [AGENT] = {server->agent_fd, POLLIN, 0},
        [LINKS] = {netlink_fd(server->link_news), POLLIN, 0},
        [TABLES] = {ruleset_news_fd(server->host.ruleset), POLLIN, 0},
    };

    /* Where this finds no room, the agent has not read for long, and may never ask again. */
    bool has_greeted = false;

    for (;;) {
        has_greeted =
            has_greeted || answer_send(server, (struct port_answer){.kind = PORT_HELLO}, NULL, 0);
        fds[AGENT].events = has_greeted ? POLLIN : POLLIN | POLLOUT;
        if (poll(fds, ARRAY_SIZE(fds), wait_ms(server)) < 0 && errno != EINTR) {
            return STATUS_IO;
        }
        if (fds[STOP].revents) {
            (void)leftovers_sweep(&server->host);
            return STATUS_OK;
        }
        if (fds[RESPONDER].revents || (fds[AGENT].revents & (POLLHUP | POLLERR | POLLNVAL))) {
            return STATUS_CLOSED;
        }
        if (fds[TABLES].revents) {
            ruleset_read_news(server->host.ruleset, on_table_changed, server);
        }
        /* A round looks at everything, so it does not matter which news there were. */
        if (fds[LINKS].revents) {
            UNUSED const enum status status = netlink_read_news(server->link_news, NULL, NULL);

            round_within(server, 0);
        }
        if (fds[AGENT].revents & POLLIN) {
            request_read(server);
        }
        if (wait_ms(server) == 0) {
            round_run(server);
        }
    }
}

enum status port_server_new(const struct port_host *host, int agent_fd,
                            struct port_server **ret_server)
{
    OWN(port_server) struct port_server *server = calloc(1, sizeof *server);

    if (!server) {
        return STATUS_NO_MEMORY;
    }
    server->host = *host;
    server->agent_fd = agent_fd;
    if (getrandom(&server->life, sizeof server->life, 0) != sizeof server->life) {
        return STATUS_IO;
    }
    server->life |= 1;
    TRY(channel_message_new(&server->message));
    TRY(netlink_open(NETLINK_ROUTE, 0, &server->host.route));
    TRY(netlink_open(NETLINK_ROUTE, RTMGRP_LINK | RTMGRP_TC, &server->link_news));
    TRY(ruleset_open(host->instance, &server->host.ruleset));
    *ret_server = TAKE(server);
    return STATUS_OK;
}

void port_server_free(struct port_server *server)
{
    while (server->vms) {
        vm_forget(server, server->vms);
    }
    ruleset_close(server->host.ruleset);
    netlink_close(server->link_news);
    netlink_close(server->host.route);
    channel_message_free(&server->message);
    free(server);
}

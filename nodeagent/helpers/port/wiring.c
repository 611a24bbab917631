#include "nodeagent/helpers/port/wiring.h"

#include "nodeagent/helpers/port/card_rules.h"
#include "nodeagent/helpers/port/dhcp_responder.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define NOT_SET_UP "cannot be set up on this node"

/* One card while it is worked on. */
struct job {
    struct wiring *wiring;
    const struct port_host *host;
    const struct guest_card *card;
    struct wired_card *wired;
    struct card_id id;
    struct net_device tap; /* index 0: it is not there */
    bool is_broken;
};

struct card_id wiring_card_id(const struct wiring *wiring, const struct port_host *host,
                              unsigned card)
{
    struct card_id id = {.instance = host->instance};

    memcpy(id.mac, wiring->wanted.cards[card].mac, MAC_SIZE);
    return id;
}

static struct job job_of(struct wiring *wiring, const struct port_host *host, unsigned card)
{
    return (struct job){.wiring = wiring,
                        .host = host,
                        .card = &wiring->wanted.cards[card],
                        .wired = &wiring->cards[card],
                        .id = wiring_card_id(wiring, host, card)};
}

/* The customer hears of the first problem, and learns nothing of the host. */
static void job_complain(const struct job *job, const char *problem)
{
    char *text = job->wiring->status.problem;

    if (!text[0]) {
        (void)snprintf(text, sizeof job->wiring->status.problem, "the NIC on network %s %s",
                       job->card->network, problem);
    }
}

/* Whether the step went well. If not, the operator is told what errno says. */
static bool job_step(const struct job *job, const char *step, enum status status)
{
    if (status != STATUS_OK) {
        log_event(LOG_WARNING, "card-failed", "tap=%s step=\"%s\" error=\"%s\"",
                  card_name(&job->id, CARD_TAP).text, step, strerror(errno));
        job_complain(job, NOT_SET_UP);
    }
    return status == STATUS_OK;
}

static enum status job_find(const struct job *job, enum card_part part,
                            struct net_device *ret_device)
{
    return net_device_find(job->host->route, card_name(&job->id, part).text,
                           part == CARD_TAP ? NET_DEVICE_TAP : NET_DEVICE_IFB, ret_device);
}

static enum status job_silence(const struct job *job, const struct net_device *device)
{
    char alias[128];

    (void)snprintf(alias, sizeof alias, "tccp %s %s", job->card->network,
                   mac_show(job->card->mac).text);
    return net_device_silence(job->host->route, device, alias);
}

static bool bridge_find(const struct job *job, struct net_device *ret_bridge)
{
    const struct port_host *host = job->host;

    for (const struct port_network *network = host->networks;
         network < host->networks + host->network_count; network++) {
        if (strcmp(network->name, job->card->network) != 0) {
            continue;
        }
        if (net_device_find(host->route, network->bridge, NET_DEVICE_BRIDGE, ret_bridge) ==
            STATUS_OK) {
            return true;
        }
        log_event(LOG_WARNING, "bridge-missing", "network=%s bridge=%s", network->name,
                  network->bridge);
        job_complain(job, "is not connected: the network's bridge is missing on this node");
        return false;
    }
    job_complain(job, "is not connected: this node does not have the network");
    return false;
}

static bool bridge_is_fit(const struct job *job, const struct net_device *bridge)
{
    const unsigned mtu = job->card->mtu ? job->card->mtu : CARD_MTU_DEFAULT;

    if (!bridge->is_up) {
        log_event(LOG_WARNING, "bridge-down", "network=%s bridge=%s", job->card->network,
                  bridge->name);
        job_complain(job, "is not connected: the network's bridge is down on this node");
    } else if (bridge->mtu < mtu) {
        log_event(LOG_WARNING, "bridge-mtu-too-small", "network=%s bridge=%s mtu=%u needed=%u",
                  job->card->network, bridge->name, bridge->mtu, mtu);
        job_complain(job, "has a larger MTU than the network's bridge on this node");
    }
    return bridge->is_up && bridge->mtu >= mtu;
}

/* To the guest frames wait on the tap, from it on an ifb. */
static enum status rates_tend(struct job *job)
{
    struct netlink *route = job->host->route;
    struct net_device ifb;

    if (!job->tap.has_rate) {
        TRY(net_device_limit(route, job->tap.index, job->card->rate));
    }
    if (job_find(job, CARD_IFB, &ifb) != STATUS_OK) {
        TRY(net_device_make_ifb(route, card_name(&job->id, CARD_IFB).text));
        TRY(job_find(job, CARD_IFB, &ifb));
    }
    if (ifb.index != job->wired->ifb) {
        job->wired->ifb = ifb.index;
        job->wiring->is_current = false;
    }
    if (!ifb.has_rate) {
        TRY(net_device_limit(route, ifb.index, job->card->rate));
    }
    if (!ifb.is_up) {
        TRY(job_silence(job, &ifb));
        TRY(net_device_set_up(route, ifb.index, true));
    }
    return STATUS_OK;
}

/* What has to be there before the filter. */
static void job_prepare(struct job *job)
{
    const enum status status = job_find(job, CARD_TAP, &job->tap);

    if (status == STATUS_NOT_FOUND) {
        job->tap.index = 0;
        job_complain(job, "is gone; stop and start the VM");
        return;
    }
    job->wiring->is_gone = false;
    job->is_broken = !job_step(job, "look at the tap", status) ||
                     (job->card->rate > 0 && !job_step(job, "limit the rate", rates_tend(job)));
}

static bool job_needs_filter(const struct job *job)
{
    return job->tap.index != 0 && !(job->wiring->is_filtered && job->wiring->is_current);
}

/* In one transaction. All cards of a VM are among the jobs, or none. */
static bool filters_load(const struct job *jobs, unsigned count)
{
    OWN(writer) struct writer text = writer_new((size_t)count * CARD_RULES_SIZE_MAX);

    for (const struct job *job = jobs; job < jobs + count; job++) {
        if (job_needs_filter(job)) {
            card_rules_write(&text, &job->id, job->card, &job->wiring->wanted.firewall);
        }
    }
    if (text.size == 0 && text.status == STATUS_OK) {
        return true;
    }
    if (ruleset_run(jobs->host->ruleset, &text) != STATUS_OK) {
        return false;
    }
    for (const struct job *job = jobs; job < jobs + count; job++) {
        if (job_needs_filter(job)) {
            job->wiring->is_filtered = job->wiring->is_current = true;
            job->wiring->status.allow_number = job->wiring->wanted.allow_number;
        }
    }
    return true;
}

/* Where they fail together, one VM does not hold up the others. */
static void filters_tend(const struct job *jobs, unsigned count)
{
    if (filters_load(jobs, count)) {
        return;
    }
    for (const struct job *job = jobs; job < jobs + count; job += job->wiring->wanted.card_count) {
        if (!filters_load(job, job->wiring->wanted.card_count)) {
            job_complain(job, job->wiring->is_filtered
                                  ? "still has its former firewall"
                                  : "is switched off: its filter cannot be loaded");
        }
    }
}

/* What comes after the filter. */
static void job_connect(struct job *job)
{
    struct netlink *route = job->host->route;
    struct net_device bridge;

    if (job->is_broken || !job->wiring->is_filtered || !bridge_find(job, &bridge)) {
        if (job->tap.is_up) {
            (void)job_step(job, "switch off", net_device_set_up(route, job->tap.index, false));
        }
        return;
    }
    (void)bridge_is_fit(job, &bridge);
    if (job->card->ip4.own.address.size > 0 && !job->wired->is_served) {
        job->wired->is_served =
            job_step(job, "listen for DHCP",
                     dhcp_responder_serve(job->host->responder_fd, job->tap.index, job->card));
    }
    (void)job_step(job, "join the bridge", net_device_plug(route, &job->tap, &bridge));
}

void wiring_tend(struct wiring *const *wirings, unsigned count, const struct port_host *host)
{
    struct job jobs[WIRINGS_AT_ONCE * GUEST_CARD_COUNT_MAX] = {{0}};
    unsigned job_count = 0;

    ASSERT(count <= WIRINGS_AT_ONCE);
    for (unsigned i = 0; i < count; i++) {
        wirings[i]->status.problem[0] = 0;
        wirings[i]->is_gone = true;
        for (unsigned card = 0; card < wirings[i]->wanted.card_count; card++) {
            jobs[job_count] = job_of(wirings[i], host, card);
            job_prepare(&jobs[job_count++]);
        }
    }
    filters_tend(jobs, job_count);
    for (unsigned i = 0; i < job_count; i++) {
        if (jobs[i].tap.index != 0) {
            job_connect(&jobs[i]);
        }
    }
}

struct older_table {
    struct ruleset *ruleset;
    struct card_name name;
};

static void older_table_visit(const struct ruleset_table *table, void *argument)
{
    const struct older_table *older = argument;

    if (strcmp(table->name, older->name.text) == 0) {
        ruleset_delete(older->ruleset, table);
    }
}

static enum status older_table_delete(const struct job *job, enum card_part part)
{
    struct older_table older = {job->host->ruleset, card_name(&job->id, part)};

    return ruleset_list(older.ruleset, older_table_visit, &older);
}

static enum status older_device_delete(const struct job *job, enum card_part part)
{
    struct net_device device;
    const enum status status = job_find(job, part, &device);

    if (status != STATUS_OK) {
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    }
    return net_device_delete(job->host->route, device.index);
}

/* The last QEMU of this VM may not have closed its tap yet. Others take for a leftover what has no
 * tap, so all that is older goes before there is one again. */
static enum status tap_make(struct job *job, int *ret_fd)
{
    TRY(older_device_delete(job, CARD_TAP));
    TRY(older_device_delete(job, CARD_IFB));
    TRY(older_table_delete(job, CARD_FILTER));
    TRY(older_table_delete(job, CARD_GUARD));
    TRY(net_device_make_tap(card_name(&job->id, CARD_TAP).text, ret_fd));
    TRY(job_find(job, CARD_TAP, &job->tap));
    return job_silence(job, &job->tap);
}

bool wiring_make(struct wiring *wiring, const struct port_host *host, int *ret_taps)
{
    const unsigned count = wiring->wanted.card_count;
    bool is_well = true;

    for (unsigned i = 0; i < count; i++) {
        struct job job = job_of(wiring, host, i);
        struct net_device bridge;

        ret_taps[i] = -1;
        is_well = is_well && bridge_find(&job, &bridge) && bridge_is_fit(&job, &bridge) &&
                  job_step(&job, "make the tap with /dev/net/tun", tap_make(&job, &ret_taps[i]));
    }
    if (is_well) {
        wiring_tend(&wiring, 1, host);
    }
    if (!wiring->status.problem[0]) {
        return true;
    }
    fd_close_all(ret_taps, count);
    return false;
}

#include "tcd/admin/admin_networks.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "tcd/admin/admin_list.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/core/net/networks.h"

#include <stdlib.h>
#include <string.h>

/* --- add, remove --- */

static enum status take_name(const char *text, struct core_name *name, struct refusal *ret_refusal)
{
    struct typed_fault fault;

    if (!typed_is_valid(TYPED_NAME, text, &fault)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the network's name: %s", fault.text);
    }
    strcpy(name->text, text);
    return STATUS_OK;
}

static enum status take_subnet(const char *range, const char *gateway, size_t size,
                               struct subnet *subnet, struct refusal *ret_refusal)
{
    const char *fault = *range ? ip_range_parse(view_string(range), size, &subnet->range) : NULL;

    if (fault) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the range: %s", fault);
    }
    if (*gateway && !ip_address_parse(view_string(gateway), &subnet->gateway)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the gateway is no address");
    }
    return STATUS_OK;
}

static enum status take_customers(const struct registry *registry, const Tccp__NetworkAdd *request,
                                  struct network_settings *settings, struct refusal *ret_refusal)
{
    if (request->n_customers > CORE_NETWORK_CUSTOMER_COUNT_MAX) {
        return refuse(ret_refusal, REFUSAL_TOO_LARGE, "a network is for %d customers, or for all",
                      CORE_NETWORK_CUSTOMER_COUNT_MAX);
    }
    for (; settings->customer_count < request->n_customers; settings->customer_count++) {
        TRY(admin_find_customer(registry, request->customers[settings->customer_count],
                                &settings->customers[settings->customer_count], ret_refusal));
    }
    return STATUS_OK;
}

static enum status take_settings(const struct registry *registry, const Tccp__NetworkAdd *request,
                                 struct network_settings *settings, struct refusal *ret_refusal)
{
    TRY(take_name(request->name, &settings->name, ret_refusal));
    TRY(take_subnet(request->range, request->gateway, IP4_SIZE, &settings->subnets[FAMILY_IP4],
                    ret_refusal));
    TRY(take_subnet(request->range6, request->gateway6, IP6_SIZE, &settings->subnets[FAMILY_IP6],
                    ret_refusal));
    if (request->n_dns > CARD_DNS_COUNT_MAX) {
        return refuse(ret_refusal, REFUSAL_TOO_LARGE, "a network has at most %d name servers",
                      CARD_DNS_COUNT_MAX);
    }
    for (; settings->dns_count < request->n_dns; settings->dns_count++) {
        if (!ip_address_parse(view_string(request->dns[settings->dns_count]),
                              &settings->dns[settings->dns_count])) {
            return refuse(ret_refusal, REFUSAL_MALFORMED, "a name server is no address");
        }
    }
    settings->rate = request->rate;
    settings->mtu = request->mtu;
    settings->is_open = request->open;
    TRY(network_settings_check(settings, ret_refusal));
    return take_customers(registry, request, settings, ret_refusal);
}

void admin_network_add(struct admin_call *call)
{
    struct command command = {.kind = COMMAND_NETWORK_ADDED, .network_added = {.rate = 0}};
    struct refusal refusal;

    if (!admin_has_guests(call, "networks")) {
        return;
    }
    if (take_settings(admin_registry(call->session->admin), call->request->network_add,
                      &command.network_added, &refusal) != STATUS_OK) {
        admin_refuse(call, &refusal);
        return;
    }
    admin_propose(call, &command);
}

void admin_network_remove(struct admin_call *call)
{
    struct command command = {.kind = COMMAND_NETWORK_REMOVED};
    struct refusal refusal;

    if (!admin_has_guests(call, "networks")) {
        return;
    }
    if (take_name(call->request->network_remove->name, &command.network_removed.name, &refusal) !=
        STATUS_OK) {
        admin_refuse(call, &refusal);
        return;
    }
    admin_propose(call, &command);
}

/* --- which nodes have them --- */

/* By a network's number: the live nodes that have it. */
struct node_counts {
    uint32_t of[UINT16_MAX + 1];
};
DEFINE_OWN_POINTER(node_counts, free)

/* NULL: out of memory. */
static struct node_counts *count_nodes(const struct registry *registry)
{
    struct node_counts *counts = calloc(1, sizeof *counts);
    const struct node *node;
    size_t cursor = 0;

    while (counts && (node = registry_node_next(registry, &cursor))) {
        for (unsigned i = 0; node_state(node) == NODE_LIVE && i < node->host.network_count; i++) {
            const struct network *network = registry_network(registry, node->host.networks[i].text);

            if (network) {
                counts->of[network->number]++;
            }
        }
    }
    return counts;
}

void admin_networks_look(const struct registry *registry, struct network_troubles *troubles,
                         Tccp__StatusReply *reply)
{
    size_t cursor = 0;
    const struct network *network = registry_network_next(registry, &cursor);
    OWN(node_counts) struct node_counts *counts = network ? count_nodes(registry) : NULL;

    reply->networks_without_node = troubles->without_node;
    reply->networks_nearly_full = troubles->nearly_full;
    for (; network && counts; network = registry_network_next(registry, &cursor)) {
        const uint32_t capacity = network_capacity(&network->settings);
        char *name = protobuf_string(network->settings.name.text);

        if (counts->of[network->number] == 0 &&
            reply->n_networks_without_node < NETWORK_TROUBLE_COUNT_MAX) {
            troubles->without_node[reply->n_networks_without_node++] = name;
        }
        if (capacity - network->card_count <= capacity / 10 &&
            reply->n_networks_nearly_full < NETWORK_TROUBLE_COUNT_MAX) {
            troubles->nearly_full[reply->n_networks_nearly_full++] = name;
        }
    }
}

/* --- list --- */

/* The messages of a network, and the texts that they point to. */
struct network_item {
    Tccp__NetworkStatus message; /* first */
    Tccp__NetworkAdd settings;
    Tccp__NetworkUse use;
    struct ip_range_text ranges[FAMILY_COUNT];
    struct ip_text gateways[FAMILY_COUNT], dns[CARD_DNS_COUNT_MAX], mac_prefix;
    char *dns_pointers[CARD_DNS_COUNT_MAX];
};

static void fill_network(struct network_item *item, const struct network *network)
{
    const struct network_settings *settings = &network->settings;
    Tccp__NetworkAdd *message = &item->settings;
    uint8_t mac[MAC_SIZE];

    for (unsigned family = 0; family < FAMILY_COUNT; family++) {
        item->ranges[family] = ip_range_show(&settings->subnets[family].range);
        item->gateways[family] = ip_address_show(&settings->subnets[family].gateway);
    }
    tccp__network_add__init(message);
    message->name = protobuf_string(settings->name.text);
    message->range = item->ranges[FAMILY_IP4].text;
    message->gateway = item->gateways[FAMILY_IP4].text;
    message->range6 = item->ranges[FAMILY_IP6].text;
    message->gateway6 = item->gateways[FAMILY_IP6].text;
    message->dns = item->dns_pointers;
    for (; message->n_dns < settings->dns_count; message->n_dns++) {
        item->dns[message->n_dns] = ip_address_show(&settings->dns[message->n_dns]);
        message->dns[message->n_dns] = item->dns[message->n_dns].text;
    }
    message->rate = settings->rate;
    message->mtu = settings->mtu ? settings->mtu : CARD_MTU_DEFAULT;
    message->open = settings->is_open;
    network_mac(network, 0, mac);
    item->mac_prefix = mac_show(mac);
    item->mac_prefix.text[3 * CARD_MAC_NETWORK_SIZE - 1] = '\0';
    tccp__network_status__init(&item->message);
    item->message.settings = message;
    item->message.mac_prefix = item->mac_prefix.text;
}

/* names: texts of HEX_SIZE(SHA256_SIZE) bytes, as many as the network has customers. */
static void fill_customers(const struct admin_session *session, struct network_item *item,
                           const struct network_settings *settings, char **names)
{
    item->settings.customers = names;
    for (unsigned i = 0; i < settings->customer_count; i++) {
        const struct digest *key_id = &settings->customers[i];
        const struct user *user = registry_user_by_key(admin_registry(session->admin), key_id);
        char *name = names[item->settings.n_customers];

        if (session->caller == CALLER_CUSTOMER && !digest_equal(key_id, &session->key_id)) {
            continue;
        }
        if (user) {
            strcpy(name, user->name.text);
        } else {
            hex_encode(digest_view(key_id), name);
        }
        item->settings.n_customers++;
    }
}

static void fill_use(struct network_item *item, const struct network *network,
                     const struct node_counts *counts)
{
    tccp__network_use__init(&item->use);
    item->use.node_count = counts->of[network->number];
    item->use.cards_used = network->card_count;
    item->use.cards_free = network_capacity(&network->settings) - network->card_count;
    item->message.use = &item->use;
}

static void answer_list(struct admin_call *call, const struct admin_list *list, char **names,
                        const struct node_counts *counts)
{
    const struct admin_session *session = call->session;
    Tccp__NetworksReply reply = TCCP__NETWORKS_REPLY__INIT;
    const struct network *network;
    size_t cursor = 0;

    while ((network = registry_network_next(admin_registry(session->admin), &cursor))) {
        struct network_item *item = list->pointers[reply.n_networks];

        if (session->caller == CALLER_CUSTOMER && !network_is_for(network, &session->key_id)) {
            continue;
        }
        fill_network(item, network);
        fill_customers(session, item, &network->settings, names);
        if (session->caller != CALLER_CUSTOMER) {
            fill_use(item, network, counts);
        }
        names += item->settings.n_customers;
        reply.n_networks++;
    }
    reply.networks = (Tccp__NetworkStatus **)list->pointers;
    admin_answer(call, &reply.base);
}

void admin_networks_list(struct admin_call *call)
{
    const struct registry *registry = admin_registry(call->session->admin);
    OWN(node_counts) struct node_counts *counts = NULL;
    OWN(admin_list) struct admin_list list = {0};
    OWN(admin_list) struct admin_list names = {0};
    size_t cursor = 0, count = 0, customer_count = 0;
    const struct network *network;

    while ((network = registry_network_next(registry, &cursor))) {
        count++;
        customer_count += network->settings.customer_count;
    }
    if (!admin_has_guests(call, "networks") ||
        !admin_list_make(call, count, sizeof(struct network_item), &list) ||
        !admin_list_make(call, customer_count, HEX_SIZE(SHA256_SIZE), &names)) {
        return;
    }
    if ((counts = count_nodes(registry))) {
        answer_list(call, &list, (char **)names.pointers, counts);
    } else {
        admin_fail(call, STATUS_NO_MEMORY);
    }
}

/* `network`: add, list, remove. */
#include "cli/net/network.h"

#include "cli/common/answer.h"
#include "cli/common/connect.h"
#include "cli/common/output.h"

#include "lib/base/net/ip_range.h"
#include "lib/base/protobuf.h"
#include "lib/client/base/size_text.h"
#include "lib/protocol/net/guest_card.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

enum { WORD_COUNT_MAX = 64, MTU_DEFAULT = 1500 };

/* --- rates: powers of 1000, as networks count --- */

static const char rate_units[] = "kMG";

static bool rate_read(const char *text, uint64_t *ret_rate)
{
    const size_t digit_count = strspn(text, "0123456789");
    const char *rest = text + digit_count;
    uint64_t rate = 0, factor = 1000;

    for (size_t i = 0; i < digit_count && rate <= CARD_RATE_MAX; i++) {
        rate = rate * 10 + (unsigned)(text[i] - '0');
    }
    for (const char *unit = rate_units; *unit; unit++, factor *= 1000) {
        if (strncasecmp(rest, unit, 1) == 0 && rate <= CARD_RATE_MAX / factor) {
            rate *= factor;
            rest++;
            break;
        }
    }
    *ret_rate = rate;
    return (!*rest || strcasecmp(rest, "bit") == 0 || strcasecmp(rest, "bit/s") == 0) &&
           rate >= CARD_RATE_MIN && rate <= CARD_RATE_MAX;
}

static struct value *rate_value(uint64_t rate)
{
    int unit_count = 0;

    if (rate == 0) {
        return value_null();
    }
    for (; rate % 1000 == 0 && rate_units[unit_count]; unit_count++) {
        rate /= 1000;
    }
    return value_format("%" PRIu64 "%.*sbit/s", rate, unit_count > 0,
                        &rate_units[unit_count > 0 ? unit_count - 1 : 0]);
}

/* --- add --- */

/* Of an option that is repeated, or has several between commas. Each once. */
struct words {
    size_t count;
    char *pointers[WORD_COUNT_MAX];
    char texts[WORD_COUNT_MAX][NAME_LENGTH_MAX + 1];
};

static bool words_have(const struct words *words, const char *word, size_t length)
{
    for (size_t i = 0; i < words->count; i++) {
        if (strlen(words->texts[i]) == length && memcmp(words->texts[i], word, length) == 0) {
            return true;
        }
    }
    return false;
}

static enum exit_code option_words(const struct cli *cli, const char *name, size_t most,
                                   struct words *words)
{
    const char *text;

    for (size_t i = 0; (text = option_value_at(cli, name, i)); i++) {
        do {
            const size_t length = strcspn(text, ",");

            if (length == 0 || length > NAME_LENGTH_MAX) {
                return report_usage(cli, "--%s takes words of 1 to %d characters between commas",
                                    name, NAME_LENGTH_MAX);
            }
            if (!words_have(words, text, length)) {
                if (words->count == most) {
                    return report_usage(cli, "--%s takes at most %zu", name, most);
                }
                words->pointers[words->count] = memcpy(words->texts[words->count], text, length);
                words->count++;
            }
            text += length;
        } while (*text++ == ',');
    }
    return EXIT_DONE;
}

static enum exit_code subnet_take(const struct cli *cli, size_t size, char **ret_range,
                                  char **ret_gateway)
{
    const char *range_name = size == IP4_SIZE ? "range" : "range6";
    const char *gateway_name = size == IP4_SIZE ? "gateway" : "gateway6";
    const char *range_text = option_value(cli, range_name);
    const char *gateway_text = option_value(cli, gateway_name);
    struct ip_range range = {.prefix_length = 0};
    struct ip_address gateway;
    const char *fault;

    if (range_text && (fault = ip_range_parse(view_string(range_text), size, &range))) {
        return report_usage(cli, "--%s %s: %s", range_name, range_text, fault);
    }
    if (gateway_text && (fault = ip_address_parse(view_string(gateway_text), &gateway)
                                     ? ip_range_gateway_fault(&range, &gateway)
                                     : "it is not an address")) {
        return report_usage(cli, "--%s %s: %s", gateway_name, gateway_text, fault);
    }
    *ret_range = protobuf_string(range_text ? range_text : "");
    *ret_gateway = protobuf_string(gateway_text ? gateway_text : "");
    return EXIT_DONE;
}

static enum exit_code limits_take(const struct cli *cli, Tccp__NetworkAdd *add)
{
    const char *rate = option_value(cli, "rate"), *mtu = option_value(cli, "mtu");
    uint64_t number = 0;

    if (rate && !rate_read(rate, &add->rate)) {
        return report_usage(
            cli, "--rate takes bits per second from 100k to 1000G, as in 100M, not %s", rate);
    }
    if (mtu && (number_parse(mtu, &number) != STATUS_OK || number < CARD_MTU_MIN ||
                number > CARD_MTU_MAX)) {
        return report_usage(cli, "--mtu takes a number from %d to %d, not %s", CARD_MTU_MIN,
                            CARD_MTU_MAX, mtu);
    }
    add->mtu = (uint32_t)number;
    return EXIT_DONE;
}

static enum exit_code lists_take(const struct cli *cli, struct words *dns, struct words *customers)
{
    struct ip_address address;

    CLI_TRY(option_words(cli, "dns", CARD_DNS_COUNT_MAX, dns));
    for (size_t i = 0; i < dns->count; i++) {
        if (!ip_address_parse(view_string(dns->texts[i]), &address)) {
            return report_usage(cli, "--dns takes addresses, not %s", dns->texts[i]);
        }
    }
    CLI_TRY(option_words(cli, "for", WORD_COUNT_MAX, customers));
    for (size_t i = 0; i < customers->count; i++) {
        CLI_TRY(typed_check(cli, "--for", TYPED_NAME, customers->texts[i]));
    }
    return EXIT_DONE;
}

static enum exit_code options_take(const struct cli *cli, Tccp__NetworkAdd *add, struct words *dns,
                                   struct words *customers)
{
    CLI_TRY(subnet_take(cli, IP4_SIZE, &add->range, &add->gateway));
    CLI_TRY(subnet_take(cli, IP6_SIZE, &add->range6, &add->gateway6));
    CLI_TRY(limits_take(cli, add));
    return lists_take(cli, dns, customers);
}

enum exit_code network_options_check(const struct cli *cli)
{
    Tccp__NetworkAdd add = TCCP__NETWORK_ADD__INIT;
    struct words dns = {0}, customers = {0};

    return options_take(cli, &add, &dns, &customers);
}

/* Returns the same text for all spellings of one range or address. */
static struct phrase canonical(const char *text, size_t size)
{
    struct ip_address address;
    struct ip_range range;

    if (ip_address_parse(view_string(text), &address)) {
        return phrase_of("%s", ip_address_show(&address).text);
    }
    return phrase_of(
        "%s", ip_range_parse(view_string(text), size, &range) ? text : ip_range_show(&range).text);
}

static struct phrase settings_text(const Tccp__NetworkAdd *add)
{
    struct phrase text =
        phrase_of("%s %s %s %s %" PRIu64 " %u", canonical(add->range, IP4_SIZE).text,
                  canonical(add->gateway, IP4_SIZE).text, canonical(add->range6, IP6_SIZE).text,
                  canonical(add->gateway6, IP6_SIZE).text, add->rate, add->mtu ?: MTU_DEFAULT);

    for (size_t i = 0; i < add->n_dns; i++) {
        text = phrase_of("%s %s", text.text, canonical(add->dns[i], IP4_SIZE).text);
    }
    return text;
}

bool network_options_match(const struct cli *cli, const Tccp__NetworkAdd *present)
{
    Tccp__NetworkAdd add = TCCP__NETWORK_ADD__INIT;
    struct words dns = {0}, customers = {0};

    if (options_take(cli, &add, &dns, &customers) != EXIT_DONE) {
        return false;
    }
    add.dns = dns.pointers;
    add.n_dns = dns.count;
    return strcmp(settings_text(&add).text, settings_text(present).text) == 0;
}

static void added_note(const struct cli *cli, const Tccp__NetworkAdd *add)
{
    if (add->open && add->n_customers == 0) {
        note(cli,
             "Warning: on %s the VMs of all customers reach each other on all ports, regardless of "
             "their firewall rules. Use --for to restrict an open network to customers who trust "
             "each other.",
             add->name);
    }
    note(cli, "To offer it on a node, name its bridge in launcher.conf: networks = {\"%s=BRIDGE\"}",
         add->name);
}

static enum exit_code network_add_run(struct cli *cli)
{
    Tccp__NetworkAdd add = TCCP__NETWORK_ADD__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct words dns = {0}, customers = {0};

    CLI_TRY(options_take(cli, &add, &dns, &customers));
    add.name = protobuf_string(argument_at(cli, 0));
    add.dns = dns.pointers;
    add.n_dns = dns.count;
    add.customers = customers.pointers;
    add.n_customers = customers.count;
    add.open = option_is_set(cli, "open");
    CLI_TRY(ask_once(cli, SESSION_CHANGE, "add the network", ADMIN_REQUEST(network_add, &add),
                     &response));
    added_note(cli, &add);
    return done_show(cli, response->done);
}

/* --- list, remove --- */

static const struct column columns[] = {
    {"NAME", "name", 0},
    {"RANGE", "range", 0},
    {"GATEWAY", "gateway", 0},
    {"RANGE6", "range6", 0},
    {"FOR", "customers", 0},
    {"OPEN", "open", 0},
    {"NODES", "node_count", 0},
    {"USED", "cards_used", 0},
    {"FREE", "cards_free", 0},
    {"GATEWAY6", "gateway6", COLUMN_WIDE},
    {"DNS", "dns", COLUMN_WIDE},
    {"RATE", "rate", COLUMN_WIDE},
    {"MTU", "mtu", COLUMN_WIDE},
    {"MACS", "mac_prefix", COLUMN_WIDE},
    {NULL, NULL, 0},
};

static const struct answer_rule settings_rules[] = {
    {"range", .show = SHOW_OR_NULL},  {"gateway", .show = SHOW_OR_NULL},
    {"range6", .show = SHOW_OR_NULL}, {"gateway6", .show = SHOW_OR_NULL},
    {"rate", .show = SHOW_OR_NULL},   {0},
};
static const struct answer_rule network_rules[] = {
    {"settings", .show = SHOW_FLAT, .rules = settings_rules},
    {"use", .show = SHOW_FLAT},
    {0},
};

static struct value *network_value(const struct cli *cli, const Tccp__NetworkStatus *network)
{
    struct value *object = answer_value(&network->base, network_rules);
    const Tccp__NetworkAdd *settings = network->settings;

    if (!settings || cli->format == FORMAT_JSON || cli->format == FORMAT_YAML) {
        return object;
    }
    value_set(object, "rate", rate_value(settings->rate));
    if (settings->n_customers == 0) {
        value_set_string(object, "customers", "(all)");
    }
    if (!*settings->range && !*settings->range6) {
        value_set_string(object, "range", "(own DHCP)");
        value_set(object, "cards_free", value_null());
    }
    return object;
}

static enum exit_code network_list_run(struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *list = value_list();

    CLI_TRY(
        ask_once(cli, SESSION_READ, "list the networks", ADMIN_EMPTY(networks_list), &response));
    for (size_t i = 0; i < response->networks->n_networks; i++) {
        value_add(list, network_value(cli, response->networks->networks[i]));
    }
    return output_list(cli, list, columns);
}

static enum exit_code network_remove_run(struct cli *cli)
{
    Tccp__NetworkRemove message = TCCP__NETWORK_REMOVE__INIT;

    message.name = protobuf_string(argument_at(cli, 0));
    return change_once(cli, "remove the network", ADMIN_REQUEST(network_remove, &message));
}

/* --- the commands --- */

OPTIONS(network_add_options) = {
    {"range", 0, "RANGE",
     "the IPv4 addresses to assign, such as 10.9.0.10-10.9.0.250/24 or 10.9.0.0/24"},
    {"gateway", 0, "ADDRESS", "the IPv4 gateway"},
    {"range6", 0, "RANGE", "the IPv6 addresses to assign, such as 2001:db8:9::/64"},
    {"gateway6", 0, "ADDRESS", "the IPv6 gateway"},
    {"dns", 0, "ADDRESS,...", "up to 4 name servers"},
    {"rate", 0, "RATE",
     "limit each NIC to this many bits per second in each direction, such as 100M (default: no "
     "limit)"},
    {"mtu", 0, "BYTES", "the MTU, from 1280 to 9000 (default: 1500)"},
    {"for", 0, "CUSTOMER,...",
     "restrict the network to these customers, identified by their current keys (default: all "
     "customers)"},
    {"open", 0, NULL,
     "let the network's VMs reach each other on all ports, regardless of their firewall rules"},
    OPTIONS_END,
};

const struct cli_command network_commands[] = {
    {"network", "add", "NAME", 1, 1, "define a network for the NICs of VMs",
     "Each NIC gets one address from each range, and keeps it as long as the NIC exists. The "
     "addresses of gateways and name servers are never assigned. If you give no range, guests "
     "use the operator's own DHCP server.\n"
     "The network is available on each node whose launcher.conf names a bridge for it.\n"
     "Example:\n"
     "  tccpctl network add lan --range 10.9.0.0/24 --gateway 10.9.0.1",
     network_add_options, network_add_run},
    {"network", "list", "", 0, 0, "list the networks",
     "Customers see the networks that they may use. Operators and auditors also see how many "
     "live nodes have each network, and how many of its addresses are used and free.",
     NULL, network_list_run},
    {"network", "remove", "NAME", 1, 1, "remove a network on which no VM has a NIC", NULL, NULL,
     network_remove_run},
    {0},
};

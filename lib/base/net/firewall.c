#include "lib/base/net/firewall.h"

#include "lib/base/typed.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#define SEPARATORS ",; "

static const char *const protocol_names[] = {
    [FIREWALL_TCP] = "tcp",
    [FIREWALL_UDP] = "udp",
    [FIREWALL_ICMP] = "icmp",
    [FIREWALL_ALL] = "all",
};

static bool has_ports(enum firewall_protocol protocol)
{
    return protocol == FIREWALL_TCP || protocol == FIREWALL_UDP;
}

/* Reads the word, in either case, if the text goes on with it. */
static bool read_word(struct reader *reader, const char *word)
{
    const size_t length = strlen(word);

    if (reader->left < length || strncasecmp((const char *)reader->at, word, length) != 0) {
        return false;
    }
    (void)reader_view(reader, length);
    return true;
}

static uint16_t read_port(struct reader *reader)
{
    unsigned port = 0;

    while (reader->left > 0 && *reader->at >= '0' && *reader->at <= '9' && port <= UINT16_MAX) {
        port = port * 10 + (unsigned)(reader_u8(reader) - '0');
    }
    return port <= UINT16_MAX ? (uint16_t)port : 0;
}

/* What is wrong with it, or NULL. */
static const char *read_rule(struct view text, struct firewall_rule *rule)
{
    struct reader reader = reader_of(text);

    while (!read_word(&reader, protocol_names[rule->protocol])) {
        if (rule->protocol++ == FIREWALL_ALL) {
            return "a rule is tcp/PORT, udp/PORT, icmp or all";
        }
    }
    if (has_ports(rule->protocol)) {
        rule->port_first = read_word(&reader, "/") ? read_port(&reader) : 0;
        rule->port_last = read_word(&reader, "-") ? read_port(&reader) : rule->port_first;
        if (rule->port_first == 0 || rule->port_last < rule->port_first) {
            return "it needs a port from 1 to 65535, as in tcp/443, or a range, as in "
                   "tcp/8000-8099";
        }
    }
    if (read_word(&reader, "@")) {
        if (!ip_prefix_parse(reader_rest(&reader), &rule->source)) {
            return "behind @ stands an address or a network, such as 192.0.2.0/24";
        }
        rule->source.address = ip_prefix_base(&rule->source);
    }
    return reader_done(&reader) ? NULL : "only @ and who may send can follow a rule";
}

static bool has_rule(const struct firewall *firewall, const struct firewall_rule *rule)
{
    for (const struct firewall_rule *other = firewall->rules;
         other < firewall->rules + firewall->rule_count; other++) {
        if (other->protocol == rule->protocol && other->port_first == rule->port_first &&
            other->port_last == rule->port_last &&
            memcmp(&other->source, &rule->source, sizeof rule->source) == 0) {
            return true;
        }
    }
    return false;
}

static bool has_rules(const struct firewall *firewall, const struct firewall *wanted)
{
    for (unsigned i = 0; i < wanted->rule_count; i++) {
        if (!has_rule(firewall, &wanted->rules[i])) {
            return false;
        }
    }
    return true;
}

bool firewall_equal(const struct firewall *one, const struct firewall *other)
{
    return has_rules(one, other) && has_rules(other, one);
}

enum status firewall_parse(const char *text, struct firewall *ret_firewall,
                           struct refusal *ret_refusal)
{
    struct firewall firewall = {0};
    struct typed_fault fault;

    if (strnlen(text, FIREWALL_TEXT_LENGTH_MAX + 1) > FIREWALL_TEXT_LENGTH_MAX) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the rules are longer than %d characters",
                      FIREWALL_TEXT_LENGTH_MAX);
    }
    if (!typed_is_valid(TYPED_ASCII, text, &fault)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "%s", fault.text);
    }
    if (strcasecmp(text, "none") == 0) {
        *ret_firewall = firewall;
        return STATUS_OK;
    }
    while (*(text += strspn(text, SEPARATORS))) {
        const size_t length = strcspn(text, SEPARATORS);
        struct firewall_rule rule = {0};
        const char *wrong = read_rule((struct view){(const uint8_t *)text, length}, &rule);

        if (wrong) {
            return refuse(ret_refusal, REFUSAL_MALFORMED, "%.*s: %s",
                          length < 80 ? (int)length : 80, text, wrong);
        }
        text += length;
        if (has_rule(&firewall, &rule)) {
            continue;
        }
        if (firewall.rule_count == FIREWALL_RULE_COUNT_MAX) {
            return refuse(ret_refusal, REFUSAL_MALFORMED, "there are more than %d rules",
                          FIREWALL_RULE_COUNT_MAX);
        }
        firewall.rules[firewall.rule_count++] = rule;
    }
    if (firewall.rule_count == 0) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "there is no rule; `none` lets nobody in");
    }
    *ret_firewall = firewall;
    return STATUS_OK;
}

struct firewall_text firewall_show(const struct firewall *firewall)
{
    struct firewall_text shown = {"none"};
    size_t used = 0;

    for (unsigned i = 0; i < firewall->rule_count; i++) {
        const struct firewall_rule *rule = &firewall->rules[i];
        char ports[sizeof "/65535-65535"] = "";

        if (has_ports(rule->protocol) && rule->port_first == rule->port_last) {
            (void)snprintf(ports, sizeof ports, "/%u", rule->port_first);
        } else if (has_ports(rule->protocol)) {
            (void)snprintf(ports, sizeof ports, "/%u-%u", rule->port_first, rule->port_last);
        }
        used += (size_t)snprintf(shown.text + used, sizeof shown.text - used, "%s%s%s%s%s",
                                 i ? "," : "", protocol_names[rule->protocol], ports,
                                 rule->source.address.size ? "@" : "",
                                 ip_prefix_show(&rule->source).text);
        ASSERT(used < sizeof shown.text); /* A rule has 60 characters at most. */
    }
    return shown;
}

static bool firewall_covers(const struct firewall *firewall, const struct firewall_rule *inner)
{
    for (unsigned i = 0; i < firewall->rule_count; i++) {
        const struct firewall_rule *rule = &firewall->rules[i];
        const bool has_ports =
            rule->protocol == FIREWALL_ALL ||
            (rule->protocol == inner->protocol && rule->port_first <= inner->port_first &&
             inner->port_last <= rule->port_last);
        const bool has_source = rule->source.address.size == 0 ||
                                (rule->source.address.size == inner->source.address.size &&
                                 rule->source.length <= inner->source.length &&
                                 ip_prefix_contains(&rule->source, &inner->source.address));

        if (has_ports && has_source) {
            return true;
        }
    }
    return false;
}

struct firewall firewall_common(const struct firewall *one, const struct firewall *other)
{
    struct firewall common = {0};

    for (unsigned i = 0; i < one->rule_count; i++) {
        if (firewall_covers(other, &one->rules[i])) {
            common.rules[common.rule_count++] = one->rules[i];
        }
    }
    for (unsigned i = 0; i < other->rule_count && common.rule_count < FIREWALL_RULE_COUNT_MAX;
         i++) {
        if (firewall_covers(one, &other->rules[i]) && !firewall_covers(&common, &other->rules[i])) {
            common.rules[common.rule_count++] = other->rules[i];
        }
    }
    return common;
}

bool firewall_opens_tcp(const struct firewall *firewall, uint16_t port)
{
    for (unsigned i = 0; i < firewall->rule_count; i++) {
        const struct firewall_rule *rule = &firewall->rules[i];

        if (rule->protocol == FIREWALL_ALL ||
            (rule->protocol == FIREWALL_TCP && rule->port_first <= port &&
             port <= rule->port_last)) {
            return true;
        }
    }
    return false;
}

#include "cli/ec2/model/rules.h"

#include "lib/base/text.h"

#include <string.h>

#define ANY_IP4 "0.0.0.0/0"
#define ANY_IP6 "::/0"

/* The rules of one instance, as a firewall's text. */
struct rule_text {
    struct writer writer;
    unsigned awaited_count; /* of rules whose addresses are not recorded yet */
    bool allows_egress;
};

static void rule_text_cleanup(struct rule_text *text)
{
    writer_free(&text->writer);
}

static bool is_in_group(const Tccp__Ec2Record *instance, const char *group_id)
{
    return ec2_strings_have(instance->instance->n_group_ids, instance->instance->group_ids,
                            group_id);
}

static void rule_write(struct writer *text, const Tccp__Ec2Rule *rule, const char *source)
{
    const bool is_ip6 = strchr(source, ':') != NULL;

    if (rule->to_port > 0) {
        /* No connection has the port 0, and the firewall does not accept it. */
        writer_format(text, "%s/%d-%d@%s,", rule->protocol, rule->from_port ?: 1, rule->to_port,
                      source);
    } else if (strcmp(rule->protocol, "-1") == 0) {
        writer_format(text, "all@%s,", source);
    } else if (strcmp(rule->protocol, is_ip6 ? "icmpv6" : "icmp") == 0) {
        writer_format(text, "icmp@%s,", source);
    }
}

static void group_write(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
                        const Tccp__Ec2Rule *rule, struct rule_text *text)
{
    const Tccp__Ec2Record *record;

    for (size_t cursor = 0; (record = ec2_record_next(records, EC2_INSTANCE, &cursor));) {
        const Tccp__Ec2Instance *member = record->instance;

        if (record == instance || member->terminates || !*member->network ||
            !is_in_group(record, rule->source_group_id)) {
            continue;
        }
        for (size_t i = 0; i < member->n_addresses; i++) {
            rule_write(&text->writer, rule, member->addresses[i]);
        }
        if (member->n_addresses == 0) {
            text->awaited_count += member->address_count ?: EC2_ADDRESS_COUNT_MAX;
        }
    }
}

static enum status firewall_make(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
                                 bool counts_awaited, struct firewall *ret_firewall,
                                 struct ec2_error *error)
{
    OWN(rule_text) struct rule_text text = {.writer = writer_new(FIREWALL_TEXT_LENGTH_MAX + 1)};
    const Tccp__Ec2Record *record;

    for (size_t cursor = 0; (record = ec2_record_next(records, EC2_RULE, &cursor));) {
        const Tccp__Ec2Rule *rule = record->rule;

        if (!is_in_group(instance, rule->group_id)) {
            continue;
        }
        if (rule->is_egress) {
            text.allows_egress |=
                strcmp(rule->protocol, "-1") == 0 && strcmp(rule->cidr, ANY_IP4) == 0;
        } else if (*rule->source_group_id) {
            group_write(records, instance, rule, &text);
        } else {
            rule_write(&text.writer, rule, rule->cidr);
        }
    }
    writer_view(&text.writer, view_string(text.writer.size == 0 ? "none" : ""));
    writer_u8(&text.writer, 0);
    if (text.writer.status != STATUS_OK ||
        firewall_parse((const char *)text.writer.data, ret_firewall, NULL) != STATUS_OK ||
        (counts_awaited &&
         ret_firewall->rule_count + text.awaited_count > FIREWALL_RULE_COUNT_MAX)) {
        return ec2_fail(error, "RulesPerSecurityGroupLimitExceeded",
                        "The groups of %s would have more than %d inbound rules together. A rule "
                        "that names a group counts once for each address in that group.",
                        instance->id, FIREWALL_RULE_COUNT_MAX);
    }
    return text.allows_egress
               ? STATUS_OK
               : ec2_fail(error, EC2_UNSUPPORTED,
                          "TCCP does not filter outbound traffic, so one of the groups of %s needs "
                          "an egress rule for all protocols to " ANY_IP4 ".",
                          instance->id);
}

enum status ec2_instance_firewall(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
                                  struct firewall *ret_firewall, struct ec2_error *error)
{
    return firewall_make(records, instance, false, ret_firewall, error);
}

enum status ec2_firewall_check(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
                               struct ec2_error *error)
{
    struct firewall firewall;

    return firewall_make(records, instance, true, &firewall, error);
}

static bool has_group_rule(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
                           bool as_source)
{
    const Tccp__Ec2Record *record;

    for (size_t cursor = 0; (record = ec2_record_next(records, EC2_RULE, &cursor));) {
        const Tccp__Ec2Rule *rule = record->rule;

        if (!rule->is_egress && *rule->source_group_id &&
            is_in_group(instance, as_source ? rule->source_group_id : rule->group_id)) {
            return true;
        }
    }
    return false;
}

bool ec2_rules_name_groups(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance)
{
    return has_group_rule(records, instance, false);
}

bool ec2_is_named_by_rules(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance)
{
    return has_group_rule(records, instance, true);
}

static void rule_add(Tccp__Ec2Records *records, const Tccp__Ec2Rule *rule, struct digest *seed,
                     uint64_t time_s)
{
    *seed = sha256(digest_view(seed));
    if (!ec2_rule_find(records, rule)) {
        (void)ec2_record_add(records, ec2_id_make("sgr-", *seed).text, &rule->base, time_s);
    }
}

static void inbound_add(Tccp__Ec2Records *records, Tccp__Ec2Rule rule,
                        const struct firewall_rule *inbound, struct digest *seed, uint64_t time_s)
{
    static const char *const names[] = {[FIREWALL_TCP] = "tcp",
                                        [FIREWALL_UDP] = "udp",
                                        [FIREWALL_ICMP] = "icmp",
                                        [FIREWALL_ALL] = "-1"};
    const struct ip_text source = ip_prefix_show(&inbound->source);
    const bool is_anybody = inbound->source.address.size == 0;
    const char *const ranges[] = {is_anybody ? ANY_IP4 : source.text, is_anybody ? ANY_IP6 : NULL};

    rule.from_port = inbound->port_first ?: -1;
    rule.to_port = inbound->port_last ?: -1;
    for (size_t i = 0; i < ARRAY_SIZE(ranges) && ranges[i]; i++) {
        const bool is_icmpv6 = inbound->protocol == FIREWALL_ICMP && strchr(ranges[i], ':');

        rule.protocol = protobuf_string(is_icmpv6 ? "icmpv6" : names[inbound->protocol]);
        rule.cidr = protobuf_string(ranges[i]);
        rule_add(records, &rule, seed, time_s);
    }
}

Tccp__Ec2Record *ec2_group_add(Tccp__Ec2Records *records, const char *name, const char *description,
                               const struct firewall *inbound, struct digest seed, uint64_t time_s)
{
    Tccp__Ec2Group group = TCCP__EC2_GROUP__INIT;
    Tccp__Ec2Rule rule = TCCP__EC2_RULE__INIT;
    Tccp__Ec2Record *record;

    group.name = protobuf_string(name);
    group.description = protobuf_string(description);
    record = ec2_record_add(records, ec2_id_make("sg-", seed).text, &group.base, time_s);
    rule.group_id = record->id;
    for (unsigned i = 0; inbound && i < inbound->rule_count; i++) {
        inbound_add(records, rule, &inbound->rules[i], &seed, time_s);
    }
    rule.is_egress = true;
    rule.protocol = protobuf_string("-1");
    rule.from_port = rule.to_port = -1;
    rule.cidr = protobuf_string(ANY_IP4);
    rule_add(records, &rule, &seed, time_s);
    return record;
}

bool ec2_rules_share_ports(const Tccp__Ec2Rule *one, const Tccp__Ec2Rule *other)
{
    return strcmp(one->group_id, other->group_id) == 0 && one->is_egress == other->is_egress &&
           strcmp(one->protocol, other->protocol) == 0 && one->from_port == other->from_port &&
           one->to_port == other->to_port;
}

Tccp__Ec2Record *ec2_rule_find(const Tccp__Ec2Records *records, const Tccp__Ec2Rule *rule)
{
    Tccp__Ec2Record *record;

    for (size_t cursor = 0; (record = ec2_record_next(records, EC2_RULE, &cursor));) {
        if (ec2_rules_share_ports(record->rule, rule) &&
            strcmp(record->rule->cidr, rule->cidr) == 0 &&
            strcmp(record->rule->source_group_id, rule->source_group_id) == 0) {
            break;
        }
    }
    return record;
}

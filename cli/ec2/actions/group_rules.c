#include "cli/ec2/actions/group_rules.h"

#include "cli/ec2/actions/groups.h"
#include "cli/ec2/actions/tags.h"
#include "cli/ec2/model/plan.h"
#include "cli/ec2/model/rules.h"
#include "cli/ec2/model/team.h"
#include "cli/ec2/service/firewalls.h"

#include <strings.h>

enum { LIST_LENGTH_MAX = 64, PAUSE_MS = 50 };

struct rule_edit {
    struct ec2_call *call;
    Tccp__Ec2Records *records;
    Tccp__Ec2Rule rule; /* the one that is being read */
    const char *ip4_parameter;
    Tccp__Ec2Record *replaced; /* by the next rule, if it is not NULL */
    bool adds, describes;
    size_t count;
};

static bool is_affected(const Tccp__Ec2Records *records, const Tccp__Ec2Record *record,
                        const char *id)
{
    const Tccp__Ec2Instance *instance = record->instance;

    return !instance->terminates &&
           (strcmp(record->id, id) == 0 ||
            ec2_strings_have(instance->n_group_ids, instance->group_ids, id) ||
            ec2_rules_name_groups(records, record) || ec2_is_named_by_rules(records, record));
}

enum status ec2_rules_check(const Tccp__Ec2Records *records, struct ec2_id id,
                            struct ec2_error *error)
{
    const Tccp__Ec2Record *record;

    TRY(*error->code ? STATUS_REFUSED : STATUS_OK);
    for (size_t cursor = 0; (record = ec2_record_next(records, EC2_INSTANCE, &cursor));) {
        if (is_affected(records, record, id.text) &&
            ec2_firewall_check(records, record, error) != STATUS_OK) {
            error->lacks_egress = strcmp(error->code, EC2_UNSUPPORTED) == 0;
            return STATUS_REFUSED;
        }
    }
    return STATUS_OK;
}

static bool is_late(const struct ec2_call *call, const Tccp__Ec2Record *record)
{
    const Tccp__Ec2Records *records = call->snapshot->records;
    const Tccp__VmStatus *vm = ec2_cloud_vm(&call->cloud, record);

    if (!vm) {
        return record->instance->vm.len > 0 && !ec2_is_administered(records, record);
    }
    /* A port stays open until the node has the rules, whatever the coordinator has stored. A launch
     * can take minutes, and has no guest yet. */
    if (vm->allow_pending && !vm_is_in(vm, WIRE_VM_LAUNCHING)) {
        return true;
    }
    return (ec2_steps_due(records, record, vm, now_s()) &
            (1U << EC2_STEP_ALLOW | 1U << EC2_STEP_ADDRESS)) != 0;
}

/* The instance's worker may be busy for minutes, as when a volume moves, and a port must not stay
 * open for that long. If this fails, the worker tries again, and logs the reason. */
static void firewall_hurry(struct ec2_call *call, const Tccp__Ec2Record *record)
{
    const Tccp__VmStatus *vm = ec2_cloud_vm(&call->cloud, record);

    if (vm && record->instance->n_attaching_ids > 0 &&
        ec2_firewall_update(&call->cloud, record->id, vm) != STATUS_OK) {
        *call->error = (struct ec2_error){.code = ""};
    }
}

/* Sets *ret_late to an instance whose VM has other rules, or to NULL. */
static enum status late_instances_wake(struct ec2_call *call, const char *id, const char **ret_late)
{
    const Tccp__Ec2Records *records = call->snapshot->records;
    const Tccp__Ec2Record *record;

    *ret_late = NULL;
    TRY(ec2_cloud_list_vms(&call->cloud, NULL));
    for (size_t cursor = 0; (record = ec2_record_next(records, EC2_INSTANCE, &cursor));) {
        if (is_affected(records, record, id) && is_late(call, record)) {
            firewall_hurry(call, record);
            ec2_keeper_wake(call->keeper, record->id);
            *ret_late = record->id;
        }
    }
    return STATUS_OK;
}

enum status ec2_rules_commit(struct ec2_call *call, struct ec2_change *change, struct ec2_id id)
{
    bool is_patient = true;
    const char *late;

    TRY(ec2_rules_check(change->records, id, call->error));
    TRY(ec2_call_commit(call, change));
    for (;;) {
        TRY(late_instances_wake(call, id.text, &late));
        if (!late) {
            ec2_xml_flag(call->xml, "return", true);
            return STATUS_OK;
        }
        if (!is_patient) {
            return ec2_fail(
                call->error, EC2_UNAVAILABLE,
                "The change is stored, but %s does not have it yet. It gets it as soon as its "
                "node answers. The endpoint logs any other reason.",
                late);
        }
        is_patient = ec2_call_wait(call, PAUSE_MS);
    }
}

static enum status ports_read(struct rule_edit *edit, struct ec2_fields fields)
{
    static const struct {
        const char *name, *alias;
        bool has_ports;
    } protocols[] = {{"tcp", "6", true},
                     {"udp", "17", true},
                     {"icmp", "1", false},
                     {"icmpv6", "58", false},
                     {"-1", "all", false}};
    const char *given = ec2_required(fields, "IpProtocol");
    const int32_t from = (int32_t)ec2_number(fields, "FromPort", -1, UINT16_MAX, -1);
    const int32_t to = (int32_t)ec2_number(fields, "ToPort", -1, UINT16_MAX, -1);

    for (size_t i = 0; i < ARRAY_SIZE(protocols); i++) {
        if (strcasecmp(given, protocols[i].name) != 0 && strcmp(given, protocols[i].alias) != 0) {
            continue;
        }
        if (protocols[i].has_ports && (from < 0 || to < from || to == 0)) {
            return ec2_fail(edit->call->error, EC2_INVALID,
                            "FromPort and ToPort have to be a range of ports up to 65535.");
        }
        if (protocols[i].name[0] == 'i' && (from != -1 || to != -1)) {
            return ec2_fail(edit->call->error, EC2_UNSUPPORTED,
                            "TCCP cannot tell types of ICMP apart. Use -1 as the ports.");
        }
        edit->rule.protocol = protobuf_string(protocols[i].name);
        edit->rule.from_port = protocols[i].has_ports ? from : -1;
        edit->rule.to_port = protocols[i].has_ports ? to : -1;
        return STATUS_OK;
    }
    return ec2_fail(
        edit->call->error, EC2_UNSUPPORTED,
        "tccp-ec2 does not support the protocol '%.100s'. It supports: tcp udp icmp icmpv6 -1",
        given);
}

static void rule_replace(Tccp__Ec2Rule *rule, const Tccp__Ec2Rule *other)
{
    ec2_string_set(&rule->protocol, other->protocol);
    ec2_string_set(&rule->cidr, other->cidr);
    ec2_string_set(&rule->source_group_id, other->source_group_id);
    ec2_string_set(&rule->description, other->description);
    rule->from_port = other->from_port;
    rule->to_port = other->to_port;
}

static enum status rule_apply(struct rule_edit *edit, const Tccp__Ec2Rule *rule)
{
    struct ec2_call *call = edit->call;
    Tccp__Ec2Record *record = ec2_rule_find(edit->records, rule);

    edit->count++;
    TRY(edit->adds && !rule->is_egress ? ec2_doubt_check(edit->records, "open a port", call->error)
                                       : STATUS_OK);
    if (edit->replaced && (!record || record == edit->replaced)) {
        rule_replace(edit->replaced->rule, rule);
        return STATUS_OK;
    }
    if (edit->adds == (record != NULL)) {
        return ec2_fail(
            call->error, record ? "InvalidPermission.Duplicate" : "InvalidPermission.NotFound",
            "The group %s such a rule for %s%s.", record ? "already has" : "does not have",
            rule->cidr, rule->source_group_id);
    }
    if (record && edit->describes) {
        ec2_string_set(&record->rule->description, rule->description);
        return STATUS_OK;
    }
    if (record) {
        ec2_record_remove(edit->records, record);
        return STATUS_OK;
    }
    record = ec2_record_add(edit->records, ec2_id_make("sgr-", ec2_id_seed()).text, &rule->base,
                            now_s());
    TRY(ec2_tags_apply(call, record));
    ec2_xml_open(call->xml, "item");
    ec2_rule_write(&call->listing, record);
    ec2_xml_close(call->xml, "item");
    return STATUS_OK;
}

static enum status range_read(struct rule_edit *edit, struct ec2_fields fields, bool is_ip6)
{
    const char *given = ec2_required(fields, is_ip6 ? "CidrIpv6" : edit->ip4_parameter);
    Tccp__Ec2Rule rule = edit->rule;
    struct ip_prefix prefix;
    struct ip_text cidr;

    if (!ip_prefix_parse(view_string(given), &prefix) ||
        (prefix.address.size == IP6_SIZE) != is_ip6) {
        return ec2_fail(edit->call->error, EC2_INVALID,
                        "'%.100s' is not a range of IPv%d addresses.", given, is_ip6 ? 6 : 4);
    }
    if (strcmp(rule.protocol, is_ip6 ? "icmp" : "icmpv6") == 0) {
        return ec2_fail(edit->call->error, EC2_INVALID,
                        "Use icmp with IPv4, and icmpv6 with IPv6.");
    }
    prefix.address = ip_prefix_base(&prefix);
    cidr = ip_prefix_show(&prefix);
    rule.cidr = cidr.text;
    rule.description = protobuf_string(ec2_line(fields, "Description"));
    return rule_apply(edit, &rule);
}

static enum status source_group_read(struct rule_edit *edit, struct ec2_fields fields,
                                     const char *word)
{
    Tccp__Ec2Rule rule = edit->rule;
    Tccp__Ec2Record *group;

    TRY(ec2_group_find(edit->call, edit->records, word, &group));
    rule.source_group_id = group->id;
    rule.description = protobuf_string(ec2_line(fields, "Description"));
    return rule_apply(edit, &rule);
}

static enum status group_pair_read(struct rule_edit *edit, struct ec2_fields pair)
{
    const char *name = ec2_text(pair, "GroupName");

    (void)ec2_choice(pair, "UserId", EC2_ACCOUNT);
    (void)ec2_choice(pair, "VpcId", EC2_VPC);
    return source_group_read(
        edit, pair, name && !ec2_text(pair, "GroupId") ? name : ec2_required(pair, "GroupId"));
}

static enum status permission_read(struct rule_edit *edit, struct ec2_fields fields)
{
    const size_t ip4_count = ec2_count(fields, "IpRanges", LIST_LENGTH_MAX);
    const size_t ip6_count = ec2_count(fields, "Ipv6Ranges", LIST_LENGTH_MAX);
    const size_t group_count = ec2_count(fields, "Groups", LIST_LENGTH_MAX);

    if (ec2_count(fields, "PrefixListIds", LIST_LENGTH_MAX) > 0) {
        return ec2_fail(edit->call->error, EC2_UNSUPPORTED,
                        "A rule cannot name a prefix list. Use a range of addresses or a group.");
    }
    TRY(ports_read(edit, fields));
    for (size_t i = 0; i < group_count; i++) {
        TRY(group_pair_read(edit, ec2_item(fields, "Groups", i)));
    }
    for (size_t i = 0; i < ip4_count; i++) {
        TRY(range_read(edit, ec2_item(fields, "IpRanges", i), false));
    }
    for (size_t i = 0; i < ip6_count; i++) {
        TRY(range_read(edit, ec2_item(fields, "Ipv6Ranges", i), true));
    }
    return STATUS_OK;
}

static enum status permissions_read(struct rule_edit *edit)
{
    const size_t count = ec2_count(edit->call->in, "IpPermissions", LIST_LENGTH_MAX);

    for (size_t i = 0; i < count; i++) {
        TRY(permission_read(edit, ec2_item(edit->call->in, "IpPermissions", i)));
    }
    return STATUS_OK;
}

/* The older form has one rule at the top of the request. A group without a protocol means all. */
static enum status plain_rule_read(struct rule_edit *edit)
{
    const struct ec2_fields in = edit->call->in;
    const char *group = ec2_text(in, "SourceSecurityGroupName");

    (void)ec2_choice(in, "SourceSecurityGroupOwnerId", EC2_ACCOUNT);
    if (group && !ec2_text(in, "IpProtocol")) {
        edit->rule.protocol = protobuf_string("-1");
        edit->rule.from_port = edit->rule.to_port = -1;
    } else if (group || ec2_text(in, "CidrIp")) {
        TRY(ports_read(edit, in));
    }
    if (group) {
        return source_group_read(edit, in, group);
    }
    return ec2_text(in, "CidrIp") ? range_read(edit, in, false) : STATUS_OK;
}

static enum status rule_id_apply(struct rule_edit *edit, const char *id, const char *description)
{
    Tccp__Ec2Record *record;
    Tccp__Ec2Rule rule;

    TRY(ec2_call_find(edit->call, edit->records, EC2_RULE, id, &record));
    rule = *record->rule;
    if (strcmp(rule.group_id, edit->rule.group_id) != 0 || rule.is_egress != edit->rule.is_egress) {
        return ec2_fail(edit->call->error, "InvalidSecurityGroupRuleId.NotFound",
                        "%s belongs to another group or direction.", record->id);
    }
    rule.description = protobuf_string(description);
    return rule_apply(edit, &rule);
}

static enum status rule_ids_read(struct rule_edit *edit)
{
    const size_t count = ec2_count(edit->call->in, "SecurityGroupRuleId", LIST_LENGTH_MAX);

    for (size_t i = 0; i < count; i++) {
        TRY(rule_id_apply(edit, ec2_text_at(edit->call->in, "SecurityGroupRuleId", i), ""));
    }
    return STATUS_OK;
}

static enum status edit_begin(struct rule_edit *edit, struct ec2_change *change)
{
    struct ec2_call *call = edit->call;
    Tccp__Ec2Record *group;

    *change = ec2_change_begin(call->site->store);
    TRY(ec2_group_read(call, change->records, &group));
    edit->records = change->records;
    tccp__ec2_rule__init(&edit->rule);
    edit->rule.group_id = group->id;
    return STATUS_OK;
}

static enum status rules_change(struct ec2_call *call, bool adds, bool is_egress)
{
    struct rule_edit edit = {.call = call, .ip4_parameter = "CidrIp", .adds = adds};
    OWN(ec2_change) struct ec2_change change = {0};

    TRY(edit_begin(&edit, &change));
    edit.rule.is_egress = is_egress;
    ec2_tags_expect(call, "security-group-rule");
    ec2_xml_open(call->xml, "securityGroupRuleSet");
    TRY(permissions_read(&edit));
    TRY(adds ? STATUS_OK : rule_ids_read(&edit));
    TRY(plain_rule_read(&edit));
    ec2_xml_close(call->xml, "securityGroupRuleSet");
    if (edit.count == 0) {
        return ec2_fail(call->error, "MissingParameter",
                        "A rule needs a range of addresses or a group.");
    }
    return ec2_rules_commit(call, &change, ec2_id_derive("sg-", edit.rule.group_id));
}

static enum status descriptions_update(struct ec2_call *call, bool is_egress)
{
    const size_t count = ec2_count(call->in, "SecurityGroupRuleDescription", LIST_LENGTH_MAX);
    struct rule_edit edit = {.call = call, .ip4_parameter = "CidrIp", .describes = true};
    OWN(ec2_change) struct ec2_change change = {0};

    TRY(edit_begin(&edit, &change));
    edit.rule.is_egress = is_egress;
    TRY(permissions_read(&edit));
    for (size_t i = 0; i < count; i++) {
        const struct ec2_fields item = ec2_item(call->in, "SecurityGroupRuleDescription", i);

        TRY(rule_id_apply(&edit, ec2_required(item, "SecurityGroupRuleId"),
                          ec2_line(item, "Description")));
    }
    if (edit.count == 0) {
        return ec2_fail(call->error, "MissingParameter",
                        "Name a rule in IpPermissions or SecurityGroupRuleDescription.");
    }
    ec2_xml_flag(call->xml, "return", true);
    return ec2_call_commit(call, &change);
}

enum status ec2_modify_security_group_rules(struct ec2_call *call)
{
    const size_t count = ec2_count(call->in, "SecurityGroupRule", LIST_LENGTH_MAX);
    struct rule_edit edit = {.call = call, .ip4_parameter = "CidrIpv4", .adds = true};
    OWN(ec2_change) struct ec2_change change = {0};

    TRY(edit_begin(&edit, &change));
    for (size_t i = 0; i < count; i++) {
        const struct ec2_fields item = ec2_item(call->in, "SecurityGroupRule", i);
        const struct ec2_fields fields = ec2_member(item, "SecurityGroupRule");
        const char *source = ec2_text(fields, "ReferencedGroupId");

        TRY(ec2_call_find(call, change.records, EC2_RULE, ec2_required(item, "SecurityGroupRuleId"),
                          &edit.replaced));
        if (strcmp(edit.replaced->rule->group_id, edit.rule.group_id) != 0) {
            return ec2_fail(call->error, "InvalidSecurityGroupRuleId.NotFound",
                            "%s belongs to another group.", edit.replaced->id);
        }
        edit.rule.is_egress = edit.replaced->rule->is_egress;
        TRY(ports_read(&edit, fields));
        TRY(source ? source_group_read(&edit, fields, source)
                   : range_read(&edit, fields, ec2_text(fields, "CidrIpv6") != NULL));
    }
    return ec2_rules_commit(call, &change, ec2_id_derive("sg-", edit.rule.group_id));
}

enum status ec2_authorize_security_group_egress(struct ec2_call *call)
{
    return rules_change(call, true, true);
}

enum status ec2_authorize_security_group_ingress(struct ec2_call *call)
{
    return rules_change(call, true, false);
}

enum status ec2_revoke_security_group_egress(struct ec2_call *call)
{
    return rules_change(call, false, true);
}

enum status ec2_revoke_security_group_ingress(struct ec2_call *call)
{
    return rules_change(call, false, false);
}

enum status ec2_update_rule_descriptions_egress(struct ec2_call *call)
{
    return descriptions_update(call, true);
}

enum status ec2_update_rule_descriptions_ingress(struct ec2_call *call)
{
    return descriptions_update(call, false);
}

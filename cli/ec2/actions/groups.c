#include "cli/ec2/actions/groups.h"

#include "cli/ec2/actions/tags.h"
#include "cli/ec2/model/rules.h"

/* No name begins like an id, so one word can be either. */
enum status ec2_group_find(struct ec2_call *call, const Tccp__Ec2Records *records, const char *word,
                           Tccp__Ec2Record **ret_group)
{
    *ret_group = ec2_record_named(records, EC2_GROUP, word);
    return *ret_group ? STATUS_OK : ec2_call_find(call, records, EC2_GROUP, word, ret_group);
}

enum status ec2_group_read(struct ec2_call *call, const Tccp__Ec2Records *records,
                           Tccp__Ec2Record **ret_group)
{
    const char *name = ec2_text(call->in, "GroupId") ? NULL : ec2_text(call->in, "GroupName");

    return ec2_group_find(call, records, name ?: ec2_required(call->in, "GroupId"), ret_group);
}

enum status ec2_groups_assign(struct ec2_call *call, const Tccp__Ec2Records *records,
                              struct ec2_fields fields, const char *list,
                              Tccp__Ec2Instance *instance)
{
    const size_t count = ec2_count(fields, list, EC2_INSTANCE_GROUP_COUNT_MAX);

    for (size_t i = 0; i < count; i++) {
        Tccp__Ec2Record *group;

        TRY(ec2_group_find(call, records, ec2_text_at(fields, list, i), &group));
        ec2_strings_add(&instance->n_group_ids, &instance->group_ids, group->id);
    }
    return STATUS_OK;
}

enum status ec2_create_security_group(struct ec2_call *call)
{
    OWN(ec2_change) struct ec2_change change = ec2_change_begin(call->site->store);
    const char *name = ec2_line(call->in, "GroupName");
    Tccp__Ec2Record *record;

    (void)ec2_required(call->in, "GroupName");
    (void)ec2_choice(call->in, "VpcId", EC2_VPC);
    if (view_begins_with(view_string(name), "sg-")) {
        return ec2_fail(call->error, EC2_INVALID, "A group's name cannot begin with 'sg-'.");
    }
    if (ec2_record_named(change.records, EC2_GROUP, name)) {
        return ec2_fail(call->error, "InvalidGroup.Duplicate", "The group '%s' exists already.",
                        name);
    }
    record = ec2_group_add(change.records, name, ec2_line(call->in, "GroupDescription"), NULL,
                           ec2_id_seed(), now_s());
    ec2_tags_expect(call, "security-group");
    TRY(ec2_tags_apply(call, record));
    ec2_xml_text(call->xml, "groupId", record->id);
    ec2_tags_write(&call->listing, record);
    return ec2_call_commit(call, &change);
}

enum status ec2_delete_security_group(struct ec2_call *call)
{
    OWN(ec2_change) struct ec2_change change = ec2_change_begin(call->site->store);
    Tccp__Ec2Record *group, *record;

    TRY(ec2_group_read(call, change.records, &group));
    if (strcmp(group->group->name, EC2_DEFAULT_GROUP) == 0) {
        return ec2_fail(call->error, "CannotDelete", "The default group cannot be deleted.");
    }
    for (size_t cursor = 0; (record = ec2_record_next(change.records, EC2_INSTANCE, &cursor));) {
        if (ec2_strings_have(record->instance->n_group_ids, record->instance->group_ids,
                             group->id)) {
            return ec2_fail(call->error, "DependencyViolation",
                            "The instance %s is in the group %s.", record->id, group->id);
        }
    }
    for (size_t cursor = 0; (record = ec2_record_next(change.records, EC2_RULE, &cursor));) {
        if (strcmp(record->rule->group_id, group->id) == 0) {
            ec2_record_remove(change.records, record);
            cursor = 0;
        } else if (strcmp(record->rule->source_group_id, group->id) == 0) {
            return ec2_fail(call->error, "DependencyViolation",
                            "The rule %s of %s names the group %s.", record->id,
                            record->rule->group_id, group->id);
        }
    }
    ec2_record_remove(change.records, group);
    ec2_xml_flag(call->xml, "return", true);
    return ec2_call_commit(call, &change);
}

/* How a permission lists the sources of one kind. */
static const struct source_kind {
    const char *list, *element, *filter, *rule_element;
} source_kinds[] = {
    {"ipRanges", "cidrIp", "ip-permission.cidr", "cidrIpv4"},
    {"ipv6Ranges", "cidrIpv6", "ip-permission.ipv6-cidr", "cidrIpv6"},
    {"groups", "groupId", "ip-permission.group-id", "referencedGroupInfo"},
};

static const struct source_kind *source_kind_of(const Tccp__Ec2Rule *rule)
{
    if (*rule->source_group_id) {
        return &source_kinds[2];
    }
    return &source_kinds[strchr(rule->cidr, ':') != NULL];
}

/* Writes the sources of one kind, of all rules for the same ports from the cursor on. */
static void sources_write(struct ec2_call *call, const Tccp__Ec2Record *first, size_t cursor,
                          const struct source_kind *kind)
{
    ec2_xml_open(call->xml, kind->list);
    for (const Tccp__Ec2Record *record = first; record;
         record = ec2_record_next(call->snapshot->records, EC2_RULE, &cursor)) {
        const Tccp__Ec2Rule *rule = record->rule;

        if (ec2_rules_share_ports(rule, first->rule) && source_kind_of(rule) == kind) {
            ec2_xml_open(call->xml, "item");
            ec2_field(&call->listing, kind->element, rule->is_egress ? NULL : kind->filter,
                      *rule->cidr ? rule->cidr : rule->source_group_id);
            ec2_xml_text(call->xml, "userId", *rule->cidr ? NULL : EC2_ACCOUNT);
            ec2_xml_text(call->xml, "description", *rule->description ? rule->description : NULL);
            ec2_xml_close(call->xml, "item");
        }
    }
    ec2_xml_close(call->xml, kind->list);
}

static bool is_first_for_ports(const Tccp__Ec2Records *records, const Tccp__Ec2Record *rule)
{
    const Tccp__Ec2Record *record;
    size_t cursor = 0;

    do {
        record = ec2_record_next(records, EC2_RULE, &cursor);
    } while (!ec2_rules_share_ports(record->rule, rule->rule));
    return record == rule;
}

static void permissions_write(struct ec2_call *call, const char *group_id, bool is_egress)
{
    const char *element = is_egress ? "ipPermissionsEgress" : "ipPermissions";
    const Tccp__Ec2Records *records = call->snapshot->records;
    struct ec2_listing *listing = &call->listing;
    const Tccp__Ec2Record *record;

    ec2_xml_open(call->xml, element);
    for (size_t cursor = 0; (record = ec2_record_next(records, EC2_RULE, &cursor));) {
        const Tccp__Ec2Rule *rule = record->rule;

        if (strcmp(rule->group_id, group_id) != 0 || rule->is_egress != is_egress ||
            !is_first_for_ports(records, record)) {
            continue;
        }
        ec2_xml_open(call->xml, "item");
        ec2_field(listing, "ipProtocol", is_egress ? NULL : "ip-permission.protocol",
                  rule->protocol);
        if (strcmp(rule->protocol, "-1") != 0) {
            ec2_field_number(listing, "fromPort", is_egress ? NULL : "ip-permission.from-port",
                             rule->from_port);
            ec2_field_number(listing, "toPort", is_egress ? NULL : "ip-permission.to-port",
                             rule->to_port);
        }
        for (size_t i = 0; i < ARRAY_SIZE(source_kinds); i++) {
            sources_write(call, record, cursor, &source_kinds[i]);
        }
        writer_format(call->xml, "<prefixListIds/></item>");
    }
    ec2_xml_close(call->xml, element);
}

enum status ec2_describe_security_groups(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {
        "securityGroupInfo", "GroupId", "GroupName", "InvalidGroup.NotFound",
        "description group-id group-name ip-permission.cidr ip-permission.from-port "
        "ip-permission.group-id ip-permission.ipv6-cidr ip-permission.protocol "
        "ip-permission.to-port owner-id tag-key "
        "vpc-id"};
    struct ec2_listing *listing = &call->listing;
    const Tccp__Ec2Record *record;

    TRY(ec2_call_list(call, &kind));
    for (size_t cursor = 0;
         (record = ec2_record_next(call->snapshot->records, EC2_GROUP, &cursor));) {
        if (ec2_item_begin(listing, record->id, record->group->name)) {
            ec2_field(listing, "groupId", "group-id", record->id);
            ec2_field(listing, "groupName", "group-name", record->group->name);
            ec2_field(listing, "groupDescription", "description", record->group->description);
            ec2_field(listing, "ownerId", "owner-id", EC2_ACCOUNT);
            ec2_field(listing, "vpcId", "vpc-id", EC2_VPC);
            permissions_write(call, record->id, false);
            permissions_write(call, record->id, true);
            ec2_tags_write(listing, record);
            ec2_item_end(listing);
        }
    }
    return ec2_listing_close(listing);
}

void ec2_rule_write(struct ec2_listing *listing, const Tccp__Ec2Record *record)
{
    const Tccp__Ec2Rule *rule = record->rule;

    ec2_field(listing, "securityGroupRuleId", "security-group-rule-id", record->id);
    ec2_field(listing, "groupId", "group-id", rule->group_id);
    ec2_xml_text(listing->xml, "groupOwnerId", EC2_ACCOUNT);
    ec2_xml_flag(listing->xml, "isEgress", rule->is_egress);
    ec2_xml_text(listing->xml, "ipProtocol", rule->protocol);
    ec2_xml_number(listing->xml, "fromPort", rule->from_port);
    ec2_xml_number(listing->xml, "toPort", rule->to_port);
    if (*rule->cidr) {
        ec2_xml_text(listing->xml, source_kind_of(rule)->rule_element, rule->cidr);
    } else {
        ec2_xml_open(listing->xml, source_kind_of(rule)->rule_element);
        ec2_xml_text(listing->xml, "groupId", rule->source_group_id);
        ec2_xml_text(listing->xml, "userId", EC2_ACCOUNT);
        ec2_xml_close(listing->xml, source_kind_of(rule)->rule_element);
    }
    ec2_xml_text(listing->xml, "description", *rule->description ? rule->description : NULL);
    ec2_tags_write(listing, record);
}

enum status ec2_describe_security_group_rules(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {"securityGroupRuleSet", "SecurityGroupRuleId",
                                                 NULL, "InvalidSecurityGroupRuleId.NotFound",
                                                 "group-id security-group-rule-id tag-key"};
    const Tccp__Ec2Record *record;

    TRY(ec2_call_list(call, &kind));
    for (size_t cursor = 0;
         (record = ec2_record_next(call->snapshot->records, EC2_RULE, &cursor));) {
        if (ec2_item_begin(&call->listing, record->id, NULL)) {
            ec2_rule_write(&call->listing, record);
            ec2_item_end(&call->listing);
        }
    }
    return ec2_listing_close(&call->listing);
}

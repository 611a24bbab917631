#include "cli/ec2/actions/catalog.h"

#include "cli/ec2/model/instance_types.h"

#include <stdlib.h>

enum status ec2_type_check(struct ec2_call *call, const char *name)
{
    return ec2_instance_type_find(name)
               ? STATUS_OK
               : ec2_fail(call->error, EC2_INVALID,
                          "tccp-ec2 does not support the instance type '%.100s'. "
                          "DescribeInstanceTypes lists its types.",
                          name);
}

enum status ec2_describe_instance_types(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {
        "instanceTypeSet", "InstanceType", NULL, "InvalidInstanceType",
        "instance-type memory-info.size-in-mib vcpu-info.default-vcpus"};
    struct ec2_listing *listing = &call->listing;

    TRY(ec2_call_list(call, &kind));
    for (const struct ec2_instance_type *type = ec2_instance_types; type->name; type++) {
        if (ec2_item_begin(listing, type->name, NULL)) {
            ec2_field(listing, "instanceType", "instance-type", type->name);
            writer_format(call->xml, "<processorInfo><supportedArchitectures><item>x86_64</item>"
                                     "</supportedArchitectures></processorInfo><vCpuInfo>");
            ec2_field_number(listing, "defaultVCpus", "vcpu-info.default-vcpus", type->vcpu_count);
            writer_format(call->xml, "</vCpuInfo><memoryInfo>");
            ec2_field_number(listing, "sizeInMiB", "memory-info.size-in-mib", type->memory_mib);
            ec2_xml_close(call->xml, "memoryInfo");
            ec2_item_end(listing);
        }
    }
    return ec2_listing_close(listing);
}

struct ec2_id ec2_subnet_id(const char *network)
{
    return ec2_id_make("subnet-", sha256(view_string(network)));
}

/* NULL if there is none, because guessing could put a VM on a public network. */
static const char *default_network(const struct ec2_call *call)
{
    const Tccp__NetworksReply *reply = call->cloud.networks->networks;

    return call->site->default_network
               ?: reply->n_networks == 1 ? reply->networks[0]->settings->name
                                         : NULL;
}

enum status ec2_network_choose(struct ec2_call *call, const char *subnet_id, const char *preferred,
                               const char **ret_network)
{
    const Tccp__NetworksReply *reply;
    const char *wanted;

    TRY(ec2_cloud_list_networks(&call->cloud));
    reply = call->cloud.networks->networks;
    wanted = subnet_id ? NULL : preferred ?: default_network(call);
    if (!subnet_id && !wanted) {
        *ret_network = "";
        return reply->n_networks == 0
                   ? STATUS_OK
                   : ec2_fail(call->error, "MissingInput",
                              "There are several networks. Name a subnet, set `network` in the "
                              "image's file, or start tccp-ec2 with --network.");
    }
    for (size_t i = 0; i < reply->n_networks; i++) {
        *ret_network = reply->networks[i]->settings->name;
        if (strcmp(ec2_subnet_id(*ret_network).text, subnet_id ?: ec2_subnet_id(wanted).text) ==
            0) {
            return STATUS_OK;
        }
    }
    return subnet_id
               ? ec2_fail(call->error, "InvalidSubnetID.NotFound",
                          "The subnet '%.100s' does not exist. DescribeSubnets lists their ids.",
                          subnet_id)
               : ec2_fail(call->error, "InvalidSubnetID.NotFound",
                          "%s names the network %s, which `tccpctl network list` does not show.",
                          preferred ? "The image's file" : "The endpoint's option --network",
                          wanted);
}

uint32_t ec2_network_address_count(const struct ec2_call *call, const char *name)
{
    const Tccp__NetworksReply *reply = call->cloud.networks->networks;

    for (size_t i = 0; i < reply->n_networks; i++) {
        const Tccp__NetworkAdd *network = reply->networks[i]->settings;

        if (strcmp(network->name, name) == 0) {
            return (*network->range ? 1U : 0U) + (*network->range6 ? 1U : 0U);
        }
    }
    return 0;
}

static int network_compare(const void *one, const void *other)
{
    return strcmp(ec2_subnet_id((*(Tccp__NetworkStatus *const *)one)->settings->name).text,
                  ec2_subnet_id((*(Tccp__NetworkStatus *const *)other)->settings->name).text);
}

/* A range such as "10.9.0.10-10.9.0.40/24" lies in the block "10.9.0.0/24". */
static struct ip_text block_of(const char *range)
{
    const struct phrase first =
        phrase_of("%.*s%s", (int)strcspn(range, "-/"), range, strchr(range, '/') ?: "");
    struct ip_prefix prefix;

    if (!ip_prefix_parse(view_string(first.text), &prefix)) {
        return (struct ip_text){""};
    }
    prefix.address = ip_prefix_base(&prefix);
    return ip_prefix_show(&prefix);
}

static void subnet_write(struct ec2_call *call, const Tccp__NetworkAdd *network)
{
    const bool is_default = strcmp(default_network(call) ?: "", network->name) == 0;
    const struct ip_text block = block_of(network->range);
    struct ec2_listing *listing = &call->listing;

    ec2_field(listing, "subnetId", "subnet-id", ec2_subnet_id(network->name).text);
    ec2_field(listing, "vpcId", "vpc-id", EC2_VPC);
    ec2_field(listing, "state", "state", "available");
    ec2_field(listing, "availabilityZone", "availability-zone", call->zone);
    ec2_field(listing, "cidrBlock", "cidr-block", *block.text ? block.text : NULL);
    ec2_field(listing, "defaultForAz", "default-for-az", is_default ? "true" : "false");
    ec2_xml_flag(call->xml, "mapPublicIpOnLaunch", false);
    ec2_xml_text(call->xml, "ownerId", EC2_ACCOUNT);
    ec2_xml_open(call->xml, "tagSet");
    ec2_field_tag(listing, "Name", network->name);
    ec2_xml_close(call->xml, "tagSet");
}

enum status ec2_describe_subnets(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {
        "subnetSet", "SubnetId", NULL, "InvalidSubnetID.NotFound",
        "availability-zone cidr-block default-for-az state subnet-id tag-key vpc-id"};
    const Tccp__NetworksReply *reply;

    TRY(ec2_call_list(call, &kind));
    TRY(ec2_cloud_list_networks(&call->cloud));
    reply = call->cloud.networks->networks;
    if (reply->n_networks > 0) {
        qsort(reply->networks, reply->n_networks, sizeof(Tccp__NetworkStatus *), network_compare);
    }
    for (size_t i = 0; i < reply->n_networks; i++) {
        const Tccp__NetworkAdd *network = reply->networks[i]->settings;

        if (ec2_item_begin(&call->listing, ec2_subnet_id(network->name).text, NULL)) {
            subnet_write(call, network);
            ec2_item_end(&call->listing);
        }
    }
    return ec2_listing_close(&call->listing);
}

enum status ec2_describe_vpcs(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {"vpcSet", "VpcId", NULL, "InvalidVpcID.NotFound",
                                                 "is-default isDefault state vpc-id"};
    struct ec2_listing *listing = &call->listing;

    TRY(ec2_call_list(call, &kind));
    if (ec2_item_begin(listing, EC2_VPC, NULL)) {
        ec2_field(listing, "vpcId", "vpc-id", EC2_VPC);
        ec2_field(listing, "state", "state", "available");
        ec2_field(listing, "isDefault", "is-default", "true");
        ec2_field(listing, NULL, "isDefault", "true");
        ec2_xml_text(call->xml, "ownerId", EC2_ACCOUNT);
        ec2_item_end(listing);
    }
    return ec2_listing_close(listing);
}

/* The VPC has no name server and no metrics. */
enum status ec2_describe_vpc_attribute(struct ec2_call *call)
{
    const char *name = ec2_required(call->in, "Attribute");

    (void)ec2_choice(call->in, "Attribute",
                     "enableDnsHostnames enableDnsSupport enableNetworkAddressUsageMetrics");
    (void)ec2_required(call->in, "VpcId");
    (void)ec2_choice(call->in, "VpcId", EC2_VPC);
    TRY(ec2_call_proceed(call));
    ec2_xml_text(call->xml, "vpcId", EC2_VPC);
    ec2_xml_open(call->xml, name);
    ec2_xml_flag(call->xml, "value", false);
    ec2_xml_close(call->xml, name);
    return STATUS_OK;
}

enum status ec2_describe_availability_zones(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {
        "availabilityZoneInfo", "ZoneName", NULL, EC2_INVALID,
        "opt-in-status region-name state zone-name zone-type"};
    struct ec2_listing *listing = &call->listing;

    (void)ec2_flag(call->in, "AllAvailabilityZones");
    TRY(ec2_call_list(call, &kind));
    if (ec2_item_begin(listing, call->zone, NULL)) {
        ec2_field(listing, "zoneName", "zone-name", call->zone);
        ec2_xml_text(call->xml, "zoneId", call->zone);
        ec2_field(listing, "zoneState", "state", "available");
        ec2_field(listing, "zoneType", "zone-type", "availability-zone");
        ec2_field(listing, "optInStatus", "opt-in-status", "opt-in-not-required");
        ec2_field(listing, "regionName", "region-name", call->site->region);
        ec2_item_end(listing);
    }
    return ec2_listing_close(listing);
}

enum status ec2_describe_regions(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {"regionInfo", "RegionName", NULL, EC2_INVALID,
                                                 "region-name"};

    (void)ec2_flag(call->in, "AllRegions");
    TRY(ec2_call_list(call, &kind));
    if (ec2_item_begin(&call->listing, call->site->region, NULL)) {
        ec2_field(&call->listing, "regionName", "region-name", call->site->region);
        ec2_item_end(&call->listing);
    }
    return ec2_listing_close(&call->listing);
}

/* TCCP has no elastic addresses, so this list is truly empty. */
enum status ec2_describe_addresses(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {
        "addressesSet", "AllocationId", "PublicIp", "InvalidAddress.NotFound",
        "instance-id network-interface-id public-ip tag-key"};

    TRY(ec2_call_list(call, &kind));
    return ec2_listing_close(&call->listing);
}

/* This action of STS is how clients test their credentials. */
enum status ec2_get_caller_identity(struct ec2_call *call)
{
    ec2_xml_open(call->xml, "GetCallerIdentityResult");
    ec2_xml_text(call->xml, "Account", EC2_ACCOUNT);
    ec2_xml_text(call->xml, "UserId", call->snapshot->records->access_key);
    ec2_xml_text(call->xml, "Arn", "arn:aws:iam::" EC2_ACCOUNT ":user/tccp");
    ec2_xml_close(call->xml, "GetCallerIdentityResult");
    return ec2_call_proceed(call);
}

#include "cli/ec2/actions/metadata_options.h"

enum { HOP_LIMIT_MAX = 64 };

void ec2_metadata_options_read(struct ec2_call *call, struct ec2_fields fields,
                               Tccp__Ec2Instance *instance)
{
    static const char *const promises[] = {"HttpProtocolIpv6", "InstanceMetadataTags"};
    const char *endpoint = ec2_choice(fields, "HttpEndpoint", "enabled disabled");
    const char *tokens = ec2_choice(fields, "HttpTokens", "required optional");

    for (size_t i = 0; i < ARRAY_SIZE(promises); i++) {
        if (strcmp(ec2_choice(fields, promises[i], "enabled disabled") ?: "", "enabled") == 0) {
            ec2_error_set(call->error, EC2_UNSUPPORTED,
                          "TCCP has no metadata service, so %s cannot be enabled. Pass what the "
                          "guest needs in its user data.",
                          promises[i]);
        }
    }
    if (endpoint) {
        instance->allows_metadata = strcmp(endpoint, "enabled") == 0;
    }
    if (tokens) {
        instance->waives_metadata_tokens = strcmp(tokens, "optional") == 0;
    }
    instance->metadata_hop_limit = (uint32_t)ec2_number(
        fields, "HttpPutResponseHopLimit", 1, HOP_LIMIT_MAX, instance->metadata_hop_limit);
}

void ec2_metadata_options_write(struct writer *xml, const char *element,
                                const Tccp__Ec2Instance *instance)
{
    ec2_xml_open(xml, element);
    ec2_xml_text(xml, "state", "applied");
    ec2_xml_text(xml, "httpEndpoint", instance->allows_metadata ? "enabled" : "disabled");
    ec2_xml_text(xml, "httpTokens", instance->waives_metadata_tokens ? "optional" : "required");
    ec2_xml_number(xml, "httpPutResponseHopLimit", instance->metadata_hop_limit ?: 1);
    ec2_xml_text(xml, "httpProtocolIpv6", "disabled");
    ec2_xml_text(xml, "instanceMetadataTags", "disabled");
    ec2_xml_close(xml, element);
}

enum status ec2_modify_instance_metadata_options(struct ec2_call *call)
{
    OWN(ec2_change) struct ec2_change change = ec2_change_begin(call->site->store);
    Tccp__Ec2Record *record;

    TRY(ec2_call_find(call, change.records, EC2_INSTANCE, ec2_required(call->in, "InstanceId"),
                      &record));
    ec2_metadata_options_read(call, call->in, record->instance);
    ec2_xml_text(call->xml, "instanceId", record->id);
    ec2_metadata_options_write(call->xml, "instanceMetadataOptions", record->instance);
    return ec2_call_commit(call, &change);
}

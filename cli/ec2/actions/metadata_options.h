/*
 * The options of an instance's metadata service, which TCCP does not have.
 *
 * Invariant: only options that say who could reach the service are accepted, because they hold when
 * nobody can. An option that asks it for something more is refused.
 */
#ifndef TCCP_CLI_EC2_METADATA_OPTIONS_H
#define TCCP_CLI_EC2_METADATA_OPTIONS_H

#include "cli/ec2/actions/call.h"

enum status ec2_modify_instance_metadata_options(struct ec2_call *call);

/* Changes the options that the fields name. */
void ec2_metadata_options_read(struct ec2_call *call, struct ec2_fields fields,
                               Tccp__Ec2Instance *instance);
void ec2_metadata_options_write(struct writer *xml, const char *element,
                                const Tccp__Ec2Instance *instance);

#endif

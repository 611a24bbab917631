/* Key pairs. A private key exists only in the response of CreateKeyPair, which is wiped. */
#ifndef TCCP_CLI_EC2_KEY_PAIRS_H
#define TCCP_CLI_EC2_KEY_PAIRS_H

#include "cli/ec2/actions/call.h"

enum status ec2_create_key_pair(struct ec2_call *call);
enum status ec2_delete_key_pair(struct ec2_call *call);
enum status ec2_describe_key_pairs(struct ec2_call *call);
enum status ec2_import_key_pair(struct ec2_call *call);

#endif

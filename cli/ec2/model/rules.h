/*
 * Turns security groups into the firewall of a VM, and back. Pure.
 *
 * Invariant: a firewall allows nothing that no rule allows. TCCP filters no outbound traffic, so an
 * instance's groups must allow all of that. A group as a source stands for the addresses of its
 * other instances, until they are terminated.
 */
#ifndef TCCP_CLI_EC2_RULES_H
#define TCCP_CLI_EC2_RULES_H

#include "cli/ec2/model/records.h"
#include "cli/ec2/wire/error.h"

#include "lib/base/net/firewall.h"

#define EC2_DEFAULT_GROUP "default"

/* The union of the instance's inbound rules. Fails if TCCP cannot do what its groups say. */
WARN_UNUSED enum status ec2_instance_firewall(const Tccp__Ec2Records *records,
                                              const Tccp__Ec2Record *instance,
                                              struct firewall *ret_firewall,
                                              struct ec2_error *error);

/* Also counts the addresses that members of its rules' groups have yet to get. */
WARN_UNUSED enum status ec2_firewall_check(const Tccp__Ec2Records *records,
                                           const Tccp__Ec2Record *instance,
                                           struct ec2_error *error);
/* Whether one of the instance's inbound rules has a group as its source. */
bool ec2_rules_name_groups(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance);
/* Whether an inbound rule has one of the instance's groups as its source. */
bool ec2_is_named_by_rules(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance);

/* Adds a group with the rule that allows all outbound traffic, and with these inbound rules, which
 * may be NULL. `seed` is random, and yields the ids. */
Tccp__Ec2Record *ec2_group_add(Tccp__Ec2Records *records, const char *name, const char *description,
                               const struct firewall *inbound, struct digest seed, uint64_t time_s);

/* The rule of the same group that differs at most in its description, or NULL. */
Tccp__Ec2Record *ec2_rule_find(const Tccp__Ec2Records *records, const Tccp__Ec2Rule *rule);
/* Whether two rules differ at most in their sources and descriptions. */
bool ec2_rules_share_ports(const Tccp__Ec2Rule *one, const Tccp__Ec2Rule *other);

#endif

/*
 * The members of an account, and what each of them may conclude about a record. Pure.
 *
 * Invariants:
 * - A member sees only the VMs and disks that it administers. So a VM or disk that is not listed
 *   counts as gone only for a member who must have been one of its administrators, or if
 *   the member who has launched it has left.
 * - A member is made an administrator once. An owner's later change with tccpctl is not undone.
 */
#ifndef TCCP_CLI_EC2_TEAM_H
#define TCCP_CLI_EC2_TEAM_H

#include "cli/ec2/model/records.h"

#include "lib/base/text.h"

/* How records name a key. */
struct hex_short ec2_key_word(struct view public_key);
/* Returns an empty view if no member has this word. */
struct view ec2_member_key(const Tccp__Ec2Records *records, const char *word);
/* Neither fails if there is nothing to do. */
void ec2_member_add(Tccp__Ec2Records *records, struct view public_key);
void ec2_member_remove(Tccp__Ec2Records *records, const struct digest *key_id);

/* Removes a member, and has every VM and disk examined for it. An update of their owners may have
 * been interrupted before it was recorded. */
void ec2_member_dismiss(Tccp__Ec2Records *records, const struct digest *key_id);

/* Makes this endpoint the creator and the only owner of a record. */
void ec2_record_claim(const Tccp__Ec2Records *records, Tccp__Ec2Record *record);
/* The same for all records of an account that has only this key. */
void ec2_records_claim(Tccp__Ec2Records *records, struct view public_key);

/* Whether this endpoint has accepted the record's unfinished request. */
bool ec2_is_own_work(const Tccp__Ec2Records *records, const Tccp__Ec2Record *record);
/* Whether this endpoint's key has been made an administrator. */
bool ec2_is_administered(const Tccp__Ec2Records *records, const Tccp__Ec2Record *record);
/* Whether a VM that the coordinator does not list to this endpoint can be taken for gone. */
bool ec2_may_conclude(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance);

/* Whether the members are others than those who were made administrators. */
bool ec2_owners_differ(const Tccp__Ec2Records *records, const Tccp__Ec2Record *record);
/* Records that the members of `team` have been made administrators. */
void ec2_owners_record(const Tccp__Ec2Records *team, Tccp__Ec2Record *record);

#endif

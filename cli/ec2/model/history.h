/*
 * Orders the versions of an account's records, and joins two that have parted. Pure.
 *
 * Invariants:
 * - Records that may have been set back are in doubt until a member confirms them.
 * - Versions are ordered by their last confirmation, and then by the changes since. Changes that
 *   are made in doubt do not count, so an endpoint that knows a later version can still restore it.
 * - A restoration keeps whatever a request has changed in doubt.
 */
#ifndef TCCP_CLI_EC2_HISTORY_H
#define TCCP_CLI_EC2_HISTORY_H

#include "cli/ec2/model/records.h"

/* What the keeper writes follows from the VMs, and can be derived again if it is lost. */
enum ec2_author { EC2_BY_KEEPER, EC2_BY_USER };

/* Makes `next` the successor of `former`. */
void ec2_history_advance(const Tccp__Ec2Records *former, Tccp__Ec2Records *next,
                         enum ec2_author author);
void ec2_history_confirm(Tccp__Ec2Records *records, uint64_t time_s);

bool ec2_history_is_ahead(const Tccp__Ec2Records *one, const Tccp__Ec2Records *other);
/* Turns `later` into the version that replaces `set_back`. */
void ec2_history_restore(Tccp__Ec2Records *later, const Tccp__Ec2Records *set_back);

/* Whether `records` descend from `other`, or from a copy of it. */
bool ec2_history_includes(const Tccp__Ec2Records *records, const Tccp__Ec2Records *other);
/* Puts the records in doubt, and orders them after `other`. */
void ec2_history_outrank(Tccp__Ec2Records *records, const Tccp__Ec2Records *other);

/* The name of a key pair that both have with different keys, or NULL. */
const char *ec2_history_clash(const Tccp__Ec2Records *records, const Tccp__Ec2Records *file);
/* Adds the records of another history, unless it is included already.
 * A group or a key pair whose name is taken gets its id appended. */
void ec2_history_import(Tccp__Ec2Records *records, const Tccp__Ec2Records *file);

#endif

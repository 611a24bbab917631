/*
 * One request, and what its actions share.
 *
 * Invariants:
 * - An action changes nothing before ec2_call_proceed() has passed, so a request with an unknown
 *   parameter or with DryRun has no effect.
 * - After a conflict, an action runs again unless it has committed a change. So whatever else it
 *   does before its first commit must be safe to repeat.
 * - The snapshot is older than any list from the coordinator. A VM that the snapshot names is
 *   therefore in the list, unless the coordinator has lost it.
 */
#ifndef TCCP_CLI_EC2_CALL_H
#define TCCP_CLI_EC2_CALL_H

#include "cli/ec2/service/account.h"
#include "cli/ec2/service/keeper.h"
#include "cli/ec2/wire/caller.h"
#include "cli/ec2/wire/listing.h"

/* There is one account with one VPC. */
#define EC2_ACCOUNT "000000000000"
#define EC2_VPC "vpc-00000000000000001"
#define EC2_ROOT_DEVICE "/dev/vda"

struct ec2_call {
    const struct ec2_site *site;
    struct ec2_keeper *keeper;
    struct ec2_caller caller;
    struct ec2_fields in;
    struct writer *xml;
    struct ec2_error *error;
    struct ec2_snapshot *snapshot;
    struct ec2_cloud cloud;
    struct ec2_listing listing;
    char zone[80];
    uint64_t begun_ms;
    bool is_dry_run, has_committed;
};

/* Call it when all parameters have been read, and before the first change. */
WARN_UNUSED enum status ec2_call_proceed(struct ec2_call *call);
/* Replaces the snapshot, which invalidates all pointers into it. */
void ec2_call_renew(struct ec2_call *call);
/* Proceeds, commits, and renews the snapshot. */
WARN_UNUSED enum status ec2_call_commit(struct ec2_call *call, struct ec2_change *change);
/* Whether the client is still expected to wait for its answer. */
bool ec2_call_is_patient(const struct ec2_call *call);
/* Pauses and renews the snapshot. Returns false once the client should get its answer anyway. */
bool ec2_call_wait(struct ec2_call *call, unsigned pause_ms);

/* Opens call->listing. */
WARN_UNUSED enum status ec2_call_list(struct ec2_call *call, const struct ec2_listing_kind *kind);

/* Fails with the kind's NotFound. */
WARN_UNUSED enum status ec2_call_find(struct ec2_call *call, const Tccp__Ec2Records *records,
                                      enum ec2_kind kind, const char *id,
                                      Tccp__Ec2Record **ret_record);

/* Reads ClientToken. Sets *ret_is_retry if records of this kind were created with it. */
WARN_UNUSED enum status ec2_token_check(struct ec2_call *call, const Tccp__Ec2Records *records,
                                        enum ec2_kind kind, bool *ret_is_retry);
void ec2_token_store(struct ec2_call *call, Tccp__Ec2Record *record);
bool ec2_token_matches(struct ec2_call *call, const Tccp__Ec2Record *record);

#endif

/*
 * An account's records as the coordinator keeps them: encrypted to the members, and signed by the
 * one who wrote them. Pure, apart from drawing a key.
 *
 * Invariants:
 * - Each version has a key of its own, so a former member can read no later one.
 * - An endpoint's credentials and its other local fields never leave its state file.
 * - Anybody can encrypt to a member. Nothing is decrypted unless the caller trusts the signer.
 */
#ifndef TCCP_CLI_EC2_SEALED_RECORDS_H
#define TCCP_CLI_EC2_SEALED_RECORDS_H

#include "cli/ec2/model/records.h"

#include "lib/base/refusal.h"
#include "lib/crypto/keys.h"

enum { EC2_SHARED_SIZE_MAX = 960 * 1024 };

/* STATUS_TOO_LARGE beyond EC2_SHARED_SIZE_MAX. */
WARN_UNUSED enum status ec2_records_seal(const Tccp__Ec2Records *records,
                                         const struct private_key *signer, struct bytes *ret_bytes);

struct ec2_reader {
    const struct private_key *key;
    const Tccp__Ec2Records *local; /* has the perimeter, and the fields that are not shared */
    struct digest founder;
    bool (*trusts)(const void *argument, const struct digest *key_id);
    const void *argument;
    struct digest *ret_signer; /* may be NULL */
};
/* Refuses with NOT_AUTHORIZED unless the signer and all members are trusted. Further refusals:
 * MALFORMED, BAD_SIGNATURE. */
WARN_UNUSED enum status ec2_records_open(struct view bytes, const struct ec2_reader *reader,
                                         Tccp__Ec2Records **ret_records, struct refusal *refusal);

#endif

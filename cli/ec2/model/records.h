/*
 * What the endpoint knows beyond the coordinator's state (proto/ec2.proto). Pure.
 *
 * Invariants:
 * - Records are sorted by id, and an id's prefix gives the kind of its record.
 * - A record that is in the list owns all of its strings. Running out of memory aborts.
 */
#ifndef TCCP_CLI_EC2_RECORDS_H
#define TCCP_CLI_EC2_RECORDS_H

#include "lib/base/protobuf.h"
#include "lib/base/sha256.h"

#include "proto/ec2.pb-c.h"

enum {
    EC2_LOCAL_FORMAT = 1,
    EC2_SHARED_FORMAT = 2,
    EC2_MEMBER_COUNT_MAX = 16,
    EC2_RECORDS_SIZE_MAX = 8 << 20,
    EC2_RECORD_COUNT_MAX = 10000,
    EC2_TAG_COUNT_MAX = 50,
    EC2_TAG_KEY_LENGTH_MAX = 128, /* characters */
    EC2_TAG_VALUE_LENGTH_MAX = 256,
    EC2_ID_DIGIT_COUNT = 17,
    EC2_ADDRESS_COUNT_MAX = 2, /* of an instance */
};

#define EC2_DEFAULT_VOLUME_TYPE "gp2"

enum ec2_kind {
    EC2_INSTANCE = TCCP__EC2_RECORD__KIND_INSTANCE,
    EC2_KEY_PAIR = TCCP__EC2_RECORD__KIND_KEY_PAIR,
    EC2_GROUP = TCCP__EC2_RECORD__KIND_GROUP,
    EC2_RULE = TCCP__EC2_RECORD__KIND_RULE,
    EC2_VOLUME = TCCP__EC2_RECORD__KIND_VOLUME,
    EC2_IMAGE = TCCP__EC2_RECORD__KIND_IMAGE,
    EC2_VOLUME_SNAPSHOT = TCCP__EC2_RECORD__KIND_VOLUME_SNAPSHOT,
};

struct ec2_kind_names {
    enum ec2_kind kind;
    const char *prefix, *resource_type, *not_found;
};
const struct ec2_kind_names *ec2_kind_names(enum ec2_kind kind);
/* NULL unless it is a well-formed id of a record. */
const struct ec2_kind_names *ec2_kind_of_id(const char *id);

struct ec2_id {
    char text[32];
};
/* The prefix, such as "ami-", and the first digits of the digest. */
struct ec2_id ec2_id_make(const char *prefix, struct digest digest);
/* The digits of an id under another prefix. An instance's NIC and boot volume have such ids. */
struct ec2_id ec2_id_derive(const char *prefix, const char *id);
/* A volume's id without the hyphen is the name of its data disk. */
struct ec2_id ec2_disk_name(const char *volume_id);

/* EC2 counts sizes in whole GiB, so this rounds up. */
static inline uint64_t ec2_gib_of(uint64_t size)
{
    return size == 0 ? 1 : ((size - 1) >> 30) + 1;
}

/* NULL if the bytes are not a whole and consistent file of a known format. */
Tccp__Ec2Records *ec2_records_parse(struct view bytes);
Tccp__Ec2Records *ec2_records_copy(const Tccp__Ec2Records *records);
void ec2_records_cleanup(Tccp__Ec2Records **records);

/* NULL if there is none of that kind. */
Tccp__Ec2Record *ec2_record_find(const Tccp__Ec2Records *records, enum ec2_kind kind,
                                 const char *id);
/* Of a key pair or a group. */
Tccp__Ec2Record *ec2_record_named(const Tccp__Ec2Records *records, enum ec2_kind kind,
                                  const char *name);
/* Start with *cursor = 0. Adding or removing a record invalidates the cursor. */
Tccp__Ec2Record *ec2_record_next(const Tccp__Ec2Records *records, enum ec2_kind kind,
                                 size_t *cursor);
/* Adds a record with a copy of `body`, which is the message for the id's kind. */
Tccp__Ec2Record *ec2_record_add(Tccp__Ec2Records *records, const char *id,
                                const ProtobufCMessage *body, uint64_t time_s);
/* Adds a copy of a record of another list. */
Tccp__Ec2Record *ec2_record_put(Tccp__Ec2Records *records, const Tccp__Ec2Record *record);
bool ec2_record_equal(const Tccp__Ec2Record *one, const Tccp__Ec2Record *other);
/* Accepts NULL. */
void ec2_record_remove(Tccp__Ec2Records *records, Tccp__Ec2Record *record);

/* These change the fields of a record that is in a list, and copy the value. */
void ec2_string_set(char **field, const char *value);
void ec2_bytes_set(ProtobufCBinaryData *field, struct view value);
/* A NULL code removes the failure. */
void ec2_failure_set(Tccp__Ec2Failure **field, const char *code, const char *message);

bool ec2_strings_have(size_t count, char *const *items, const char *value);
/* A list holds no value twice. */
void ec2_strings_add(size_t *count, char ***items, const char *value);
void ec2_strings_remove(size_t *count, char **items, const char *value);
void ec2_strings_clear(size_t *count, char **items);

/* NULL if the record has no such tag. */
const char *ec2_tag_get(const Tccp__Ec2Record *record, const char *key);
void ec2_tag_put(Tccp__Ec2Record *record, const char *key, const char *value);
void ec2_tag_remove(Tccp__Ec2Record *record, const char *key);

#endif

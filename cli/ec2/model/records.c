#include "cli/ec2/model/records.h"

#include "lib/base/character.h"
#include "lib/base/secret.h"
#include "lib/base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct ec2_kind_names kinds[] = {
    {EC2_INSTANCE, "i-", "instance", "InvalidInstanceID.NotFound"},
    {EC2_KEY_PAIR, "key-", "key-pair", "InvalidKeyPair.NotFound"},
    {EC2_GROUP, "sg-", "security-group", "InvalidGroup.NotFound"},
    {EC2_RULE, "sgr-", "security-group-rule", "InvalidSecurityGroupRuleId.NotFound"},
    {EC2_VOLUME, "vol-", "volume", "InvalidVolume.NotFound"},
    {EC2_IMAGE, "ami-", "image", "InvalidAMIID.NotFound"},
    {EC2_VOLUME_SNAPSHOT, "snap-", "snapshot", "InvalidSnapshot.NotFound"},
};

const struct ec2_kind_names *ec2_kind_names(enum ec2_kind kind)
{
    return &kinds[kind - EC2_INSTANCE];
}

const struct ec2_kind_names *ec2_kind_of_id(const char *id)
{
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        const size_t length = strlen(kinds[i].prefix);

        if (strncmp(id, kinds[i].prefix, length) == 0 &&
            strlen(id) == length + EC2_ID_DIGIT_COUNT &&
            strspn(id + length, "0123456789abcdef") == EC2_ID_DIGIT_COUNT) {
            return &kinds[i];
        }
    }
    return NULL;
}

struct ec2_id ec2_id_derive(const char *prefix, const char *id)
{
    const size_t length = strlen(id);
    struct ec2_id derived = {""};

    ASSERT(strlen(prefix) + EC2_ID_DIGIT_COUNT < sizeof derived.text);
    if (length >= EC2_ID_DIGIT_COUNT) {
        memcpy(stpcpy(derived.text, prefix), id + length - EC2_ID_DIGIT_COUNT, EC2_ID_DIGIT_COUNT);
    }
    return derived;
}

struct ec2_id ec2_id_make(const char *prefix, struct digest digest)
{
    return ec2_id_derive(prefix, hex_digest(&digest).text);
}

struct ec2_id ec2_disk_name(const char *volume_id)
{
    return ec2_id_derive("vol", volume_id);
}

static bool record_is_valid(const Tccp__Ec2Record *record)
{
    const struct ec2_kind_names *names = ec2_kind_of_id(record->id);

    for (size_t i = 0; i < record->n_tags; i++) {
        if (strlen(record->tags[i]->key) > (size_t)EC2_TAG_KEY_LENGTH_MAX * CHARACTER_SIZE_MAX) {
            return false;
        }
    }
    return names && names->kind == (enum ec2_kind)record->kind_case &&
           (names->kind != EC2_INSTANCE || record->instance->vm.len == 0 ||
            record->instance->vm.len == SHA256_SIZE);
}

static bool header_is_valid(const Tccp__Ec2Records *records)
{
    const bool is_shared = records->format == EC2_SHARED_FORMAT;

    return (is_shared || records->format == EC2_LOCAL_FORMAT) &&
           records->founder.len == (is_shared ? SHA256_SIZE : 0) &&
           records->n_members <= EC2_MEMBER_COUNT_MAX;
}

Tccp__Ec2Records *ec2_records_parse(struct view bytes)
{
    OWN(ec2_records)
    Tccp__Ec2Records *records = (Tccp__Ec2Records *)protobuf_unpack(&tccp__ec2_records__descriptor,
                                                                    bytes, EC2_RECORDS_SIZE_MAX);

    if (!records || !header_is_valid(records)) {
        return NULL;
    }
    for (size_t i = 0; i < records->n_records; i++) {
        if (!record_is_valid(records->records[i]) ||
            (i > 0 && strcmp(records->records[i - 1]->id, records->records[i]->id) >= 0)) {
            return NULL;
        }
    }
    return TAKE(records);
}

static void *message_copy(const ProtobufCMessage *message)
{
    OWN(wiped_bytes) struct bytes bytes = {0};
    ProtobufCMessage *copy;

    ASSERT(protobuf_pack(message, SIZE_MAX, &bytes) == STATUS_OK);
    copy = protobuf_unpack(message->descriptor, bytes_view(&bytes), SIZE_MAX);
    ASSERT(copy);
    return copy;
}

Tccp__Ec2Records *ec2_records_copy(const Tccp__Ec2Records *records)
{
    return message_copy(&records->base);
}

void ec2_records_cleanup(Tccp__Ec2Records **records)
{
    tccp__ec2_records__free_unpacked(TAKE(*records), NULL);
}

/* The index at which the id is, or belongs. */
static size_t position_of(const Tccp__Ec2Records *records, const char *id)
{
    size_t low = 0, high = records->n_records;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (strcmp(records->records[middle]->id, id) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static Tccp__Ec2Record *record_at(const Tccp__Ec2Records *records, enum ec2_kind kind, size_t at)
{
    return at < records->n_records && (enum ec2_kind)records->records[at]->kind_case == kind
               ? records->records[at]
               : NULL;
}

Tccp__Ec2Record *ec2_record_find(const Tccp__Ec2Records *records, enum ec2_kind kind,
                                 const char *id)
{
    Tccp__Ec2Record *record = record_at(records, kind, position_of(records, id));

    return record && strcmp(record->id, id) == 0 ? record : NULL;
}

Tccp__Ec2Record *ec2_record_next(const Tccp__Ec2Records *records, enum ec2_kind kind,
                                 size_t *cursor)
{
    *cursor = *cursor ?: position_of(records, ec2_kind_names(kind)->prefix);
    return record_at(records, kind, (*cursor)++);
}

Tccp__Ec2Record *ec2_record_named(const Tccp__Ec2Records *records, enum ec2_kind kind,
                                  const char *name)
{
    Tccp__Ec2Record *record;

    for (size_t cursor = 0; (record = ec2_record_next(records, kind, &cursor));) {
        if (strcmp(kind == EC2_GROUP ? record->group->name : record->key_pair->name, name) == 0) {
            break;
        }
    }
    return record;
}

/* Returns the array of pointers, grown by one that is at `at`. */
static void *pointer_insert(void *array, size_t *count, size_t at, void *pointer)
{
    void **items = reallocarray(array, *count + 1, sizeof *items);

    ASSERT(items);
    memmove(items + at + 1, items + at, (*count - at) * sizeof *items);
    memcpy(items + at, &pointer, sizeof pointer);
    ++*count;
    return items;
}

static void pointer_remove(void *array, size_t *count, size_t at)
{
    void **items = array;

    --*count;
    memmove(items + at, items + at + 1, (*count - at) * sizeof *items);
}

Tccp__Ec2Record *ec2_record_add(Tccp__Ec2Records *records, const char *id,
                                const ProtobufCMessage *body, uint64_t time_s)
{
    const struct ec2_kind_names *names = ec2_kind_of_id(id);
    Tccp__Ec2Record empty = TCCP__EC2_RECORD__INIT, *record = message_copy(&empty.base);

    ASSERT(names && !ec2_record_find(records, names->kind, id));
    ASSERT(
        protobuf_c_message_descriptor_get_field(empty.base.descriptor, names->kind)->descriptor ==
        body->descriptor);
    ec2_string_set(&record->id, id);
    record->created_at_s = time_s;
    record->kind_case = (Tccp__Ec2Record__KindCase)names->kind;
    /* All kinds share this pointer. */
    record->instance = message_copy(body);
    records->records =
        pointer_insert(records->records, &records->n_records, position_of(records, id), record);
    return record;
}

Tccp__Ec2Record *ec2_record_put(Tccp__Ec2Records *records, const Tccp__Ec2Record *record)
{
    Tccp__Ec2Record *copy = message_copy(&record->base);

    ASSERT(!ec2_record_find(records, (enum ec2_kind)record->kind_case, record->id));
    records->records = pointer_insert(records->records, &records->n_records,
                                      position_of(records, record->id), copy);
    return copy;
}

bool ec2_record_equal(const Tccp__Ec2Record *one, const Tccp__Ec2Record *other)
{
    OWN(wiped_bytes) struct bytes first = {0}, second = {0};

    return protobuf_pack(&one->base, SIZE_MAX, &first) == STATUS_OK &&
           protobuf_pack(&other->base, SIZE_MAX, &second) == STATUS_OK &&
           view_equal(bytes_view(&first), bytes_view(&second));
}

void ec2_record_remove(Tccp__Ec2Records *records, Tccp__Ec2Record *record)
{
    if (record) {
        pointer_remove(records->records, &records->n_records, position_of(records, record->id));
        tccp__ec2_record__free_unpacked(record, NULL);
    }
}

void ec2_string_set(char **field, const char *value)
{
    char *copy = strdup(value);

    ASSERT(copy);
    if (*field != protobuf_c_empty_string) {
        free(*field);
    }
    *field = copy;
}

void ec2_bytes_set(ProtobufCBinaryData *field, struct view value)
{
    OWN(wiped_bytes) struct bytes former = protobuf_take(field);
    struct bytes copy = {0};

    ASSERT(value.size == 0 || bytes_copy(value, &copy) == STATUS_OK);
    *field = (ProtobufCBinaryData){.len = copy.size, .data = copy.data};
}

void ec2_failure_set(Tccp__Ec2Failure **field, const char *code, const char *message)
{
    Tccp__Ec2Failure failure = TCCP__EC2_FAILURE__INIT;

    failure.code = protobuf_string(code);
    failure.message = protobuf_string(message);
    tccp__ec2_failure__free_unpacked(*field, NULL);
    *field = code ? message_copy(&failure.base) : NULL;
}

static size_t strings_index(size_t count, char *const *items, const char *value)
{
    size_t at = 0;

    while (at < count && strcmp(items[at], value) != 0) {
        at++;
    }
    return at;
}

bool ec2_strings_have(size_t count, char *const *items, const char *value)
{
    return strings_index(count, items, value) < count;
}

void ec2_strings_add(size_t *count, char ***items, const char *value)
{
    char *copy = NULL;

    if (!ec2_strings_have(*count, *items, value)) {
        ec2_string_set(&copy, value);
        *items = pointer_insert(*items, count, *count, copy);
    }
}

void ec2_strings_remove(size_t *count, char **items, const char *value)
{
    const size_t at = strings_index(*count, items, value);

    if (at < *count) {
        free(items[at]);
        pointer_remove(items, count, at);
    }
}

void ec2_strings_clear(size_t *count, char **items)
{
    while (*count > 0) {
        free(items[--*count]);
    }
}

/* The index at which the key is, or belongs. */
static size_t tag_position(const Tccp__Ec2Record *record, const char *key)
{
    size_t at = 0;

    while (at < record->n_tags && strcmp(record->tags[at]->key, key) < 0) {
        at++;
    }
    return at;
}

const char *ec2_tag_get(const Tccp__Ec2Record *record, const char *key)
{
    const size_t at = tag_position(record, key);

    return at < record->n_tags && strcmp(record->tags[at]->key, key) == 0 ? record->tags[at]->value
                                                                          : NULL;
}

void ec2_tag_put(Tccp__Ec2Record *record, const char *key, const char *value)
{
    Tccp__Ec2Tag tag = TCCP__EC2_TAG__INIT;

    tag.key = protobuf_string(key);
    tag.value = protobuf_string(value);
    ec2_tag_remove(record, key);
    record->tags = pointer_insert(record->tags, &record->n_tags, tag_position(record, key),
                                  message_copy(&tag.base));
}

void ec2_tag_remove(Tccp__Ec2Record *record, const char *key)
{
    const size_t at = tag_position(record, key);

    if (ec2_tag_get(record, key)) {
        tccp__ec2_tag__free_unpacked(record->tags[at], NULL);
        pointer_remove(record->tags, &record->n_tags, at);
    }
}

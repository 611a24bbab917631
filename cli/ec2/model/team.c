#include "cli/ec2/model/team.h"

#include <stdlib.h>
#include <string.h>

struct hex_short ec2_key_word(struct view public_key)
{
    const struct digest key_id = sha256(public_key);

    return hex_short(digest_view(&key_id));
}

struct view ec2_member_key(const Tccp__Ec2Records *records, const char *word)
{
    for (size_t i = 0; i < records->n_members; i++) {
        if (strcmp(ec2_key_word(protobuf_view(records->members[i])).text, word) == 0) {
            return protobuf_view(records->members[i]);
        }
    }
    return (struct view){0};
}

void ec2_member_add(Tccp__Ec2Records *records, struct view public_key)
{
    if (ec2_member_key(records, ec2_key_word(public_key).text).size > 0) {
        return;
    }
    records->members =
        reallocarray(records->members, records->n_members + 1, sizeof *records->members);
    ASSERT(records->members);
    records->members[records->n_members] = (ProtobufCBinaryData){0};
    ec2_bytes_set(&records->members[records->n_members++], public_key);
}

void ec2_member_remove(Tccp__Ec2Records *records, const struct digest *key_id)
{
    for (size_t i = records->n_members; i-- > 0;) {
        const struct digest member = sha256(protobuf_view(records->members[i]));

        if (digest_equal(&member, key_id)) {
            free(records->members[i].data);
            records->members[i] = records->members[--records->n_members];
        }
    }
}

void ec2_member_dismiss(Tccp__Ec2Records *records, const struct digest *key_id)
{
    ec2_member_remove(records, key_id);
    for (size_t i = 0; i < records->n_records; i++) {
        Tccp__Ec2Record *record = records->records[i];

        if (record->n_owners > 0) {
            ec2_strings_add(&record->n_owners, &record->owners,
                            hex_short(digest_view(key_id)).text);
        }
    }
}

void ec2_record_claim(const Tccp__Ec2Records *records, Tccp__Ec2Record *record)
{
    ec2_string_set(&record->creator, records->own_key);
    ec2_string_set(&record->worker, records->endpoint);
    ec2_strings_clear(&record->n_owners, record->owners);
    ec2_strings_add(&record->n_owners, &record->owners, records->own_key);
}

void ec2_records_claim(Tccp__Ec2Records *records, struct view public_key)
{
    while (records->n_members > 0) {
        free(records->members[--records->n_members].data);
    }
    ec2_member_add(records, public_key);
    for (size_t i = 0; i < records->n_records; i++) {
        Tccp__Ec2Record *record = records->records[i];
        const enum ec2_kind kind = (enum ec2_kind)record->kind_case;

        if (kind == EC2_INSTANCE || kind == EC2_VOLUME) {
            ec2_record_claim(records, record);
        }
    }
}

bool ec2_is_own_work(const Tccp__Ec2Records *records, const Tccp__Ec2Record *record)
{
    return strcmp(record->worker, records->endpoint) == 0;
}

bool ec2_is_administered(const Tccp__Ec2Records *records, const Tccp__Ec2Record *record)
{
    return ec2_strings_have(record->n_owners, record->owners, records->own_key);
}

bool ec2_may_conclude(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance)
{
    /* Any other member may have been removed from the VM by hand. */
    return strcmp(instance->creator, records->own_key) == 0 ||
           ec2_member_key(records, instance->creator).size == 0;
}

bool ec2_owners_differ(const Tccp__Ec2Records *records, const Tccp__Ec2Record *record)
{
    bool is_same = record->n_owners == records->n_members;

    for (size_t i = 0; is_same && i < records->n_members; i++) {
        is_same = ec2_strings_have(record->n_owners, record->owners,
                                   ec2_key_word(protobuf_view(records->members[i])).text);
    }
    return !is_same;
}

void ec2_owners_record(const Tccp__Ec2Records *team, Tccp__Ec2Record *record)
{
    ec2_strings_clear(&record->n_owners, record->owners);
    for (size_t i = 0; i < team->n_members; i++) {
        ec2_strings_add(&record->n_owners, &record->owners,
                        ec2_key_word(protobuf_view(team->members[i])).text);
    }
}

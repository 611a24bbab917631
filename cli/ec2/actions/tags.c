#include "cli/ec2/actions/tags.h"

#include "lib/base/character.h"

#include <stdio.h>
#include <strings.h>

enum { SPECIFICATION_COUNT_MAX = 8, RESOURCE_COUNT_MAX = 200 };

static size_t character_count(const char *text)
{
    struct reader reader = reader_of(view_string(text));
    size_t count = 0;

    for (; reader.left > 0; count++) {
        (void)character_read(&reader);
    }
    return count;
}

static enum status tags_put(struct ec2_call *call, struct ec2_fields fields,
                            Tccp__Ec2Record *record)
{
    const size_t count = ec2_count(fields, "Tag", EC2_TAG_COUNT_MAX);

    for (size_t i = 0; i < count; i++) {
        const struct ec2_fields tag = ec2_item(fields, "Tag", i);
        const char *key = ec2_required(tag, "Key"), *value = ec2_text(tag, "Value") ?: "";

        if (character_count(key) > EC2_TAG_KEY_LENGTH_MAX ||
            character_count(value) > EC2_TAG_VALUE_LENGTH_MAX || strncasecmp(key, "aws:", 4) == 0) {
            return ec2_fail(
                call->error, EC2_INVALID,
                "A tag's key has up to %d characters and does not begin with 'aws:', and "
                "its value has up to %d.",
                EC2_TAG_KEY_LENGTH_MAX, EC2_TAG_VALUE_LENGTH_MAX);
        }
        ec2_tag_put(record, key, value);
    }
    return record->n_tags <= EC2_TAG_COUNT_MAX
               ? STATUS_OK
               : ec2_fail(call->error, "TagLimitExceeded", "A resource can have %d tags.",
                          EC2_TAG_COUNT_MAX);
}

/* Without a value, a tag is removed whatever its value is. Without any tag, all are removed. */
static enum status tags_remove(UNUSED struct ec2_call *call, struct ec2_fields fields,
                               Tccp__Ec2Record *record)
{
    const size_t count = ec2_count(fields, "Tag", EC2_TAG_COUNT_MAX);

    while (count == 0 && record->n_tags > 0) {
        ec2_tag_remove(record, record->tags[0]->key);
    }
    for (size_t i = 0; i < count; i++) {
        const struct ec2_fields tag = ec2_item(fields, "Tag", i);
        const char *key = ec2_required(tag, "Key"), *value = ec2_text(tag, "Value");

        if (!value || strcmp(value, ec2_tag_get(record, key) ?: "") == 0) {
            ec2_tag_remove(record, key);
        }
    }
    return STATUS_OK;
}

void ec2_tags_expect(struct ec2_call *call, const char *resource_types)
{
    const size_t count = ec2_count(call->in, "TagSpecification", SPECIFICATION_COUNT_MAX);

    for (size_t i = 0; i < count; i++) {
        (void)ec2_choice(ec2_item(call->in, "TagSpecification", i), "ResourceType", resource_types);
    }
}

enum status ec2_tags_apply(struct ec2_call *call, Tccp__Ec2Record *record)
{
    const size_t count = ec2_count(call->in, "TagSpecification", SPECIFICATION_COUNT_MAX);
    const char *type = ec2_kind_of_id(record->id)->resource_type;

    for (size_t i = 0; i < count; i++) {
        const struct ec2_fields item = ec2_item(call->in, "TagSpecification", i);

        if (strcmp(ec2_required(item, "ResourceType"), type) == 0) {
            TRY(tags_put(call, item, record));
        }
    }
    return STATUS_OK;
}

void ec2_tags_write(struct ec2_listing *listing, const Tccp__Ec2Record *record)
{
    ec2_xml_open(listing->xml, "tagSet");
    for (size_t i = 0; i < record->n_tags; i++) {
        ec2_field_tag(listing, record->tags[i]->key, record->tags[i]->value);
    }
    ec2_xml_close(listing->xml, "tagSet");
}

static enum status tags_change(struct ec2_call *call,
                               enum status (*edit)(struct ec2_call *call, struct ec2_fields fields,
                                                   Tccp__Ec2Record *record))
{
    const size_t count = ec2_count(call->in, "ResourceId", RESOURCE_COUNT_MAX);
    OWN(ec2_change) struct ec2_change change = ec2_change_begin(call->site->store);

    (void)ec2_required(call->in, "ResourceId.1");
    for (size_t i = 0; i < count; i++) {
        const char *id = ec2_text_at(call->in, "ResourceId", i);
        const struct ec2_kind_names *names = ec2_kind_of_id(id);
        Tccp__Ec2Record *record;

        if (!names) {
            return ec2_fail(call->error, "InvalidID",
                            "'%.100s' is not the id of a resource that can have tags.", id);
        }
        if (names->kind == EC2_IMAGE && !ec2_record_find(change.records, EC2_IMAGE, id)) {
            return ec2_fail(call->error, names->not_found,
                            "Only images from CreateImage can have tags, and %s is not one.", id);
        }
        TRY(ec2_call_find(call, change.records, names->kind, id, &record));
        TRY(edit(call, call->in, record));
    }
    TRY(ec2_call_commit(call, &change));
    for (size_t i = 0; i < count; i++) {
        const char *id = ec2_text_at(call->in, "ResourceId", i);

        if (ec2_kind_of_id(id)->kind == EC2_INSTANCE) {
            ec2_keeper_wake(call->keeper, id);
        }
    }
    ec2_xml_flag(call->xml, "return", true);
    return STATUS_OK;
}

enum status ec2_create_tags(struct ec2_call *call)
{
    return tags_change(call, tags_put);
}

enum status ec2_delete_tags(struct ec2_call *call)
{
    return tags_change(call, tags_remove);
}

enum status ec2_describe_tags(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {.element = "tagSet",
                                                 .filters = "key resource-id resource-type value"};
    const Tccp__Ec2Records *records = call->snapshot->records;
    struct ec2_listing *listing = &call->listing;

    TRY(ec2_call_list(call, &kind));
    for (size_t at = 0; at < records->n_records; at++) {
        const Tccp__Ec2Record *record = records->records[at];

        for (size_t i = 0; i < record->n_tags; i++) {
            char id[EC2_ITEM_ID_SIZE];

            (void)snprintf(id, sizeof id, "%s %s", record->id, record->tags[i]->key);
            if (ec2_item_begin(listing, id, NULL)) {
                ec2_field(listing, "resourceId", "resource-id", record->id);
                ec2_field(listing, "resourceType", "resource-type",
                          ec2_kind_of_id(record->id)->resource_type);
                ec2_field(listing, "key", "key", record->tags[i]->key);
                ec2_field(listing, "value", "value", record->tags[i]->value);
                ec2_item_end(listing);
            }
        }
    }
    return ec2_listing_close(listing);
}

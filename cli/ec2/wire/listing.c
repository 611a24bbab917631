#include "cli/ec2/wire/listing.h"

#include "lib/base/character.h"
#include "lib/base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define TAG_PREFIX "tag:"

enum { PAGE_SIZE_MAX = 1000, PATTERN_LENGTH_MAX = 1024 };

static const char *character_skip(const char *text)
{
    struct reader reader = reader_of(view_string(text));

    (void)character_read(&reader);
    return (const char *)reader.at;
}

/* As in EC2, '*' is any text, '?' is any character, and a backslash makes either literal. */
static bool pattern_matches(const char *pattern, const char *text)
{
    const char *after_star = NULL, *retry = text;

    while (*text) {
        const char *literal = pattern + (pattern[0] == '\\' && pattern[1]);

        if (*pattern == '*') {
            after_star = ++pattern;
            retry = text;
        } else if (*pattern == '?') {
            pattern++;
            text = character_skip(text);
        } else if (*literal == *text) {
            pattern = literal + 1;
            text++;
        } else if (after_star) {
            pattern = after_star;
            text = retry = character_skip(retry);
        } else {
            return false;
        }
    }
    return pattern[strspn(pattern, "*")] == '\0';
}

static const char *filter_tag_key(const char *name)
{
    return view_begins_with(view_string(name), TAG_PREFIX) ? name + strlen(TAG_PREFIX) : NULL;
}

static enum status filter_read(struct ec2_listing *listing, struct ec2_fields item)
{
    const char *name = ec2_required(item, "Name");
    const size_t count = ec2_count(item, "Value", ARRAY_SIZE(listing->values));

    if (!ec2_words_have(listing->kind->filters, filter_tag_key(name) ? "tag-key" : name)) {
        return ec2_fail(listing->error, EC2_INVALID,
                        "tccp-ec2 does not support the filter '%.100s' here. It supports: %s%s",
                        name, listing->kind->filters,
                        ec2_words_have(listing->kind->filters, "tag-key") ? " tag:KEY" : "");
    }
    if (count == 0 || listing->value_count + count > ARRAY_SIZE(listing->values)) {
        return ec2_fail(listing->error, EC2_INVALID,
                        "Each filter needs a value, and all together can have %zu.",
                        ARRAY_SIZE(listing->values));
    }
    listing->filters[listing->filter_count].name = name;
    listing->filters[listing->filter_count].first = listing->value_count;
    listing->filters[listing->filter_count++].count = count;
    for (size_t i = 0; i < count; i++) {
        const char *value = ec2_text_at(item, "Value", i);

        if (strlen(value) > PATTERN_LENGTH_MAX) {
            return ec2_fail(listing->error, EC2_INVALID, "A filter's value can have %d bytes.",
                            PATTERN_LENGTH_MAX);
        }
        listing->values[listing->value_count++] = value;
    }
    return STATUS_OK;
}

static void selectors_read(struct ec2_listing *listing, struct ec2_fields fields,
                           const char *parameter, bool is_name)
{
    const size_t room = EC2_SELECTOR_COUNT_MAX - listing->selector_count;
    const size_t count = parameter ? ec2_count(fields, parameter, room) : 0;

    for (size_t i = 0; i < count; i++) {
        listing->selectors[listing->selector_count].text = ec2_text_at(fields, parameter, i);
        listing->selectors[listing->selector_count++].is_name = is_name;
    }
}

enum status ec2_listing_open(struct ec2_listing *listing, const struct ec2_listing_kind *kind,
                             struct ec2_fields fields, struct writer *xml, struct ec2_error *error)
{
    const size_t filter_count = ec2_count(fields, "Filter", EC2_FILTER_COUNT_MAX);
    const char *token = ec2_text(fields, "NextToken") ?: "";
    const size_t token_size = strlen(token) / 2;

    *listing = (struct ec2_listing){.xml = xml, .kind = kind, .error = error};
    listing->room = (size_t)ec2_number(fields, "MaxResults", 1, PAGE_SIZE_MAX, INT64_MAX);
    if (*token && (token_size >= sizeof listing->after ||
                   hex_decode(token, (uint8_t *)listing->after, token_size) != STATUS_OK)) {
        return ec2_fail(error, "InvalidPaginationToken", "NextToken is not from this endpoint.");
    }
    selectors_read(listing, fields, kind->id_parameter, false);
    selectors_read(listing, fields, kind->name_parameter, true);
    for (size_t i = 0; i < filter_count; i++) {
        TRY(filter_read(listing, ec2_item(fields, "Filter", i)));
    }
    ec2_xml_open(xml, kind->element);
    return ec2_form_check(fields.form);
}

enum status ec2_listing_close(struct ec2_listing *listing)
{
    char token[HEX_SIZE(EC2_ITEM_ID_SIZE)];

    for (size_t i = 0; i < listing->selector_count; i++) {
        if (!listing->selectors[i].is_found) {
            return ec2_fail(listing->error, listing->kind->not_found, "'%.255s' does not exist.",
                            listing->selectors[i].text);
        }
    }
    ec2_xml_close(listing->xml, listing->kind->element);
    if (listing->has_more) {
        hex_encode(view_string(listing->after), token);
        ec2_xml_text(listing->xml, "nextToken", token);
    }
    return STATUS_OK;
}

bool ec2_item_begin(struct ec2_listing *listing, const char *id, const char *name)
{
    bool is_selected = listing->selector_count == 0;

    for (size_t i = 0; i < listing->selector_count; i++) {
        const char *own = listing->selectors[i].is_name ? name : id;

        if ((name || !listing->selectors[i].is_name) &&
            strcmp(listing->selectors[i].text, own) == 0) {
            is_selected = listing->selectors[i].is_found = true;
        }
    }
    if (!is_selected || listing->has_more || strcmp(id, listing->after) <= 0) {
        return false;
    }
    for (size_t i = 0; i < listing->filter_count; i++) {
        listing->filters[i].matches = false;
    }
    ASSERT(strlen(id) < sizeof listing->current);
    memcpy(listing->current, id, strlen(id) + 1);
    listing->item_start = listing->xml->size;
    ec2_xml_open(listing->xml, "item");
    return true;
}

void ec2_item_drop(struct ec2_listing *listing)
{
    listing->xml->size = listing->item_start;
}

void ec2_item_end(struct ec2_listing *listing)
{
    bool matches = true;

    for (size_t i = 0; i < listing->filter_count; i++) {
        matches &= listing->filters[i].matches;
    }
    listing->has_more = matches && listing->room == 0;
    if (!matches || listing->has_more) {
        ec2_item_drop(listing);
        return;
    }
    ec2_xml_close(listing->xml, "item");
    memcpy(listing->after, listing->current, sizeof listing->after);
    listing->room--;
}

static void filter_offer(struct ec2_listing *listing, size_t index, const char *value)
{
    for (size_t i = 0; i < listing->filters[index].count; i++) {
        listing->filters[index].matches |=
            pattern_matches(listing->values[listing->filters[index].first + i], value);
    }
}

void ec2_field(struct ec2_listing *listing, const char *element, const char *filter,
               const char *value)
{
    if (element) {
        ec2_xml_text(listing->xml, element, value);
    }
    for (size_t i = 0; filter && value && i < listing->filter_count; i++) {
        if (strcmp(listing->filters[i].name, filter) == 0) {
            filter_offer(listing, i, value);
        }
    }
}

void ec2_field_number(struct ec2_listing *listing, const char *element, const char *filter,
                      int64_t value)
{
    char text[24];

    (void)snprintf(text, sizeof text, "%" PRId64, value);
    ec2_field(listing, element, filter, text);
}

void ec2_field_tag(struct ec2_listing *listing, const char *key, const char *value)
{
    ec2_xml_open(listing->xml, "item");
    ec2_field(listing, "key", "tag-key", key);
    ec2_xml_text(listing->xml, "value", value);
    ec2_xml_close(listing->xml, "item");
    for (size_t i = 0; i < listing->filter_count; i++) {
        const char *wanted = filter_tag_key(listing->filters[i].name);

        if (wanted && strcmp(wanted, key) == 0) {
            filter_offer(listing, i, value);
        }
    }
}

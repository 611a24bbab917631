/*
 * The ids, filters and pages of a Describe action. Pure.
 *
 * The caller writes each item, and names the filter that each field answers to. An item that does
 * not match is taken out of the response again, so one function serves both purposes.
 *
 * Invariants:
 * - A filter that the kind does not list is refused, even if there are no items.
 * - Items come in the order of their ids, so a page neither repeats nor skips an item when others
 *   are created or deleted.
 */
#ifndef TCCP_CLI_EC2_LISTING_H
#define TCCP_CLI_EC2_LISTING_H

#include "cli/ec2/wire/form.h"
#include "cli/ec2/wire/xml.h"

enum { EC2_FILTER_COUNT_MAX = 50, EC2_SELECTOR_COUNT_MAX = 1000, EC2_ITEM_ID_SIZE = 600 };

struct ec2_listing_kind {
    const char *element;                       /* around all items */
    const char *id_parameter, *name_parameter; /* lists that select items; may be NULL */
    const char *not_found;                     /* the error code if one of those is missing */
    const char *filters; /* separated by spaces; "tag-key" also allows "tag:KEY" */
};

/* With nothing but `xml` set, it writes fields outside a list. */
struct ec2_listing {
    struct writer *xml;
    const struct ec2_listing_kind *kind;
    struct ec2_error *error;
    size_t filter_count, value_count, selector_count;
    struct {
        const char *name;
        size_t first, count; /* in `values` */
        bool matches;
    } filters[EC2_FILTER_COUNT_MAX];
    const char *values[4 * EC2_FILTER_COUNT_MAX];
    struct {
        const char *text;
        bool is_name, is_found;
    } selectors[EC2_SELECTOR_COUNT_MAX];
    size_t room, item_start;
    bool has_more;
    char after[EC2_ITEM_ID_SIZE], current[EC2_ITEM_ID_SIZE];
};

/* Reads the remaining parameters of the request, and checks the form. */
WARN_UNUSED enum status ec2_listing_open(struct ec2_listing *listing,
                                         const struct ec2_listing_kind *kind,
                                         struct ec2_fields fields, struct writer *xml,
                                         struct ec2_error *error);
WARN_UNUSED enum status ec2_listing_close(struct ec2_listing *listing);

/* If this returns true, write the item's fields and end it. `name` may be NULL. */
bool ec2_item_begin(struct ec2_listing *listing, const char *id, const char *name);
void ec2_item_end(struct ec2_listing *listing);
/* Ends the item, and leaves it out. */
void ec2_item_drop(struct ec2_listing *listing);

/* Writes an element, and offers its value to a filter. Each of the three may be NULL. */
void ec2_field(struct ec2_listing *listing, const char *element, const char *filter,
               const char *value);
void ec2_field_number(struct ec2_listing *listing, const char *element, const char *filter,
                      int64_t value);
/* Writes one item of a tagSet. */
void ec2_field_tag(struct ec2_listing *listing, const char *key, const char *value);

#endif

/*
 * The parameters of a request, which are a URL-encoded form with names such as "Filter.1.Name".
 * Pure.
 *
 * Invariants:
 * - Every name and value is text that XML can carry, and no name occurs twice.
 * - ec2_form_check() fails if any parameter was not read, so none is ever ignored.
 * - A reader that finds a mistake records it in the form's error, and returns a harmless value. The
 *   caller can therefore read on, and check once before it changes anything.
 */
#ifndef TCCP_CLI_EC2_FORM_H
#define TCCP_CLI_EC2_FORM_H

#include "cli/ec2/wire/error.h"

#include "lib/base/sha256.h"

enum { EC2_FORM_SIZE_MAX = 128 * 1024, EC2_PARAMETER_COUNT_MAX = 2048 };

struct ec2_form;
/* `error` has to outlive the form. */
WARN_UNUSED enum status ec2_form_parse(struct view body, struct ec2_error *error,
                                       struct ec2_form **ret_form);
void ec2_form_free(struct ec2_form *form);
DEFINE_OWN_POINTER(ec2_form, ec2_form_free)

WARN_UNUSED enum status ec2_form_check(const struct ec2_form *form);
/* Does not depend on the order of the parameters. */
struct digest ec2_form_digest(const struct ec2_form *form);

/* The parameters whose names begin with a prefix, which is empty for the whole form. */
struct ec2_fields {
    struct ec2_form *form;
    char prefix[96];
};

/* The length of a list, which may have at most `max` items. */
size_t ec2_count(struct ec2_fields fields, const char *name, size_t max);
/* The members of a list's item. The index counts from 0. */
struct ec2_fields ec2_item(struct ec2_fields fields, const char *name, size_t index);
/* The members of a structure. */
struct ec2_fields ec2_member(struct ec2_fields fields, const char *name);
/* An item of a list of strings. */
const char *ec2_text_at(struct ec2_fields fields, const char *name, size_t index);

/* NULL if the parameter is absent. */
const char *ec2_text(struct ec2_fields fields, const char *name);
/* Neither absent nor empty. After a mistake it returns "". */
const char *ec2_required(struct ec2_fields fields, const char *name);
/* At most 255 characters of printable ASCII. Returns "" if the parameter is absent. */
const char *ec2_line(struct ec2_fields fields, const char *name);
/* One of the words in `choices`, which spaces separate, or NULL if it is absent or empty. */
const char *ec2_choice(struct ec2_fields fields, const char *name, const char *choices);
/* False if the parameter is absent. */
bool ec2_flag(struct ec2_fields fields, const char *name);
int64_t ec2_number(struct ec2_fields fields, const char *name, int64_t min, int64_t max,
                   int64_t if_absent);
/* Empty if the parameter is absent. The caller frees the result. */
struct bytes ec2_base64(struct ec2_fields fields, const char *name, size_t size_max);

/* Whether `word` is among the words in `list`, which spaces separate. */
bool ec2_words_have(const char *list, const char *word);

#endif

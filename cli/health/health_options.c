#include "cli/health/health_options.h"

#include "lib/client/base/size_text.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

struct word {
    char text[64];
};

/* As names are written, and cut where it is longer than any. */
static struct word word_of(struct view text)
{
    struct word word = {""};
    size_t length = 0;

    for (size_t i = 0; i < text.size && length + 1 < sizeof word.text; i++) {
        if (text.data[i] != ' ') {
            word.text[length++] = (char)(text.data[i] == '_'     ? '-'
                                         : isgraph(text.data[i]) ? tolower(text.data[i])
                                                                 : '?');
        }
    }
    return word;
}

/* Up to the separator, which is skipped, or to the end. */
static struct view part_take(const char **text, const char *separator)
{
    const struct view part = {(const uint8_t *)*text, strcspn(*text, separator)};

    *text += part.size + ((*text)[part.size] != '\0');
    return part;
}

enum status health_property_read(struct view text, enum health_property *ret_property,
                                 struct refusal *ret_refusal)
{
    const struct word word = word_of(text);
    char known[REFUSAL_DETAIL_SIZE] = "";

    if (health_property_by_name(word.text, ret_property)) {
        return STATUS_OK;
    }
    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        (void)snprintf(known + strlen(known), sizeof known - strlen(known), "%s%s",
                       property ? ", " : "", health_property_name(property));
    }
    return refuse(ret_refusal, REFUSAL_MALFORMED, "knows no property \"%s\"; there are %s",
                  word.text, known);
}

static enum status response_read(struct view text, enum health_response *ret_response,
                                 struct refusal *ret_refusal)
{
    const struct word word = word_of(text);

    for (enum health_response response = HEALTH_NOTIFY; response < HEALTH_RESPONSE_COUNT;
         response++) {
        if (strcmp(word.text, health_response_name(response)) == 0) {
            *ret_response = response;
            return STATUS_OK;
        }
    }
    return refuse(ret_refusal, REFUSAL_MALFORMED,
                  "responds with notify, migrate, suspend or terminate, not \"%s\"", word.text);
}

static bool number_read(struct view text, uint32_t max, uint32_t *ret_number)
{
    uint64_t number;

    if (number_parse(word_of(text).text, &number) != STATUS_OK || number < 1 || number > max) {
        return false;
    }
    *ret_number = (uint32_t)number;
    return true;
}

enum status health_rule_add(struct launch_policy *policy, const char *text,
                            struct refusal *ret_refusal)
{
    struct health_policy *health = &policy->health;
    struct health_rule rule = {.in_a_row = 1};
    const bool has_count = strchr(text, ':');

    if (!strchr(text, '=')) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "takes PROPERTY=RESPONSE, as in runtime-integrity=suspend");
    }
    TRY(health_property_read(part_take(&text, "="), &rule.property, ret_refusal));
    TRY(response_read(part_take(&text, ":"), &rule.response, ret_refusal));
    if (has_count && !number_read(view_string(text), HEALTH_IN_A_ROW_MAX, &rule.in_a_row)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "takes from 1 to %d bad verdicts in a row",
                      HEALTH_IN_A_ROW_MAX);
    }
    if (health->rule_count == HEALTH_RULE_COUNT_MAX) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "takes at most %d rules",
                      HEALTH_RULE_COUNT_MAX);
    }
    health->rules[health->rule_count++] = rule;
    return STATUS_OK;
}

enum status health_tokens_add(struct launch_policy *policy, const char *text,
                              struct refusal *ret_refusal)
{
    do {
        const struct view name = part_take(&text, ",");
        enum health_property property;

        if (strcmp(word_of(name).text, "none") == 0) {
            policy->health.token_needs = 0;
        } else {
            TRY(health_property_read(name, &property, ret_refusal));
            policy->health.token_needs |= 1U << property | 1U << PROPERTY_STARTUP;
        }
    } while (*text);
    return STATUS_OK;
}

enum status health_period_set(struct launch_policy *policy, const char *text,
                              struct refusal *ret_refusal)
{
    struct typed_fault fault;
    uint64_t period_s;

    if (!typed_duration(text, 1, HEALTH_PERIOD_MAX_S, &period_s, &fault)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "%s", fault.text);
    }
    policy->health.period_s = (uint32_t)period_s;
    return STATUS_OK;
}

enum status health_cpu_set(struct launch_policy *policy, const char *text,
                           struct refusal *ret_refusal)
{
    const struct view number = part_take(&text, "%");

    return !*text && number_read(number, 100, &policy->health.cpu_percent)
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_MALFORMED, "takes a percentage from 1 to 100");
}

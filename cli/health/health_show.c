#include "cli/health/health_show.h"

#include "cli/common/display.h"
#include "cli/common/output.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/wire.h"
#include "lib/client/health/health_text.h"

#include <stdio.h>
#include <stdlib.h>

static const struct column property_columns[] = {
    {"PROPERTY", "property", 0},
    {"VERDICT", "verdict", 0},
    {"AT", "at", 0},
    {"AGE", "age", 0},
    {"EVERY", "period", COLUMN_SECONDS},
    {"CPU %", "cpu_percent", 0},
    {"FINDINGS", "findings", 0},
    {"SEQUENCE", "sequence", COLUMN_WIDE},
    {"IN A ROW", "in_a_row", COLUMN_WIDE},
    {"GENERATION", "generation", COLUMN_WIDE},
    {"PSEUDONYM", "pseudonym", COLUMN_WIDE},
    {"NONCE", "nonce", COLUMN_WIDE},
    {NULL, NULL, 0},
};
static const struct column response_columns[] = {
    {"PROPERTY", "property", 0},
    {"RESPONSE", "response", 0},
    {"AFTER BAD VERDICTS", "in_a_row", 0},
    {NULL, NULL, 0},
};
static const struct column history_columns[] = {
    {"AT", "at", 0},
    {"PROPERTY", "property", 0},
    {"VERDICT", "verdict", 0},
    {"RESPONSE", "response", 0},
    {"FINDINGS", "findings", 0},
    {"SEQUENCE", "sequence", COLUMN_WIDE},
    {NULL, NULL, 0},
};

/* --- values --- */

static const char *or_null(const char *text)
{
    return *text ? text : NULL;
}

static struct value *digest_or_null(const struct digest *digest)
{
    return digest_is_zero(digest) ? value_null() : value_hex(digest_view(digest));
}

static struct value *names_value(const char *findings)
{
    struct value *list = value_list();
    char name[HEALTH_NAME_LENGTH_MAX + 1];

    while (finding_names_next(&findings, name)) {
        value_add(list, value_string(name));
    }
    return list;
}

static struct value *details_value(const char *findings, const struct health_details *details)
{
    struct value *list = value_list();
    char name[HEALTH_NAME_LENGTH_MAX + 1];

    while (finding_names_next(&findings, name)) {
        struct value *object = value_object(), *subjects = value_list();
        enum health_finding finding;

        for (unsigned i = 0; i < details->count; i++) {
            if (strcmp(details->items[i].finding, name) == 0) {
                value_add(subjects, value_string(details->items[i].subject));
            }
        }
        value_set_string(object, "finding", name);
        value_set_string(object, "meaning",
                         health_finding_by_name(name, &finding)
                             ? health_finding_meaning(finding)
                             : "a newer tccpctl is needed to explain this");
        value_set(object, "subjects", subjects);
        value_add(list, object);
    }
    return list;
}

static struct value *age_value(const struct health_report *report,
                               const Tccp__PropertyStatus *status)
{
    return value_format("%.24s%s", health_age_show(report->time_s, now_s()).text,
                        status && status->stale ? " (stale)" : "");
}

/* report: all zeroes where there is none. status: NULL for that of a file. */
static struct value *property_value(const char *property, const struct health_report *report,
                                    const struct health_details *details,
                                    const Tccp__PropertyStatus *status)
{
    const bool has_report = report->verdict != VERDICT_NONE;
    const bool has_cpu = wire_property_of(property) == PROPERTY_CPU && has_report &&
                         report->verdict != VERDICT_UNKNOWN;
    const uint32_t period_s = status ? status->period_s : report->period_s;
    struct value *object = value_object();

    value_set_string(object, "property", property);
    value_set_string(object, "verdict", or_null(health_verdict_name(report->verdict)));
    value_set_time(object, "at", report->time_s);
    value_set(object, "period", period_s ? value_number(period_s) : value_null());
    value_set(object, "cpu_percent", has_cpu ? value_number(report->cpu_percent) : value_null());
    value_set(object, "findings", names_value(report->findings.text));
    value_set(object, "details", details_value(report->findings.text, details));
    value_set_number(object, "subjects_left_out", details->left_out);
    if (has_report) {
        value_set(object, "age", age_value(report, status));
        value_set_number(object, "sequence", report->sequence);
        value_set_number(object, "generation", report->generation);
        value_set_hex(object, "pseudonym", VIEW_OF_ARRAY(report->pseudonym));
        value_set(object, "nonce", digest_or_null(&report->nonce));
        value_set(object, "measurement", digest_or_null(&report->measurement));
        value_set_bool(object, "development", report->development);
    }
    if (status) {
        value_set_number(object, "in_a_row", status->in_a_row);
        value_set_bool(object, "before_start", status->before_start);
        value_set_bool(object, "stale", status->stale);
    }
    return object;
}

struct value *health_value(const char *name, const struct health_reports *reports,
                           const Tccp__VmHealth *answer)
{
    static const struct health_report no_report;
    static const struct health_details no_details;
    struct value *object = value_object(), *list = value_list();

    for (unsigned i = 0; i < reports->file.count; i++) {
        const struct health_report *report = &reports->reports[i];

        value_add(list, property_value(report->property, report, &reports->details[i],
                                       health_status_of(answer, report->property)));
    }
    for (size_t i = 0; answer && i < answer->n_properties; i++) {
        const Tccp__PropertyStatus *status = answer->properties[i];

        if (status->report.len == 0) {
            value_add(list, property_value(status->property, &no_report, &no_details, status));
        }
    }
    value_set_string(object, "name", name);
    value_set(object, "vm", digest_or_null(&reports->reports[0].vm));
    value_set_string(object, "verdict",
                     or_null(health_verdict_name(health_verdict_in(reports, answer))));
    value_set(object, "properties", list);
    return object;
}

static struct value *responses_value(struct view policy_bytes)
{
    struct value *list = value_list();
    struct launch_policy policy;

    if (launch_policy_parse(policy_bytes, &policy, NULL) != STATUS_OK) {
        return list;
    }
    for (unsigned i = 0; i < policy.health.rule_count; i++) {
        const struct health_rule *rule = &policy.health.rules[i];
        struct value *object = value_object();

        value_set_string(object, "property", health_property_name(rule->property));
        value_set_string(object, "response", health_response_name(rule->response));
        value_set_number(object, "in_a_row", rule->in_a_row);
        value_add(list, object);
    }
    return list;
}

void health_value_add_past(struct value *object, const Tccp__VmHealth *answer)
{
    struct value *history = value_list();

    for (size_t i = 0; i < answer->n_history; i++) {
        const Tccp__HealthChange *change = answer->history[i];
        struct value *item = value_object();

        value_set_time(item, "at", change->time_s);
        value_set_string(item, "property", change->property);
        value_set_string(item, "verdict", change->verdict);
        value_set_string(item, "response", or_null(change->response));
        value_set(item, "findings", names_value(change->findings));
        value_set_number(item, "sequence", change->sequence);
        value_add(history, item);
    }
    value_set(object, "responses", responses_value(protobuf_view(answer->policy)));
    value_set(object, "history", history);
}

/* --- for people --- */

static void print_text(const char *before, const struct value *value, const char *after)
{
    char *text = value_text(value);

    (void)fputs(before, stdout);
    display_print(view_string(text), 0, stdout);
    (void)fputs(after, stdout);
    free(text);
}

static void print_details(const struct value *property)
{
    const struct value *details = value_get(property, "details");
    const struct value *before_start = value_get(property, "before_start");
    const bool is_old = before_start && !value_is_blank(before_start);

    if (is_old || value_count(details) > 0) {
        print_text("\n", value_get(property, "property"),
                   is_old ? " is from before the VM's last start\n" : ":\n");
    }
    for (size_t i = 0; i < value_count(details); i++) {
        const struct value *subjects = value_get(value_at(details, i), "subjects");

        print_text("  ", value_get(value_at(details, i), "finding"), ": ");
        print_text("", value_get(value_at(details, i), "meaning"), "\n");
        for (size_t k = 0; k < value_count(subjects); k++) {
            print_text("      ", value_at(subjects, k), "\n");
        }
    }
    if (!value_is_blank(value_get(property, "subjects_left_out"))) {
        print_text("  and ", value_get(property, "subjects_left_out"), " more that did not fit\n");
    }
}

static enum exit_code print_section(const struct cli *cli, const char *title,
                                    const struct value *list, const struct column *columns)
{
    if (!list || value_count(list) == 0) {
        return EXIT_DONE;
    }
    (void)printf("\n%s\n", title);
    return output_list(cli, list, columns);
}

enum exit_code health_print(const struct cli *cli, const struct value *object)
{
    const struct value *properties = value_get(object, "properties");

    if (cli->format == FORMAT_JSON || cli->format == FORMAT_YAML) {
        return output_object(cli, object, property_columns);
    }
    CLI_TRY(output_list(cli, properties, property_columns));
    if (cli->format == FORMAT_NAME) {
        return EXIT_DONE;
    }
    for (size_t i = 0; i < value_count(properties); i++) {
        print_details(value_at(properties, i));
    }
    CLI_TRY(print_section(cli, "Its policy responds:", value_get(object, "responses"),
                          response_columns));
    CLI_TRY(print_section(cli, "Recent changes, oldest first:", value_get(object, "history"),
                          history_columns));
    return output_end(cli);
}

#include "lib/health/finding.h"

#include <string.h>

static const struct {
    const char *name, *meaning;
    enum finding_weight weight;
} rows[FOUND_COUNT] = {
#define X(kind, name, weight, meaning) {name, meaning, WEIGHT_##weight},
    HEALTH_FINDING_LIST(X)
#undef X
};

const char *health_finding_name(enum health_finding finding)
{
    return rows[finding].name;
}

const char *health_finding_meaning(enum health_finding finding)
{
    return rows[finding].meaning;
}

enum finding_weight health_finding_weight(enum health_finding finding)
{
    return rows[finding].weight;
}

bool health_finding_by_name(const char *name, enum health_finding *ret_finding)
{
    for (unsigned i = 0; i < FOUND_COUNT; i++) {
        if (strcmp(rows[i].name, name) == 0) {
            *ret_finding = (enum health_finding)i;
            return true;
        }
    }
    return false;
}

void health_findings_add(struct health_findings *findings, enum health_finding finding,
                         const char *subject)
{
    struct finding_item item = {.finding = finding};
    struct finding_item *lightest = findings->items;

    findings->has[finding] = true;
    if (!subject || !subject[0]) {
        return;
    }
    for (size_t i = 0; i < HEALTH_SUBJECT_LENGTH_MAX && subject[i]; i++) {
        item.subject[i] = (char)(subject[i] >= ' ' && subject[i] <= '~' ? subject[i] : '?');
    }
    for (struct finding_item *old = findings->items; old < findings->items + findings->count;
         old++) {
        if (old->finding == finding && strcmp(old->subject, item.subject) == 0) {
            return;
        }
        if (rows[old->finding].weight <= rows[lightest->finding].weight) {
            lightest = old;
        }
    }
    if (findings->count < HEALTH_ITEM_COUNT_MAX) {
        findings->items[findings->count++] = item;
        return;
    }
    findings->left_out++;
    if (rows[lightest->finding].weight < rows[finding].weight) {
        *lightest = item;
    }
}

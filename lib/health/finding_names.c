#include "lib/health/finding_names.h"

#include <string.h>

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789-"

bool finding_name_is_valid(const char *name)
{
    size_t length = strspn(name, NAME_CHARACTERS);

    return length > 0 && length <= HEALTH_NAME_LENGTH_MAX && !name[length];
}

bool finding_names_next(const char **at, char ret_name[HEALTH_NAME_LENGTH_MAX + 1])
{
    size_t length = strspn(*at, NAME_CHARACTERS);

    if (length == 0 || length > HEALTH_NAME_LENGTH_MAX) {
        return false;
    }
    memcpy(ret_name, *at, length);
    ret_name[length] = '\0';
    *at += length + ((*at)[length] == ' ');
    return true;
}

bool finding_names_add(struct finding_names *names, const char *name)
{
    size_t length = strlen(names->text), added = strlen(name), before = 0;
    char other[HEALTH_NAME_LENGTH_MAX + 1];

    for (const char *at = names->text; finding_names_next(&at, other);
         before = (size_t)(at - names->text)) {
        int order = strcmp(other, name);

        if (order == 0) {
            return true;
        }
        if (order > 0) {
            break;
        }
    }
    if (length + (length > 0) + added > FINDING_NAMES_LENGTH_MAX) {
        return false;
    }
    if (before < length) {
        memmove(names->text + before + added + 1, names->text + before, length - before + 1);
        memcpy(names->text + before, name, added);
        names->text[before + added] = ' ';
    } else {
        if (length > 0) {
            names->text[length++] = ' ';
        }
        memcpy(names->text + length, name, added + 1);
    }
    return true;
}

void finding_names_note(struct finding_names *names, enum health_finding finding)
{
    ASSERT(finding_names_add(names, health_finding_name(finding)));
}

bool finding_names_have(const struct finding_names *names, enum health_finding finding)
{
    char name[HEALTH_NAME_LENGTH_MAX + 1];

    for (const char *at = names->text; finding_names_next(&at, name);) {
        if (strcmp(name, health_finding_name(finding)) == 0) {
            return true;
        }
    }
    return false;
}

bool finding_names_are_valid(const char *text)
{
    char name[HEALTH_NAME_LENGTH_MAX + 1];
    struct finding_names again = {0};

    for (const char *at = text; finding_names_next(&at, name);) {
        if (!finding_names_add(&again, name)) {
            return false;
        }
    }
    return strcmp(again.text, text) == 0;
}

struct finding_names finding_names_of(const struct health_findings *findings)
{
    struct finding_names names = {0};

    for (int weight = WEIGHT_BAD; weight >= WEIGHT_TRACING; weight--) {
        for (enum health_finding finding = 0; finding < FOUND_COUNT; finding++) {
            const char *name = health_finding_name(finding);

            if (findings->has[finding] && (int)health_finding_weight(finding) == weight &&
                strlen(names.text) + 1 + strlen(name) <= FINDING_NAMES_OF_NODE_LENGTH_MAX) {
                (void)finding_names_add(&names, name);
            }
        }
    }
    return names;
}

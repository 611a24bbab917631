/* A set of findings by their names, as it goes from a node through the state into a report. It may
 * hold names of a later release. */
#ifndef TCCP_HEALTH_FINDING_NAMES_H
#define TCCP_HEALTH_FINDING_NAMES_H

#include "lib/health/finding.h"

enum {
    HEALTH_NAME_LENGTH_MAX = 39,
    FINDING_NAMES_LENGTH_MAX = 511,
    /* What a node may use of that. The rest is for what the coordinator adds. */
    FINDING_NAMES_OF_NODE_LENGTH_MAX = 383,
};

/* Sorted, each once, with a space between them. All zeroes: none. */
struct finding_names {
    char text[FINDING_NAMES_LENGTH_MAX + 1];
};

/* Lower-case letters, digits and '-'. */
bool finding_name_is_valid(const char *name);
bool finding_names_are_valid(const char *text);
/* Of a node: those that do not fit are left out, the lightest first. */
struct finding_names finding_names_of(const struct health_findings *findings);
/* False where there is no room. */
bool finding_names_add(struct finding_names *names, const char *name);
/* One of the coordinator's own, for which a node leaves room. */
void finding_names_note(struct finding_names *names, enum health_finding finding);
bool finding_names_have(const struct finding_names *names, enum health_finding finding);
/* The next name of a valid text; false at its end. */
bool finding_names_next(const char **at, char ret_name[HEALTH_NAME_LENGTH_MAX + 1]);

#endif

/* Findings as one text, for tests to compare and to show. */
#ifndef TCCP_TESTS_SUPPORT_FINDINGS_TEXT_H
#define TCCP_TESTS_SUPPORT_FINDINGS_TEXT_H

#include "lib/health/finding.h"

#include <stdio.h>

struct findings_text {
    char text[8192];
};

/* "hidden-task: sh (7), missing in: list; traced; " */
static inline struct findings_text findings_text(const struct health_findings *findings)
{
    struct findings_text all = {""};
    size_t length = 0;

    for (unsigned kind = 0; kind < FOUND_COUNT; kind++) {
        size_t before = length;

        for (unsigned i = 0; i < findings->count; i++) {
            if (findings->items[i].finding == kind) {
                length += (size_t)snprintf(all.text + length, sizeof all.text - length, "%s: %s; ",
                                           health_finding_name(kind), findings->items[i].subject);
            }
        }
        if (findings->has[kind] && length == before) {
            length += (size_t)snprintf(all.text + length, sizeof all.text - length, "%s; ",
                                       health_finding_name(kind));
        }
    }
    return all;
}

#endif

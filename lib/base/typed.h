/*
 * What people may type: names, lines and durations. The client, the coordinator and its state all
 * ask here. What the state takes widens only with a command level (tcd/core/codec/level.h). Pure.
 */
#ifndef TCCP_BASE_TYPED_H
#define TCCP_BASE_TYPED_H

#include "lib/base/bytes.h"

enum {
    NAME_LENGTH_MAX = 63,
    AFTER_MAX_S = 7 * 24 * 3600, /* that a VM may run on after its node lost its lease */
};

enum typed_kind {
    TYPED_NAME,          /* in the state: letters, digits, '-', '_', '.', '@' */
    TYPED_MANIFEST_NAME, /* without '@', and a letter or digit first */
    TYPED_LINE,          /* of any length, in any language, without control characters */
    TYPED_ASCII,         /* such a line of ASCII */
};

/* What is wrong, and what would be right. */
struct typed_fault {
    char text[192];
};

/* ret_fault may be NULL. */
bool typed_is_valid(enum typed_kind kind, const char *text, struct typed_fault *ret_fault);
/* A duration (time_text.h) within these limits. */
bool typed_duration(const char *text, uint64_t min_s, uint64_t max_s, uint64_t *ret_duration_s,
                    struct typed_fault *ret_fault);

#endif

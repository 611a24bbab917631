/*
 * Writes HTML. Pure.
 *
 * Invariant: markup comes only from templates, which are string literals. Every string argument is
 * escaped, and there is no way to pass one that is not.
 */
#ifndef TCCP_WEB_HTML_H
#define TCCP_WEB_HTML_H

#include "lib/base/bytes.h"

/* A string is cut off with an ellipsis once it has produced this many bytes. */
enum { HTML_TEXT_SIZE_MAX = 600 };

/*
 * The template may use %s and %zu. A string is safe between tags and in a quoted attribute.
 * Characters that are invisible or change the direction of text are spelled out, as in \u202e.
 */
PRINTF_LIKE(2, 3) void html(struct writer *out, const char *template, ...);
/* For our own hints, in which commands stand between backticks. Never pass a user's text, which
 * could then pose as a command to run. */
void html_hint(struct writer *out, const char *hint);
/* A value in the query of a link. */
void html_query_value(struct writer *out, const char *value);

/* "10,000" */
struct count_shown {
    char text[32];
};
struct count_shown count_show(uint64_t count);
/* A time to the minute: "2026-01-02 15:04 UTC". */
struct count_shown time_show_brief(uint64_t time_s);
/* Bytes to three digits: "11.5G". */
struct count_shown size_show_brief(uint64_t size);

#endif

/*
 * The report of a host's misconfigurations (docs/operate/troubleshooting.md, ADR 160).
 *
 * Each fault is one line of four fields, separated by tabs: severity, code, what is wrong, and the
 * fix. Fields contain no control characters. A line is written as soon as its fault is found, so it
 * survives a later check that hangs.
 *
 * No check may change the host or disturb a running daemon.
 */
#ifndef TCCP_CHECKUP_CHECKUP_H
#define TCCP_CHECKUP_CHECKUP_H

#include "lib/base/bytes.h"

#include <stdio.h>

enum { CHECKUP_TEXT_SIZE = 1024 };

struct checkup {
    FILE *output;
    bool has_error;
};

struct checkup_text {
    char text[CHECKUP_TEXT_SIZE];
};
/* CHECKUP_TEXT() formats an argument of a call. The string lasts until that call returns. */
PRINTF_LIKE(1, 2) struct checkup_text checkup_format(const char *format, ...);
#define CHECKUP_TEXT(...) (checkup_format(__VA_ARGS__).text)

/* An error keeps the host from doing its job, now or after a restart. A warning does not. */
void checkup_error(struct checkup *checkup, const char *code, const char *text, const char *fix);
void checkup_warning(struct checkup *checkup, const char *code, const char *text, const char *fix);

struct checkup_fault {
    bool is_error;
    struct checkup_text code, text, fix;
};
/* PURE. Reads one line, without its newline. Returns false if it is not a fault. */
bool checkup_fault_parse(struct view line, struct checkup_fault *ret_fault);

/* PURE. Takes everything before the next separator from `rest`, and drops the separator. */
struct view checkup_split(struct view *rest, char separator);

#endif

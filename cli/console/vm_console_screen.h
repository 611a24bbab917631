/* Where a guest's output goes, in the form that fits: as it is into a pipe, filtered onto a
 * terminal, as JSON or YAML. */
#ifndef TCCP_CLI_VM_CONSOLE_SCREEN_H
#define TCCP_CLI_VM_CONSOLE_SCREEN_H

#include "cli/common/cli.h"
#include "cli/console/vm_console_text.h"

struct screen {
    const struct cli *cli;
    const char *name;   /* of the VM */
    bool by_lines;      /* JSON, YAML: a document for each line, not one for all */
    bool is_guests;     /* what the guest writes from now on may steer the terminal */
    bool is_last_words; /* JSON, YAML: that is what is shown */

    bool has_shown, has_loss;
    bool was_steered;
    int error; /* errno of the first write that failed */
    struct text_filter filter;
    struct writer text; /* of the next document */
};

struct screen screen_of(const struct cli *cli, const char *name);
/* The first backlog_size bytes are old: a terminal must not answer the questions in them. */
void screen_show(struct screen *screen, struct view output, size_t backlog_size);
/* A line of our own on standard error; "" only ends the guest's. A loss is told in spite of -q. */
void screen_notice(struct screen *screen, const char *text, bool is_loss);
/* Writes what is left, unless the command has failed without anything to show, and frees it.
 * Reports a write that failed. */
enum exit_code screen_end(struct screen *screen, enum exit_code exit_code);

#endif

/*
 * Runs the commands of which `site apply` and `site test` consist. A user could type them,
 * so a site gets all their checks, and --verbose shows them.
 */
#ifndef TCCP_CLI_SITE_STEP_H
#define TCCP_CLI_SITE_STEP_H

#include "cli/common/cli.h"

#include <stdarg.h>

/* Start from all zeroes. The first word is "tccpctl", or another program. */
struct site_step {
    size_t count;
    char **words;
};
void site_step_free(struct site_step *step);
DEFINE_OWN_VALUE(site_step, site_step_free)

/* Appends words. Only the format's own spaces separate them, and it may use only %s. */
PRINTF_LIKE(2, 3) void site_step_add(struct site_step *step, const char *format, ...);
void site_step_add_list(struct site_step *step, const char *format, va_list arguments);
/* Passes each --accept of our own command line on. */
void site_step_add_accepted(struct site_step *step, const struct cli *cli);

struct step_setup {
    const char *out_path; /* It receives the standard output, which is otherwise discarded. */
    /* The command writes to the terminal, and may ask questions. Otherwise only its warnings and
     * its failure are passed on. */
    bool is_shown;
    struct view passphrase; /* If it is not empty, tccpctl gets it as --passphrase-file. */
};
/* A failure is reported, and has the command's own exit status. */
enum exit_code site_step_run(const struct cli *cli, struct site_step *step,
                             const struct step_setup *setup);

#endif

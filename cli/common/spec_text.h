/* Settings as a person wrote them, as options or in a `vm apply` file. It owns nothing. */
#ifndef TCCP_CLI_SPEC_TEXT_H
#define TCCP_CLI_SPEC_TEXT_H

#include "cli/common/cli.h"

struct spec_text {
    const struct cli *cli; /* for reports and the context's settings */
    size_t count;
    const struct given_option *items;
};

static inline struct spec_text spec_text_of_options(const struct cli *cli)
{
    return (struct spec_text){cli, cli->option_count, cli->options};
}

/* These work like option_value_at(), option_value() and option_is_set(). */
const char *spec_text_at(const struct spec_text *given, const char *key, size_t index);
const char *spec_text_value(const struct spec_text *given, const char *key);
bool spec_text_has(const struct spec_text *given, const char *key);

#endif

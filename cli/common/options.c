#include "cli/common/cli.h"
#include "cli/common/spec_text.h"

#include "lib/client/base/size_text.h"

#include <string.h>

bool command_is(const struct cli_command *command, const char *noun, const char *verb)
{
    return command && strcmp(command->noun, noun) == 0 &&
           (!verb || strcmp(command->verb ?: "", verb) == 0);
}

const char *argument_at(const struct cli *cli, size_t index)
{
    return index < cli->argument_count ? cli->arguments[index] : NULL;
}

const char *option_value_at(const struct cli *cli, const char *name, size_t index)
{
    const struct spec_text given = spec_text_of_options(cli);

    return spec_text_at(&given, name, index);
}

const char *option_value(const struct cli *cli, const char *name)
{
    const struct spec_text given = spec_text_of_options(cli);

    return spec_text_value(&given, name);
}

size_t option_values(const struct cli *cli, const char *name,
                     const char *ret_values[OPTION_COUNT_MAX])
{
    size_t count = 0;

    for (const char *value; (value = option_value_at(cli, name, count)); count++) {
        ret_values[count] = value;
    }
    return count;
}

void option_wait_for_tpm(struct cli *cli)
{
    enum { TPM_TIMEOUT_S = 120 };

    if (!option_is_set(cli, "timeout")) {
        cli->client.timeout_s = TPM_TIMEOUT_S;
    }
}

bool option_is_set(const struct cli *cli, const char *name)
{
    const struct spec_text given = spec_text_of_options(cli);

    return spec_text_has(&given, name);
}

enum exit_code option_duration(const struct cli *cli, const char *name, uint64_t max_s,
                               uint64_t *duration_s)
{
    const char *text = option_value(cli, name);
    struct typed_fault fault;

    return !text || typed_duration(text, 1, max_s, duration_s, &fault)
               ? EXIT_DONE
               : report_usage(cli, "--%s %s", name, fault.text);
}

enum exit_code option_count(const struct cli *cli, const char *name, unsigned max, unsigned *count)
{
    const char *text = option_value(cli, name);
    uint64_t number = *count;

    if (text && (number_parse(text, &number) != STATUS_OK || number < 1 || number > max)) {
        return report_usage(cli, "--%s takes a number from 1 to %u, not %s", name, max, text);
    }
    *count = (unsigned)number;
    return EXIT_DONE;
}

/* `takes`: as help calls it. An empty NODE is any. */
static enum exit_code value_check(const struct cli *cli, const char *what, const char *takes,
                                  const char *value)
{
    if (strcmp(takes, "NODE") == 0 && *value) {
        return typed_check(cli, what, TYPED_NAME, value);
    }
    if (strcmp(takes, "TEXT") == 0) {
        return typed_check(cli, what, TYPED_LINE, value);
    }
    if ((strcmp(takes, "FILE") == 0 || strcmp(takes, "DIR") == 0) && !*value) {
        return report_usage(cli, "%s is empty: is a shell variable unset?", what);
    }
    return EXIT_DONE;
}

enum exit_code command_line_check(const struct cli *cli)
{
    const char *takes = cli->command->arguments;
    struct typed_fault fault;

    if (cli->argument_count == 1) {
        if (strcmp(takes, "NAME") == 0 && !typed_is_valid(TYPED_NAME, cli->arguments[0], &fault)) {
            return report_usage(cli, "%.80s is not a valid name: %s", cli->arguments[0],
                                fault.text);
        }
        CLI_TRY(value_check(cli, takes, takes, cli->arguments[0]));
    }
    for (size_t i = 0; i < cli->option_count; i++) {
        if (cli->options[i].value) {
            CLI_TRY(value_check(cli, phrase_of("--%s", cli->options[i].spec->name).text,
                                cli->options[i].spec->argument, cli->options[i].value));
        }
    }
    return EXIT_DONE;
}

const struct option_spec *option_find_in(const struct option_spec *options, const char *name,
                                         size_t length)
{
    for (; options && options->name; options++) {
        if (strlen(options->name) == length && memcmp(options->name, name, length) == 0) {
            return options;
        }
    }
    return NULL;
}

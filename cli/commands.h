/* The commands, a table a noun: dispatch, help, man page and completion are made of them. */
#ifndef TCCP_CLI_COMMANDS_H
#define TCCP_CLI_COMMANDS_H

#include "cli/common/cli.h"

#include <stdio.h>

/* In the order of help; NULL behind the last. */
const struct cli_command *command_at(size_t index);

/* Of every command. */
extern const struct option_spec common_options[];
/* The options that a command shares with others of its noun, beside its own; NULL: none. */
const struct option_spec *command_noun_options(const struct cli_command *command);

/* The option of a command, or the common one, by its long name (`length` characters) or its letter;
 * NULL where there is none. command may be NULL. */
const struct option_spec *option_find(const struct cli_command *command, const char *name,
                                      size_t length);
/* Returns the only option that ends in the same word as `name` and is not its opposite, or NULL. */
const struct option_spec *option_suggest(const struct cli_command *command, struct view name);
const struct option_spec *option_find_letter(const struct cli_command *command, char letter);

bool noun_exists(const char *noun);
/* verb NULL: the noun alone. NULL where there is none. */
const struct cli_command *command_find(const char *noun, const char *verb);

/* Verbs of two words are a group, by their first one. The second word of such a command of this
 * noun and group; NULL for any other. */
const char *command_in_group(const struct cli_command *command, const char *noun,
                             const char *group);
bool group_exists(const char *noun, const char *group);
/* The verbs that can stand for others, and then NULL. */
const char *command_alias_at(size_t index);
/* Also accepts the aliases of a verb. `group` may be NULL. Returns NULL if there is none. */
const struct cli_command *command_find_in_group(const char *noun, const char *group,
                                                const char *word);
/* Of its verb's first word; 0 where the command before it is of the same group, or it has
 * no verb. For lists that name a group once. */
int command_new_word_length(size_t index);

/* --- help.c --- */

void help_first_steps(FILE *file);
void help_overview(FILE *file);
/* group NULL: all of the noun. */
void help_noun(const char *noun, const char *group, FILE *file);
void help_command(const struct cli_command *command, FILE *file);
void help_man(FILE *file);

/* --- completion.c --- */

/* bash, zsh or fish; false for another shell. */
bool completion_print(const char *shell, FILE *file);

enum exit_code support_run(struct cli *cli);
enum exit_code help_run(struct cli *cli);
enum exit_code completion_run(struct cli *cli);
enum exit_code version_run(struct cli *cli);

#endif

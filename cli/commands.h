/* The commands, a table a noun: dispatch, help, man page and completion are made of them. */
#ifndef TCCP_CLI_COMMANDS_H
#define TCCP_CLI_COMMANDS_H

#include "cli/common/cli.h"
#include "cli/common/typo.h"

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
/* Every option that the command accepts, and then NULL. command may be NULL. */
const struct option_spec *option_at(const struct cli_command *command, size_t index);
/* Returns the option of which `name` is a typo, or the only one that ends in the same word, or
 * NULL. It is never the opposite of `name`. */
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
/* Also accepts the aliases of a verb. `group` may be NULL. Returns NULL if there is none. */
const struct cli_command *command_find_in_group(const char *noun, const char *group,
                                                const char *word);
/* The word of this command that follows `noun` and `group`, both of which may be NULL. It is empty
 * if the command has none, or if an earlier command has the same. */
struct view command_word(size_t index, const char *noun, const char *group);
/* Offers all such words. */
struct typo command_typo(const char *noun, const char *group, const char *typed);

/* --- help_groups.c --- */

/* The headings under which help shows commands and options, in order, and then NULL. The last of
 * each is for whatever is not assigned to another. */
const char *help_role_at(size_t index);
const char *help_subject_at(size_t index);
/* The commands of a role, and then NULL. */
const struct cli_command *help_command_at(size_t role, size_t index);
size_t help_subject_of(const struct option_spec *option);
/* Whether the command has so many options that they are grouped. */
bool help_has_subjects(const struct cli_command *command);

/* --- help.c --- */

void help_first_steps(FILE *file);
void help_overview(FILE *file);
/* group NULL: all of the noun. */
void help_noun(const char *noun, const char *group, FILE *file);
void help_command(const struct cli_command *command, FILE *file);
void help_man(FILE *file);

/* --- completion.c --- */

/* Prints the candidates for the last of these words, and returns whether there are any. */
bool completion_answer(struct cli *cli, int count, char **words);

enum exit_code support_run(struct cli *cli);
enum exit_code help_run(struct cli *cli);
enum exit_code completion_run(struct cli *cli);
enum exit_code version_run(struct cli *cli);

#endif

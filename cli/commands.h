/* The commands, a table a noun: dispatch, help, man page and completion are made of them. */
#ifndef TCCP_CLI_COMMANDS_H
#define TCCP_CLI_COMMANDS_H

#include "cli/common/cli.h"

#include <stdio.h>

/* In the order of help; NULL behind the last. */
const struct cli_command *command_at(size_t index);

#define OPTIONS(name) static const struct option_spec name[]
#define OPTIONS_END                                                                                \
    {                                                                                              \
        NULL, 0, NULL, NULL                                                                        \
    }
#define NO_PASSPHRASE_OPTION                                                                       \
    {                                                                                              \
        "no-passphrase", 0, NULL, "do not encrypt the key"                                         \
    }

/* Of every command. */
extern const struct option_spec common_options[];
/* The options that a command shares with others of its noun, beside its own; NULL: none. */
const struct option_spec *command_noun_options(const struct cli_command *command);

/* The option of a command, or the common one, by its long name (`length` characters) or its letter;
 * NULL where there is none. command may be NULL. */
const struct option_spec *option_find(const struct cli_command *command, const char *name,
                                      size_t length);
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

/* --- verbs that are used outside their files; what each does stands in its table --- */

/* The ETE's folder, offline. */
enum exit_code ete_sign(struct cli *cli);
enum exit_code ete_endorse(struct cli *cli);
enum exit_code ete_recover(struct cli *cli);
enum exit_code ete_succeed(struct cli *cli);

/* Documents in force: the first two and `show FILE` offline, the others from a member. */
enum exit_code perimeter_draft(struct cli *cli);
enum exit_code perimeter_verify(struct cli *cli);
enum exit_code perimeter_show(struct cli *cli);
enum exit_code perimeter_apply_run(struct cli *cli);

/* Appraisal policies, offline. */
enum exit_code policy_learn_run(struct cli *cli);
enum exit_code policy_predict_run(struct cli *cli);
enum exit_code policy_try_run(struct cli *cli);
enum exit_code policy_diff_run(struct cli *cli);
enum exit_code policy_stage(struct cli *cli);
enum exit_code policy_enable(struct cli *cli);
enum exit_code policy_rollback(struct cli *cli);

/* Reference sets in the coordinator. */
enum exit_code policy_upload(struct cli *cli);
enum exit_code policy_list(struct cli *cli);
enum exit_code policy_download(struct cli *cli);

/* The coordinator. */
enum exit_code cluster_recover(struct cli *cli);
enum exit_code cluster_status(struct cli *cli);
enum exit_code events_run(struct cli *cli);
enum exit_code status_run(struct cli *cli);

/* Compute nodes. */
enum exit_code node_explain(struct cli *cli);
enum exit_code node_drain(struct cli *cli);
enum exit_code node_replace(struct cli *cli);

/* People. */
enum exit_code user_enroll(struct cli *cli);

/* A customer's VMs. */
enum exit_code vm_launch_run(struct cli *cli);
enum exit_code vm_proof(struct cli *cli);
enum exit_code vm_list(struct cli *cli);
enum exit_code vm_get(struct cli *cli);
enum exit_code vm_migrate(struct cli *cli);
enum exit_code vm_allow(struct cli *cli);
enum exit_code vm_resize(struct cli *cli);
enum exit_code vm_reboot(struct cli *cli);
enum exit_code vm_stop(struct cli *cli);
enum exit_code vm_start(struct cli *cli);
enum exit_code vm_suspend(struct cli *cli);
enum exit_code vm_resume_run(struct cli *cli);
enum exit_code vm_delete_run(struct cli *cli);
enum exit_code vm_disk_list(struct cli *cli);
enum exit_code vm_disk_add(struct cli *cli);
enum exit_code vm_disk_attach(struct cli *cli);
enum exit_code vm_disk_detach(struct cli *cli);
enum exit_code vm_disk_remove(struct cli *cli);

/* The host that tccpctl runs on. */
enum exit_code doctor_run(struct cli *cli);
enum exit_code support_run(struct cli *cli);

/* The program itself. */
enum exit_code help_run(struct cli *cli);
enum exit_code completion_run(struct cli *cli);
enum exit_code version_run(struct cli *cli);
enum exit_code config_run(struct cli *cli);

#endif

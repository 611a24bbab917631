/* The commands of this directory. Their rows in the tables say what each does. */
#ifndef TCCP_CLI_PERIMETER_COMMANDS_H
#define TCCP_CLI_PERIMETER_COMMANDS_H

#include "cli/common/cli.h"

enum exit_code ete_sign(struct cli *cli);
enum exit_code ete_endorse(struct cli *cli);
enum exit_code ete_inventory(struct cli *cli);
/* Makes the hardware of this manifest a part of the key's inventory, after a confirmation. */
enum exit_code inventory_adopt(struct cli *cli, const char *manifest_path);
enum exit_code ete_approve(struct cli *cli);
/* Whether `ete approve` is running this command, so that hints must suit a site. */
bool ete_is_approving(const struct cli *cli);
enum exit_code ete_recover(struct cli *cli);
enum exit_code ete_succeed(struct cli *cli);
enum exit_code perimeter_draft(struct cli *cli);
enum exit_code perimeter_edit(struct cli *cli);
enum exit_code perimeter_verify(struct cli *cli);
enum exit_code perimeter_show(struct cli *cli);
enum exit_code perimeter_apply_run(struct cli *cli);

struct recovery;
struct value;
/* Adds the order to `object`, and prints that. */
enum exit_code recovery_show(const struct cli *cli, struct value *object,
                             const struct recovery *recovery);

#endif

/* What the commands for VMs and their disks share. */
#ifndef TCCP_CLI_VM_COMMAND_H
#define TCCP_CLI_VM_COMMAND_H

#include "cli/common/connect.h"
#include "cli/common/value.h"

#include "lib/client/vm/vm_goal.h"

enum { VM_GRACE_MAX_S = 3600 }; /* for a guest to shut down */

/* That of the first argument, on a connection of its own: who is asked a question afterwards may
 * take longer than one lasts. */
enum exit_code vm_look_up_once(const struct cli *cli, Tccp__AdminResponse **ret_response,
                               const Tccp__VmStatus **ret_vm);

/* The VM of the first argument, as a suggested command has to name it. */
static inline struct scoped_name vm_argument(const struct cli *cli)
{
    return scoped_name_of(&cli->client, argument_at(cli, 0));
}

/* clang-format off */
#define IF_NEEDED_OPTION                                                                           \
    {"if-needed", 0, NULL, "succeed without a change if there is nothing to do"}
/* clang-format on */
/* The result of a command with --if-needed that found its goal reached: a note, or in JSON and YAML
 * `changed: false`. */
PRINTF_LIKE(2, 3) enum exit_code unchanged_show(const struct cli *cli, const char *format, ...);

/* In a customer's table, adds the first owner to the name in a row that is somebody else's. */
void name_scope_mark(const struct cli *cli, const struct name_scope *scope, const char *name,
                     struct listed_owner owner, struct value *row, const char *key);

/* The names of its data disks. The caller frees the list. */
struct value *second_disks_value(const Tccp__VmStatus *vm);

/* clang-format off */
#define DISK_OPTION {"disk", 0, "DISK", "use this data disk (default: the boot disk)"}
/* clang-format on */

/* The first argument, --if-needed and --wait. */
struct vm_target vm_target_of(const struct cli *cli);
/* Reads --grace and --force. */
enum exit_code grace_read(const struct cli *cli, bool waits, uint64_t *ret_grace_ms);
/* For the notes that explain a question: -q drops them only together with --yes. */
struct client_context question_context(const struct cli *cli);

#endif

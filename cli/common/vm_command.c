#include "cli/common/vm_command.h"

#include "cli/common/output.h"

#include <stdarg.h>
#include <stdio.h>

enum exit_code vm_look_up_once(const struct cli *cli, Tccp__AdminResponse **ret_response,
                               const Tccp__VmStatus **ret_vm)
{
    OWN(client_session) struct client_session *session = NULL;

    CLI_TRY(cli_session_open(cli, false, &session));
    return vm_look_up(session, argument_at(cli, 0), false, ret_response, ret_vm);
}

enum exit_code unchanged_show(const struct cli *cli, const char *format, ...)
{
    static const struct column columns[] = {{NULL, NULL, 0}};
    OWN(value) struct value *object = value_object();
    char text[256];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    note(cli, "%s: nothing was changed", text);
    value_set_bool(object, "changed", false);
    return cli->format == FORMAT_JSON || cli->format == FORMAT_YAML
               ? output_object(cli, object, columns)
               : EXIT_DONE;
}

void name_scope_mark(const struct cli *cli, const struct name_scope *scope, const char *name,
                     struct listed_owner owner, struct value *row)
{
    char text[2 * NAME_LENGTH_MAX + 16];

    if (cli->format == FORMAT_TABLE && scope->reach == REACH_ALL_IDS &&
        !name_scope_prefers(scope, owner)) {
        (void)snprintf(text, sizeof text, "%s (of %s)", name,
                       *owner.name ? owner.name : hex_short(owner.key_id).text);
        value_set_string(row, "name", text);
    }
}

struct value *second_disks_value(const Tccp__VmStatus *vm)
{
    struct value *list = value_list();

    for (size_t i = 0; i < vm->n_second_disks; i++) {
        value_add(list, value_string(vm->second_disks[i]->name));
    }
    return list;
}

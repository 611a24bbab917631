#include "cli/common/vm_command.h"

#include "cli/common/output.h"

#include "lib/base/format.h"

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

    FORMAT_ARGUMENTS(text, sizeof text, format);
    note(cli, "%s: nothing was changed", text);
    value_set_bool(object, "changed", false);
    return cli->format == FORMAT_JSON || cli->format == FORMAT_YAML
               ? output_object(cli, object, columns)
               : EXIT_DONE;
}

void name_scope_mark(const struct cli *cli, const struct name_scope *scope, const char *name,
                     struct listed_owner owner, struct value *row, const char *key)
{
    if (cli->format == FORMAT_TABLE && scope->reach == REACH_ALL_IDS &&
        !name_scope_prefers(scope, owner)) {
        value_set(row, key,
                  value_format("%s (of %s)", name,
                               *owner.name ? owner.name : hex_short(owner.key_id).text));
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

struct vm_target vm_target_of(const struct cli *cli)
{
    return (struct vm_target){.word = argument_at(cli, 0),
                              .if_needed = option_is_set(cli, "if-needed"),
                              .waits = setting_waits(cli),
                              .refuses_power_cut = setting_has_join_defaults(cli)};
}

struct client_context question_context(const struct cli *cli)
{
    struct client_context client = cli->client;

    client.quiet &= cli->assume_yes;
    return client;
}

/* The wait must outlast a guest that ignores its power button. */
static uint64_t grace_default_s(const struct cli *cli, bool waits)
{
    enum { GRACE_DEFAULT_S = 60 };
    const bool is_bounded = waits && option_is_set(cli, "timeout");

    return is_bounded && cli->client.timeout_s / 2 < GRACE_DEFAULT_S ? cli->client.timeout_s / 2
                                                                     : GRACE_DEFAULT_S;
}

enum exit_code grace_read(const struct cli *cli, bool waits, uint64_t *ret_grace_ms)
{
    uint64_t grace_s = option_is_set(cli, "force") ? 0 : grace_default_s(cli, waits);
    enum exit_code exit_code;

    if (option_is_set(cli, "force") && option_is_set(cli, "grace")) {
        return report_usage(cli, "--force and --grace exclude each other");
    }
    exit_code = option_duration(cli, "grace", VM_GRACE_MAX_S, &grace_s);
    *ret_grace_ms = grace_s * 1000;
    return exit_code;
}

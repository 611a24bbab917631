/* `vm migrate`. */
#include "cli/vm/vm_migrate.h"

#include "cli/common/output.h"
#include "cli/common/result.h"
#include "cli/common/vm_command.h"
#include "cli/vm/vm_commands.h"

#include "lib/client/vm/vm_migrate.h"

#include <inttypes.h>

/* answer_value() would round the pause to whole seconds. */
struct value *migration_progress_value(const Tccp__MigrationProgress *progress)
{
    struct value *object;

    if (!progress) {
        return value_null();
    }
    object = value_object();
    value_set_number(object, "pass", progress->pass);
    value_set_number(object, "memory_size", progress->memory_size);
    value_set_number(object, "remaining_size", progress->remaining_size);
    value_set_number(object, "sent_size", progress->sent_size);
    value_set_number(object, "bytes_per_second", progress->bytes_per_s);
    value_set_number(object, "throttle_percent", progress->throttle_percent);
    value_set_number(object, "allowed_pause_ms", progress->allowed_pause_ms);
    value_set(object, "paused", value_bool(progress->paused));
    return object;
}

static enum exit_code migrate_show(const struct cli *cli, const struct vm_result *result,
                                   const struct migration_summary *summary)
{
    static const struct column columns[] = {
        {"NAME", "name", 0},
        {"VM", "vm", 0},
        {"MIGRATION", "migration", 0},
        {"OUTCOME", "outcome", 0},
        {"GENERATION", "generation", 0},
        {"NODE", "node", 0},
        {"SECONDS", "seconds", 0},
        {"AUDIT LEAF", "audit_leaf", COLUMN_WIDE},
        {"REVISION", "revision", COLUMN_WIDE},
        {NULL, NULL, 0},
    };
    OWN(value) struct value *object = value_object();
    const bool is_moved = setting_waits(cli);

    value_set_string(object, "name", result->subject.name);
    value_set_hex(object, "vm", digest_view(&result->subject.vm));
    value_set_number(object, "migration", summary->number);
    value_set_string(object, "outcome", is_moved ? "moved" : "begun");
    if (is_moved) {
        value_set_number(object, "generation", summary->generation);
    }
    value_set_string(object, "node", *summary->node ? summary->node : NULL);
    if (is_moved) {
        value_set_number(object, "seconds", summary->duration_s);
        value_set(
            object, "migration_progress",
            migration_progress_value(summary->progress.migration ? &summary->progress : NULL));
    }
    value_set_number(object, "audit_leaf", result->response->done->leaf_index);
    value_set_number(object, "revision", result->response->done->revision);
    return output_object(cli, object, columns);
}

enum exit_code vm_migrate(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result result = {0};
    const struct vm_target target = vm_target_of(cli);
    struct migration_summary summary;

    if (option_is_set(cli, "cancel") && option_is_set(cli, "node")) {
        return report_usage(cli, "--cancel and --node exclude each other");
    }
    CLI_TRY(cli_session_open(cli, false, &session));
    if (option_is_set(cli, "cancel")) {
        CLI_TRY(client_vm_migrate_cancel(session, &target, &result));
        result_print(cli, "the migration of %s is cancelled, and the VM stays on its node",
                     result.vm->name);
        return done_show(cli, result.response->done);
    }
    CLI_TRY(client_vm_migrate(session, &target, option_value(cli, "node"), &result, &summary));
    if (!target.waits) {
        note(cli,
             "migration %" PRIu64
             " of %s has started: `tccpctl vm get %s -o wide` shows its progress",
             summary.number, result.vm->name, vm_argument(cli).text);
    }
    return migrate_show(cli, &result, &summary);
}

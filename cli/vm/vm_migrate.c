/*
 * `vm migrate`: asks the coordinator to move a VM (docs/internals/protocol.md, section 5), and
 * waits for what came of it. The migration has a number, so that an answer about another one is
 * never taken for this one's.
 */
#include "cli/vm/vm_migrate.h"

#include "cli/commands.h"
#include "cli/common/output.h"
#include "cli/common/vm_command.h"
#include "cli/vm/vm_cpu.h"

#include "lib/base/protobuf.h"
#include "lib/client/vm/migration_text.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/transport/timer.h"

#include <inttypes.h>
#include <stdio.h>

enum outcome { OUTCOME_OPEN, OUTCOME_MOVED, OUTCOME_ABORTED, OUTCOME_OVERTAKEN };

enum { NODE_NAME_SIZE = 256, DETAIL_SIZE = 256 };

struct vm_migrate {
    struct vm_subject subject;
    struct scoped_name argument;
    uint64_t migration;
    enum outcome outcome;
    uint64_t generation;
    char node[NODE_NAME_SIZE]; /* where to; "": the caller may not see it */
    char detail[DETAIL_SIZE];
    struct vm_hint hint;              /* where it cannot be asked to move again */
    Tccp__MigrationProgress progress; /* the last that was seen; only its numbers are valid */
    uint64_t begun_ms, took_s;
    const Tccp__Done *done; /* of the beginning */
};

/* Until it is decided, and if it was moved, until it runs there. */
static bool is_over(struct vm_migrate *migrate, const Tccp__VmStatus *vm)
{
    if (vm->migration_progress && vm->migration_progress->migration == migrate->migration) {
        migrate->progress = *vm->migration_progress;
    }
    if (vm->last_migration < migrate->migration) {
        return false;
    }
    if (vm->last_migration > migrate->migration) {
        migrate->outcome = OUTCOME_OVERTAKEN;
        return true;
    }
    migrate->outcome = vm->last_migration_done ? OUTCOME_MOVED : OUTCOME_ABORTED;
    migrate->generation = vm->generation;
    (void)snprintf(migrate->detail, sizeof migrate->detail, "%s", vm->detail);
    if (vm_is_suspended(vm) || vm_is_in(vm, WIRE_VM_PAUSED) || vm->stop_pending) {
        migrate->hint = vm_hint_to_run(vm, migrate->argument.text);
    }
    if (*vm->node && migrate->outcome == OUTCOME_MOVED) {
        (void)snprintf(migrate->node, sizeof migrate->node, "%s", vm->node);
    }
    /* The next migration cannot begin before it runs. */
    return migrate->outcome == OUTCOME_ABORTED || vm->migration != 0 ||
           vm_is_in(vm, WIRE_VM_RUNNING);
}

static enum exit_code look(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    *ret_is_over = is_over(argument, vm);
    return EXIT_DONE;
}

static enum exit_code migrate_show(const struct cli *cli, const struct vm_migrate *migrate)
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
    bool is_moved = migrate->outcome == OUTCOME_MOVED;

    value_set_string(object, "name", migrate->subject.name);
    value_set_hex(object, "vm", digest_view(&migrate->subject.vm));
    value_set_number(object, "migration", migrate->migration);
    value_set_string(object, "outcome", is_moved ? "moved" : "begun");
    if (is_moved) {
        value_set_number(object, "generation", migrate->generation);
    }
    value_set_string(object, "node", *migrate->node ? migrate->node : NULL);
    if (is_moved) {
        value_set_number(object, "seconds", migrate->took_s);
        value_set(
            object, "migration_progress",
            migration_progress_value(migrate->progress.migration ? &migrate->progress : NULL));
    }
    value_set_number(object, "audit_leaf", migrate->done->leaf_index);
    value_set_number(object, "revision", migrate->done->revision);
    return output_object(cli, object, columns);
}

static enum exit_code outcome_report(const struct cli *cli, const struct vm_migrate *migrate)
{
    const char *name = migrate->subject.name;
    char hint[sizeof(struct scoped_name) + 160];

    switch (migrate->outcome) {
    case OUTCOME_MOVED:
        return migrate_show(cli, migrate);
    case OUTCOME_ABORTED:
        return report(cli, EXIT_FAILED,
                      *migrate->hint.text
                          ? migrate->hint.text
                          : migration_failure_hint(migrate->detail, migrate->argument.text).text,
                      "%s was not moved: migration %" PRIu64 " failed%s%s", name,
                      migrate->migration, *migrate->detail ? ": " : "", migrate->detail);
    case OUTCOME_OPEN:
    case OUTCOME_OVERTAKEN:
        break;
    }
    (void)snprintf(hint, sizeof hint, "see `tccpctl vm get %s`", migrate->argument.text);
    return report(cli, EXIT_FAILED, hint,
                  "the outcome of migration %" PRIu64
                  " is no longer known, because %s has had another migration since",
                  migrate->migration, name);
}

static enum exit_code await(const struct cli *cli, struct client_session *session,
                            struct vm_migrate *migrate)
{
    char hint[sizeof(struct scoped_name) + 80];
    enum exit_code exit_code;

    (void)snprintf(hint, sizeof hint, "the migration continues: see `tccpctl vm get %s -o wide`",
                   migrate->argument.text);
    exit_code = vm_wait(session, &(struct vm_wait){
                                     .subject = &migrate->subject,
                                     .until = "was moved",
                                     .hint = hint,
                                     .look = look,
                                     .argument = migrate,
                                 });
    migrate->took_s = (time_boot_ms() - migrate->begun_ms + 500) / 1000;
    return exit_code == EXIT_DONE ? outcome_report(cli, migrate) : exit_code;
}

static enum exit_code begin(const struct cli *cli, struct client_session *session,
                            struct vm_migrate *migrate, Tccp__AdminResponse **ret_response)
{
    Tccp__VmMigrate message = TCCP__VM_MIGRATE__INIT;
    const char *node = option_value(cli, "node");
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    const Tccp__VmStatus *vm;

    message.node = protobuf_string(node ? node : "");
    migrate->argument = vm_argument(cli);
    migrate->begun_ms = time_boot_ms();
    CLI_TRY(vm_look_up(session, argument_at(cli, 0), false, &vms, &vm));
    /* The coordinator would only say that it finds no further node. */
    if (vm->migration != 0) {
        char hint[sizeof(struct scoped_name) + 80];

        (void)snprintf(hint, sizeof hint, "`tccpctl vm get %s -o wide` shows its progress",
                       migrate->argument.text);
        return report(cli, EXIT_FAILED, hint, "cannot migrate the VM: %s is already migrating",
                      vm->name);
    }
    CLI_TRY(vm_change_listed(session, "migrate the VM", argument_at(cli, 0), vm,
                             ADMIN_REQUEST(vm_migrate, &message), &message.vm, &migrate->subject,
                             ret_response));
    migrate->done = (*ret_response)->done;
    vm_cpu_warn_if_unchecked(cli, migrate->subject.name, migrate->done);
    migrate->migration = migrate->done->id;
    (void)snprintf(migrate->node, sizeof migrate->node, "%s", migrate->done->name);
    return migrate->migration
               ? EXIT_DONE
               : report(cli, EXIT_FAILED, "check the current state before you try again",
                        "cannot migrate the VM: the coordinator returned no migration number");
}

enum exit_code vm_migrate(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct vm_migrate migrate = {.outcome = OUTCOME_OPEN};

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(begin(cli, session, &migrate, &response));
    if (option_is_set(cli, "wait")) {
        vm_wait_patiently(session);
        return await(cli, session, &migrate);
    }
    note(cli,
         "migration %" PRIu64 " of %s has started: `tccpctl vm get %s -o wide` shows its progress",
         migrate.migration, migrate.subject.name, migrate.argument.text);
    return migrate_show(cli, &migrate);
}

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

#include "lib/client/vm/vm_migrate.h"

#include "lib/client/vm/migration_text.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/transport/timer.h"

#include <inttypes.h>
#include <stdio.h>

struct migration_wait {
    const struct client_context *client;
    struct scoped_name word;
    struct migration_summary *summary;
};

void vm_cpu_warn_if_unchecked(const struct client_context *client, const char *name,
                              const Tccp__Done *done)
{
    if (!done->cpu_checked) {
        client_alert(client, "cpu-unchecked",
                     "the CPU features of %s are not checked, because there is no record of them "
                     "or its new node is older than release 0.4; if its programs fail with illegal "
                     "instructions, stop and start it",
                     name);
    }
}

static enum exit_code failure_report(const struct migration_wait *wait, const Tccp__VmStatus *vm)
{
    const bool can_retry =
        !vm_is_suspended(vm) && !vm_is_in(vm, WIRE_VM_PAUSED) && !vm->stop_pending;

    return client_fail(wait->client, EXIT_FAILED,
                       can_retry ? migration_failure_hint(vm->detail, wait->word.text).text
                                 : vm_hint_to_run(vm, wait->word.text).text,
                       "%s was not moved: migration %" PRIu64 " failed%s%s", vm->name,
                       wait->summary->number, *vm->detail ? ": " : "", vm->detail);
}

static enum exit_code look_for_outcome(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    const struct migration_wait *wait = argument;
    struct migration_summary *summary = wait->summary;
    char hint[sizeof wait->word + 32];

    if (vm->migration_progress && vm->migration_progress->migration == summary->number) {
        summary->progress = *vm->migration_progress;
    }
    if (vm->last_migration < summary->number) {
        return EXIT_DONE;
    }
    if (vm->last_migration > summary->number) {
        (void)snprintf(hint, sizeof hint, "see `tccpctl vm get %s`", wait->word.text);
        return client_fail(wait->client, EXIT_FAILED, hint,
                           "the outcome of migration %" PRIu64
                           " is no longer known, because %s has had another migration since",
                           summary->number, vm->name);
    }
    if (!vm->last_migration_done) {
        return failure_report(wait, vm);
    }
    summary->generation = vm->generation;
    if (*vm->node) {
        (void)snprintf(summary->node, sizeof summary->node, "%s", vm->node);
    }
    /* The next migration cannot begin before the VM runs. */
    *ret_is_over = vm->migration != 0 || vm_is_in(vm, WIRE_VM_RUNNING);
    return EXIT_DONE;
}

enum exit_code client_vm_migrate(struct client_session *session, const struct vm_target *target,
                                 const char *node, struct vm_result *result,
                                 struct migration_summary *ret_summary)
{
    const struct client_context *client = session_context(session);
    const uint64_t begun_ms = time_boot_ms();
    Tccp__VmMigrate message = TCCP__VM_MIGRATE__INIT;
    const struct vm_goal goal = {"migrate the VM", ADMIN_REQUEST(vm_migrate, &message), &message.vm,
                                 NULL, NULL};
    struct migration_wait state = {client, scoped_name_of(client, target->word), ret_summary};
    char hint[sizeof state.word + 80];
    const struct vm_wait wait = {
        .until = "has moved", .hint = hint, .look = look_for_outcome, .argument = &state};

    message.node = protobuf_string(node ?: "");
    CLIENT_TRY(vm_target_find(session, target, result));
    /* The coordinator would only say that it finds no further node. */
    if (result->vm->migration != 0) {
        (void)snprintf(hint, sizeof hint, "`tccpctl vm get %s -o wide` shows its progress",
                       state.word.text);
        return client_fail(client, EXIT_FAILED, hint,
                           "cannot migrate the VM: %s is already migrating", result->vm->name);
    }
    CLIENT_TRY(vm_goal_reach(session, target, &goal, result));
    vm_cpu_warn_if_unchecked(client, result->vm->name, result->response->done);
    *ret_summary = (struct migration_summary){.number = result->response->done->id};
    (void)snprintf(ret_summary->node, sizeof ret_summary->node, "%s", result->response->done->name);
    if (ret_summary->number == 0) {
        return client_fail(client, EXIT_FAILED, "check the current state before you try again",
                           "cannot migrate the VM: the coordinator returned no migration number");
    }
    (void)snprintf(hint, sizeof hint, "the migration continues: see `tccpctl vm get %s -o wide`",
                   state.word.text);
    CLIENT_TRY(vm_target_await(session, target, result, wait));
    ret_summary->duration_s = (time_boot_ms() - begun_ms + 500) / 1000;
    return EXIT_DONE;
}

enum exit_code client_vm_migrate_cancel(struct client_session *session,
                                        const struct vm_target *target, struct vm_result *result)
{
    Tccp__VmMigrateCancel message = TCCP__VM_MIGRATE_CANCEL__INIT;
    const struct vm_goal goal = {"cancel the migration", ADMIN_REQUEST(vm_migrate_cancel, &message),
                                 &message.vm, NULL, NULL};

    CLIENT_TRY(vm_target_find(session, target, result));
    return vm_goal_reach(session, target, &goal, result);
}

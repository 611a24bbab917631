/*
 * `node drain`: takes a node out of placement and moves its VMs away, a few at a time. Everything
 * is asked of the coordinator anew in each round, so that it goes on where it was when it is run
 * again. It is over when the node itself has reported the end of its last VM, not when that runs
 * elsewhere.
 */
#include "cli/node/node_drain.h"

#include "cli/common/output.h"
#include "cli/node/node.h"
#include "cli/node/node_commands.h"

#include "lib/base/protobuf.h"
#include "lib/base/time_text.h"
#include "lib/client/disk/disk_find.h"
#include "lib/client/session/progress.h"
#include "lib/client/vm/migration_text.h"
#include "lib/client/vm/vm_migrate.h"
#include "lib/client/vm/vm_state.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

enum {
    MOVING_MAX = 4, /* at once */
    PAUSE_MS = 300,
    TIMEOUT_S = 60 * 60, /* without --timeout, after the last progress of a disk */
    NAMES_SIZE = 512,
    NOTICE_MAX_S = 90 * 86400,
    GRACE_DEFAULT_S = 300,
};

struct drain {
    const struct cli *cli;
    struct client_session *session;
    const char *node;
    struct drain_vm *vms;
    size_t count, told;
    uint64_t held;            /* VMs and copies that the node has not reported as gone */
    uint64_t resting;         /* its stopped and lost VMs, which it keeps and which do not move */
    struct progress progress; /* of the local disks that are on their way */
    bool needs_mobility; /* It costs the leader a search for each VM, so it is seldom asked for. */
    char waiting[NAMES_SIZE + 128];
};

/* --- one VM --- */

/* The drain does not wait for a customer, who may be away for weeks. Once it has given up on the
 * share, that stays so, because a denial is no longer shown after the migration was cancelled. */
static void share_look(struct drain_vm *vm, const Tccp__VmStatus *status, const char *node)
{
    const bool is_absent = status->share_service.len > 0 && !status->share_service_connected;
    const bool is_under_way = status->migration != 0 || vm_is_being_saved(status);
    const bool waits = status->share_waits_since_s != 0;
    /* The share would not help such a VM, and the refusal of its migration names the cause. */
    const bool cannot_move = status->mobility == TCCP__MOBILITY__MOBILITY_NO_DESTINATION ||
                             status->mobility == TCCP__MOBILITY__MOBILITY_FORBIDDEN;
    const bool is_unserved =
        waits ? is_absent || *status->share_denial : is_absent && !is_under_way && !cannot_move;

    if (is_unserved && vm->unserved_rounds < DRAIN_SHARE_ROUNDS) {
        vm->unserved_rounds++;
    } else if (vm->unserved_rounds > 0 && vm->unserved_rounds < DRAIN_SHARE_ROUNDS) {
        vm->unserved_rounds = 0;
        if (vm->state != DRAIN_LEFT) {
            vm->reason[0] = '\0';
        }
    }
    vm->must_cancel = vm->unserved_rounds == DRAIN_SHARE_ROUNDS && waits && status->migration != 0;
    if (is_unserved && vm->state != DRAIN_LEFT) {
        (void)snprintf(vm->reason, sizeof vm->reason, "it needs its key share, and %s%.64s",
                       is_absent ? "its owner's tccp-share is not connected"
                                 : "its owner has denied that: ",
                       is_absent ? "" : status->share_denial);
    }
    /* A node that lacks the share itself cannot save the VM's memory either. */
    if (vm->unserved_rounds == DRAIN_SHARE_ROUNDS && status->migration == 0 &&
        strcmp(status->share_waiting_node, node) == 0) {
        vm->state = DRAIN_LEFT;
    }
}

void drain_vm_look(struct drain_vm *vm, const Tccp__VmStatus *status, const char *node)
{
    vm->copied_size = vm->copy_size = 0;
    vm->must_cancel = false;
    if (status && (vm_shutdown_has_begun(status) ||
                   wire_shutdown_of(status->shutdown) == WIRE_SHUTDOWN_DUE)) {
        vm->state = vm_has_ended(status) ? DRAIN_SHUT_DOWN : DRAIN_STOPS;
        return;
    }
    if (!status || vm_has_ended(status)) {
        vm->state = status && vm_is_saved(status) ? DRAIN_SUSPENDED : DRAIN_ENDED;
        return;
    }
    if (strcmp(status->node, node) != 0) {
        vm->state = DRAIN_MOVED;
        return;
    }
    vm->shutdown_at_s = status->shutdown_at_s;
    vm->is_deferred = wire_shutdown_of(status->shutdown) == WIRE_SHUTDOWN_DEFERRED;
    vm->copied_size = status->copied_size;
    vm->copy_size = status->copy_size;
    if (migration_progress_of(status)) {
        const Tccp__MigrationProgress *memory = status->migration_progress;

        vm->copied_size += memory->sent_size;
        vm->copy_size += memory->sent_size + memory->remaining_size;
    }
    vm->may_suspend = status->may_suspend && !vm_is_in(status, WIRE_VM_PAUSED);
    if (status->migration != 0 || vm_is_being_saved(status)) {
        vm->state = DRAIN_MOVES;
        share_look(vm, status, node);
        return;
    }
    if (TAKE(vm->is_suspending)) {
        vm->state = DRAIN_LEFT;
        (void)snprintf(vm->reason, sizeof vm->reason, "%s",
                       *status->detail ? status->detail : "its suspension failed");
    }
    if (vm->migration != 0 && status->last_migration >= vm->migration) {
        vm->migration = 0;
        vm->failures++;
        vm->patience = DRAIN_CLEANUP_ROUNDS;
        (void)snprintf(vm->reason, sizeof vm->reason, "%s",
                       *status->detail ? status->detail : "its migration failed");
    }
    if (vm->state != DRAIN_LEFT) {
        vm->state = vm->failures < DRAIN_FAILURE_MAX ? DRAIN_WAITS : DRAIN_LEFT;
    }
    share_look(vm, status, node);
}

void drain_vm_refused(struct drain_vm *vm, const struct refusal *refusal)
{
    /* In another state than a moment ago: the next look tells. */
    if (refusal->code == REFUSAL_WRONG_STATE) {
        return;
    }
    /* The destination of a failed migration takes the VM again once it has erased its copy. */
    if (refusal->code == REFUSAL_NO_PLACEMENT && vm->patience > 0) {
        vm->patience--;
        return;
    }
    vm->state = DRAIN_LEFT;
    vm->is_forbidden = wire_cause_of(refusal) == WIRE_CAUSE_MIGRATION_FORBIDDEN;
    (void)snprintf(vm->reason, sizeof vm->reason, "%s%s%.160s", refusal_sentence(refusal->code),
                   *refusal->detail ? ": " : "", refusal->detail);
}

static enum exit_code vm_ask_to_suspend(struct drain *drain, struct drain_vm *vm)
{
    Tccp__VmSuspend message = TCCP__VM_SUSPEND__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    enum exit_code exit_code;

    message.vm = protobuf_data(digest_view(&vm->subject.vm));
    message.resumes_by_itself = true;
    exit_code = session_try(drain->session, SESSION_CHANGE, "suspend a VM",
                            ADMIN_REQUEST(vm_suspend, &message), &response);
    vm->reason[0] = '\0';
    vm->is_suspending = exit_code == EXIT_DONE;
    vm->state = vm->is_suspending ? DRAIN_MOVES : DRAIN_WAITS;
    if (session_refusal(drain->session) == REFUSAL_NONE) {
        return exit_code;
    }
    drain_vm_refused(vm, session_refusal_said(drain->session));
    return EXIT_DONE;
}

static enum exit_code vm_ask_away(struct drain *drain, struct drain_vm *vm)
{
    Tccp__VmMigrate message = TCCP__VM_MIGRATE__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    enum exit_code exit_code;

    if (vm->unserved_rounds == DRAIN_SHARE_ROUNDS) {
        vm->state = DRAIN_LEFT;
        return vm->may_suspend ? vm_ask_to_suspend(drain, vm) : EXIT_DONE;
    }
    if (vm->unserved_rounds > 0) {
        return EXIT_DONE;
    }
    message.vm = protobuf_data(digest_view(&vm->subject.vm));
    exit_code = session_try(drain->session, SESSION_CHANGE, "move a VM",
                            ADMIN_REQUEST(vm_migrate, &message), &response);
    if (exit_code == EXIT_DONE) {
        vm_cpu_warn_if_unchecked(&drain->cli->client, vm->subject.name, response->done);
        vm->migration = response->done->id;
        vm->state = DRAIN_MOVES;
        return EXIT_DONE;
    }
    if (session_refusal(drain->session) == REFUSAL_NONE) {
        return exit_code;
    }
    drain_vm_refused(vm, session_refusal_said(drain->session));
    return vm->state == DRAIN_LEFT && vm->may_suspend ? vm_ask_to_suspend(drain, vm) : EXIT_DONE;
}

/* If the share has arrived meanwhile, this is refused, and the next look shows the migration. */
static enum exit_code vm_ask_to_stay(struct drain *drain, struct drain_vm *vm)
{
    Tccp__VmMigrateCancel message = TCCP__VM_MIGRATE_CANCEL__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    enum exit_code exit_code;

    message.vm = protobuf_data(digest_view(&vm->subject.vm));
    exit_code = session_try(drain->session, SESSION_CHANGE, "cancel a migration",
                            ADMIN_REQUEST(vm_migrate_cancel, &message), &response);
    if (exit_code == EXIT_DONE) {
        vm->migration = 0;
    }
    return session_refusal(drain->session) == REFUSAL_NONE ? exit_code : EXIT_DONE;
}

/* --- announced shutdowns --- */

/* The notice is 0 without --shutdown-at, and if its time has passed. A command that has made an
 * announcement is repeated after that time, so that is no error. */
static enum exit_code announcement_read(const struct cli *cli, Tccp__VmShutdownAnnounce *message)
{
    const char *text = option_value(cli, "shutdown-at");
    const uint64_t start_s = now_s();
    uint64_t grace_s = GRACE_DEFAULT_S, at_s;

    if (!text) {
        return option_is_set(cli, "grace") ? report_usage(cli, "--grace needs --shutdown-at")
                                           : EXIT_DONE;
    }
    if (time_parse(view_string(text), &at_s) == STATUS_OK) {
        message->notice_s = at_s > start_s ? at_s - start_s : 0;
    } else if (duration_parse(view_string(text), &message->notice_s) != STATUS_OK ||
               message->notice_s == 0) {
        return report_usage(cli, "--shutdown-at needs a time in UTC such as 2030-01-31T22:00:00Z, "
                                 "or a delay such as 3d");
    }
    if (message->notice_s > NOTICE_MAX_S) {
        return report_usage(cli, "--shutdown-at has to be within 90 days");
    }
    CLI_TRY(option_duration(cli, "grace", VM_GRACE_MAX_S, &grace_s));
    message->grace_ms = 1000 * grace_s;
    return EXIT_DONE;
}

enum exit_code node_shutdown_options_check(const struct cli *cli)
{
    Tccp__VmShutdownAnnounce message = TCCP__VM_SHUTDOWN_ANNOUNCE__INIT;

    return announcement_read(cli, &message);
}

/* An earlier announcement stays as it is, so that repeating the command does not postpone it. */
static enum exit_code vm_announce(struct drain *drain, struct drain_vm *vm)
{
    Tccp__VmShutdownAnnounce message = TCCP__VM_SHUTDOWN_ANNOUNCE__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const char *obstacle = "the time of --shutdown-at has passed";

    vm->was_announced = true;
    CLI_TRY(announcement_read(drain->cli, &message));
    if (message.notice_s > 0) {
        const struct refusal *refusal;
        enum exit_code exit_code;

        message.vm = protobuf_data(digest_view(&vm->subject.vm));
        exit_code = session_try(drain->session, SESSION_CHANGE, "announce a shutdown",
                                ADMIN_REQUEST(vm_shutdown_announce, &message), &response);
        if (session_refusal(drain->session) == REFUSAL_NONE) {
            return exit_code;
        }
        refusal = session_refusal_said(drain->session);
        obstacle = *refusal->detail ? refusal->detail : refusal_sentence(refusal->code);
    }
    client_warn(&drain->cli->client, "shutdown-refused", "no shutdown is announced for %s: %s",
                vm->subject.name, obstacle);
    return EXIT_DONE;
}

enum exit_code node_shutdowns_cancel(const struct cli *cli, struct client_session *session,
                                     const char *node)
{
    OWN(admin_response) Tccp__AdminResponse *listed = NULL;

    CLI_TRY(vms_ask(session, &listed));
    for (size_t i = 0; i < listed->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = listed->vms->vms[i];
        Tccp__VmShutdownAnnounce message = TCCP__VM_SHUTDOWN_ANNOUNCE__INIT;
        OWN(admin_response) Tccp__AdminResponse *response = NULL;
        enum exit_code exit_code;

        if (strcmp(vm->node, node) != 0 || !*vm->shutdown || vm_shutdown_has_begun(vm)) {
            continue;
        }
        message.vm = vm->vm;
        exit_code = session_try(session, SESSION_CHANGE, "cancel a shutdown",
                                ADMIN_REQUEST(vm_shutdown_announce, &message), &response);
        if (exit_code == EXIT_DONE) {
            note(cli, "the announced shutdown of %s is cancelled", vm->name);
        } else if (session_refusal(session) == REFUSAL_NONE) {
            return exit_code;
        } else if (session_refusal(session) != REFUSAL_WRONG_STATE) {
            return report_refusal(cli, "cancel a shutdown", session_refusal_said(session));
        }
    }
    return EXIT_DONE;
}

/* --- all of them --- */

static size_t count_of(const struct drain *drain, enum drain_state state)
{
    size_t count = 0;

    for (size_t i = 0; i < drain->count; i++) {
        count += drain->vms[i].state == state;
    }
    return count;
}

static struct phrase reason_of(const struct drain *drain, const struct drain_vm *vm)
{
    if (vm->state == DRAIN_STOPS) {
        return phrase_of("its shutdown is due%s",
                         count_of(drain, DRAIN_LEFT) > 0 ? ", but waits for the other VMs" : "");
    }
    if (vm->state != DRAIN_LEFT || vm->shutdown_at_s == 0) {
        return phrase_of("%s", vm->reason);
    }
    return phrase_of("its shutdown is announced for %s%s", time_show(vm->shutdown_at_s).text,
                     vm->is_deferred ? ", but it could not start again at present" : "");
}

/* "web (why), db" of those that are still there. */
static void names_of(const struct drain *drain, size_t size, char *ret_names)
{
    size_t used = 0;

    *ret_names = '\0';
    for (size_t i = 0; i < drain->count && used < size; i++) {
        const struct drain_vm *vm = &drain->vms[i];
        const struct phrase reason = reason_of(drain, vm);

        if (vm->state != DRAIN_MOVED && vm->state != DRAIN_ENDED && vm->state != DRAIN_SUSPENDED &&
            vm->state != DRAIN_SHUT_DOWN) {
            used += (size_t)snprintf(ret_names + used, size - used, "%s%s%s%s%s", used ? ", " : "",
                                     vm->subject.name, *reason.text ? " (" : "", reason.text,
                                     *reason.text ? ")" : "");
        }
    }
}

/* The last announced time if only such shutdowns are still to come, and otherwise 0. */
static uint64_t empty_at_s(const struct drain *drain)
{
    uint64_t last_s = 0;

    for (size_t i = 0; i < drain->count; i++) {
        const struct drain_vm *vm = &drain->vms[i];

        if (vm->state == DRAIN_LEFT && (vm->shutdown_at_s == 0 || vm->is_deferred)) {
            return 0;
        }
        if (vm->state == DRAIN_LEFT && vm->shutdown_at_s > last_s) {
            last_s = vm->shutdown_at_s;
        }
    }
    return last_s;
}

static const Tccp__VmStatus *status_of(const Tccp__VmsReply *vms, const struct digest *id)
{
    for (size_t i = 0; i < vms->n_vms; i++) {
        if (view_equal(protobuf_view(vms->vms[i]->vm), digest_view(id))) {
            return vms->vms[i];
        }
    }
    return NULL;
}

static enum exit_code vm_add(struct drain *drain, const Tccp__VmStatus *status)
{
    struct drain_vm vm = {.state = DRAIN_WAITS}, *vms;

    drain_vm_look(&vm, status, drain->node);
    if (vm.state != DRAIN_WAITS && vm.state != DRAIN_MOVES && vm.state != DRAIN_STOPS) {
        return EXIT_DONE;
    }
    if (digest_of_view(protobuf_view(status->vm), &vm.subject.vm) != STATUS_OK) {
        return report(drain->cli, EXIT_FAILED, "", "the coordinator listed a VM without an id");
    }
    for (size_t i = 0; i < drain->count; i++) {
        if (digest_equal(&drain->vms[i].subject.vm, &vm.subject.vm)) {
            return EXIT_DONE;
        }
    }
    vms = reallocarray(drain->vms, drain->count + 1, sizeof *vms);
    if (!vms) {
        return report_status(drain->cli, "drain the node", STATUS_NO_MEMORY);
    }
    (void)snprintf(vm.subject.name, sizeof vm.subject.name, "%s", status->name);
    drain->vms = vms;
    drain->vms[drain->count++] = vm;
    return EXIT_DONE;
}

/* How many VMs and copies of VMs the node has, by its own reports. */
static enum exit_code node_look(struct drain *drain)
{
    Tccp__NodeGet get = TCCP__NODE_GET__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    uint64_t count;

    get.node = protobuf_string(drain->node);
    CLI_TRY(session_ask(drain->session, SESSION_READ, "get the node", ADMIN_REQUEST(node_get, &get),
                        &response));
    count = response->node->vm_count;
    drain->held = count > drain->resting ? count - drain->resting : 0;
    return EXIT_DONE;
}

static enum exit_code look(struct drain *drain)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__VmsList list = TCCP__VMS_LIST__INIT;

    list.knows_owners = true;
    list.with_mobility = drain->needs_mobility;
    CLI_TRY(vms_ask_pages(drain->session, list, &response));
    for (size_t i = 0; i < drain->count; i++) {
        struct drain_vm *vm = &drain->vms[i];

        drain_vm_look(vm, status_of(response->vms, &vm->subject.vm), drain->node);
        drain->needs_mobility |= vm->unserved_rounds > 0;
    }
    drain->resting = 0;
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        const Tccp__VmStatus *status = response->vms->vms[i];

        drain->resting += (vm_is_in(status, WIRE_VM_STOPPED) || vm_is_in(status, WIRE_VM_LOST)) &&
                          strcmp(status->node, drain->node) == 0;
        CLI_TRY(vm_add(drain, status));
    }
    return node_look(drain);
}

static void progress_tell(struct drain *drain)
{
    uint64_t copied_size = 0, size = 0;

    for (size_t i = 0; i < drain->count; i++) {
        copied_size += drain->vms[i].copied_size;
        size += drain->vms[i].copy_size;
    }
    progress_update(&drain->progress, drain->session, copied_size, size);
}

static void tell(struct drain *drain, bool is_first)
{
    const size_t gone = count_of(drain, DRAIN_MOVED) + count_of(drain, DRAIN_ENDED);
    char names[NAMES_SIZE];

    if (is_first) {
        note(drain->cli, "%s is cordoned; VMs to move: %zu", drain->node, drain->count);
    } else if (gone != drain->told) {
        progress_hide(&drain->progress);
        note(drain->cli, "%zu of %zu moved", gone, drain->count);
    }
    progress_tell(drain);
    drain->told = gone;
    names_of(drain, sizeof names, names);
    (void)snprintf(drain->waiting, sizeof drain->waiting, "%s still has %s after %u s", drain->node,
                   *names ? names : "stale copies of VMs that now run elsewhere",
                   drain->cli->client.timeout_s);
}

static enum exit_code move_some(struct drain *drain)
{
    for (size_t i = 0; i < drain->count; i++) {
        if (drain->vms[i].must_cancel) {
            CLI_TRY(vm_ask_to_stay(drain, &drain->vms[i]));
        }
    }
    for (size_t i = 0; i < drain->count && count_of(drain, DRAIN_MOVES) < MOVING_MAX; i++) {
        if (drain->vms[i].state == DRAIN_WAITS) {
            CLI_TRY(vm_ask_away(drain, &drain->vms[i]));
        }
    }
    return EXIT_DONE;
}

static enum exit_code announce_some(struct drain *drain, bool *ret_has_asked)
{
    *ret_has_asked = false;
    for (size_t i = 0; option_is_set(drain->cli, "shutdown-at") && i < drain->count; i++) {
        struct drain_vm *vm = &drain->vms[i];

        if (vm->state == DRAIN_LEFT && vm->shutdown_at_s == 0 && !vm->was_announced) {
            CLI_TRY(vm_announce(drain, vm));
            *ret_has_asked = true;
        } else if (vm->state == DRAIN_LEFT && !vm->was_announced) {
            vm->was_announced = true;
            note(drain->cli,
                 "%s keeps its announced time; to change it, first run `tccpctl node uncordon %s`",
                 vm->subject.name, drain->node);
        }
    }
    return EXIT_DONE;
}

static enum exit_code drain_run(struct drain *drain)
{
    for (bool is_first = true;; is_first = false) {
        bool has_asked;

        CLI_TRY(look(drain));
        tell(drain, is_first);
        CLI_TRY(move_some(drain));
        CLI_TRY(announce_some(drain, &has_asked));
        /* No shutdown begins while another VM is left, so there is then nothing to wait for. */
        if (!has_asked && count_of(drain, DRAIN_WAITS) == 0 && count_of(drain, DRAIN_MOVES) == 0 &&
            (count_of(drain, DRAIN_LEFT) > 0 ||
             (count_of(drain, DRAIN_STOPS) == 0 && drain->held == 0))) {
            return EXIT_DONE;
        }
        uv_sleep(PAUSE_MS);
    }
}

/* --- the answer --- */

static enum exit_code drain_show(const struct drain *drain)
{
    static const struct column columns[] = {
        {"NODE", "node", 0},
        {"VMS", "vms", 0},
        {"MOVED", "moved", 0},
        {"ENDED", "ended", 0},
        {"LEFT", "left", 0},
        {"SUSPENDED", "suspended", 0},
        {"SHUT DOWN", "shut_down", COLUMN_WIDE},
        {NULL, NULL, 0},
    };
    OWN(value) struct value *object = value_object();
    struct value *left = value_list();

    value_set_string(object, "node", drain->node);
    value_set_number(object, "vms", drain->count);
    value_set_number(object, "moved", count_of(drain, DRAIN_MOVED));
    value_set_number(object, "ended", count_of(drain, DRAIN_ENDED));
    for (size_t i = 0; i < drain->count; i++) {
        if (drain->vms[i].state == DRAIN_LEFT) {
            value_add(left, value_string(drain->vms[i].subject.name));
        }
    }
    value_set(object, "left", left);
    value_set_number(object, "suspended", count_of(drain, DRAIN_SUSPENDED));
    value_set_number(object, "shut_down", count_of(drain, DRAIN_SHUT_DOWN));
    value_set_time(object, "empty_at", empty_at_s(drain));
    return output_object(drain->cli, object, columns);
}

static const char *policy_advice(const struct drain *drain)
{
    for (size_t i = 0; i < drain->count; i++) {
        if (drain->vms[i].state == DRAIN_LEFT && drain->vms[i].is_forbidden) {
            return ". While a VM is stopped, its owner can let later drains move it: `tccpctl vm "
                   "policy set NAME --may-migrate`, or suspend it: --may-suspend. An owner can "
                   "also run `tccpctl vm suspend NAME` now";
        }
    }
    return "";
}

/* An operator who retires the node has to know that it still holds data. */
static enum exit_code detached_disks_note(const struct drain *drain)
{
    OWN(admin_response) Tccp__AdminResponse *status = NULL, *response = NULL;
    size_t count = 0;

    CLI_TRY(session_ask_status(drain->session, &status));
    if (status->status->second_disks_detached == 0) {
        return EXIT_DONE;
    }
    CLI_TRY(disks_ask(drain->session, "", &response));
    for (size_t i = 0; i < response->disks->n_disks; i++) {
        const Tccp__LastingDisk *disk = response->disks->disks[i];

        count += disk->vm.len == 0 && !disk->removed && strcmp(disk->node, drain->node) == 0;
    }
    if (count > 0) {
        note(drain->cli,
             "detached disks stay on %s (%zu) until their owners attach them, so do not retire it "
             "yet: `tccpctl vm disk list` shows them",
             drain->node, count);
    }
    return EXIT_DONE;
}

static enum exit_code drain_answer(const struct drain *drain)
{
    char names[NAMES_SIZE], hint[3 * NAMES_SIZE];
    enum exit_code exit_code = drain_show(drain);

    if (count_of(drain, DRAIN_SUSPENDED) > 0) {
        note(drain->cli,
             "VMs that cannot move were suspended (%zu); they resume after `tccpctl node uncordon "
             "%s`",
             count_of(drain, DRAIN_SUSPENDED), drain->node);
    }
    if (count_of(drain, DRAIN_SHUT_DOWN) > 0) {
        note(drain->cli,
             "VMs were shut down (%zu); they start again after `tccpctl node uncordon %s`",
             count_of(drain, DRAIN_SHUT_DOWN), drain->node);
    }
    if (drain->resting > count_of(drain, DRAIN_SUSPENDED) + count_of(drain, DRAIN_SHUT_DOWN)) {
        note(drain->cli,
             "VMs that do not run were not moved (%" PRIu64 "); their local disks stay on %s",
             drain->resting, drain->node);
    }
    CLI_TRY(detached_disks_note(drain));
    if (exit_code != EXIT_DONE || count_of(drain, DRAIN_LEFT) == 0) {
        return exit_code;
    }
    names_of(drain, sizeof names, names);
    if (empty_at_s(drain) != 0) {
        return report(drain->cli, EXIT_NOT_READY,
                      phrase_of("repeat the command after %s; `tccpctl node uncordon %s` cancels "
                                "the shutdowns",
                                time_show(empty_at_s(drain)).text, drain->node)
                          .text,
                      "%s is not empty yet: %s", drain->node, names);
    }
    (void)snprintf(hint, sizeof hint,
                   "remove the cause if you can, such as storage that is down. Otherwise "
                   "announce a shutdown of persistent VMs with --shutdown-at, "
                   "ask their owners to stop them, or run `tccpctl vm stop NAME`, which only a "
                   "persistent disk survives; then run `tccpctl node drain %s` again. `tccpctl "
                   "node uncordon %s` lets it take VMs again%s",
                   drain->node, drain->node, policy_advice(drain));
    return report(drain->cli, EXIT_FAILED, hint, "%s is not empty: %s", drain->node, names);
}

static enum exit_code drain_wait(struct drain *drain)
{
    static const char hint[] = "the migrations under way continue: repeat the command to wait for "
                               "them and move the other VMs";
    enum exit_code exit_code;

    session_set_waiting(drain->session, drain->waiting, hint);
    client_waiting(&drain->cli->client, hint);
    exit_code = drain_run(drain);
    progress_hide(&drain->progress);
    client_waiting(&drain->cli->client, NULL);
    session_set_waiting(drain->session, NULL, NULL);
    return exit_code;
}

enum exit_code node_empty(const struct cli *cli, struct client_session *session, const char *node,
                          bool *is_skipped)
{
    struct drain drain = {.cli = cli, .session = session, .node = node};
    const enum exit_code exit_code = drain_wait(&drain);
    const bool is_blocked = exit_code == EXIT_DONE && count_of(&drain, DRAIN_LEFT) > 0;
    const uint64_t at_s = empty_at_s(&drain);
    char names[NAMES_SIZE];

    names_of(&drain, sizeof names, names);
    free(drain.vms);
    if (!is_blocked) {
        /* A drain that has stalled blocks the node as well, and has said so already. */
        *is_skipped = exit_code == EXIT_TIMED_OUT && option_is_set(cli, "skip-blocked");
        return exit_code;
    }
    if (option_is_set(cli, "skip-blocked")) {
        *is_skipped = true;
        client_warn(&cli->client, "node-blocked", "%s is skipped. It has VMs that cannot move: %s",
                    node, names);
        return EXIT_FAILED;
    }
    if (at_s != 0) {
        return report(cli, EXIT_NOT_READY,
                      phrase_of("repeat the command within a day after %s; `tccpctl node uncordon "
                                "%s` cancels the shutdowns",
                                time_show(at_s).text, node)
                          .text,
                      "%s has VMs that cannot move: %s", node, names);
    }
    return report(cli, EXIT_FAILED,
                  "announce a shutdown of persistent VMs with --shutdown-at, ask their owners to "
                  "stop them, or run `tccpctl vm stop NAME`, which only a "
                  "persistent disk survives; then repeat the command",
                  "%s has VMs that cannot move: %s", node, names);
}

enum exit_code node_drain(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *cordoned = NULL;
    struct drain drain = {.cli = cli, .node = argument_at(cli, 0)};
    enum exit_code exit_code;

    if (!option_is_set(cli, "timeout")) {
        cli->client.timeout_s = TIMEOUT_S;
    }
    CLI_TRY(node_shutdown_options_check(cli));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(node_set_cordoned(session, drain.node, true, &cordoned));
    drain.session = session;
    exit_code = drain_wait(&drain);
    if (exit_code == EXIT_DONE) {
        exit_code = drain_answer(&drain);
    }
    free(drain.vms);
    return exit_code;
}

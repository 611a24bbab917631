#include "lib/client/vm/vm_hints.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/wire.h"
#include "lib/client/vm/policy_memory.h"

#include <unistd.h>

#define ASKED(kind) TCCP__ADMIN_REQUEST__KIND_VM_##kind

/* What a request needs of the VM's state. */
enum need { NEED_NOTHING, NEED_RUNNING, NEED_STOPPED, NEED_RUNNING_OR_STOPPED };

static const struct {
    Tccp__AdminRequest__KindCase asked;
    enum need need;
} needs[] = {
    {ASKED(ATTEST), NEED_RUNNING},
    {ASKED(MIGRATE), NEED_RUNNING},
    {ASKED(REBOOT), NEED_RUNNING},
    {ASKED(SUSPEND), NEED_RUNNING},
    /* Whoever asks for these two wants it to run, and may have picked the wrong one. */
    {ASKED(RESUME), NEED_RUNNING},
    {ASKED(START), NEED_RUNNING},
    {ASKED(DELETE), NEED_STOPPED},
    {ASKED(DISK_DETACH), NEED_STOPPED},
    {ASKED(RESIZE), NEED_STOPPED},
    {ASKED(DISK_ADD), NEED_RUNNING_OR_STOPPED},
    {ASKED(DISK_ATTACH), NEED_RUNNING_OR_STOPPED},
};

static const struct phrase no_hint;

/* Its files were refused, or no node reaches them. */
static bool disk_prevents_start(const Tccp__VmStatus *vm)
{
    const enum wire_disk_condition condition = wire_disk_condition_of(vm->disk_condition);

    return condition == WIRE_DISK_REFUSED || condition == WIRE_DISK_WAITS_FOR_NODE ||
           condition == WIRE_DISK_NODE_GONE;
}

struct phrase vm_hint_to_rekey(const char *word)
{
    return phrase_of("an administrator finishes its rekey with `tccpctl vm rekey %s`, or goes back "
                     "to the old VM with --cancel",
                     word);
}

struct phrase vm_hint_to_run(const Tccp__VmStatus *vm, const char *word)
{
    if (vm_is_in(vm, WIRE_VM_DELETED)) {
        return no_hint;
    }
    if (vm->rekey_phase != 0 && vm_has_ended(vm)) {
        return vm_hint_to_rekey(word);
    }
    if (vm->forgotten_policy_number != 0 && (vm_has_ended(vm) || vm_is_saved(vm))) {
        const struct phrase stop =
            phrase_of("gives up any memory with `tccpctl vm stop %s`, and ", word);

        return phrase_of(
            "a recovery has forgotten its policy: an owner %sruns `tccpctl vm policy set %s`",
            vm_is_in(vm, WIRE_VM_STOPPED) && !vm_is_saved(vm) ? "" : stop.text, word);
    }
    if (vm_is_suspended(vm)) {
        return phrase_of("its health policy has suspended it: `tccpctl vm health %s` tells its "
                         "owner why, and `tccpctl vm resume %s` lets it run (--for 10m leaves "
                         "time to remove the cause)",
                         word, word);
    }
    if (vm_is_saved(vm) || vm_is_being_saved(vm)) {
        return phrase_of(
            "%s`tccpctl vm resume %s` resumes it (after a recovery or rollback, an owner adds "
            "--accept-replay), and `tccpctl vm stop %s` discards its saved memory",
            disk_prevents_start(vm) ? "once the operator has brought its files back, " : "", word,
            word);
    }
    if (disk_prevents_start(vm)) {
        return phrase_of("it cannot start yet: `tccpctl vm get %s` says what its disk needs", word);
    }
    if (vm->needs_consent && (vm_has_ended(vm) || vm->stop_pending)) {
        return phrase_of("its last changes may be lost: an owner starts it with `tccpctl vm start "
                         "%s --accept-rollback`",
                         word);
    }
    if (vm_has_ended(vm) || vm->stop_pending) {
        return phrase_of("`tccpctl vm start %s` starts it", word);
    }
    if (vm_is_in(vm, WIRE_VM_PAUSED)) {
        return phrase_of("it runs again when an operator has brought its node back; `tccpctl vm "
                         "get %s` says why it is paused",
                         word);
    }
    return vm_is_in(vm, WIRE_VM_RUNNING)
               ? no_hint
               : phrase_of("wait until `tccpctl vm get %s` shows it as running", word);
}

struct phrase vm_hint_of_lost_policy(const struct client_session *session, const Tccp__VmStatus *vm)
{
    OWN(policy_change) struct policy_change known = {0};
    Tccp__VmStatus status = *vm;
    struct digest id;

    if (digest_of_view(protobuf_view(vm->vm), &id) == STATUS_OK &&
        policy_memory_load(session, &id, &known, NULL) == STATUS_OK &&
        known.version.number > vm->policy_number) {
        status.forgotten_policy_number = known.version.number;
    }
    return status.forgotten_policy_number != 0 && (vm_has_ended(vm) || vm_is_saved(vm))
               ? vm_hint_to_run(&status, vm->name)
               : no_hint;
}

struct phrase vm_hint_to_stop(const Tccp__VmStatus *vm, const char *word)
{
    if (vm_is_saved(vm)) {
        return vm_hint_to_run(vm, word);
    }
    if (vm_is_in(vm, WIRE_VM_STOPPED) || vm_is_in(vm, WIRE_VM_DELETED)) {
        return no_hint;
    }
    /* A lost VM accepts a stop only if it has a disk to keep. */
    if (vm_is_in(vm, WIRE_VM_LOST) && !vm->disk_lasts) {
        return phrase_of("start it with `tccpctl vm start %s`, then stop it", word);
    }
    return phrase_of("stop it first: `tccpctl vm stop %s --wait`%s", word,
                     !vm->disk_lasts                ? "; that discards all that it has written"
                     : vm_is_in(vm, WIRE_VM_PAUSED) ? "; that discards its memory"
                                                    : "");
}

struct phrase vm_hint_to_follow(const char *word)
{
    return phrase_of("the operation continues: `tccpctl vm get %s` shows its progress", word);
}

static struct phrase hint_of_state(const Tccp__VmStatus *vm, const char *word,
                                   Tccp__AdminRequest__KindCase asked)
{
    enum need need = NEED_NOTHING;

    for (size_t i = 0; i < ARRAY_SIZE(needs); i++) {
        need = needs[i].asked == asked ? needs[i].need : need;
    }
    /* These two accept a VM that has ended, so they were refused for another reason. */
    if (vm_has_ended(vm) && (asked == ASKED(START) || asked == ASKED(DELETE))) {
        return no_hint;
    }
    if (vm_is_saved(vm) || vm_is_being_saved(vm)) {
        return phrase_of("%s%s",
                         asked == ASKED(SUSPEND) ? "with --if-needed, this is not an error; " : "",
                         vm_hint_to_run(vm, word).text);
    }
    if (need == NEED_RUNNING && wire_detail_is_unconfirmed(vm) && !vm_is_suspended(vm)) {
        return phrase_of("%s; `tccpctl vm get %s` shows when that changes", vm->detail, word);
    }
    if (asked == ASKED(RESUME) && vm_is_in(vm, WIRE_VM_RUNNING) && !vm->stop_pending &&
        !vm_is_suspended(vm)) {
        return phrase_of("it is already running; with --if-needed, this is not an error");
    }
    /* These pass by themselves, and a stop would not help. */
    if (asked == ASKED(DISK_DETACH) &&
        (vm_is_in(vm, WIRE_VM_MIGRATING) || vm_is_in(vm, WIRE_VM_RESUMING) ||
         (vm_is_in(vm, WIRE_VM_RUNNING) &&
          wire_disk_condition_of(vm->disk_condition) == WIRE_DISK_TAKING_SNAPSHOT))) {
        return phrase_of("try again when `tccpctl vm get %s` shows that it has finished", word);
    }
    switch (need) {
    case NEED_RUNNING:
        return vm_hint_to_run(vm, word);
    case NEED_STOPPED:
        return vm_hint_to_stop(vm, word);
    case NEED_RUNNING_OR_STOPPED:
        return vm_is_in(vm, WIRE_VM_STOPPED) ? no_hint : vm_hint_to_run(vm, word);
    case NEED_NOTHING:
        break;
    }
    return vm_is_in(vm, WIRE_VM_MIGRATING) ? vm_hint_to_run(vm, word) : no_hint;
}

/* The leader looks for a node before it looks at the VM's state. */
static struct phrase hint_of_placement(const Tccp__VmStatus *vm, const char *word,
                                       Tccp__AdminRequest__KindCase asked, enum wire_cause cause)
{
    const struct phrase of_state = hint_of_state(vm, word, asked);

    if (cause == WIRE_CAUSE_MIGRATION_FORBIDDEN) {
        return phrase_of("an owner can allow it while the VM is stopped: `tccpctl vm policy set %s "
                         "--may-migrate`",
                         word);
    }
    if (cause == WIRE_CAUSE_RESTART_FORBIDDEN) {
        return phrase_of("its owner can start it");
    }
    if (asked != ASKED(START) && asked != ASKED(MIGRATE)) {
        return no_hint;
    }
    if (*of_state.text && !vm->stop_pending) {
        return of_state;
    }
    if (disk_prevents_start(vm)) {
        return vm_hint_to_run(vm, word);
    }
    if (cause == WIRE_CAUSE_CPU_LACKING) {
        return phrase_of("use a node that has the guest's CPU; it can boot on another one after "
                         "`tccpctl vm stop %s`, which discards its memory",
                         word);
    }
    if (asked == ASKED(START) && vm->policy_number > 0 && !vm_is_saved(vm)) {
        return phrase_of("try again when a suitable node is available, or review the requirements "
                         "and networks in `tccpctl vm policy show %s`",
                         word);
    }
    return phrase_of("try again when a suitable node is available");
}

struct phrase vm_hint_of_refusal(const Tccp__VmStatus *vm, const char *word,
                                 Tccp__AdminRequest__KindCase asked, const struct refusal *refusal)
{
    if (vm_is_in(vm, WIRE_VM_DELETED)) {
        return asked == ASKED(DELETE) ? phrase_of("with --if-needed, this is not an error")
                                      : no_hint;
    }
    if (vm->rescue_image.len > 0 && !vm->stop_pending &&
        (asked == ASKED(START) || asked == ASKED(MIGRATE) || asked == ASKED(SUSPEND) ||
         asked == ASKED(ATTEST))) {
        return phrase_of("`tccpctl vm stop %s` ends the rescue boot, and `tccpctl vm start %s` "
                         "then boots its own disk",
                         word, word);
    }
    if (refusal->code == REFUSAL_WRONG_STATE) {
        return vm->rekey_phase != 0 ? vm_hint_to_rekey(word) : hint_of_state(vm, word, asked);
    }
    if (refusal->code == REFUSAL_NO_PLACEMENT) {
        return hint_of_placement(vm, word, asked, wire_cause_of(refusal));
    }
    return phrase_of("%s", refusal_hint(refusal->code));
}

/* A script's next command can arrive before the nodes have cleaned up after its last one. The
 * pauses add up to at most half of the timeout, so that a lasting refusal is still reported as
 * such.
 */
static enum exit_code ask_with_retries(struct client_session *session, enum session_kind kind,
                                       const char *what, Tccp__AdminRequest *request,
                                       Tccp__AdminResponse **ret_response)
{
    enum { PAUSE_FIRST_MS = 50, PAUSE_LAST_MS = 3200 };

    for (unsigned pause_ms = PAUSE_FIRST_MS;; pause_ms *= 2) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;
        const enum exit_code exit_code = session_ask(session, kind, what, request, &response);

        if (session_refusal(session) == REFUSAL_NONE ||
            wire_cause_of(session_refusal_said(session)) != WIRE_CAUSE_TRANSIENT ||
            pause_ms > PAUSE_LAST_MS || 4 * pause_ms > session_timeout_s(session) * 1000) {
            *ret_response = TAKE(response);
            return exit_code;
        }
        (void)usleep(pause_ms * 1000);
    }
}

enum exit_code vm_ask(struct client_session *session, enum session_kind kind, const char *what,
                      const char *word, const Tccp__VmStatus *vm, Tccp__AdminRequest *request,
                      Tccp__AdminResponse **ret_response)
{
    const struct client_context *client = session_context(session);
    const bool caller_reports = session_keep_refusals(session, true);
    const enum exit_code exit_code = ask_with_retries(session, kind, what, request, ret_response);
    const struct refusal *refusal = session_refusal_said(session);

    session_keep_refusals(session, caller_reports);
    if (caller_reports || session_refusal(session) == REFUSAL_NONE) {
        return exit_code;
    }
    return client_refuse_with(
        client, what, refusal,
        vm_hint_of_refusal(vm, scoped_name_of(client, word).text, request->kind_case, refusal)
            .text);
}

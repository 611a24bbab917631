#include "lib/client/vm/vm_wait.h"

#include "lib/base/arithmetic.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/client/session/progress.h"
#include "lib/client/vm/migration_text.h"
#include "lib/client/vm/vm_disk_text.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/protocol/image/image_store.h"
#include "lib/transport/timer.h"

#include <stdio.h>
#include <string.h>
#include <uv.h>

/*
 * Whoever has waited long does not mind to wait a little longer: the pause between two questions
 * grows with what has passed, so that a short wait ends soon after what was waited for, and a long
 * one asks seldom. A question is not free: the coordinator makes sure of a majority before it
 * answers. The pause also shrinks around the expected end of a copy.
 */
enum {
    PAUSE_MIN_MS = 20,
    PAUSE_MAX_MS = 300,
    PAUSE_SWITCHING_MS = 5,
    PASSED_PER_PAUSE = 16,
    PAUSE_PER_ANSWER = 4,
    PATIENCE_S = 600,
    STATE_SIZE = 32,
    DETAIL_SIZE = sizeof(struct phrase) + sizeof ": ",
};

/* What the coordinator said last. */
struct sight {
    char state[STATE_SIZE];
    char detail[DETAIL_SIZE]; /* ": why", or "" */
    struct scoped_name word;  /* names the VM in hints */
    struct phrase follow;
    struct progress progress;
    uint64_t copied_size, copy_size;
    struct copy_forecast forecast;
    struct share_turn *share;
    bool is_blocked;   /* Its node waits for the image's server, or for storage. */
    bool is_switching; /* a migration is about to end */
};

static const Tccp__VmStatus *vm_in(const Tccp__VmsReply *vms, const struct digest *id)
{
    for (size_t i = 0; i < vms->n_vms; i++) {
        if (view_equal(protobuf_view(vms->vms[i]->vm), digest_view(id))) {
            return vms->vms[i];
        }
    }
    return NULL;
}

static void sight_update(const struct client_context *client, const struct vm_wait *wait,
                         const Tccp__VmStatus *vm, struct sight *sight)
{
    bool is_new = strcmp(sight->state, vm_state_word(vm)) != 0;
    const bool is_blocked = strcmp(vm->cause, CAUSE_IMAGE_UNAVAILABLE) == 0 ||
                            wire_disk_condition_of(vm->disk_condition) == WIRE_DISK_WAITS_FOR_DISK;
    struct phrase remark;
    const char *detail = vm_disk_remark(vm, &remark) ? remark.text : vm->detail;

    if (vm_waits_for_share(vm)) {
        detail = vm->detail;
    }
    if (vm->stop_pending && vm->disk_condition[0] == '\0') {
        detail = "it is being stopped";
    }
    (void)snprintf(sight->state, sizeof sight->state, "%s", vm_state_word(vm));
    (void)snprintf(sight->detail, sizeof sight->detail, "%s%s", *detail ? ": " : "", detail);
    if ((is_new && client->is_watched) || (is_blocked && !sight->is_blocked)) {
        progress_hide(&sight->progress);
        client_note(client, "%s is %s%s", wait->subject->name, sight->state, sight->detail);
    }
    sight->is_blocked = is_blocked;
}

static void progress_show(struct client_session *session, const Tccp__VmStatus *vm,
                          struct sight *sight)
{
    const Tccp__MigrationProgress *memory = migration_progress_of(vm);

    sight->copied_size = vm->copied_size;
    sight->copy_size = vm->copy_size;
    if (memory) {
        sight->is_switching = memory->paused;
        progress_update_line(&sight->progress, session, vm->copied_size + memory->sent_size,
                             migration_progress_show(memory).text);
    } else {
        sight->is_switching = sight->is_switching && vm_is_in(vm, WIRE_VM_RESUMING);
        progress_update(&sight->progress, session, vm->copied_size, vm->copy_size);
    }
}

static enum exit_code end_report(const struct client_context *client, const char *name,
                                 const Tccp__VmStatus *vm, const struct sight *sight)
{
    const struct listed_disk disk = listed_disk_remarked(vm);
    struct refusal refusal;

    if (!disk_refusal(&disk, &refusal)) {
        return client_fail(client, EXIT_FAILED,
                           vm_is_saved(vm) ? vm_hint_to_run(vm, sight->word.text).text : "",
                           "%s is %s%s", name, sight->state, sight->detail);
    }
    return client_refuse_with(client, phrase_of("run %s", name).text, &refusal,
                              vm_is_saved(vm) ? vm_hint_to_run(vm, sight->word.text).text
                                              : disk_refusal_hint(&disk, refusal.code).text);
}

static enum exit_code look(struct client_session *session, const struct vm_wait *wait,
                           struct sight *sight, bool *ret_is_over)
{
    const struct client_context *client = session_context(session);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const char *name = wait->subject->name;
    const Tccp__VmStatus *vm;

    CLIENT_TRY(vms_ask_about(session, hex_digest(&wait->subject->vm).text, false, &response));
    vm = vm_in(response->vms, &wait->subject->vm);
    if (!vm) {
        return client_fail(client, EXIT_NOT_FOUND, "", "there is no VM %s any more", name);
    }
    /* For a second owner, the name alone means another VM or none. */
    if (!client->owner && vm_is_anothers(session, vm)) {
        sight->word = scoped_name_of(client, hex_short(protobuf_view(vm->vm)).text);
        sight->follow = vm_hint_to_follow(sight->word.text);
    }
    sight_update(client, wait, vm, sight);
    progress_show(session, vm, sight);
    if (vm->restart_pending && wait->outlasts_restart) {
        return EXIT_DONE;
    }
    if (vm_has_ended(vm) && !wait->takes_end) {
        return end_report(client, name, vm, sight);
    }
    CLIENT_TRY(share_turn_take(sight->share, session, vm));
    if (wait->look) {
        CLIENT_TRY(wait->look(wait->argument, vm, ret_is_over));
    } else {
        *ret_is_over = wait->is_over(vm);
    }
    /* Nothing but its owner ends a suspension, and that is who waits here. */
    if (!*ret_is_over && vm_is_suspended(vm) && !wait->takes_suspension) {
        progress_hide(&sight->progress);
        return client_fail(client, EXIT_FAILED, vm_hint_to_run(vm, sight->word.text).text,
                           "cannot wait until %s %s: it is suspended", name, wait->until);
    }
    return EXIT_DONE;
}

static void rest(struct sight *sight, uint64_t passed_ms, uint64_t answer_ms)
{
    const uint64_t distance_ms = copy_forecast_distance_ms(&sight->forecast, passed_ms,
                                                           sight->copied_size, sight->copy_size);
    const uint64_t wanted_ms = sight->is_switching
                                   ? PAUSE_SWITCHING_MS
                                   : max_u64(PAUSE_MIN_MS, distance_ms / PASSED_PER_PAUSE);
    uint64_t pause_ms = max_u64(wanted_ms, answer_ms * PAUSE_PER_ANSWER);

    uv_sleep(pause_ms < PAUSE_MAX_MS ? (unsigned)pause_ms : PAUSE_MAX_MS);
}

void vm_wait_patiently(struct client_session *session)
{
    session_set_timeout(session, PATIENCE_S);
}

enum exit_code vm_wait(struct client_session *session, const struct vm_wait *wait)
{
    const struct client_context *client = session_context(session);
    const uint64_t begun_ms = time_boot_ms();
    char message[DETAIL_SIZE + STATE_SIZE + 2 * sizeof wait->subject->name];
    const struct scoped_name word = scoped_name_of(client, wait->subject->name);
    OWN(share_turn) struct share_turn share = {0};
    struct sight sight = {
        .word = word, .follow = vm_hint_to_follow(word.text), .share = wait->share ?: &share};
    const char *hint = wait->hint ?: sight.follow.text;
    bool is_over = false;
    enum exit_code exit_code;

    client_note(client, "waiting until %s %s ...", wait->subject->name, wait->until);
    (void)snprintf(message, sizeof message, "no answer in %u s about the state of %s",
                   session_timeout_s(session), wait->subject->name);
    session_set_waiting(session, message, hint);
    client_waiting(client, hint);
    for (;;) {
        const uint64_t asked_ms = time_boot_ms();
        uint64_t now_ms;

        exit_code = look(session, wait, &sight, &is_over);
        if (exit_code != EXIT_DONE || is_over) {
            break;
        }
        (void)snprintf(message, sizeof message, "%s is still %s after %u s%s", wait->subject->name,
                       wait->still ?: sight.state, session_timeout_s(session), sight.detail);
        /* That a VM is running says nothing about its new rules, disk or snapshot. */
        if (!wait->still && strcmp(sight.state, "running") == 0) {
            (void)snprintf(message, sizeof message, "gave up after %u s of waiting until %s %s%s",
                           session_timeout_s(session), wait->subject->name, wait->until,
                           sight.detail);
        }
        session_set_waiting(session, message, share_turn_hint(sight.share, hint));
        now_ms = time_boot_ms();
        rest(&sight, now_ms - begun_ms, now_ms - asked_ms);
    }
    progress_hide(&sight.progress);
    client_waiting(client, NULL);
    session_set_waiting(session, NULL, NULL);
    return exit_code;
}

/* Somebody else may have started it between two looks. */
static bool stop_is_over(const Tccp__VmStatus *vm)
{
    return vm_has_ended(vm) || !vm->stop_pending;
}

enum exit_code vm_wait_for_stop(struct client_session *session, const struct vm_subject *subject,
                                const char *hint)
{
    vm_wait_patiently(session);
    return vm_wait(session, &(struct vm_wait){
                                .subject = subject,
                                .until = "has ended",
                                .hint = hint,
                                .is_over = stop_is_over,
                                .takes_end = true,
                            });
}

static bool start_is_over(const Tccp__VmStatus *vm)
{
    return !vm_is_in(vm, WIRE_VM_LAUNCHING);
}

enum exit_code vm_wait_for_start(struct client_session *session, const struct vm_subject *subject,
                                 const char *hint)
{
    vm_wait_patiently(session);
    return vm_wait(session, &(struct vm_wait){.subject = subject,
                                              .until = "runs",
                                              .hint = hint,
                                              .is_over = start_is_over,
                                              .outlasts_restart = true});
}

static bool is_at_rest(const Tccp__VmStatus *vm)
{
    return vm_has_ended(vm) || (!vm->stop_pending && !vm_is_in(vm, WIRE_VM_LAUNCHING));
}

static enum exit_code look_for_rest(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    bool *has_ended = argument;

    *has_ended = vm_has_ended(vm);
    *ret_is_over = is_at_rest(vm);
    return EXIT_DONE;
}

enum exit_code vm_wait_for_rest(struct client_session *session, const char *what,
                                const Tccp__VmStatus *vm, bool *ret_has_ended)
{
    struct vm_subject subject;

    CLIENT_TRY(vm_subject_of(session_context(session), what, vm, &subject));
    *ret_has_ended = vm_has_ended(vm);
    if (is_at_rest(vm)) {
        return EXIT_DONE;
    }
    vm_wait_patiently(session);
    return vm_wait(session, &(struct vm_wait){
                                .subject = &subject,
                                .until = vm->stop_pending ? "has ended" : "runs",
                                .hint = "nothing was requested yet: repeat the command",
                                .look = look_for_rest,
                                .argument = ret_has_ended,
                                .takes_end = true,
                            });
}

struct share_watch {
    const struct client_context *client;
    const struct share_turn *turn;
    bool (*is_needed)(const Tccp__VmStatus *vm);
};

static enum exit_code look_for_share(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    const struct share_watch *watch = argument;

    *ret_is_over = !watch->is_needed(vm);
    return *ret_is_over || watch->turn->denial.code == REFUSAL_NONE
               ? EXIT_DONE
               : client_refuse(watch->client, "release the key share", &watch->turn->denial);
}

enum exit_code vm_wait_answering(struct client_session *session, const Tccp__VmStatus *vm,
                                 bool (*is_needed)(const Tccp__VmStatus *vm),
                                 struct share_turn *turn)
{
    struct share_watch watch = {session_context(session), turn, is_needed};
    struct vm_subject subject;

    if (!is_needed(vm)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(vm_subject_of(watch.client, "answer for the VM", vm, &subject));
    return vm_wait(session, &(struct vm_wait){.subject = &subject,
                                              .until = "has its key share",
                                              .look = look_for_share,
                                              .argument = &watch,
                                              .takes_end = true,
                                              .takes_suspension = true,
                                              .share = turn});
}

enum exit_code vm_wait_for_share(struct client_session *session, const Tccp__VmStatus *vm)
{
    OWN(share_turn) struct share_turn turn = {0};

    return vm_wait_answering(session, vm, vm_waits_for_share, &turn);
}

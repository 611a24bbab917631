/* What the agent asks of the launcher, and what it is told. */
#include "nodeagent/launcher/launcher_internal.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/text.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/epoll.h>

/* --- what is remembered of VMs that are not here any more --- */

static struct grant_record *remembered_find(struct launcher *launcher, const struct digest *vm)
{
    size_t count =
        launcher->remembered_count < REMEMBERED_MAX ? launcher->remembered_count : REMEMBERED_MAX;

    for (size_t i = 0; i < count; i++) {
        if (digest_equal(&launcher->remembered[i].vm, vm)) {
            return &launcher->remembered[i];
        }
    }
    return NULL;
}

static void remember(struct launcher *launcher, const struct grant_record *record)
{
    struct grant_record *place = remembered_find(launcher, &record->vm);

    if (!place) {
        place = &launcher->remembered[launcher->remembered_count++ % REMEMBERED_MAX];
    }
    *place = *record;
}

/* --- telling the agent --- */

static void tell(struct launcher *launcher, const struct launcher_notice *notice, const int *fds,
                 unsigned fd_count)
{
    OWN(bytes) struct bytes message = {0};
    enum status status = launcher_notice_encode(notice, &message);

    if (launcher->agent.channel < 0) {
        return;
    }
    if (status == STATUS_OK) {
        status = channel_send(launcher->agent.channel, bytes_view(&message), fds, fd_count);
    }
    if (status != STATUS_OK) {
        /* An agent that missed something must not go on: the next one asks for everything. */
        log_event(LOG_WARNING, "agent-not-listening", "status=\"%s\"", status_text(status));
        child_kill(&launcher->agent);
    }
}

static void tell_state(struct launcher *launcher, const struct guest *guest)
{
    const struct launcher_notice notice = {
        .kind = LAUNCHER_STATE,
        .vm = guest->fence.record.vm,
        .generation = guest->fence.record.generation,
        .registration = guest->fence.record.registration,
        .state = guest->fence.state,
    };

    tell(launcher, &notice, NULL, 0);
}

static void tell_with_fds(struct launcher *launcher, const struct launcher_notice *notice,
                          const struct guest *guest, bool knows_setup)
{
    const int fds[VM_FD_COUNT] = {guest->qmp_fd,     guest->memory_fd, guest->secrets_fd,
                                  guest->console_fd, guest->notes_fd,  guest->disk_fd};
    unsigned count = VM_FD_COUNT_FIRST;

    while (knows_setup && count < VM_FD_COUNT && fds[count] >= 0) {
        count++;
    }
    tell(launcher, notice, fds, count);
}

/* --- guests --- */

static struct guest *guest_find(struct launcher *launcher, const struct digest *vm)
{
    struct guest *guest = launcher->guests;

    while (guest && !digest_equal(&guest->fence.record.vm, vm)) {
        guest = guest->next;
    }
    return guest;
}

static void log_guest(const struct guest *guest, const char *event)
{
    log_event(LOG_NOTICE, event, "vm=%s generation=%" PRIu64 " state=%s pid=%d",
              hex_short(digest_view(&guest->fence.record.vm)).text, guest->fence.record.generation,
              guest_state_name(guest->fence.state), (int)guest->process.pid);
}

void launcher_remove_guest(struct launcher *launcher, struct guest *guest)
{
    struct guest **at = &launcher->guests;

    while (*at != guest) {
        at = &(*at)->next;
    }
    *at = guest->next;
    remember(launcher, &guest->fence.record);
    for (struct helper_process *helper = launcher->helpers; helper; helper = helper->next) {
        if (helper->fence == &guest->fence) {
            helper_process_orphan(helper, launcher_now_ms());
        }
    }
    launcher->slot_users[guest->uid_slot]--;
    launcher->guest_count--;
    launcher->memory_mib -= guest->memory_mib;
    guest_free(guest);
}

void launcher_tell_fenced(struct launcher *launcher, struct guest *guest)
{
    if (guest->owes_state) {
        guest->owes_state = false;
        log_guest(guest, "vm-fenced");
        tell_state(launcher, guest);
    }
}

void launcher_look(struct launcher *launcher, struct guest *guest)
{
    if (guest->witness_fd >= 0 && guest_watch(guest)) {
        guest_enforce(guest, fence_resumed(&guest->fence));
        launcher_tell_fenced(launcher, guest);
    }
}

void launcher_collect(struct launcher *launcher, struct guest *guest)
{
    struct launcher_notice notice = {
        .kind = LAUNCHER_GONE,
        .vm = guest->fence.record.vm,
        .generation = guest->fence.record.generation,
        .registration = guest->fence.record.registration,
        .was_killed = guest->was_killed,
    };

    if (guest_collect(guest, notice.detail)) {
        log_event(LOG_NOTICE, "vm-ended", "vm=%s generation=%" PRIu64 " killed=%d detail=\"%s\"",
                  hex_short(digest_view(&notice.vm)).text, notice.generation, notice.was_killed,
                  notice.detail);
        tell(launcher, &notice, NULL, 0);
        launcher_remove_guest(launcher, guest);
    }
}

/* --- their helpers --- */

static enum status helper_add(struct launcher *launcher, struct guest *guest, enum helper_kind kind,
                              int *ret_socket, struct refusal *refusal)
{
    OWN(helper_process) struct helper_process *helper = NULL;

    TRY(helper_process_start(&launcher->settings->guests, guest, kind, &helper, ret_socket,
                             refusal));
    TRY(launcher_watch(launcher, helper->process.pidfd));
    launcher->slot_users[helper->uid_slot]++;
    helper->next = launcher->helpers;
    launcher->helpers = TAKE(helper);
    return STATUS_OK;
}

void launcher_collect_helper(struct launcher *launcher, int fd)
{
    struct helper_process **at = &launcher->helpers, *helper;

    while (*at && (*at)->process.pidfd != fd) {
        at = &(*at)->next;
    }
    helper = *at;
    if (helper && helper_process_collect(helper)) {
        struct guest *guest = guest_find(launcher, &helper->fence->record.vm);

        /* Nothing could bring its PCRs back, and it could neither migrate nor be suspended. */
        if (helper->kind == HELPER_TPM && guest && helper->fence == &guest->fence) {
            guest->lost_tpm = true;
            guest_signal_process(&guest->process, fence_destroy(&guest->fence));
        }
        *at = helper->next;
        launcher->slot_users[helper->uid_slot]--;
        helper_process_free(helper);
    }
}

/* --- requests --- */

static enum status check_prepare(const struct launcher_settings *settings,
                                 const struct launcher_request *request, struct refusal *refusal)
{
    if (request->prepare_ms > settings->prepare_max_ms) {
        return refuse(refusal, REFUSAL_LIMIT, "%u ms without a grant; at most %" PRIu64,
                      request->prepare_ms, settings->prepare_max_ms);
    }
    return STATUS_OK;
}

static enum status check_start(struct launcher *launcher, const struct launcher_request *request,
                               struct refusal *refusal)
{
    const struct launcher_settings *settings = launcher->settings;

    if (guest_find(launcher, &request->vm)) {
        return refuse(refusal, REFUSAL_ALREADY_EXISTS, "this VM is here already");
    }
    TRY(grant_check_start(remembered_find(launcher, &request->vm), request->generation, refusal));
    if (launcher->guest_count >= settings->guest_count_max) {
        return refuse(refusal, REFUSAL_LIMIT, "%u VMs are here already", launcher->guest_count);
    }
    if (launcher->memory_mib + request->machine.memory_mib > settings->memory_mib_max) {
        return refuse(refusal, REFUSAL_LIMIT, "%" PRIu64 " MiB of %" PRIu64 " are in use",
                      launcher->memory_mib, settings->memory_mib_max);
    }
    return check_prepare(settings, request, refusal);
}

static enum status do_start(struct launcher *launcher, const struct launcher_request *request,
                            struct refusal *refusal)
{
    OWN(guest) struct guest *guest = NULL;
    unsigned slot = 0;

    TRY(check_start(launcher, request, refusal));
    for (struct helper_process *helper = launcher->helpers; helper; helper = helper->next) {
        if (digest_equal(&helper->fence->record.vm, &request->vm)) {
            guest_signal_process(&helper->process, FENCE_KILL);
        }
    }
    while (launcher->slot_users[slot] > 0) {
        if (++slot == GUESTS_MAX) {
            return refuse(refusal, REFUSAL_LIMIT, "the disks of VMs that ended hold all users");
        }
    }
    TRY(guest_start(&launcher->settings->guests, request, slot, launcher->message.fds,
                    launcher_now_ms(), &guest, refusal));
    TRY(launcher_watch(launcher, guest->process.pidfd));
    TRY(launcher_watch(launcher, guest->process.output));
    TRY(launcher_watch(launcher, guest->witness_fd));
    if (request->machine.options & MACHINE_VTPM) {
        TRY(helper_add(launcher, guest, HELPER_TPM, &guest->tpm_state_fd, refusal));
    }
    if (request->has_disk) {
        const enum status status =
            helper_add(launcher, guest, HELPER_DISK, &guest->disk_fd, refusal);

        if (status != STATUS_OK && (request->machine.options & MACHINE_VTPM)) {
            helper_process_orphan(launcher->helpers, launcher_now_ms());
        }
        TRY(status);
    }
    launcher->slot_users[slot]++;
    launcher->guest_count++;
    launcher->memory_mib += guest->memory_mib;
    log_guest(guest, "vm-started");
    guest->next = launcher->guests;
    launcher->guests = TAKE(guest);
    return STATUS_OK;
}

static enum status do_grant(struct launcher *launcher, const struct launcher_request *request,
                            struct refusal *refusal)
{
    struct run_grant grant;
    struct guest *guest;
    uint64_t now = launcher_now_ms();
    enum guest_state before;

    TRY(launcher->verifier->verify(launcher->verifier->context, request->payload,
                                   launcher->lease.registration, &grant, refusal));
    guest = guest_find(launcher, &grant.vm);
    if (!guest) {
        return refuse(refusal, REFUSAL_NOT_FOUND, "no such VM here");
    }
    TRY(grant_check(&guest->fence.record, &grant, &launcher->lease, now, refusal));
    before = guest->fence.state;
    if (before == GUEST_KILLED) {
        return refuse(refusal, REFUSAL_WRONG_STATE, "the VM was killed");
    }
    guest_signal(guest, fence_grant(&guest->fence, &grant, &launcher->lease, now));
    if (before != guest->fence.state) {
        log_guest(guest, "vm-granted");
    }
    return STATUS_OK;
}

static enum status do_vm(struct launcher *launcher, const struct launcher_request *request,
                         struct refusal *refusal)
{
    struct guest *guest = guest_find(launcher, &request->vm);
    enum fence_signal signal = FENCE_NO_SIGNAL;
    enum status status = STATUS_OK;

    if (!guest) {
        return refuse(refusal, REFUSAL_NOT_FOUND, "no such VM here");
    }
    /* What QEMU said before this counts for the state before this. */
    launcher_look(launcher, guest);
    if (request->kind == LAUNCHER_SETTLE) {
        status = fence_settle(&guest->fence);
    } else if (request->kind == LAUNCHER_FREEZE) {
        status = fence_freeze(&guest->fence, &signal);
    } else if (request->kind == LAUNCHER_KEEP_DISK) {
        status = fence_keep_disk(&guest->fence, &launcher->lease);
    } else {
        signal = fence_destroy(&guest->fence);
    }
    if (status != STATUS_OK) {
        return refuse(refusal, REFUSAL_WRONG_STATE, "the VM is %s",
                      guest_state_name(guest->fence.state));
    }
    guest_signal(guest, signal);
    log_guest(guest, request->kind == LAUNCHER_SETTLE      ? "vm-settled"
                     : request->kind == LAUNCHER_FREEZE    ? "vm-frozen"
                     : request->kind == LAUNCHER_KEEP_DISK ? "vm-disk-kept"
                                                           : "vm-destroyed");
    return STATUS_OK;
}

static enum status do_prolong(struct launcher *launcher, const struct launcher_request *request,
                              struct refusal *refusal)
{
    struct guest *guest = guest_find(launcher, &request->vm);

    TRY(check_prepare(launcher->settings, request, refusal));
    if (!guest) {
        return refuse(refusal, REFUSAL_NOT_FOUND, "no such VM here");
    }
    if (fence_prolong(&guest->fence, launcher_now_ms() + request->prepare_ms) != STATUS_OK) {
        return refuse(refusal, REFUSAL_WRONG_STATE, "the VM is %s",
                      guest_state_name(guest->fence.state));
    }
    return STATUS_OK;
}

/* One that is there may hang. Its successor starts at once, but they do not pile up. */
static enum status monitor_replace(struct launcher *launcher, struct guest *guest, int *ret_fd,
                                   struct refusal *refusal)
{
    unsigned count = 0;

    for (struct helper_process *helper = launcher->helpers; helper; helper = helper->next) {
        if (helper->kind == HELPER_MONITOR && helper->fence == &guest->fence) {
            guest_signal_process(&helper->process, FENCE_KILL);
            count++;
        }
    }
    return count > 1 ? refuse(refusal, REFUSAL_LIMIT, "its last monitors have not ended yet")
                     : helper_add(launcher, guest, HELPER_MONITOR, ret_fd, refusal);
}

static enum status do_health(struct launcher *launcher, const struct launcher_request *request,
                             struct launcher_notice *answer, int *ret_fd)
{
    struct guest *guest = guest_find(launcher, &request->vm);
    char path[32];

    if (!guest) {
        return refuse(&answer->refusal, REFUSAL_NOT_FOUND, "no such VM here");
    }
    if (request->kind == LAUNCHER_TOKEN_PORT) {
        *ret_fd = fcntl(guest->token_fd, F_DUPFD_CLOEXEC, 0);
        return *ret_fd >= 0 ? STATUS_OK : STATUS_IO;
    }
    if (request->kind == LAUNCHER_MONITOR) {
        return monitor_replace(launcher, guest, ret_fd, &answer->refusal);
    }
    launcher_look(launcher, guest);
    answer->reset_count = guest->witness.reset_count;
    /* It has not been collected, so the number is still its own. */
    (void)snprintf(path, sizeof path, "/proc/%d/task", (int)guest->process.pid);
    *ret_fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    return *ret_fd >= 0 ? STATUS_OK : STATUS_IO;
}

static void do_list(struct launcher *launcher, const struct launcher_request *request)
{
    for (const struct guest *guest = launcher->guests; guest; guest = guest->next) {
        const struct grant_record *record = &guest->fence.record;
        const struct launcher_notice notice = {
            .kind = LAUNCHER_INVENTORY,
            .tag = request->tag,
            .vm = record->vm,
            .generation = record->generation,
            .registration = record->registration,
            .state = guest->fence.state,
            .deadline_ms = record->deadline_ms,
            .memory_mib = guest->memory_mib,
            .has_run = record->has_run,
        };

        tell_with_fds(launcher, &notice, guest, request->knows_setup);
    }
}

static enum status do_trust(struct launcher *launcher, const struct launcher_request *request,
                            struct refusal *refusal)
{
    bool is_new_epoch;

    TRY(launcher->verifier->trust(launcher->verifier->context, request->payload, &is_new_epoch,
                                  refusal));
    if (is_new_epoch) {
        /* Its registrations may begin at 1 again. None of them prolongs what ran under an older
         * registration of the same number. */
        launcher->lease = (struct lease_mark){0};
        for (struct guest *guest = launcher->guests; guest; guest = guest->next) {
            guest->fence.record.registration = 0;
        }
        for (struct helper_process *helper = launcher->helpers; helper; helper = helper->next) {
            helper->last_fence.record.registration = 0;
        }
    }
    return STATUS_OK;
}

static enum status do_lease(struct launcher *launcher, const struct launcher_request *request,
                            struct refusal *refusal)
{
    const struct lease_mark lease = {request->registration, request->renewed_ms};
    uint64_t now = launcher_now_ms();

    TRY(lease_mark_check(&launcher->lease, &lease, now, refusal));
    launcher->lease = lease;
    for (struct helper_process *helper = launcher->helpers; helper; helper = helper->next) {
        grant_renew(&helper->last_fence.record, &lease);
    }
    for (struct guest *guest = launcher->guests; guest; guest = guest->next) {
        enum guest_state before = guest->fence.state;

        guest_signal(guest, fence_renew(&guest->fence, &lease, now));
        if (before != guest->fence.state) {
            log_guest(guest, "vm-renewed");
        }
    }
    return STATUS_OK;
}

static enum status request_do(struct launcher *launcher, const struct launcher_request *request,
                              struct launcher_notice *answer, int *ret_fd)
{
    struct refusal *refusal = &answer->refusal;

    if (launcher->message.fd_count != launcher_request_fd_count(request)) {
        return refuse(refusal, REFUSAL_MALFORMED, "%u descriptors", launcher->message.fd_count);
    }
    switch (request->kind) {
    case LAUNCHER_TRUST:
        return do_trust(launcher, request, refusal);
    case LAUNCHER_LEASE:
        return do_lease(launcher, request, refusal);
    case LAUNCHER_START:
        return do_start(launcher, request, refusal);
    case LAUNCHER_GRANT:
        return do_grant(launcher, request, refusal);
    case LAUNCHER_SETTLE:
    case LAUNCHER_FREEZE:
    case LAUNCHER_DESTROY:
    case LAUNCHER_KEEP_DISK:
        return do_vm(launcher, request, refusal);
    case LAUNCHER_PROLONG:
        return do_prolong(launcher, request, refusal);
    case LAUNCHER_INSPECT:
    case LAUNCHER_MONITOR:
    case LAUNCHER_TOKEN_PORT:
        return do_health(launcher, request, answer, ret_fd);
    case LAUNCHER_SWITCHES:
        if (request->index >= launcher->settings->switch_fd_count) {
            return STATUS_OK;
        }
        *ret_fd = fcntl(launcher->settings->switch_fds[request->index], F_DUPFD_CLOEXEC, 0);
        return *ret_fd >= 0 ? STATUS_OK : STATUS_IO;
    case LAUNCHER_LIST:
        do_list(launcher, request);
        return STATUS_OK;
    }
    return STATUS_MALFORMED;
}

static void request_answer(struct launcher *launcher, const struct launcher_request *request)
{
    struct launcher_notice answer = {.kind = LAUNCHER_ANSWER, .tag = request->tag};
    OWN(fd) int fd = -1;

    answer.status = request_do(launcher, request, &answer, &fd);
    if (answer.status != STATUS_OK) {
        log_event(LOG_WARNING, "request-refused", "kind=%d reason=%s detail=\"%s\"",
                  (int)request->kind, refusal_name(answer.refusal.code), answer.refusal.detail);
    }
    if (answer.status == STATUS_OK && request->kind == LAUNCHER_START) {
        tell_with_fds(launcher, &answer, launcher->guests, true);
    } else {
        tell(launcher, &answer, &fd, answer.status == STATUS_OK && fd >= 0);
    }
}

void launcher_read_request(struct launcher *launcher)
{
    struct launcher_request request;
    enum status status = channel_receive(launcher->agent.channel, &launcher->message);

    if (status == STATUS_BUSY) {
        return;
    }
    if (status == STATUS_OK) {
        status = launcher_request_parse(
            (struct view){launcher->message.data, launcher->message.size}, &request);
    }
    if (status == STATUS_OK) {
        request_answer(launcher, &request);
    } else {
        /* An agent that closes its channel or talks nonsense is of no use; the next may be. */
        if (status != STATUS_CLOSED) {
            log_event(LOG_WARNING, "agent-misbehaved", "status=\"%s\"", status_text(status));
        }
        (void)epoll_ctl(launcher->epoll_fd, EPOLL_CTL_DEL, launcher->agent.channel, NULL);
        if (!launcher->is_stopping) {
            child_kill(&launcher->agent);
        }
    }
    channel_message_close_fds(&launcher->message);
}

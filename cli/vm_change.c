/* `vm stop`, `start`, `reboot`, `allow` and `delete`. */
#include "cli/commands.h"
#include "cli/guest_options.h"
#include "cli/perimeter.h"
#include "cli/size_text.h"
#include "cli/vm.h"
#include "cli/vm_ssh.h"

#include "lib/base/protobuf.h"

#include <stdio.h>

enum { GRACE_DEFAULT_S = 60, GRACE_MAX_S = 3600 };

enum exit_code vm_change_listed(const struct cli *cli, struct cli_session *session,
                                const char *what, const Tccp__VmStatus *vm,
                                Tccp__AdminRequest *request, ProtobufCBinaryData *id,
                                struct vm_subject *ret_subject, Tccp__AdminResponse **ret_response)
{
    enum exit_code exit_code;

    if (digest_of_view(protobuf_view(vm->vm), &ret_subject->vm) != STATUS_OK) {
        return report(cli, EXIT_FAILED, "", "cannot %s: the coordinator gives it no id", what);
    }
    (void)snprintf(ret_subject->name, sizeof ret_subject->name, "%s", vm->name);
    ret_subject->disk_lasts = vm->disk_lasts;
    *id = protobuf_data(digest_view(&ret_subject->vm));
    exit_code = session_ask(session, SESSION_CHANGE, what, request, ret_response);
    if (exit_code == EXIT_DONE && (*ret_response)->kind_case != TCCP__ADMIN_RESPONSE__KIND_DONE) {
        exit_code = report(cli, EXIT_FAILED, "", "cannot %s: the answer is of another kind", what);
    }
    return exit_code;
}

enum exit_code vm_change(const struct cli *cli, struct cli_session *session, const char *what,
                         Tccp__AdminRequest *request, ProtobufCBinaryData *id,
                         struct vm_subject *ret_subject, Tccp__AdminResponse **ret_response)
{
    OWN(admin_response) Tccp__AdminResponse *vms = NULL;
    const Tccp__VmStatus *vm;
    const enum exit_code exit_code =
        vm_look_up(cli, session, argument_at(cli, 0), false, &vms, &vm);

    return exit_code == EXIT_DONE
               ? vm_change_listed(cli, session, what, vm, request, id, ret_subject, ret_response)
               : exit_code;
}

/* wait: what --wait waits for, without its subject; NULL: for nothing but the answer. */
static enum exit_code change(struct cli *cli, const char *what, Tccp__AdminRequest *request,
                             ProtobufCBinaryData *id, const struct vm_wait *wait,
                             struct vm_subject *ret_subject)
{
    OWN(cli_session) struct cli_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    enum exit_code exit_code = cli_session_open(cli, false, &session);

    if (exit_code == EXIT_DONE) {
        exit_code = vm_change(cli, session, what, request, id, ret_subject, &response);
    }
    if (exit_code == EXIT_DONE && wait && option_is_set(cli, "wait")) {
        struct vm_wait about = *wait;

        about.subject = ret_subject;
        about.hint = "it goes on: `tccpctl vm get` shows what becomes of it";
        vm_wait_patiently(cli, session);
        exit_code = vm_wait(cli, session, &about);
    }
    return exit_code == EXIT_DONE ? done_show(cli, response->done) : exit_code;
}

/* --- power --- */

/* Who waits for a given time sees the end, also of a guest that ignores its button. */
static uint64_t grace_default_s(const struct cli *cli)
{
    const bool is_bounded = option_is_set(cli, "wait") && option_is_set(cli, "timeout");

    return is_bounded && cli->timeout_s / 2 < GRACE_DEFAULT_S ? cli->timeout_s / 2
                                                              : GRACE_DEFAULT_S;
}

static enum exit_code grace_read(const struct cli *cli, uint64_t *ret_grace_ms)
{
    uint64_t grace_s = option_is_set(cli, "force") ? 0 : grace_default_s(cli);
    enum exit_code exit_code;

    if (option_is_set(cli, "force") && option_is_set(cli, "grace")) {
        return report_usage(cli, "--force gives no --grace: take one of the two");
    }
    exit_code = option_duration(cli, "grace", GRACE_MAX_S, &grace_s);
    *ret_grace_ms = grace_s * 1000;
    return exit_code;
}

static enum exit_code stop_confirm(const struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__VmStatus *vm;
    char question[REQUEST_NAME_LENGTH_MAX + 160];
    const enum exit_code exit_code = vm_look_up_once(cli, &response, &vm);

    /* One that does not run has written nothing that could be lost. */
    if (exit_code != EXIT_DONE || vm->disk_lasts || vm_has_ended(vm) || vm_is_in(vm, "launching")) {
        return exit_code;
    }
    (void)snprintf(question, sizeof question,
                   "Stop %s? All that it wrote since its start is lost: its disk ends with it; "
                   "go on",
                   vm->name);
    return confirm(cli, question);
}

static enum exit_code look_for_end(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    (void)argument;
    *ret_is_over = vm_has_ended(vm);
    return EXIT_DONE;
}

enum exit_code vm_stop(struct cli *cli)
{
    static const struct vm_wait wait = {
        .until = "has ended", .look = look_for_end, .takes_end = true};
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmStop stop = TCCP__VM_STOP__INIT;
    struct vm_subject subject;
    const bool asks = can_ask(cli);
    enum exit_code exit_code = grace_read(cli, &stop.grace_ms);

    if (exit_code == EXIT_DONE && asks) {
        exit_code = stop_confirm(cli);
    }
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VM_STOP;
    request.vm_stop = &stop;
    exit_code = change(cli, "stop the VM", &request, &stop.vm, &wait, &subject);
    if (exit_code == EXIT_DONE && subject.disk_lasts) {
        note(cli, "%s keeps its disk: `tccpctl vm start %s` goes on from it", subject.name,
             argument_at(cli, 0));
    } else if (exit_code == EXIT_DONE && !asks) {
        note(cli, "%s ends: all that it wrote since its start is lost", argument_at(cli, 0));
    }
    return exit_code;
}

static enum exit_code look_for_run(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    (void)argument;
    *ret_is_over = !vm_is_in(vm, "launching");
    return EXIT_DONE;
}

enum exit_code vm_start(struct cli *cli)
{
    static const struct vm_wait wait = {.until = "runs", .look = look_for_run};
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmStart start = TCCP__VM_START__INIT;
    const char *node = option_value(cli, "node");
    struct vm_subject subject;
    enum exit_code exit_code;

    start.node = protobuf_string(node ? node : "");
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VM_START;
    request.vm_start = &start;
    exit_code = change(cli, "start the VM", &request, &start.vm, &wait, &subject);
    if (exit_code == EXIT_DONE) {
        note(cli, "%s starts %s: `tccpctl vm get %s` shows what becomes of it", argument_at(cli, 0),
             subject.disk_lasts ? "from its disk" : "anew from its image", argument_at(cli, 0));
    }
    return exit_code;
}

static enum exit_code look_for_reset(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    (void)argument;
    *ret_is_over = !vm->reboot_pending;
    return EXIT_DONE;
}

enum exit_code vm_reboot(struct cli *cli)
{
    static const struct vm_wait wait = {.until = "was reset", .look = look_for_reset};
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmReboot reboot = TCCP__VM_REBOOT__INIT;
    struct vm_subject subject;
    enum exit_code exit_code = grace_read(cli, &reboot.grace_ms);

    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VM_REBOOT;
    request.vm_reboot = &reboot;
    return exit_code == EXIT_DONE
               ? change(cli, "reboot the VM", &request, &reboot.vm, &wait, &subject)
               : exit_code;
}

/* --- the firewall --- */

static enum exit_code look_for_rules(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    (void)argument;
    *ret_is_over = !vm->allow_pending;
    return EXIT_DONE;
}

enum exit_code vm_allow(struct cli *cli)
{
    static const struct vm_wait wait = {
        .until = "has the rules", .look = look_for_rules, .takes_end = true};
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmAllow allow = TCCP__VM_ALLOW__INIT;
    struct vm_subject subject;
    struct firewall firewall;
    struct firewall_text rules;
    enum exit_code exit_code =
        firewall_read(cli, cli->arguments + 1, cli->argument_count - 1, &firewall);

    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    rules = firewall_show(&firewall);
    allow.allow = rules.text;
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VM_ALLOW;
    request.vm_allow = &allow;
    exit_code = change(cli, "change who reaches the VM", &request, &allow.vm, &wait, &subject);
    if (exit_code == EXIT_DONE) {
        note(cli, "%s lets in: %s%s", argument_at(cli, 0), rules.text,
             firewall_opens_tcp(&firewall, SSH_PORT) ? "" : "; ssh is not among it");
    }
    return exit_code;
}

/* --- for good --- */

static enum exit_code delete_confirm(const struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__VmStatus *vm = NULL;
    char loss[96] = "", question[REQUEST_NAME_LENGTH_MAX + 192];
    const enum exit_code exit_code =
        can_ask(cli) ? vm_look_up_once(cli, &response, &vm) : EXIT_DONE;

    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    if (!vm) {
        (void)snprintf(loss, sizeof loss, ", and all that it wrote is lost");
    } else if (vm->disk_lasts) {
        (void)snprintf(loss, sizeof loss,
                       ", and its disk of %s is erased with all that it ever wrote",
                       size_show(vm->disk_size).text);
    }
    (void)snprintf(question, sizeof question, "Delete %s? It can never be started again%s; go on",
                   argument_at(cli, 0), loss);
    return confirm(cli, question);
}

enum exit_code vm_delete_run(struct cli *cli)
{
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmDelete delete_request = TCCP__VM_DELETE__INIT;
    struct vm_subject subject;
    enum exit_code exit_code = delete_confirm(cli);

    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VM_DELETE;
    request.vm_delete = &delete_request;
    exit_code = change(cli, "delete the VM", &request, &delete_request.vm, NULL, &subject);
    if (exit_code == EXIT_DONE && subject.disk_lasts) {
        note(cli,
             "the disk of %s is erased as soon as a node reaches its files: `tccpctl vm list "
             "--all` says so until then",
             subject.name);
    }
    return exit_code;
}

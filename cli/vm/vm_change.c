/* `vm stop`, `start`, `reboot`, `suspend`, `resume`, `allow`, `resize` and `delete`. */
#include "cli/common/output.h"
#include "cli/common/result.h"
#include "cli/common/vm_command.h"
#include "cli/disk/disk_deletion.h"
#include "cli/image/image_platform.h"
#include "cli/ssh/vm_ssh.h"
#include "cli/vm/spec_reader.h"
#include "cli/vm/vm_commands.h"
#include "cli/vm/vm_several.h"

#include "lib/client/base/size_text.h"
#include "lib/client/base/wire.h"
#include "lib/client/disk/snapshot.h"
#include "lib/client/launch/rescue_start.h"
#include "lib/client/vm/vm_change.h"
#include "lib/client/vm/vm_plan.h"
#include "lib/client/vm/vm_tpm.h"
#include "lib/protocol/vm/rescue_boot.h"

#include <stdio.h>

/* --- power --- */

/* What a stop would destroy, if that needs consent, or else NULL. A script has to pass --yes only
 * to discard saved memory, which no release could do. */
static const char *stop_loss(const struct cli *cli, const Tccp__VmStatus *vm)
{
    if (*vm->suspension) {
        return "That discards its saved memory, which to the guest is a power cut";
    }
    /* One that does not run has written nothing that could be lost. */
    if (!can_ask(cli) || vm->disk_lasts || vm_has_ended(vm) || vm_is_in(vm, WIRE_VM_LAUNCHING)) {
        return NULL;
    }
    return "Its disk is ephemeral, so all that it wrote since its start is lost";
}

static bool stop_warn(const struct cli *cli, const Tccp__VmStatus *vm)
{
    const struct client_context telling = question_context(cli);
    const char *loss = stop_loss(cli, vm);

    if (loss) {
        client_note(&telling, "%s: %s.", vm->name, loss);
    }
    return loss != NULL;
}

static enum exit_code stop_confirm(const struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__VmStatus *vm;
    const char *loss;

    CLI_TRY(vm_look_up_once(cli, &response, &vm));
    loss = stop_loss(cli, vm);
    return loss ? confirm(cli, "Stop %s? %s. Continue", vm->name, loss) : EXIT_DONE;
}

static enum exit_code stop_request(const struct cli *cli, struct client_session *session,
                                   const struct vm_target *target, struct vm_result *result)
{
    uint64_t grace_ms = 0;

    CLI_TRY(grace_read(cli, vm_target_of(cli).waits, &grace_ms));
    return client_vm_stop(session, target, grace_ms, result);
}

static enum exit_code stop_await(struct client_session *session, const struct vm_result *result)
{
    OWN(admin_response) Tccp__AdminResponse *listing = NULL;
    const Tccp__VmStatus *vm;

    if (!result->response) {
        return EXIT_DONE;
    }
    CLI_TRY(vm_wait_for_stop(session, &result->subject, NULL));
    CLI_TRY(vm_look_up(session, hex_digest(&result->subject.vm).text, false, &listing, &vm));
    if (vm_has_ended(vm) && vm->disk && vm->disk->state && vm->disk->state->writer != 0 &&
        !vm->disk->state->closed) {
        client_warn(session_context(session), "disk-not-closed",
                    "%s has ended without closing its disk, so its last writes can still be lost, "
                    "as in a power cut",
                    vm->name);
    }
    return EXIT_DONE;
}

static enum exit_code stop_show(const struct cli *cli, const struct vm_result *result)
{
    if (!result->response) {
        return vm_has_ended(result->vm)
                   ? unchanged_show(cli, "%s is not running", argument_at(cli, 0))
                   : unchanged_show(cli, "it is no longer necessary to stop the VM");
    }
    CLI_TRY(done_show(cli, result->response->done));
    result_print(cli, "%s %s", result->vm->name,
                 vm_target_of(cli).waits ? "has stopped" : "is being stopped");
    if (result->vm->disk_lasts) {
        note(cli, "%s keeps its disk: `tccpctl vm start %s` continues from it", result->vm->name,
             vm_argument(cli).text);
    } else if (!can_ask(cli)) {
        note(cli, "%s is ephemeral: all that it wrote since its start is lost",
             argument_at(cli, 0));
    }
    return EXIT_DONE;
}

static enum exit_code stop_one(const struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result result = {0};
    const struct vm_target target = vm_target_of(cli);

    if (!cli->assume_yes) {
        CLI_TRY(stop_confirm(cli));
    }
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(stop_request(cli, session, &target, &result));
    return stop_show(cli, &result);
}

enum exit_code vm_stop(struct cli *cli)
{
    static const struct vm_verb verb = {"Stop",     stop_warn, stop_request,
                                        stop_await, stop_show, stop_one};
    uint64_t grace_ms;

    /* A wrong option is reported before anybody types a passphrase. */
    CLI_TRY(grace_read(cli, false, &grace_ms));
    return vm_verb_run(cli, &verb);
}

static void start_tell(const struct cli *cli, const Tccp__VmStatus *vm)
{
    const char *word = argument_at(cli, 0), *restore = vm->disk ? vm->disk->restore : "";
    const bool has_waited = vm_target_of(cli).waits;

    if (*vm->suspension) {
        note(cli, "%s continues from its saved memory", word);
        return;
    }
    note(cli, "%s %s %s%s: `tccpctl vm get %s` shows its %s", word, has_waited ? "runs" : "starts",
         *restore         ? "from the snapshot "
         : vm->disk_lasts ? "from its disk"
                          : "again from its image",
         restore, vm_argument(cli).text, has_waited ? "state" : "progress");
}

/* There is nothing to start, but that must not read as if the VM were known to run. */
static enum exit_code unconfirmed_show(const struct cli *cli, const Tccp__VmStatus *vm)
{
    static const struct column columns[] = {{NULL, NULL, 0}};
    OWN(value) struct value *object = value_object();

    client_alert(&cli->client, "vm-unconfirmed",
                 "%s has already been started, so nothing was changed; %s", vm->name, vm->detail);
    value_set_bool(object, "changed", false);
    value_set_string(object, "detail", vm->detail);
    return cli->format == FORMAT_JSON || cli->format == FORMAT_YAML
               ? output_object(cli, object, columns)
               : EXIT_DONE;
}

static enum exit_code start_show(const struct cli *cli, const struct vm_result *result)
{
    if (result->response) {
        CLI_TRY(done_show(cli, result->response->done));
        start_tell(cli, result->vm);
        return EXIT_DONE;
    }
    return wire_run_is_in_doubt(result->vm)
               ? unconfirmed_show(cli, result->vm)
               : unchanged_show(cli, "%s has already been started", result->vm->name);
}

static enum exit_code rescue_run(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result result = {0};
    const struct vm_target target = vm_target_of(cli);
    const struct rescue_start request = {
        .directory = option_value(cli, "rescue"),
        .key_file = option_value(cli, "key-file"),
        .location = option_value(cli, "location"),
        .signed_by = option_value(cli, "signed-by"),
        .node = option_value(cli, "node"),
        .needs_closed_hosts =
            setting_needs_host_profile(cli) && !option_is_set(cli, "allow-ordinary-hosts"),
        .accepts_rollback = option_is_set(cli, "accept-rollback"),
    };

    if (target.if_needed) {
        return report_usage(cli, "--rescue and --if-needed exclude each other");
    }
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_vm_start_rescue(session, &target, &request, &result));
    CLI_TRY(done_show(cli, result.response->done));
    note(cli,
         "%s boots the rescue image, in which its own boot disk is "
         "/dev/disk/by-id/virtio-" RESCUE_BOOT_DISK_SERIAL
         ". After the repair, run `tccpctl vm stop %s` and `tccpctl vm start %s`",
         result.vm->name, vm_argument(cli).text, vm_argument(cli).text);
    return EXIT_DONE;
}

static enum exit_code start_request(const struct cli *cli, struct client_session *session,
                                    const struct vm_target *target, struct vm_result *result)
{
    const struct start_options options = {.node = option_value(cli, "node"),
                                          .accepts_rollback =
                                              option_is_set(cli, "accept-rollback")};

    return client_vm_start(session, target, &options, result);
}

static enum exit_code start_await(struct client_session *session, const struct vm_result *result)
{
    CLI_TRY(vm_wait_for_start(session, &result->subject, NULL));
    return vm_policy_verify(session, &result->subject.vm, true);
}

static enum exit_code start_one(const struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result result = {0};
    const struct vm_target target = vm_target_of(cli);

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(start_request(cli, session, &target, &result));
    return start_show(cli, &result);
}

enum exit_code vm_start(struct cli *cli)
{
    static const struct vm_verb verb = {"Start",     NULL,       start_request,
                                        start_await, start_show, start_one};

    if (option_is_set(cli, "rescue")) {
        return cli->argument_count == 1 ? rescue_run(cli)
                                        : report_usage(cli, "--rescue is for one VM at a time");
    }
    if (option_is_set(cli, "key-file") || option_is_set(cli, "location") ||
        option_is_set(cli, "signed-by") || option_is_set(cli, "allow-ordinary-hosts")) {
        return report_usage(
            cli, "--key-file, --location, --signed-by and --allow-ordinary-hosts need --rescue");
    }
    return vm_verb_run(cli, &verb);
}

enum exit_code vm_resume_run(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result result = {0};
    const struct vm_target target = vm_target_of(cli);
    const struct start_options options = {.node = option_value(cli, "node"),
                                          .accepts_replay = option_is_set(cli, "accept-replay")};
    uint64_t grace_s = 0;

    CLI_TRY(option_duration(cli, "for", HEALTH_GRACE_MAX_S, &grace_s));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_vm_resume(session, &target, &options, (uint32_t)grace_s, &result));
    if (!result.response || *result.vm->suspension) {
        return start_show(cli, &result);
    }
    result_print(cli, "%s is resumed: `tccpctl vm get %s` shows its health", result.vm->name,
                 vm_argument(cli).text);
    return done_show(cli, result.response->done);
}

enum exit_code vm_suspend(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result result = {0};
    const struct vm_target target = vm_target_of(cli);

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_vm_suspend(session, &target, &result));
    if (!result.response) {
        return unchanged_show(cli, "%s has already been suspended", result.vm->name);
    }
    CLI_TRY(done_show(cli, result.response->done));
    note(cli, "%s keeps its memory on its disk: `tccpctl vm resume %s` continues it",
         result.vm->name, vm_argument(cli).text);
    return EXIT_DONE;
}

enum exit_code vm_reboot(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result result = {0};
    const struct vm_target target = vm_target_of(cli);
    uint64_t grace_ms = 0;

    CLI_TRY(grace_read(cli, target.waits, &grace_ms));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_vm_reboot(session, &target, grace_ms, &result));
    result_print(cli, "%s %s", result.vm->name,
                 target.waits ? "has been reset" : "is being rebooted");
    return done_show(cli, result.response->done);
}

/* --- the firewall --- */

enum exit_code vm_allow(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result result = {0};
    const struct vm_target target = vm_target_of(cli);
    struct firewall firewall;

    CLI_TRY(firewall_read(cli, cli->arguments + 1, cli->argument_count - 1, &firewall));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_vm_allow(session, &target, &firewall, NULL, &result));
    CLI_TRY(done_show(cli, result.response->done));
    note(cli, "%s now allows: %s%s", argument_at(cli, 0), firewall_show(&firewall).text,
         firewall_opens_tcp(&firewall, SSH_PORT) ? "" : "; this does not include ssh");
    return EXIT_DONE;
}

/* --- memory and CPUs --- */

/* If the caller cannot open the VM, the resize itself says what stands in its way. */
static enum exit_code size_check(struct client_session *session, const char *word,
                                 uint32_t vcpu_count, uint64_t memory_size)
{
    OWN(owned_vm) struct owned_vm vm = {0};
    const Tccp__VmStatus *listed;
    struct refusal refusal;

    CLI_TRY(vm_look_up(session, word, true, &vm.response, &listed));
    return owned_vm_take(session, listed, &vm, &refusal) == STATUS_OK
               ? vm_warn_if_unfit(session, &vm, NULL, vcpu_count, memory_size)
               : EXIT_DONE;
}

enum exit_code vm_resize(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result result = {0};
    const struct vm_target target = vm_target_of(cli);
    uint32_t vcpu_count = 0;
    uint64_t memory_size = 0;

    CLI_TRY(machine_size_read(cli, &vcpu_count, &memory_size));
    if (vcpu_count == 0 && memory_size == 0) {
        return report_usage(cli, "--memory or --vcpu is needed");
    }
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(size_check(session, target.word, vcpu_count, memory_size));
    CLI_TRY(client_vm_resize(session, &target, vcpu_count, memory_size, &result));
    note(cli, "%s has %s and %u vCPU from its next start: `tccpctl vm start %s`", result.vm->name,
         size_show(memory_size ?: result.vm->memory_size).text, vcpu_count ?: result.vm->vcpu_count,
         vm_argument(cli).text);
    return done_show(cli, result.response->done);
}

/* --- for good --- */

struct loss {
    char text[sizeof(struct name_list) + 256];
};

/* `vm` is NULL if it was not looked up. */
static struct loss delete_loss(const Tccp__VmStatus *vm)
{
    struct loss loss = {"It can never be started again"};
    char *end = loss.text + strlen(loss.text);
    const size_t room = sizeof loss.text - strlen(loss.text);

    if (!vm) {
        (void)snprintf(end, room, ", and its disk is deleted with all that it wrote");
    } else if (vm->disk_lasts) {
        (void)snprintf(end, room, ", and its disk of %s is deleted with all that it ever wrote%s%s",
                       size_show(vm->disk_size).text,
                       vm->disk && vm->disk->n_snapshots ? ", and with its snapshots: " : "",
                       snapshot_names_of(listed_disk_at(vm, LISTED_BOOT_DISK).status).text);
    }
    return loss;
}

static void delete_announce(const struct cli *cli, const Tccp__VmStatus *vm)
{
    if (vm->disk_lasts) {
        disk_deletion_announce(cli, vm->disk);
    }
    if (vm->vtpm) {
        vm_tpm_warn(&cli->client, VTPM_DELETED);
    }
    if (vm->n_second_disks) {
        note(cli, "Its data disks are detached and kept: %s.", second_disk_names_of(vm).text);
    }
    if (vm->backed_up_at_s != 0) {
        note(cli, "Its scheduled backups are kept until you run `tccpctl vm backup delete`.");
    }
    if (vm_is_in(vm, WIRE_VM_RUNNING) && !vm->stop_pending) {
        note(cli, "%s is running, so this will be refused: run `tccpctl vm stop` first.", vm->name);
    }
}

static bool delete_warn(const struct cli *cli, const Tccp__VmStatus *vm)
{
    const struct client_context telling = question_context(cli);

    if (vm_is_in(vm, WIRE_VM_DELETED)) {
        return false;
    }
    if (can_ask(cli)) {
        client_note(&telling, "%s: %s.", vm->name, delete_loss(vm).text);
        delete_announce(cli, vm);
    }
    return true;
}

static enum exit_code delete_confirm(const struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__VmStatus *vm = NULL;

    if (can_ask(cli)) {
        CLI_TRY(vm_look_up_once(cli, &response, &vm));
        delete_announce(cli, vm);
    }
    return confirm(cli, "Delete %s? %s. Continue", argument_at(cli, 0), delete_loss(vm).text);
}

/* With --if-needed, a VM that is gone needs no confirmation. */
static enum exit_code absence_check(const struct cli *cli, bool *ret_is_gone)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result result = {0};

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_look_up_if_any(session, argument_at(cli, 0), false, &result.listing, &result.vm));
    *ret_is_gone = !result.vm || vm_is_in(result.vm, WIRE_VM_DELETED);
    return EXIT_DONE;
}

static void deletion_tell(const struct cli *cli, const Tccp__VmStatus *vm)
{
    if (disk_deletion_keeps(cli, vm->disk)) {
        disk_deletion_note_kept(cli, vm->vm);
    } else {
        note(
            cli,
            "the disk of %s is erased as soon as a node reaches its files; until then, `tccpctl vm "
            "list --all` lists it",
            vm->name);
    }
    if (!disk_deletion_keeps(cli, vm->disk) && vm->disk && vm->disk->n_snapshots) {
        note(cli, "its snapshots are erased too: %s", snapshot_names_of(vm->disk).text);
    }
    if (vm->backed_up_at_s != 0) {
        note(cli,
             "its backups stay, and no longer expire; `tccpctl vm backup delete %s` removes them, "
             "and needs --from for a bucket",
             hex_short(protobuf_view(vm->vm)).text);
    }
    if (vm->n_second_disks) {
        note(cli,
             "its data disks are detached and kept, and count against the quota until `tccpctl vm "
             "disk remove`: %s",
             second_disk_names_of(vm).text);
    }
}

static enum exit_code delete_request(const struct cli *cli, struct client_session *session,
                                     const struct vm_target *target, struct vm_result *result)
{
    const struct delete_options options = {option_is_set(cli, "erase-now"), can_ask(cli)};

    return client_vm_delete(session, target, &options, result);
}

static enum exit_code delete_show(const struct cli *cli, const struct vm_result *result)
{
    if (!result->response) {
        return unchanged_show(cli, "there is no such VM");
    }
    CLI_TRY(done_show(cli, result->response->done));
    result_print(cli, "%s is deleted", result->vm->name);
    if (result->vm->disk_lasts) {
        deletion_tell(cli, result->vm);
    }
    return EXIT_DONE;
}

static enum exit_code delete_one(const struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_result) struct vm_result result = {0};
    const struct vm_target target = vm_target_of(cli);
    bool is_gone = false;

    if (target.if_needed) {
        CLI_TRY(absence_check(cli, &is_gone));
    }
    if (!is_gone) {
        CLI_TRY(delete_confirm(cli));
        CLI_TRY(cli_session_open(cli, false, &session));
        CLI_TRY(delete_request(cli, session, &target, &result));
    }
    return delete_show(cli, &result);
}

enum exit_code vm_delete_run(struct cli *cli)
{
    static const struct vm_verb verb = {"Delete", delete_warn, delete_request,
                                        NULL,     delete_show, delete_one};

    return vm_verb_run(cli, &verb);
}

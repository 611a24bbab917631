/* `vm`: its verbs, and the two that show VMs. */
#include "cli/common/answer.h"
#include "cli/common/label_options.h"
#include "cli/common/output.h"
#include "cli/common/table.h"
#include "cli/common/vm_command.h"
#include "cli/console/last_lines.h"
#include "cli/disk/disk_deletion.h"
#include "cli/ssh/vm_ssh.h"
#include "cli/vm/vm_commands.h"
#include "cli/vm/vm_cpu.h"
#include "cli/vm/vm_launch.h"
#include "cli/vm/vm_migrate.h"

#include "lib/base/time_text.h"
#include "lib/client/base/wire.h"
#include "lib/client/vm/health_text.h"
#include "lib/client/vm/migration_text.h"
#include "lib/client/vm/owned_labels.h"
#include "lib/client/vm/vm_disk_text.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/protocol/vm/rescue_boot.h"
#include "lib/protocol/vm/vm_spec_forms.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { QUOTED_LINE_COUNT = 12, PANIC_LINE_COUNT = 40 /* its cause stands above its trace */ };
#define LINUX_PANIC "Kernel panic - "

static const struct column columns[] = {
    {"NAME", "name", 0},
    {"STATE", "state", 0},
    {"GENERATION", "generation", 0},
    {"VCPU", "vcpu_count", 0},
    {"MEMORY", "memory_size", COLUMN_BYTES},
    {"ADDRESS", "addresses", 0},
    {"HEALTH", "health", 0},
    {"GRACE ENDS", "health_grace_ends_at", COLUMN_ALONE},
    {"SINCE", "changed_at", 0},
    {"DETAIL", "detail", 0},
    {"NEXT", "next", COLUMN_ALONE},
    {"RECOVERY", "recovery", COLUMN_ALONE},
    {"RESTORE", "restore", COLUMN_ALONE},
    {"RESCUE IMAGE", "rescue_image", COLUMN_ALONE},
    {"NODE", "node", COLUMN_WIDE},
    {"PSEUDONYM", "pseudonym", COLUMN_WIDE},
    {"OWNER", "customer_name", COLUMN_WIDE},
    {"CUSTOMER", "customer", COLUMN_WIDE},
    {"VM", "vm", COLUMN_WIDE},
    {"EPOCH", "epoch", COLUMN_WIDE},
    {"MIGRATION", "migration", COLUMN_WIDE},
    {"LAST MIGRATION", "last_migration", COLUMN_WIDE},
    {"MOVED", "last_migration_done", COLUMN_WIDE},
    {"NETWORK", "networks", COLUMN_WIDE},
    {"ALLOW", "allow", COLUMN_WIDE | COLUMN_ALONE},
    {"PANICKED", "panicked_at", COLUMN_WIDE},
    {"HEALTH AT", "health_at", COLUMN_WIDE},
    {"SECOND KEY", "second_key", COLUMN_WIDE},
    {"CPU VENDOR", "cpu_vendor", COLUMN_WIDE | COLUMN_ALONE},
    {"CPU FEATURES", "cpu_features", COLUMN_WIDE | COLUMN_ALONE},
    {"DISK", "disk_size", COLUMN_WIDE | COLUMN_ALONE | COLUMN_BYTES},
    {"PERSISTENT", "disk_lasts", COLUMN_WIDE | COLUMN_ALONE},
    {"AUTHENTICATED", "disk_authenticated", COLUMN_ALONE},
    {"DATA DISKS", "second_disks", COLUMN_WIDE | COLUMN_ALONE},
    {"LABELS", "labels", COLUMN_WIDE | COLUMN_ALONE},
    {"BACKED UP", "backed_up_at", COLUMN_ALONE},
    {NULL, NULL, 0},
};

static const struct answer_rule card_rules[] = {
    {"address", .show = SHOW_OR_NULL},
    {"address6", .show = SHOW_OR_NULL},
    {0},
};

static const struct answer_rule vm_rules[] = {
    {"node", .show = SHOW_OR_NULL},
    {"epoch", .show = SHOW_OR_NULL},
    {"detail", .show = SHOW_OR_NULL},
    {"migration", .show = SHOW_OR_NULL},
    {"last_migration", .show = SHOW_OR_NULL},
    {"last_migration_done", .show = SHOW_OR_NULL, .set_with = "last_migration"},
    {"cards", .rules = card_rules},
    {"allow", .show = SHOW_OR_NULL},
    {"network_problem", .show = SHOW_OR_NULL},
    {"boot_condition", .show = SHOW_OR_NULL},
    {"second_key", .show = SHOW_OR_NULL},
    {"customer_name", .show = SHOW_OR_NULL},
    {"disk_size", .show = SHOW_OR_NULL},
    {"disk_condition", .show = SHOW_OR_NULL},
    {"disk_problem", .show = SHOW_NEVER},
    {"disk", .show = SHOW_NEVER},
    {"second_disks", .show = SHOW_NEVER},
    {"disk_name", .show = SHOW_OR_NULL},
    {"copied_size", .show = SHOW_IF_SET, .set_with = "copy_size"},
    {"copy_size", .show = SHOW_IF_SET},
    {"health", .show = SHOW_OR_NULL},
    {"health_response", .show = SHOW_OR_NULL},
    {"health_property", .show = SHOW_OR_NULL},
    {"actions", .show = SHOW_NEVER},
    {"migration_progress", .show = SHOW_NEVER},
    {"cpu", .show = SHOW_NEVER},
    {"vtpm", .show = SHOW_NEVER},
    {"machine_options", .show = SHOW_NEVER},
    {"mobility", .show = SHOW_NEVER},
    {"suspension", .show = SHOW_NEVER},
    {"request", .show = SHOW_NEVER},
    {"policy_change", .show = SHOW_NEVER},
    {"owner_table", .show = SHOW_NEVER},
    {"owner_list", .show = SHOW_NEVER},
    {"owner_number_floor", .show = SHOW_NEVER},
    {"owners_conflict", .show = SHOW_NEVER},
    {"owner_names", .show = SHOW_NEVER},
    {"owners_condition", .show = SHOW_IF_SET},
    {"launch_key", .show = SHOW_IF_SET},
    {"launch_policy", .show = SHOW_NEVER},
    {"forgotten_policy_number", .show = SHOW_IF_SET},
    {"rescue_image", .show = SHOW_OR_NULL},
    {"unreviewed_since_s", .show = SHOW_IF_SET},
    {"firewall_partial", .show = SHOW_IF_SET},
    {"deletion_forgotten", .show = SHOW_IF_SET},
    {"rollback_suspected_at_s", .show = SHOW_IF_SET},
    {"needs_consent", .show = SHOW_IF_SET},
    {"backed_up_at_s", .show = SHOW_IF_SET},
    {"backup_overdue", .show = SHOW_IF_SET},
    {"last_words", .show = SHOW_NEVER},
    {"signed_labels", .show = SHOW_NEVER},
    {"restart_pending", .show = SHOW_NEVER},
    {0},
};

/* Its cards' addresses and networks, and its second disks, as plain lists. */
static struct value *vm_value(const struct answer_plan *plan, const Tccp__VmStatus *vm)
{
    struct value *object = answer_plan_value(plan, &vm->base);
    struct value *addresses = value_list(), *networks = value_list();

    for (size_t i = 0; i < vm->n_cards; i++) {
        const char *const both[] = {vm->cards[i]->address, vm->cards[i]->address6};

        value_add(networks, value_string(vm->cards[i]->network));
        for (size_t family = 0; family < ARRAY_SIZE(both); family++) {
            if (*both[family]) {
                value_add(addresses, value_string(both[family]));
            }
        }
    }
    if (*vm->suspension) {
        value_set_string(object, "state", vm_state_word(vm));
    }
    value_set_bool(object, "disk_authenticated",
                   vm->disk_lasts || guest_format_has(vm->guest_version, FEATURE_EPHEMERAL_STORE));
    value_set(object, "addresses", addresses);
    value_set(object, "networks", networks);
    value_set(object, "second_disks", second_disks_value(vm));
    return object;
}

static void machine_options_set(struct value *object, const Tccp__VmStatus *vm)
{
    for (const struct vm_field *field = vm_fields; field->key; field++) {
        if (field->type == VM_FIELD_OPTION) {
            value_set_bool(object, field->json_key, vm_options_of_status(vm) & field->option);
        }
    }
}

/* `vm get` also has a line for each machine option. */
static enum exit_code vm_print(const struct cli *cli, const struct value *object)
{
    struct column all[ARRAY_SIZE(columns) + VM_FIELD_COUNT_MAX] = {0};
    size_t count = ARRAY_SIZE(columns) - 1;

    memcpy(all, columns, sizeof columns);
    for (const struct vm_field *field = vm_fields; field->key; field++) {
        if (field->type == VM_FIELD_OPTION) {
            all[count++] = (struct column){field->column, field->json_key, COLUMN_ALONE};
        }
    }
    return output_object(cli, object, all);
}

/* What matters most of a VM that the state has nothing to say about; NULL: nothing does. */
static const char *remark_on(const Tccp__VmStatus *vm)
{
    if (vm->stop_pending || vm->reboot_pending) {
        return vm->stop_pending ? "is being stopped" : "is being rebooted";
    }
    if (vm->panicked_at_s > vm->rebooted_at_s) {
        return "its kernel has panicked: see `tccpctl vm get`";
    }
    if (wire_boot_condition_of(vm->boot_condition) == WIRE_BOOT_RESET_LOOP) {
        return "the guest resets in a loop: see `tccpctl vm log`";
    }
    if (wire_boot_condition_of(vm->boot_condition) == WIRE_BOOT_SILENT && !*vm->network_problem) {
        return "the guest has printed nothing: it does not boot, or uses no serial console";
    }
    return *vm->network_problem ? vm->network_problem : NULL;
}

/* What a recovery is known to have lost, or NULL. */
static const char *loss_of(const Tccp__VmStatus *vm)
{
    if (vm->deletion_forgotten) {
        return "the recovery has undone its deletion: an owner runs `tccpctl vm delete` again";
    }
    return vm->firewall_partial
               ? "the coordinator has lost its latest firewall rules, which last only until it "
                 "stops or moves: an owner runs `tccpctl vm allow` again"
               : NULL;
}

static struct value *review_request(uint64_t since_s)
{
    return value_format(
        "the coordinator was recovered, and may have forgotten changes since %s: check firewalls, "
        "policies, disks, backups and deletions, and then run `tccpctl cluster acknowledge`",
        time_show(since_s <= TIME_TEXT_MAX_S ? since_s : 0).text);
}

/* For what has no column in a list, and must not be hidden by another remark. */
static void remark_prepend(struct value *object, const char *remark)
{
    const char *detail = value_string_at(object, "detail");

    value_set(object, "detail", value_format("%s%s%s", remark, *detail ? "; " : "", detail));
}

static struct value *vm_shown(const struct cli *cli, const struct answer_plan *plan,
                              const Tccp__VmStatus *vm)
{
    struct value *object = vm_value(plan, vm);
    const struct health_text health = health_remark(vm);
    struct phrase remark;
    /* A failed snapshot may stay for long, and must not hide what happens now. */
    const bool yields =
        wire_disk_condition_of(vm->disk_condition) == WIRE_DISK_SNAPSHOT_FAILED && remark_on(vm);

    machine_options_set(object, vm);
    if (migration_progress_of(vm)) {
        value_set(object, "migration_progress", migration_progress_value(vm->migration_progress));
    }
    /* All other remarks come from the node, and are out of date if that is silent. */
    if (wire_detail_is_unconfirmed(vm)) {
        value_set(object, "detail",
                  value_format("%s%s", vm->stop_pending ? "is being stopped; " : "", vm->detail));
    } else if (migration_progress_of(vm) && !*vm->detail) {
        value_set_string(object, "detail", migration_progress_show(vm->migration_progress).text);
    } else if (!yields && vm_disk_remark(vm, &remark)) {
        value_set_string(object, "detail", remark.text);
    } else if (*vm->health_response ||
               (*health.text && vm_is_in(vm, WIRE_VM_RUNNING) && !remark_on(vm))) {
        value_set_string(object, "detail", health.text);
    } else if (loss_of(vm) && !remark_on(vm)) {
        value_set(object, "detail",
                  value_format("%s%s%s", vm->detail, *vm->detail ? "; " : "", loss_of(vm)));
    } else if (!*vm->detail && remark_on(vm)) {
        value_set_string(object, "detail", remark_on(vm));
    }
    if (vm->rescue_image.len > 0) {
        remark_prepend(object, "rescue boot");
    }
    if (vm->needs_consent && vm_has_ended(vm)) {
        remark_prepend(object, "needs an owner's consent after a possible rollback");
    }
    if (vm->backup_overdue) {
        remark_prepend(object, "backup overdue");
    }
    if (*vm->health && (cli->format == FORMAT_TABLE || cli->format == FORMAT_WIDE)) {
        value_set_string(object, "health", health_verdict_show(vm, now_s()).text);
    }
    return object;
}

/* Not verified. Labels that cannot be read count as none. */
static void listed_labels_read(const Tccp__VmStatus *vm, struct signed_labels *ret_document)
{
    if (signed_labels_parse(protobuf_view(vm->signed_labels), ret_document, NULL) != STATUS_OK) {
        ret_document->labels.count = 0;
    }
}

/* Only owners get the launch request, without which labels cannot be verified. */
static enum exit_code labels_confirm(struct client_session *session, const Tccp__VmStatus *vm,
                                     bool *ret_are_good)
{
    *ret_are_good = true;
    return vm->signed_labels.len == 0 || session_is_staff(session)
               ? EXIT_DONE
               : owned_labels_confirm(session, vm, ret_are_good);
}

struct vm_table {
    struct output_rows rows;
    struct answer_plan plan;
    uint64_t unreviewed_since_s;
};

/* A verification costs a request, so VMs that the filter rejects anyway get none. */
static enum exit_code row_prepare(void *argument, struct client_session *session,
                                  Tccp__VmStatus *vm)
{
    const struct vm_table *table = argument;
    struct signed_labels document;
    bool are_good = false;

    listed_labels_read(vm, &document);
    if (label_filter_matches(table->rows.cli, &document.labels)) {
        CLI_TRY(labels_confirm(session, vm, &are_good));
    }
    if (!are_good) {
        vm->signed_labels.len = 0;
    }
    return EXIT_DONE;
}

static void row_add(void *argument, const struct name_scope *scope, const Tccp__VmStatus *vm)
{
    struct vm_table *table = argument;
    OWN(value) struct value *object = NULL;
    struct signed_labels document;

    listed_labels_read(vm, &document);
    if (!label_filter_matches(table->rows.cli, &document.labels)) {
        return;
    }
    object = vm_shown(table->rows.cli, &table->plan, vm);
    value_set(object, "labels", labels_value(&document.labels));
    name_scope_mark(table->rows.cli, scope, vm->name, vm_listed_owner(vm), object, "name");
    table->unreviewed_since_s = vm->unreviewed_since_s ?: table->unreviewed_since_s;
    output_rows_add(&table->rows, object);
}

enum exit_code vm_list(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    struct vm_table table = {.rows = output_rows_begin(cli, columns)};
    OWN(table_view) struct table_view *unprinted = table.rows.table;
    const bool uses_labels =
        option_is_set(cli, "label") || (cli->format != FORMAT_TABLE && cli->format != FORMAT_NAME);
    /* A failure must not leave half a list, and only a table is held back until its end. */
    const struct vm_list_request request = {option_is_set(cli, "all"), !unprinted, row_add, &table,
                                            uses_labels ? row_prepare : NULL};

    CLI_TRY(label_filter_check(cli));
    answer_plan_make(&tccp__vm_status__descriptor, vm_rules, &table.plan);
    output_rows_narrow(&table.rows, &table.plan);
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(client_vm_list(session, &request));
    if (table.unreviewed_since_s != 0 && unprinted) {
        OWN(value) struct value *request_text = review_request(table.unreviewed_since_s);
        char *text = value_text(request_text);

        note(cli, "Warning: %s.", text);
        free(text);
    }
    table.rows.table = TAKE(unprinted);
    return output_rows_end(&table.rows);
}

/* For its owners; an empty list for everybody else. */
static struct value *last_lines_of(const struct client_session *session, const Tccp__VmStatus *vm)
{
    OWN(owned_vm) struct owned_vm owned = {0};

    if (vm->last_words.len == 0 || owned_vm_take(session, vm, &owned, NULL) != STATUS_OK) {
        return value_list();
    }
    return vm->panicked_at_s
               ? last_lines(bytes_view(&owned.last_words), PANIC_LINE_COUNT, LINUX_PANIC)
               : last_lines(bytes_view(&owned.last_words), QUOTED_LINE_COUNT, NULL);
}

static enum exit_code last_lines_print(const struct cli *cli, const struct value *lines)
{
    (void)printf("\nThe last lines of its console:\n");
    for (size_t i = 0; i < value_count(lines); i++) {
        char *line = value_text(value_at(lines, i));

        (void)printf("  | %s\n", line);
        free(line);
    }
    return output_end(cli);
}

static struct value *actions_of(const Tccp__VmStatus *vm)
{
    static const struct answer_rule rules[] = {
        {"user", .show = SHOW_OR_NULL},
        {"role", .show = SHOW_OR_NULL},
        {"key_id", .show = SHOW_OR_NULL},
        {0},
    };
    struct value *list = value_list();

    for (size_t i = 0; i < vm->n_actions; i++) {
        value_add(list, answer_value(&vm->actions[i]->base, rules));
    }
    return list;
}

static enum exit_code actions_print(const struct cli *cli, const struct value *actions)
{
    static const struct column action_columns[] = {
        {"LAST", "action", 0},
        {"AT", "at", 0},
        {"ASKED BY", "user", 0},
        {"ROLE", "role", 0},
        {"KEY ID", "key_id", COLUMN_WIDE},
        {NULL, NULL, 0},
    };

    (void)printf("\n");
    return output_list(cli, actions, action_columns);
}

/* The coordinator's own account takes the place of the advice that a list has room for; but it has
 * none for files that cannot be accepted. */
static void next_set(struct value *object, const Tccp__VmStatus *vm)
{
    const struct listed_disk disk = listed_disk_remarked(vm);
    struct refusal refusal;
    const bool has_next =
        vm->disk && *vm->disk->next && (disk.status->found || !disk_refusal(&disk, &refusal));

    if (wire_detail_is_unconfirmed(vm)) {
        value_set_string(object, "next",
                         "it counts as running until its node reports, or until the node's lease "
                         "and the VM's --after time have run out");
        return;
    }
    if (has_next) {
        value_set_string(object, "detail", *vm->detail ? vm->detail : NULL);
    }
    if (!vm->disk_lasts && vm->needs_consent && vm_has_ended(vm)) {
        value_set_string(object, "next", vm_hint_to_run(vm, vm->name).text);
        return;
    }
    value_set_string(object, "next", has_next ? vm->disk->next : NULL);
}

static enum exit_code labels_set(struct client_session *session, const Tccp__VmStatus *vm,
                                 struct value *object)
{
    struct signed_labels document;
    bool are_good;

    CLI_TRY(labels_confirm(session, vm, &are_good));
    listed_labels_read(vm, &document);
    value_set(object, "labels", are_good ? labels_value(&document.labels) : value_object());
    return EXIT_DONE;
}

enum exit_code vm_get(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *object = NULL;
    const Tccp__VmStatus *vm;
    const struct value *lines;
    struct answer_plan plan;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_look_up(session, argument_at(cli, 0), true, &response, &vm));
    answer_plan_make(&tccp__vm_status__descriptor, vm_rules, &plan);
    object = vm_shown(cli, &plan, vm);
    cpu_values_set(object, vm->cpu);
    CLI_TRY(labels_set(session, vm, object));
    next_set(object, vm);
    if (vm->unreviewed_since_s != 0) {
        value_set(object, "recovery", review_request(vm->unreviewed_since_s));
    }
    value_set_string(object, "restore", vm->disk && *vm->disk->restore ? vm->disk->restore : NULL);
    value_set(object, "last_lines", last_lines_of(session, vm));
    value_set(object, "actions", actions_of(vm));
    lines = value_get(object, "last_lines");
    CLI_TRY(vm_print(cli, object));
    if (cli->format != FORMAT_TABLE && cli->format != FORMAT_WIDE) {
        return EXIT_DONE;
    }
    if (vm->n_actions > 0) {
        CLI_TRY(actions_print(cli, value_get(object, "actions")));
    }
    if (value_count(lines) > 0) {
        CLI_TRY(last_lines_print(cli, lines));
    }
    return EXIT_DONE;
}

/* --- the commands --- */

OPTIONS(vm_proof_options) = {
    KEY_FILE_OPTION,
    {"needs-host-profile", 0, NULL, "exit with status 3 unless the proof shows the host profile"},
    {"needs-strict", 0, NULL, "exit with status 3 unless the proof shows strict mode"},
    {"allow-ordinary-hosts", 0, NULL, "ignore needs-host-profile and needs-strict in the context"},
    {"rescue", 0, "DIR", "expect the proof of a rescue boot from the sealed image in DIR"},
    OPTIONS_END,
};
OPTIONS(vm_migrate_options) = {
    {"node", 0, "NODE", "the destination node (default: the coordinator chooses)"},
    OPTIONS_END,
};
OPTIONS(vm_start_options) = {
    {"node", 0, "NODE", "run the VM on this node (default: the coordinator chooses)"},
    {"accept-rollback", 0, NULL,
     "in strict mode, start the VM although a crash, a rollback or a recovery of the coordinator "
     "may have undone its last changes and writes"},
    {"rescue", 0, "DIR", "boot the sealed image in DIR once, with the VM's disks attached"},
    {"key-file", 0, "FILE", "the key of the rescue image (default: DIR/vm.key)"},
    {"location", 0, "URL",
     "the directory or HTTP(S) URL where nodes find the rescue image (default: the image store, or "
     "else file://DIR)"},
    {"signed-by", 0, "FILE", "the public key that signed the rescue image (default: your own key)"},
    {"allow-ordinary-hosts", 0, NULL,
     "let ordinary hosts read an unreserved rescue image, even if the context sets "
     "needs-host-profile"},
    IF_NEEDED_OPTION,
    OPTIONS_END,
};
/* clang-format off */
#define POWER_OPTIONS                                                                              \
    {"grace", 0, "DURATION",                                                                       \
     "how long the guest has to shut down, up to 1h (default: 1m, or half of --timeout if you "    \
     "pass it with --wait and that is less)"},                                                     \
    {"force", 0, NULL, "do not wait for the guest to shut down"}
/* clang-format on */
OPTIONS(vm_reboot_options) = {POWER_OPTIONS, OPTIONS_END};
OPTIONS(vm_stop_options) = {POWER_OPTIONS, IF_NEEDED_OPTION, OPTIONS_END};
OPTIONS(vm_resume_options) = {
    {"for", 0, "DURATION",
     "a grace period of up to 24h, in which the VM's policy does not respond"},
    {"node", 0, "NODE",
     "resume a VM from its disk on this node (default: the coordinator chooses)"},
    {"accept-replay", 0, NULL,
     "after a recovery or a suspected rollback of the coordinator, resume from memory that was "
     "saved before it; if the VM has run since, the guest and its disks are rolled back"},
    IF_NEEDED_OPTION,
    OPTIONS_END,
};
OPTIONS(vm_suspend_options) = {IF_NEEDED_OPTION, OPTIONS_END};

OPTIONS(vm_delete_options) = {ERASE_NOW_OPTION, IF_NEEDED_OPTION, OPTIONS_END};
OPTIONS(vm_resize_options) = {
    {"memory", 0, "SIZE", "the memory size in whole MiB, such as 512M or 4G"},
    {"vcpu", 0, "NUMBER", "the number of virtual CPUs"},
    OPTIONS_END,
};
OPTIONS(vm_list_options) = {
    {"all", 'a', NULL, "include deleted VMs"},
    LABEL_FILTER_OPTION,
    OPTIONS_END,
};

const struct cli_command vm_commands[] = {
    {"vm", "launch", "DIR", 1, 1, "launch a VM from a sealed image",
     "The command verifies the perimeter against the pinned id, seals the VM's key and policy "
     "to the endorsed coordinator, and requests the launch. It writes the launch record to "
     "DIR/NAME.launch. With --wait, it waits until the VM runs, verifies the proof of the "
     "launch, and writes it to DIR/NAME.proof.\n"
     "Each VM has its own key. Only the VM's node and its owners can read its host name, SSH "
     "keys and user data.\n"
     "The VM requires the host profile by default if its image is reserved for closed hosts, if "
     "the context sets needs-host-profile, or if all hosts of the perimeter are closed. A launch "
     "that requires it also reserves the image. If a perimeter has closed members and ordinary "
     "nodes, any other launch warns, and asks on a terminal.\n"
     "The boot disk is persistent, and is kept until `vm delete`, unless you pass --ephemeral. "
     "The command warns if the disk cannot be persistent.\n"
     "If the operator has set up an image store, the image is uploaded to it. Otherwise the "
     "nodes must be able to read DIR or --location.\n"
     "Example:\n"
     "  tccpctl vm launch web --name web --network lan \\\n"
     "      --ssh-key ~/.ssh/id_ed25519.pub --wait",
     vm_launch_options, vm_launch_run},
    {"vm", "proof", "get|verify FILE...", 2, ARGUMENT_COUNT_MAX,
     "get or verify the proof of where a VM runs",
     "FILE is the NAME.launch or NAME.proof file that `vm launch` wrote. `vm proof get` "
     "fetches and verifies the proof for the VM's current node. It also accepts a VM's name, "
     "but then saves nothing.\n"
     "`vm proof verify` works offline, and exits with status 3 if the verification fails.\n"
     "The proof of a rescue boot fails too, unless --rescue names the image that was booted.\n"
     "Examples:\n"
     "  tccpctl vm proof get web/web.launch --wait\n"
     "  tccpctl vm proof verify web/web.proof",
     vm_proof_options, vm_proof},
    {"vm", "list", "", 0, 0, "list the VMs",
     "Customers see only their own VMs. With -o wide, the table also shows labels.\n"
     "Example:\n"
     "  tccpctl vm list --label env=prod --label tier",
     vm_list_options, vm_list},
    {"vm", "get", "NAME|ID", 1, 1, "show one VM",
     "The output includes who last started, stopped, rebooted, migrated and deleted the VM, "
     "and when. No user is named if the guest, the node or the VM's policy caused the action. "
     "If the VM has stopped or its kernel has panicked, its owners also see the last lines of "
     "its console.",
     NULL, vm_get},
    {"vm", "ssh", "[USER@]NAME|ID [-- [SSH-OPTION...] COMMAND...]", 1, ARGUMENT_COUNT_MAX,
     "log in to a VM with its verified host key",
     "The command runs ssh(1) so that it accepts only the VM's own host key, and exits with "
     "the status of ssh. If the guest is still booting, it waits.\n"
     "You can use the options of ssh. Put those that tccpctl also has (-o, -q, -v, -y and -V) "
     "after the --.\n"
     "Examples:\n"
     "  tccpctl vm ssh debian@web -L 8080:localhost:80\n"
     "  tccpctl vm ssh debian@web -- -o ServerAliveInterval=30 uptime",
     vm_ssh_options, vm_ssh},
    {"vm", "allow", "NAME|ID RULES...", 2, ARGUMENT_COUNT_MAX, "set a VM's inbound firewall rules",
     "The new rules replace all previous rules. A rule has a form such as tcp/443, "
     "udp/5000-5010, icmp or all. It applies to any source, unless you add a source range, as "
     "in tcp/22@192.0.2.0/24. The word none allows nothing.\n"
     "Only the VM's owners can set the rules. With --wait, the command waits until the node "
     "enforces them.\n"
     "Example:\n"
     "  tccpctl vm allow web tcp/443 tcp/22@192.0.2.0/24 icmp",
     NULL, vm_allow},
    {"vm", "resize", "NAME|ID", 1, 1, "change the memory or CPUs of a stopped VM",
     "The change applies from the next start, which checks your quota and needs a node with "
     "enough room. A value that you do not name stays unchanged. Only the VM's owners can "
     "resize it.\n"
     "To enlarge a disk, use `vm disk resize`.\n"
     "Example:\n"
     "  tccpctl vm resize web --memory 4G --vcpu 4",
     vm_resize_options, vm_resize},
    {"vm", "reboot", "NAME|ID", 1, 1, "reboot a VM",
     "The node presses the VM's power button, and resets the VM when the guest has shut down "
     "or the grace period is over. The VM keeps what it has written. With --wait, the command "
     "waits until the VM has been reset.",
     vm_reboot_options, vm_reboot},
    {"vm", "migrate", "NAME|ID", 1, 1, "move a running VM to another node",
     "The VM's policy must allow migration. Its owners and operators can migrate it. Local "
     "disks and their snapshots are copied while the guest keeps running. A guest that writes to "
     "memory too fast for the link is throttled, and then paused for at most its "
     "policy's max-pause (see `vm policy set`). A node without KVM ignores that bound, and pauses "
     "the guest for the whole copy of its memory.\n"
     "With --wait, the command shows what remains and the rate until the VM runs on the new node. "
     "It exits with status 1 "
     "if the VM was not moved, and with status 6 if the outcome is still open after --timeout "
     "(default: 10m after the last progress).\n"
     "Example:\n"
     "  tccpctl vm migrate web --node n2 --wait",
     vm_migrate_options, vm_migrate},
    {"vm", "suspend", "NAME|ID", 1, 1, "save a running VM's memory to its disk",
     "The node writes the VM's memory to its persistent boot disk, encrypted like the disk, and "
     "ends the VM. `vm resume` continues it, and `vm stop` discards the memory. A suspended VM "
     "takes no memory or CPUs, but its memory counts against your disk quota.\n"
     "The VM's owners can suspend it. Operators can only if its policy has may-suspend.\n"
     "With --wait, the command waits until the VM is suspended. If the memory cannot be saved, the "
     "guest keeps running, and the command exits with status 1.\n"
     "Example:\n"
     "  tccpctl vm suspend web --wait",
     vm_suspend_options, vm_suspend},
    {"vm", "resume", "NAME|ID", 1, 1, "resume a suspended VM",
     "A VM that was suspended to disk continues from its saved memory, on any node that reaches "
     "its disks and has the same kind of CPU. With --wait, the command exits with status 3 if the "
     "files are refused as older, newer or changed.\n"
     "A VM that its health policy has suspended continues on its node. "
     "The policy stays in effect, so a VM that is still unhealthy is suspended again "
     "immediately. Use --for to get a grace period in which you can log in and remove the "
     "cause. During a grace period, this command sets a new end for it, or ends it if you omit "
     "--for.\n"
     "Only its owners can resume such a VM. With --wait, the command waits until the VM runs.\n"
     "Example:\n"
     "  tccpctl vm resume web --for 10m --wait",
     vm_resume_options, vm_resume_run},
    {"vm", "stop", "NAME|ID", 1, 1, "stop a VM",
     "The node presses the VM's power button, and powers the VM off when the grace period is "
     "over. With --wait, the command waits until the VM has stopped.\n"
     "A persistent disk keeps its contents. A VM that was launched with --ephemeral loses "
     "everything that it has written since it started, so at a terminal the command asks for "
     "confirmation, unless you pass --yes.\n"
     "Stopping a suspended VM discards its saved memory, and always needs confirmation or --yes.",
     vm_stop_options, vm_stop},
    {"vm", "start", "NAME|ID", 1, 1, "start a VM that is stopped or lost",
     "The VM starts from its persistent disk, or from its image if it is ephemeral. If the VM "
     "is still stopping, the command first waits until it has stopped. A suspended VM is resumed.\n"
     "The VM's administrators can always start it. Operators can too, but they can start a lost "
     "VM only if its policy has may-restart.\n"
     "With --wait, the command waits until the VM runs. It exits with status 3 if the disk is "
     "refused as older, newer or changed.\n"
     "With --rescue, an owner boots another image to repair the VM. That guest gets the VM's "
     "disks, "
     "addresses, SSH keys and host key, but not its user data, tokens or vTPM. The VM's boot disk "
     "is /dev/disk/by-id/virtio-" RESCUE_BOOT_DISK_SERIAL ". The image must boot with the BIOS, "
     "and what the guest writes to it is discarded. The rescue lasts until the VM stops, and "
     "cannot be migrated or suspended. --wait also verifies its proof.\n"
     "Example:\n"
     "  tccpctl vm start web --rescue rescue-image --wait",
     vm_start_options, vm_start},
    {"vm", "delete", "NAME|ID", 1, 1, "delete a stopped or lost VM and its boot disk",
     "Where possible, the files of the boot disk and its snapshots are kept for up to 7 days, for "
     "`vm rescue`; the command says whether they are. Data disks are detached and "
     "kept. The command shows what will be lost and asks for confirmation, unless you pass "
     "--yes.\n"
     "The VM's owners can delete it. Operators can delete a VM whose owners have all been "
     "removed, and a VM that the coordinator has no record of (state `unknown`).",
     vm_delete_options, vm_delete_run},
    {0},
};

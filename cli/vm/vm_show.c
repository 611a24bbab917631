/* `vm list` and `vm get`. */
#include "cli/common/answer.h"
#include "cli/common/label_options.h"
#include "cli/common/output.h"
#include "cli/common/table.h"
#include "cli/common/vm_command.h"
#include "cli/console/last_lines.h"
#include "cli/vm/vm_commands.h"
#include "cli/vm/vm_cpu.h"
#include "cli/vm/vm_migrate.h"
#include "cli/vm/vm_proof.h"

#include "lib/base/arithmetic.h"
#include "lib/base/time_text.h"
#include "lib/client/base/key_file.h"
#include "lib/client/base/size_text.h"
#include "lib/client/base/wire.h"
#include "lib/client/health/health_text.h"
#include "lib/client/share/share_state.h"
#include "lib/client/vm/migration_text.h"
#include "lib/client/vm/vm_disk_text.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/client/vm/vm_owner.h"
#include "lib/client/vm/vm_private.h"
#include "lib/client/vm/vm_share.h"
#include "lib/client/vm/vm_verify.h"
#include "lib/protocol/vm/vm_labels.h"
#include "lib/protocol/vm/vm_spec_forms.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { QUOTED_LINE_COUNT = 12, PANIC_LINE_COUNT = 40 /* its cause stands above its trace */ };
enum { SUMMARY_LINE_COUNT = 25, QUOTED_LINE_COUNT_MIN = 3 };
#define LINUX_PANIC "Kernel panic - "

static const struct column columns[] = {
    {"NAME", "name", 0},
    {"STATE", "state", 0},
    {"PROTECTION", "protection", 0},
    {"VERIFIED", "protection_verified_at", COLUMN_ALONE},
    {"DEDICATED", "dedicated_verified", COLUMN_WIDE},
    {"GENERATION", "generation", COLUMN_WIDE},
    {"VCPU", "vcpu_count", COLUMN_WIDE},
    {"MEMORY", "memory_size", COLUMN_WIDE | COLUMN_BYTES},
    {"ADDRESS", "addresses", 0},
    {"HEALTH", "health", 0},
    {"GRACE ENDS", "health_grace_ends_at", COLUMN_ALONE},
    {"SINCE", "changed_at", COLUMN_WIDE},
    {"DETAIL", "detail", 0},
    {"NEXT", "next", COLUMN_ALONE},
    {"SHUTDOWN", "shutdown_at", COLUMN_ALONE},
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
    {"PRIVATE", "private_text", COLUMN_WIDE | COLUMN_ALONE},
    {"BACKED UP", "backed_up_at", COLUMN_ALONE},
    {"BACKUP PROBLEM", "backup_problem", COLUMN_ALONE},
    {NULL, NULL, 0},
};

/* The default format of `vm get` has one line for each of these that is not empty. */
static const struct column summary_columns[] = {
    {"NAME", "name", 0},
    {"STATE", "state", 0},
    {"SINCE", "changed_at", 0},
    {"DETAIL", "detail", 0},
    {"NEXT", "next", 0},
    {"SHUTDOWN", "shutdown_at", 0},
    {"RECOVERY", "recovery", 0},
    {"RESTORE", "restore", 0},
    {"RESCUE IMAGE", "rescue_image", 0},
    {"HEALTH", "health", 0},
    {"GRACE ENDS", "health_grace_ends_at", 0},
    {"ADDRESS", "addresses", 0},
    {"PRIVATE", "private_text", 0},
    {"ALLOW", "allow", 0},
    {"VCPU", "vcpu_count", 0},
    {"MEMORY", "memory_size", COLUMN_BYTES},
    {"DISK", "disk_text", 0},
    {"DATA DISKS", "second_disks", 0},
    {"BACKED UP", "backed_up_at", 0},
    {"BACKUP PROBLEM", "backup_problem", 0},
    {"DEDICATED", "dedicated", 0},
    {"SHARE SERVICE", "share_text", 0},
    {"SHARE DENIED", "share_denial", 0},
    {"BECAUSE", "share_denial_detail", 0},
    {"OPTIONS", "options", 0},
    {"LABELS", "labels", 0},
    {"NODE", "node", 0},
    {"LAST ACTION", "last_action", 0},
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
    {"run_condition", .show = SHOW_OR_NULL},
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
    {"shutdown", .show = SHOW_IF_SET},
    {"shutdown_at_s", .show = SHOW_IF_SET},
    {"rekey_phase", .show = SHOW_IF_SET},
    {"rekey_peer", .show = SHOW_IF_SET},
    {"rekey_was_running", .show = SHOW_NEVER},
    {"dedicated", .show = SHOW_IF_SET},
    {"share_service", .show = SHOW_IF_SET},
    {"share_service_connected", .show = SHOW_IF_SET, .set_with = "share_service"},
    {"share_waits_since_s", .show = SHOW_IF_SET},
    {"share_waiting_node", .show = SHOW_IF_SET},
    {"share_denial", .show = SHOW_IF_SET},
    {"share_denial_detail", .show = SHOW_IF_SET},
    {"private_network", .show = SHOW_IF_SET},
    {"private_address", .show = SHOW_IF_SET},
    {"private_name", .show = SHOW_NEVER},
    {"private_condition", .show = SHOW_IF_SET},
    {"private_peer_count", .show = SHOW_IF_SET, .set_with = "private_network"},
    {"origin", .show = SHOW_NEVER},
    {"backup_problem", .show = SHOW_IF_SET},
    {"last_words", .show = SHOW_NEVER},
    {"signed_labels", .show = SHOW_NEVER},
    {"restart_pending", .show = SHOW_NEVER},
    {0},
};

/* Adds the addresses and networks of the VM's NICs, and its data disks, as plain lists. */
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

/* `vm get -o wide` also has a line for each machine option. */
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
    const bool is_for_people = cli->format == FORMAT_TABLE || cli->format == FORMAT_WIDE;
    struct phrase remark;
    /* A failed snapshot may stay for long, and must not hide what happens now. */
    const bool yields =
        wire_disk_condition_of(vm->disk_condition) == WIRE_DISK_SNAPSHOT_FAILED && remark_on(vm);

    machine_options_set(object, vm);
    if (*vm->private_network) {
        value_set_string(object, "private_name", vm_private_name(vm).text);
        value_set_bool(object, "private_member", !*vm->private_condition);
    }
    if (*vm->private_network && is_for_people) {
        value_set_string(object, "private_text", vm_private_text(vm).text);
    }
    if (migration_progress_of(vm)) {
        value_set(object, "migration_progress", migration_progress_value(vm->migration_progress));
    }
    /* All other remarks come from the node, and are out of date if that is silent. A hang
     * or a missing key share matters more than any of them. */
    if (wire_run_is_in_doubt(vm) || vm_waits_for_share(vm)) {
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
    } else if (remark_on(vm) && (!*vm->detail || vm_is_in(vm, WIRE_VM_RUNNING))) {
        /* The detail of a running VM only says why it was last restarted. */
        remark_prepend(object, remark_on(vm));
    }
    if (vm->rescue_image.len > 0) {
        remark_prepend(object, "rescue boot");
    }
    if (vm->needs_consent && vm_has_ended(vm)) {
        remark_prepend(object, "needs an owner's consent after a possible rollback");
    }
    if (vm->backup_overdue) {
        remark_prepend(object, "backup overdue");
    } else if (*vm->backup_problem) {
        remark_prepend(object, "backups need attention");
    }
    if (vm_shutdown_has_begun(vm)) {
        remark_prepend(object, "starts again after the maintenance of its host");
    } else if (*vm->shutdown) {
        remark_prepend(
            object,
            phrase_of("shutdown for maintenance at %s", time_show(vm->shutdown_at_s).text).text);
    }
    if (vm->rekey_phase != 0) {
        remark_prepend(object, "rekey unfinished");
    }
    /* Scripts compare `state` with its released values, so they find this in `run_condition`. */
    if (*vm->run_condition && is_for_people) {
        value_set_string(object, "state", vm->run_condition);
    }
    if (*vm->health && is_for_people) {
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

/* Sets what this client has verified of the VM. */
static void verification_set(const struct cli *cli, struct value *object, const Tccp__VmStatus *vm,
                             const struct vm_verification *result, const struct vm_labels *labels)
{
    value_set(object, "labels", result->has_bad_labels ? value_object() : labels_value(labels));
    protection_set(cli, object, &result->protection, vm->name);
    value_set_bool(object, "dedicated_verified", result->protection.is_dedicated);
    value_set_string(object, "protection_reason", vm_protection_gap_code(&result->protection));
    value_set_time(object, "protection_verified_at", result->protection.verified_at_s);
}

struct vm_table {
    struct output_rows rows;
    struct answer_plan plan;
    uint64_t unreviewed_since_s;
    bool is_filtered;
    /* For each VM that the filter accepts, in the order of the list. NULL if none is verified. */
    struct vm_verification *results;
    size_t next_result;
};

static void vm_table_free(struct vm_table *table)
{
    free(table->results);
}
DEFINE_OWN_VALUE(vm_table, vm_table_free)

/* A verification costs requests, so VMs that the filter rejects anyway get none. */
static enum exit_code rows_prepare(void *argument, struct client_session *session,
                                   const Tccp__VmStatus **vms, size_t count)
{
    struct vm_table *table = argument;
    struct signed_labels document;
    size_t accepted = 0;

    for (size_t i = 0; i < count; i++) {
        if (table->is_filtered) {
            listed_labels_read(vms[i], &document);
        }
        if (!table->is_filtered || label_filter_matches(table->rows.cli, &document.labels)) {
            vms[accepted++] = vms[i];
        }
    }
    table->results = calloc(accepted + 1, sizeof *table->results);
    ASSERT(table->results);
    return client_vms_verify(session, vms, accepted, table->results);
}

/* Further addresses would leave no room for the detail. */
static void addresses_shorten(struct value *object)
{
    const struct value *addresses = value_get(object, "addresses");

    if (value_count(addresses) > 1) {
        char *first = value_text(value_at(addresses, 0));

        value_set(object, "addresses", value_format("%s +%zu", first, value_count(addresses) - 1));
        free(first);
    }
}

static void row_add(void *argument, const struct name_scope *scope, const Tccp__VmStatus *vm)
{
    struct vm_table *table = argument;
    OWN(value) struct value *object = NULL;
    struct vm_verification result = {0};
    struct signed_labels document;

    listed_labels_read(vm, &document);
    if (!label_filter_matches(table->rows.cli, &document.labels)) {
        return;
    }
    if (table->results) {
        result = table->results[table->next_result++];
    }
    if (table->is_filtered && result.has_bad_labels) {
        return;
    }
    object = vm_shown(table->rows.cli, &table->plan, vm);
    verification_set(table->rows.cli, object, vm, &result, &document.labels);
    if (table->rows.cli->format == FORMAT_TABLE) {
        addresses_shorten(object);
    }
    name_scope_mark(table->rows.cli, scope, vm->name, vm_listed_owner(vm), object, "name");
    table->unreviewed_since_s = vm->unreviewed_since_s ?: table->unreviewed_since_s;
    output_rows_add(&table->rows, object);
}

enum exit_code vm_list(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(vm_table)
    struct vm_table table = {.rows = output_rows_begin(cli, columns),
                             .is_filtered = option_is_set(cli, "label")};
    OWN(table_view) struct table_view *unprinted = table.rows.table;
    const bool verifies = table.is_filtered || cli->format != FORMAT_NAME;
    /* A failure must not leave half a list, and only a table is held back until its end. */
    const struct vm_list_request request = {option_is_set(cli, "all"), !unprinted, row_add, &table,
                                            verifies ? rows_prepare : NULL};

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
    if (table.rows.count == 0 && !table.is_filtered && unprinted &&
        setting_has_join_defaults(cli)) {
        note(cli, "there are no VMs: `tccpctl vm launch debian-12 --name web` launches one");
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

/* Prints at most the last `count` of them. */
static enum exit_code last_lines_print(const struct cli *cli, const struct value *lines,
                                       size_t count)
{
    if (value_count(lines) > 0) {
        (void)printf("\nThe last lines of its console:\n");
    }
    for (size_t i = value_count(lines) - min_u64(count, value_count(lines)); i < value_count(lines);
         i++) {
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
/* It reads the public key of this machine's service, and never creates one. */
static struct value *share_advice(const struct client_session *session, const Tccp__VmStatus *vm)
{
    const struct phrase id = phrase_of("%s", hex_short(protobuf_view(vm->vm)).text);
    struct client_context silent = *session_context(session);
    OWN(public_key) struct public_key *key = NULL;
    struct client_failure failure;
    struct share_state state;
    struct digest local = {0};

    silent.failure = &failure;
    if (!vm->share_service_connected && session_trust(session) && !session_is_staff(session) &&
        share_state_locate(&silent, &session_anchor(session)->perimeter_id, &state) == EXIT_DONE &&
        public_key_load(&silent, share_state_path(&state, "key.pub", NULL).text, &key) ==
            EXIT_DONE) {
        local = public_key_id(key);
    }
    if (digest_is_zero(&local) ||
        view_equal(digest_view(&local), protobuf_view(vm->share_service))) {
        return value_format("its customer runs `tccp-share`, or `tccpctl vm share answer %s`",
                            id.text);
    }
    return value_format("this machine's tccp-share has another key, %s: run the one that has the "
                        "VM's key, or `tccpctl vm share answer %s`; if that key is lost, then run "
                        "`tccpctl vm rekey %s --share`",
                        hex_short(digest_view(&local)).text, id.text, id.text);
}

static void next_set(const struct client_session *session, struct value *object,
                     const Tccp__VmStatus *vm)
{
    const struct phrase lost_policy = vm_hint_of_lost_policy(session, vm);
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
    if (*refusal_hint(refusal_of_name(vm->share_denial))) {
        value_set_string(object, "next", refusal_hint(refusal_of_name(vm->share_denial)));
        return;
    }
    if (vm_waits_for_share(vm)) {
        value_set(object, "next", share_advice(session, vm));
        return;
    }
    if (*vm->run_condition) {
        value_set_string(
            object, "next",
            "if this lasts, end it with `tccpctl vm stop --force`, and start it again");
        return;
    }
    if (vm->rekey_phase != 0) {
        value_set_string(object, "next",
                         vm_hint_to_rekey(hex_short(protobuf_view(vm->vm)).text).text);
        return;
    }
    if (has_next && vm->in_place_backup_s == 0) {
        value_set_string(object, "detail", *vm->detail ? vm->detail : NULL);
    }
    /* Where the coordinator names no command, it is still waiting, and would accept none. */
    if (*lost_policy.text && (!has_next || strchr(vm->disk->next, '`'))) {
        value_set_string(object, "next", lost_policy.text);
        return;
    }
    if (!vm->disk_lasts && vm->needs_consent && vm_has_ended(vm)) {
        value_set_string(object, "next", vm_hint_to_run(vm, vm->name).text);
        return;
    }
    value_set_string(object, "next", has_next ? vm->disk->next : NULL);
}

/* Sets the keys that only the summary has. */
static void summary_set(struct value *object, const Tccp__VmStatus *vm)
{
    const bool is_authenticated = !value_is_blank(value_get(object, "disk_authenticated"));
    struct value *options = value_list();

    value_set(object, "disk_text",
              value_format("%s%s%s%s", vm->disk_size ? size_show_rounded(vm->disk_size).text : "",
                           vm->disk_size ? ", " : "", vm->disk_lasts ? "persistent" : "ephemeral",
                           is_authenticated ? "" : ", not authenticated"));
    for (const struct vm_field *field = vm_fields; field->key; field++) {
        if (field->type == VM_FIELD_OPTION && (vm_options_of_status(vm) & field->option)) {
            value_add(options, value_string(field->key));
        }
    }
    value_set(object, "options", options);
    if (vm->share_service.len > 0) {
        value_set(object, "share_text",
                  value_format("%s, %s", hex_short(protobuf_view(vm->share_service)).text,
                               vm->share_service_connected ? "connected" : "NOT connected"));
    }
    if (vm->n_actions > 0) {
        const Tccp__VmActionStatus *last = vm->actions[vm->n_actions - 1];

        value_set(object, "last_action",
                  *last->role
                      ? value_format("%s, asked by %s (%s)", last->action, last->user, last->role)
                      : value_format("%s, which no user asked for", last->action));
    }
}

/* The console's last lines get the room that is left, but a panic is always quoted in full. */
static enum exit_code summary_print(const struct cli *cli, struct value *object,
                                    const Tccp__VmStatus *vm)
{
    enum { OTHER_LINE_COUNT = 3 }; /* the sentence, and the heading of the console's lines */
    enum { WRAPPED_LENGTH = 80 };  /* about what fits beside a title */
    struct column shown[ARRAY_SIZE(summary_columns) + 1] = {0};
    size_t count = 0, used = OTHER_LINE_COUNT, room;

    summary_set(object, vm);
    for (size_t i = 0; i < ARRAY_SIZE(summary_columns); i++) {
        const struct value *value = value_get(object, summary_columns[i].key);

        if (!value || value_is_blank(value)) {
            continue;
        }
        shown[count++] = summary_columns[i];
        /* A list would get a line for each item. */
        if (value_count(value) > 1) {
            char *text = value_text(value);

            value_set_string(object, summary_columns[i].key, text);
            free(text);
        }
        used += 1 + strlen(value_string_at(object, summary_columns[i].key)) / WRAPPED_LENGTH;
    }
    CLI_TRY(output_object(cli, object, shown));
    room = max_u64(SUMMARY_LINE_COUNT - min_u64(used, SUMMARY_LINE_COUNT), QUOTED_LINE_COUNT_MIN);
    return last_lines_print(cli, value_get(object, "last_lines"),
                            vm->panicked_at_s ? PANIC_LINE_COUNT : room);
}

enum exit_code vm_get(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *object = NULL;
    const Tccp__VmStatus *vm;
    struct vm_verification result;
    struct signed_labels document;
    struct answer_plan plan;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_look_up(session, argument_at(cli, 0), true, &response, &vm));
    answer_plan_make(&tccp__vm_status__descriptor, vm_rules, &plan);
    object = vm_shown(cli, &plan, vm);
    cpu_values_set(object, vm->cpu);
    CLI_TRY(client_vms_verify(session, &vm, 1, &result));
    listed_labels_read(vm, &document);
    verification_set(cli, object, vm, &result, &document.labels);
    next_set(session, object, vm);
    if (vm->unreviewed_since_s != 0) {
        value_set(object, "recovery", review_request(vm->unreviewed_since_s));
    }
    value_set_string(object, "restore", vm->disk && *vm->disk->restore ? vm->disk->restore : NULL);
    value_set(object, "last_lines", last_lines_of(session, vm));
    value_set(object, "actions", actions_of(vm));
    protection_print(cli, object);
    if (cli->format == FORMAT_TABLE) {
        return summary_print(cli, object, vm);
    }
    CLI_TRY(vm_print(cli, object));
    if (cli->format != FORMAT_WIDE) {
        return EXIT_DONE;
    }
    if (vm->n_actions > 0) {
        CLI_TRY(actions_print(cli, value_get(object, "actions")));
    }
    return last_lines_print(cli, value_get(object, "last_lines"), PANIC_LINE_COUNT);
}

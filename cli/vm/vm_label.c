/* `vm label`: shows and changes the labels of a VM. */
#include "cli/common/label_options.h"
#include "cli/common/output.h"
#include "cli/common/vm_command.h"

#include "lib/client/vm/owned_labels.h"

/* Removals come first, so that they make room for the new labels of the same command. */
static enum exit_code arguments_apply(const struct cli *cli, struct vm_labels *labels)
{
    struct vm_labels added = {0};
    struct refusal refusal;

    for (size_t i = 1; i < cli->argument_count; i++) {
        struct label_word word;

        if (label_word_parse(argument_at(cli, i), LABEL_REMOVAL, &word, &refusal) != STATUS_OK) {
            return report_usage(cli, "%s", refusal.detail);
        }
        vm_labels_remove(labels, word.label.key);
        if (word.form == LABEL_REMOVAL) {
            vm_labels_remove(&added, word.label.key);
        } else if (vm_labels_put(&added, &word.label, &refusal) != STATUS_OK) {
            return report_usage(cli, "%s", refusal.detail);
        }
    }
    for (unsigned i = 0; i < added.count; i++) {
        if (vm_labels_put(labels, &added.items[i], &refusal) != STATUS_OK) {
            return report(cli, EXIT_FAILED, "remove a label with KEY-", "%s", refusal.detail);
        }
    }
    return EXIT_DONE;
}

static enum exit_code labels_show(const struct cli *cli, const struct owned_vm *vm,
                                  const struct vm_labels *labels, bool has_changed)
{
    static const struct column columns[] = {
        {"KEY", "key", 0}, {"VALUE", "value", 0}, {NULL, NULL, 0}};
    OWN(value) struct value *object = value_object();
    OWN(value) struct value *rows = value_list();

    if (cli->format == FORMAT_JSON || cli->format == FORMAT_YAML) {
        value_set_string(object, "name", vm->name);
        value_set_hex(object, "vm", digest_view(&vm->id));
        value_set(object, "labels", labels_value(labels));
        value_set_bool(object, "changed", has_changed);
        return output_object(cli, object, columns);
    }
    for (unsigned i = 0; i < labels->count; i++) {
        struct value *row = value_object();

        value_set_string(row, "key", labels->items[i].key);
        value_set_string(row, "value", labels->items[i].value);
        value_add(rows, row);
    }
    return output_list(cli, rows, columns);
}

static enum exit_code vm_label_run(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owned_vm) struct owned_vm vm = {0};
    struct vm_labels former, labels = {0};
    bool is_change;

    CLI_TRY(arguments_apply(cli, &labels));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_owner_open(session, argument_at(cli, 0), &vm));
    if (!option_is_set(cli, "replace")) {
        CLI_TRY(owned_labels_read(&cli->client, &vm, &labels));
        CLI_TRY(arguments_apply(cli, &labels));
    }
    is_change =
        owned_labels_verify(&vm, &former, NULL) != STATUS_OK || !vm_labels_equal(&former, &labels);
    if (is_change) {
        CLI_TRY(owned_labels_set(session, &vm, &labels));
    }
    return labels_show(cli, &vm, &labels, is_change);
}

OPTIONS(vm_label_options) = {
    {"replace", 0, NULL, "remove all labels that the command does not name"},
    OPTIONS_END,
};

const struct cli_command vm_label_commands[] = {
    {"vm", "label", "NAME|ID [KEY=VALUE|KEY-]...", 1, ARGUMENT_COUNT_MAX,
     "show or change a VM's labels",
     "KEY=VALUE sets a label, and KEY- removes one. The command prints the resulting labels. The "
     "VM can keep running. `vm list`, `vm inventory` and `vm ssh-config` select VMs with --label.\n"
     "Labels are not encrypted: operators and auditors can read them, so put no secret in one. "
     "Only the VM's owners can change them. You sign them, and each owner's client verifies "
     "that signature.\n"
     "A key has up to 128 letters, digits and the characters ._-/:, and a value is a line of up "
     "to 256 bytes. A VM can have 50 labels, with 2048 bytes in all.\n"
     "Examples:\n"
     "  tccpctl vm label web env=prod tier=front canary-\n"
     "  tccpctl vm list --label env=prod",
     vm_label_options, vm_label_run},
    {0},
};

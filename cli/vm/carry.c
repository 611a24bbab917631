#include "cli/vm/carry.h"

#include "cli/common/settings.h"

void carry_free(struct carry *carry)
{
    owned_vm_free(&carry->source);
    backup_destination_free(&carry->bucket);
    bytes_free(&carry->stored);
}

enum exit_code carry_option_read(const struct cli *cli, uint32_t *ret_rows)
{
    struct phrase list = phrase_of("%s", option_value(cli, "carry") ?: "none");
    char *rest = list.text;

    *ret_rows = 0;
    for (const char *word; (word = strsep(&rest, ","));) {
        const struct vm_field *field = vm_fields;

        while (field->key && !(field->carry_word && strcmp(field->carry_word, word) == 0)) {
            field++;
        }
        if (!field->key && strcmp(word, "none") != 0) {
            return report_usage(cli,
                                "--carry takes none, or a list such as labels,owners,schedule");
        }
        *ret_rows |= field->key ? 1U << (field - vm_fields) : 0;
    }
    return EXIT_DONE;
}

/* A VM that does not open counts as gone, because nothing may keep a backup from being used. */
static enum exit_code source_open(struct client_session *session, const struct backup_info *info,
                                  struct owned_vm *vm, bool *ret_exists)
{
    const struct digest *id = &info->description.vm;
    struct refusal refusal;

    *ret_exists = false;
    if (!backup_info_is_described(info)) {
        return EXIT_DONE;
    }
    CLI_TRY(vms_ask_about(session, hex_digest(id).text, true, &vm->response));
    *ret_exists = vm->response->vms->n_vms == 1 &&
                  owned_vm_take(session, vm->response->vms->vms[0], vm, &refusal) == STATUS_OK &&
                  digest_equal(&vm->id, id);
    return EXIT_DONE;
}

static enum exit_code extras_find(struct client_session *session, struct carry *carry,
                                  const struct launch_source *source, struct vm_spec *extras,
                                  bool *ret_are_present)
{
    const struct client_context *client = session_context(session);
    const struct digest caller = session_caller(session);
    unsigned other_count = 0;

    CLI_TRY(source_open(session, &source->info, &carry->source, ret_are_present));
    if (*ret_are_present) {
        CLI_TRY(vm_extras_read(session, &carry->source, extras, &carry->bucket));
    } else {
        backup_extras_load(client, &source->image, secret_view(&source->key), &carry->stored,
                           extras);
    }
    for (unsigned i = 0; i < extras->owner_count; i++) {
        if (!digest_equal(&extras->owners[i].key_id, &caller)) {
            extras->owners[other_count++] = extras->owners[i];
        }
    }
    extras->owner_count = other_count;
    return EXIT_DONE;
}

/* Scripts for release 0.4 keep their meaning, except that a copy no longer loses its backups. */
static bool is_default(const struct cli *cli, const struct client_session *session,
                       const struct carry *carry, const struct vm_field *field, bool is_present)
{
    const struct digest caller = session_caller(session);

    if (!setting_has_join_defaults(cli)) {
        return carry->is_copy && field->type == VM_FIELD_SCHEDULE;
    }
    if (!is_present || field->type == VM_FIELD_LABELS) {
        return field->type != VM_FIELD_OWNERS;
    }
    /* In an import, only the backup names the VM, and anybody can share a VM with the caller. */
    return !carry->is_import || digest_equal(&carry->source.owners.table.first, &caller);
}

/* --label adds to the labels that are carried. */
static enum exit_code row_carry(const struct cli *cli, const struct vm_field *field,
                                struct vm_spec *extras, struct launch_job *launch)
{
    struct vm_spec *spec = &launch->spec;
    struct refusal refusal;

    if (field->type == VM_FIELD_OWNERS) {
        spec->owner_count = extras->owner_count;
        memcpy(spec->owners, extras->owners, sizeof spec->owners);
        client_alert(&cli->client, "owners-carried", "%s gets these other owners: %s",
                     spec->settings.name, vm_extras_show_owners(spec).text);
    } else if (field->type == VM_FIELD_SCHEDULE) {
        spec->schedule = extras->schedule;
        /* Without the bucket's login, the launch warns instead. */
        if (!spec->schedule.has_bucket || spec->schedule.bucket) {
            note(cli, "%s gets the schedule of backups of its source", spec->settings.name);
        }
    } else {
        for (unsigned i = 0; i < spec->labels.count; i++) {
            if (vm_labels_put(&extras->labels, &spec->labels.items[i], &refusal) != STATUS_OK) {
                return report_usage(cli, "--label: %s", refusal.detail);
            }
        }
        spec->labels = extras->labels;
    }
    return EXIT_DONE;
}

enum exit_code carry_choose(const struct cli *cli, struct client_session *session,
                            struct carry *carry, struct launch_job *launch)
{
    struct vm_spec extras = {.settings = launch->spec.settings};
    bool are_present;
    uint32_t named;

    CLI_TRY(carry_option_read(cli, &named));
    CLI_TRY(extras_find(session, carry, launch->source, &extras, &are_present));
    for (const struct vm_field *field = vm_fields; field->key; field++) {
        /* A repeated launch has recorded its labels. */
        if (!field->carry_word || !vm_field_is_set(field, &extras) ||
            (field->type == VM_FIELD_LABELS && launch->request->is_repeat)) {
            continue;
        }
        if (option_is_set(cli, "carry") ? named >> (field - vm_fields) & 1
                                        : is_default(cli, session, carry, field, are_present)) {
            CLI_TRY(row_carry(cli, field, &extras, launch));
            carry->words = phrase_of("%s%s%s", carry->words.text, *carry->words.text ? "," : "",
                                     field->carry_word);
        } else if (!vm_field_is_set(field, &launch->spec)) {
            const bool is_doubtful = field->type == VM_FIELD_OWNERS && !are_present;

            vm_extras_warn_lost(&cli->client, field, &extras,
                                phrase_of("%sonly --carry %s adds them",
                                          is_doubtful ? "the backup's may be outdated, so " : "",
                                          field->carry_word)
                                    .text);
        }
    }
    return EXIT_DONE;
}

#include "cli/apply/apply_survey.h"

#include "cli/apply/apply_owners.h"
#include "cli/apply/apply_schedule.h"

#include "lib/client/backup/rekey.h"
#include "lib/client/base/files.h"
#include "lib/client/disk/disk_find.h"
#include "lib/client/vm/name_memory.h"
#include "lib/client/vm/owned_labels.h"
#include "lib/protocol/vm/guest_machine.h"
#include "lib/protocol/vm/vm_spec_forms.h"

void apply_survey_free(struct apply_survey *survey)
{
    owned_vm_free(&survey->vm);
}

enum apply_power apply_power_of(const Tccp__VmStatus *vm, const struct launch_policy *policy)
{
    const enum health_response response = wire_health_response_of(vm->health_response);

    if (response == HEALTH_SUSPEND || response == HEALTH_TERMINATE ||
        (vm_has_ended(vm) && policy->on_quarantine == ON_QUARANTINE_STOP &&
         wire_detail_is_quarantine(vm))) {
        return APPLY_HELD;
    }
    switch (wire_vm_state_of(vm->state)) {
    case WIRE_VM_LAUNCHING:
    case WIRE_VM_RUNNING:
    case WIRE_VM_MIGRATING:
    case WIRE_VM_RESUMING:
        if (vm_is_being_saved(vm)) {
            return APPLY_SAVED;
        }
        return vm->stop_pending ? APPLY_STOPPED : APPLY_RUNNING;
    case WIRE_VM_STOPPED:
        return vm_is_saved(vm) ? APPLY_SAVED : APPLY_STOPPED;
    case WIRE_VM_LOST:
        return policy->may_restart ? APPLY_LOST : APPLY_HELD;
    case WIRE_VM_PAUSED:
    case WIRE_VM_DELETED:
    case WIRE_VM_OTHER:
        break;
    }
    return APPLY_HELD;
}

/* Otherwise an administrator who forgets --owner would launch a second VM, and so would a first
 * owner whose VM a colleague has rekeyed. */
static enum exit_code shared_vm_refuse(const struct cli *cli, struct client_session *session,
                                       const struct vm_file *file)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    bool is_listed = false;

    for (unsigned i = 0; i < file->owner_count; i++) {
        is_listed |= view_equal(public_key_spki(file->owners[i].key),
                                private_key_spki(session_identity(session)->key));
    }
    CLI_TRY(vms_ask_about(session, file->name, true, &response));
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = response->vms->vms[i];

        if (strcmp(vm->name, file->name) == 0 && !vm_is_in(vm, WIRE_VM_DELETED) &&
            (is_listed || vm->origin.len > 0)) {
            return name_scope_report_other(&cli->client, "VM", file->name, vm_listed_owner(vm));
        }
    }
    return EXIT_DONE;
}

/* Unlike other commands, this never takes a name for the beginning of an id. */
static enum exit_code own_vm_open(const struct cli *cli, struct client_session *session,
                                  const char *name, struct owned_vm *owned)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct name_scope scope;

    CLI_TRY(vms_ask_about(session, name, true, &response));
    CLI_TRY(name_scope_read(session, &scope));
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = response->vms->vms[i];
        struct refusal refusal = {0};
        enum status status;

        if (strcmp(vm->name, name) != 0 || !name_scope_prefers(&scope, vm_listed_owner(vm)) ||
            vm_is_in(vm, WIRE_VM_DELETED)) {
            continue;
        }
        if (!guest_format_has(vm->guest_version, FEATURE_SETUP)) {
            return report(cli, EXIT_FAILED, "use another name for a new VM",
                          "%s has the VM format of the first release, which cannot be compared",
                          name);
        }
        if (vm->rekey_phase != REKEY_NONE) {
            return report(cli, EXIT_FAILED, "continue it with `tccpctl vm rekey`, or add --cancel",
                          "the rekey of %s is unfinished", name);
        }
        CLI_TRY(name_memory_check(session, name, vm));
        owned->response = TAKE(response);
        status = owned_vm_take(session, vm, owned, &refusal);
        return cli_check_either(cli, "open the VM", status, &refusal);
    }
    return EXIT_DONE;
}

static void wanted_resolve(struct apply_survey *survey)
{
    const struct vm_launch_request *request = &survey->file->input.request;
    const struct image_manifest *image = &survey->file->source.image.manifest;
    struct vm_spec *wanted = &survey->wanted;

    *wanted = request->spec;
    if (!request->names_restart) {
        wanted->settings.policy.may_restart = !wanted->is_ephemeral;
    }
    wanted->machine.vcpu_count = wanted->machine.vcpu_count ?: image->vcpu_count;
    wanted->machine.memory_size = wanted->machine.memory_size ?: image->memory_size;
    survey->difference.wants_stopped = survey->file->is_stopped;
    survey->difference.is_ephemeral = wanted->is_ephemeral;
    survey->difference.plugs_disks = guest_platform_plugs_disks(&image->platform);
}

/* A row that no action can change counts as fixed, so that no difference goes unnoticed. */
static void difference_add(struct apply_survey *survey, const struct vm_field *field)
{
    struct apply_difference *difference = &survey->difference;

    if (field->type == VM_FIELD_NAME) {
        difference->name = true;
    } else if (field->type == VM_FIELD_NETWORKS) {
        difference->networks = true;
    } else if (field->type == VM_FIELD_POLICY) {
        difference->policy = true;
    } else if (field->offset == offsetof(struct vm_spec, boot.ssh_keys) ||
               field->offset == offsetof(struct vm_spec, boot.user_data)) {
        difference->boot_data = true;
    } else if (field->type == VM_FIELD_FIREWALL) {
        difference->allow = survey->wanted.settings.network_count > 0;
    } else if (field->offset == offsetof(struct vm_spec, machine.memory_size) ||
               field->offset == offsetof(struct vm_spec, machine.vcpu_count)) {
        difference->size = true;
    } else if (field->offset == offsetof(struct vm_spec, disk_size)) {
        difference->disks[difference->disk_count++] = (struct apply_disk){
            .size = survey->vm.status->disk_size, .wanted_size = survey->wanted.disk_size};
    } else if (!difference->fixed_key) {
        difference->fixed_key = field->key;
    }
}

static enum status vm_compare(struct apply_survey *survey, struct refusal *ret_refusal)
{
    const struct owned_vm *vm = &survey->vm;
    const struct vm_launch_request *request = &survey->file->input.request;
    const struct vm_origin origin = owned_vm_origin(vm);
    const struct digest user_data = sha256(survey->wanted.boot.user_data);
    struct vm_spec actual, *wanted = &survey->wanted;
    OWN(wiped_bytes) struct bytes boot_data = {0};

    TRY(vm_spec_of_status(&vm->request, &vm->settings, vm->status, &actual, ret_refusal));
    TRY(owned_vm_open_boot_data(vm, &boot_data, &actual.boot));
    fence_defaults_keep(&wanted->settings.policy, request->fence_gaps,
                        actual.settings.policy.after_ms, request->context_is_from_join);
    /* No key stands for this flag of earlier releases (ADR 73), so it stays as it is. */
    wanted->settings.policy.needs_host_profile = actual.settings.policy.needs_host_profile;
    /* The launch may have required the profile without a key in the file. */
    if (launch_policy_needs_closed_hosts(&actual.settings.policy)) {
        wanted->settings.policy.health.host_traits |= 1U << TRAIT_HOST_PROFILE;
    }
    /* It may likewise have required a share, and have chosen the service. */
    wanted->has_share |= request->share.context_demands && !request->share.is_declined;
    if (actual.has_share && !request->share.is_declined && wanted->share_key_size == 0) {
        vm_spec_set_share(wanted, vm_spec_share_key(&actual));
    }
    /* These defaults are not compared: a disk may have grown, and a renamed VM keeps its host name.
     */
    wanted->disk_size = wanted->disk_size ?: actual.disk_size;
    if (wanted->boot.host_name.size == 0) {
        actual.boot.host_name = wanted->boot.host_name;
    }
    /* This user data has run before a rekey, and must not run again. */
    if (actual.boot.user_data.size == 0 && digest_equal(&user_data, &origin.user_data)) {
        wanted->boot.user_data = actual.boot.user_data;
    }
    /* The second key is only how the owners began. */
    if (survey->file->has_owners || vm->status->owner_table.len > 0 || vm->status->origin.len > 0) {
        actual.second_key = wanted->second_key;
    }
    survey->difference.power = apply_power_of(vm->status, &actual.settings.policy);
    if (!digest_equal(&survey->file->source.image.image, &origin.image)) {
        survey->difference.fixed_key = "image";
    }
    for (const struct vm_field *field = vm_fields; field->key; field++) {
        if (field->help && !vm_field_equal(field, &actual, wanted)) {
            difference_add(survey, field);
        }
    }
    /* After a recovery, the node may still enforce more rules than are listed. */
    survey->difference.allow |= vm->status->firewall_partial && wanted->settings.network_count > 0;
    return STATUS_OK;
}

static bool was_last_used_here(const struct apply_survey *survey, const Tccp__LastingDisk *listed)
{
    return *listed->last_vm_name && (strcmp(listed->last_vm_name, survey->file->name) == 0 ||
                                     strcmp(listed->last_vm_name, survey->file->former_name) == 0);
}

/* A name identifies a disk only until a copy of its VM gets a disk of the same name. */
static enum apply_disk_place place_of(const struct apply_survey *survey,
                                      const Tccp__LastingDisk *listed)
{
    if (listed->vm.len > 0) {
        return APPLY_DISK_IN_USE;
    }
    return listed->has_origin && *listed->last_vm_name && !was_last_used_here(survey, listed)
               ? APPLY_DISK_OF_COPY
               : APPLY_DISK_FREE;
}

static enum exit_code data_disk_find(struct client_session *session,
                                     const struct apply_survey *survey, struct apply_disk *disk)
{
    const Tccp__VmStatus *vm = survey->vm.status;
    const struct vm_spec_disk *of_image = vm_spec_find_disk(&survey->wanted, disk->name);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct listed_disk attached;
    struct name_scope scope;
    bool has_own = false;

    if (vm && listed_disk_named(vm, disk->name, &attached)) {
        disk->size = attached.size;
        return EXIT_DONE;
    }
    if (!vm && of_image) {
        disk->size = of_image->size;
        return EXIT_DONE;
    }
    disk->place = APPLY_DISK_ABSENT;
    CLI_TRY(disks_ask(session, disk->name, &response));
    CLI_TRY(name_scope_read(session, &scope));
    for (size_t i = 0; i < response->disks->n_disks; i++) {
        const Tccp__LastingDisk *listed = response->disks->disks[i];
        const bool is_own = was_last_used_here(survey, listed);

        if (strcmp(listed->name, disk->name) != 0 || listed->removed ||
            !name_scope_prefers(&scope, disk_listed_owner(listed)) || (has_own && !is_own)) {
            continue;
        }
        /* The disk that this VM has had last takes precedence over the others of its name. */
        disk->place = disk->place == APPLY_DISK_ABSENT || is_own != has_own
                          ? place_of(survey, listed)
                          : APPLY_DISK_AMBIGUOUS;
        has_own = is_own;
        disk->size = listed->size;
        disk->is_shared = listed->shared;
        CLI_TRY(client_check(session_context(session), "read the disk's id",
                             digest_of_view(protobuf_view(listed->id), &disk->id)));
    }
    return EXIT_DONE;
}

/* The boot disk of a new VM goes where its existing data disks are, if its policy allows that. */
static bool is_shared(const struct apply_survey *survey)
{
    const Tccp__VmStatus *vm = survey->vm.status;
    bool has_shared_disk = false;

    if (vm) {
        return vm->disk && vm->disk->shared;
    }
    for (unsigned i = 0; i < survey->difference.disk_count; i++) {
        has_shared_disk |= survey->difference.disks[i].is_shared;
    }
    return has_shared_disk && survey->wanted.settings.policy.may_migrate;
}

/* Labels that fail their verification are replaced. */
static bool labels_differ(const struct apply_survey *survey)
{
    struct vm_labels actual = {0};

    return (survey->vm.status && owned_labels_verify(&survey->vm, &actual, NULL) != STATUS_OK) ||
           !vm_labels_equal(&actual, &survey->file->labels);
}

enum exit_code apply_survey_make(const struct cli *cli, struct client_session *session,
                                 const struct vm_file *file, struct apply_survey *survey)
{
    struct apply_difference *difference = &survey->difference;
    struct refusal refusal = {0};

    survey->file = file;
    wanted_resolve(survey);
    CLI_TRY(own_vm_open(cli, session, file->name, &survey->vm));
    if (!survey->vm.status && *file->former_name) {
        CLI_TRY(own_vm_open(cli, session, file->former_name, &survey->vm));
    }
    if (survey->vm.status) {
        const enum status status = vm_compare(survey, &refusal);

        CLI_TRY(cli_check_either(cli, "read the VM's settings", status, &refusal));
    } else if (cli->client.owner) {
        return report(cli, EXIT_NOT_FOUND, "only its first owner can launch it, without --owner",
                      "%s shares no VM %s with you", cli->client.owner, file->name);
    } else if (!difference->is_ephemeral && image_folder_disk_size(&file->source.image) == 0) {
        return report(cli, EXIT_FAILED, "use a directory that has all of the image's files",
                      "cannot create a persistent disk: the image's disk is not in %s",
                      file->image);
    }
    if (!survey->vm.status) {
        CLI_TRY(shared_vm_refuse(cli, session, file));
    }
    difference->labels = file->has_labels && labels_differ(survey);
    for (unsigned i = 0; i < file->disk_count; i++) {
        struct apply_disk *disk = &difference->disks[difference->disk_count++];

        *disk =
            (struct apply_disk){.name = file->disks[i].name, .wanted_size = file->disks[i].size};
        CLI_TRY(data_disk_find(session, survey, disk));
    }
    difference->is_shared = is_shared(survey);
    CLI_TRY(apply_schedule_compare(session, survey));
    return apply_owners_compare(cli, session, survey);
}

struct vm_plan apply_survey_needs(const struct apply_survey *survey, const struct apply_plan *plan)
{
    const struct vm_spec *wanted = &survey->wanted;
    struct vm_plan needs = {
        .vm = survey->vm.id,
        .settings = wanted->settings,
        .vcpu_count = wanted->machine.vcpu_count,
        .memory_size = wanted->machine.memory_size,
        .changes_policy = apply_plan_has(plan, APPLY_SET_POLICY),
        .changes_boot_data = survey->difference.boot_data,
        .starts = !survey->vm.status ||
                  (apply_plan_has(plan, APPLY_START) && !survey->difference.wants_stopped),
        .ends_stopped = survey->difference.wants_stopped,
    };

    for (unsigned i = 0; i < survey->difference.disk_count; i++) {
        const struct apply_disk *disk = &survey->difference.disks[i];

        needs.disk_growth += disk->wanted_size - disk->size;
        needs.added_disk_count += disk->place != APPLY_DISK_ATTACHED;
    }
    if (!survey->vm.status) {
        needs.disk_growth +=
            wanted->disk_size ?: image_folder_disk_size(&survey->file->source.image);
        for (unsigned i = 0; i < wanted->disk_count; i++) {
            needs.disk_growth += wanted->disks[i].size;
        }
    }
    return needs;
}

#include "cli/apply/apply_survey.h"

#include "cli/apply/apply_step.h"
#include "cli/disk/disk_options.h"
#include "cli/image/image_platform.h"
#include "cli/vm/guest_options.h"
#include "cli/vm/policy_options.h"

#include "lib/client/disk/disk_find.h"
#include "lib/client/image/image_folder.h"
#include "lib/client/vm/vm_state.h"
#include "lib/protocol/vm/boot_data.h"
#include "lib/protocol/vm/guest_machine.h"

DEFINE_OWN_VALUE(guest_options, guest_options_free)

/* User data may hold secrets, but is too large for a struct secret. */
static void opened_boot_data_cleanup(struct bytes *data)
{
    if (data->size > 0) {
        secret_wipe(data->data, data->size);
    }
    bytes_free(data);
}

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

static bool is_callers(const struct client_session *session, ProtobufCBinaryData customer)
{
    const struct digest caller = session_caller(session);

    return view_equal(protobuf_view(customer), digest_view(&caller));
}

/* Unlike other commands, this never takes a name for the beginning of an id. */
static enum exit_code own_vm_open(const struct cli *cli, struct client_session *session,
                                  const char *name, struct owned_vm *owned)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLI_TRY(vms_ask_about(session, name, true, &response));
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = response->vms->vms[i];
        struct refusal refusal = {0};
        enum status status;

        if (strcmp(vm->name, name) != 0 || !is_callers(session, vm->customer) ||
            vm_is_in(vm, WIRE_VM_DELETED)) {
            continue;
        }
        if (!guest_format_has(vm->guest_version, FEATURE_SETUP)) {
            return report(cli, EXIT_FAILED, "use another name for a new VM",
                          "%s has the VM format of the first release, which cannot be compared",
                          name);
        }
        owned->response = TAKE(response);
        status = owned_vm_take(session, vm, owned, &refusal);
        return status == STATUS_OK ? EXIT_DONE
                                   : report_either(cli, "open the VM", status, &refusal);
    }
    return EXIT_DONE;
}

static enum exit_code wanted_read(const struct cli *launch, const struct image_folder *image,
                                  const struct guest_options *guest, struct apply_survey *survey)
{
    struct vm_settings *settings = &survey->settings;
    bool names_restart;

    survey->difference.wants_stopped = survey->file->is_stopped;
    survey->difference.is_ephemeral = option_is_set(launch, "ephemeral");
    survey->difference.plugs_disks = guest_platform_plugs_disks(&image->manifest.platform);
    CLI_TRY(policy_read(launch, NULL, &settings->policy, &names_restart));
    if (!names_restart) {
        settings->policy.may_restart = !survey->difference.is_ephemeral;
    }
    (void)snprintf(settings->name, sizeof settings->name, "%s", survey->file->name);
    settings->network_count = guest->network_count;
    memcpy(settings->networks, guest->networks, sizeof settings->networks);
    survey->allow = firewall_show(&guest->firewall);
    survey->vcpu_count = image->manifest.vcpu_count;
    survey->memory_size = image->manifest.memory_size;
    return machine_size_read(launch, &survey->vcpu_count, &survey->memory_size);
}

static bool has_second_key(const struct guest_setup *setup, const struct public_key *key)
{
    return setup->owner_count > 1
               ? key && view_equal(public_key_spki(key), bytes_view(&setup->owners[1].key))
               : !key;
}

static enum status fixed_keys_compare(const struct cli *launch, const struct image_folder *image,
                                      const struct guest_options *guest,
                                      struct apply_survey *survey)
{
    const struct owned_vm *vm = &survey->vm;
    const struct guest_setup *setup = vm->request.guest;
    const char **key = &survey->difference.fixed_key;
    OWN(opened_boot_data) struct bytes opened = {0};
    struct boot_data actual, wanted;

    TRY(vm_box_open(vm->secret.key, BOX_BOOT_DATA, &vm->id, bytes_view(&setup->boot_data),
                    &opened));
    TRY(boot_data_parse(bytes_view(&opened), &actual));
    TRY(boot_data_parse(bytes_view(&guest->boot_data), &wanted));
    if (!digest_equal(&image->image, &vm->request.image)) {
        *key = "image";
    } else if (survey->difference.is_ephemeral == setup->disk_lasts) {
        *key = "ephemeral";
    } else if (option_is_set(launch, "vtpm") != (bool)vm->status->vtpm) {
        *key = "vtpm";
    } else if (!has_second_key(setup, guest->second_key)) {
        *key = "second-key";
    } else if (!view_equal(actual.ssh_keys, wanted.ssh_keys)) {
        *key = "ssh-key";
    } else if (!view_equal(actual.user_data, wanted.user_data)) {
        *key = "user-data";
    } else if (option_is_set(launch, "hostname") &&
               !view_equal(actual.host_name, wanted.host_name)) {
        /* The default is not compared, because a renamed VM keeps its host name. */
        *key = "hostname";
    }
    return STATUS_OK;
}

static enum exit_code vm_compare(const struct cli *launch, struct apply_survey *survey)
{
    const struct vm_settings *actual = &survey->vm.settings, *wanted = &survey->settings;
    const Tccp__VmStatus *vm = survey->vm.status;
    struct apply_difference *difference = &survey->difference;
    const char *disk_size = option_value(launch, "disk-size");

    /* No key stands for this flag of earlier releases (ADR 73), so it stays as it is. */
    survey->settings.policy.needs_host_profile = actual->policy.needs_host_profile;
    /* The launch may have required the profile without a key in the file. */
    if (launch_policy_needs_closed_hosts(&actual->policy)) {
        survey->settings.policy.health.host_traits |= 1U << TRAIT_HOST_PROFILE;
    }
    difference->power = apply_power_of(vm, &actual->policy);
    difference->name = strcmp(actual->name, wanted->name) != 0;
    difference->networks = !vm_settings_same_networks(actual, wanted);
    difference->policy = !launch_policy_equal(&actual->policy, &wanted->policy);
    difference->size =
        vm->vcpu_count != survey->vcpu_count || vm->memory_size != survey->memory_size;
    difference->allow = wanted->network_count > 0 && strcmp(vm->allow, survey->allow.text) != 0;
    if (disk_size) {
        struct apply_disk *disk = &difference->disks[difference->disk_count++];

        disk->size = vm->disk_size;
        return disk_size_read(launch, "disk-size", disk_size, &disk->wanted_size);
    }
    return EXIT_DONE;
}

static enum exit_code data_disk_find(const struct cli *launch, struct client_session *session,
                                     const struct image_folder *image, const Tccp__VmStatus *vm,
                                     struct apply_disk *disk)
{
    const struct image_disk *of_image = image_manifest_disk(&image->manifest, disk->name);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct listed_disk attached;

    if (vm && listed_disk_named(vm, disk->name, &attached)) {
        disk->size = attached.size;
        return EXIT_DONE;
    }
    if (!vm && of_image && !disk_is_left_out(launch, disk->name)) {
        disk->size = of_image->size;
        return EXIT_DONE;
    }
    disk->place = APPLY_DISK_ABSENT;
    CLI_TRY(disks_ask(session, disk->name, &response));
    for (size_t i = 0; i < response->disks->n_disks; i++) {
        const Tccp__LastingDisk *listed = response->disks->disks[i];

        if (strcmp(listed->name, disk->name) == 0 && !listed->removed &&
            is_callers(session, listed->customer)) {
            disk->place = listed->vm.len > 0 ? APPLY_DISK_IN_USE : APPLY_DISK_FREE;
            disk->size = listed->size;
        }
    }
    return EXIT_DONE;
}

enum exit_code apply_survey_make(const struct cli *cli, struct client_session *session,
                                 const struct vm_file *file, struct apply_survey *survey)
{
    OWN(image_folder) struct image_folder image = {.path = ""};
    OWN(guest_options) struct guest_options guest = {0};
    struct apply_difference *difference = &survey->difference;
    struct cli launch;

    survey->file = file;
    CLI_TRY(apply_launch_line(cli, file, &launch));
    CLI_TRY(image_folder_load(&launch.client, file->image, &image));
    CLI_TRY(guest_options_read(&launch, NULL, &guest));
    CLI_TRY(wanted_read(&launch, &image, &guest, survey));
    CLI_TRY(own_vm_open(cli, session, file->name, &survey->vm));
    if (!survey->vm.status && *file->former_name) {
        CLI_TRY(own_vm_open(cli, session, file->former_name, &survey->vm));
    }
    if (survey->vm.status) {
        const enum status status = fixed_keys_compare(&launch, &image, &guest, survey);

        if (status != STATUS_OK) {
            return report_status(cli, "read the VM's boot data", status);
        }
        CLI_TRY(vm_compare(&launch, survey));
    } else if (!difference->is_ephemeral && image_folder_disk_size(&image) == 0) {
        return report(cli, EXIT_FAILED, "use a directory that has all of the image's files",
                      "cannot create a persistent disk: the image's disk is not in %s",
                      file->image);
    }
    for (unsigned i = 0; i < file->disk_count; i++) {
        struct apply_disk *disk = &difference->disks[difference->disk_count++];

        *disk =
            (struct apply_disk){.name = file->disks[i].name, .wanted_size = file->disks[i].size};
        CLI_TRY(data_disk_find(&launch, session, &image, survey->vm.status, disk));
    }
    return EXIT_DONE;
}

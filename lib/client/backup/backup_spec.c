#include "lib/client/backup/backup_spec.h"

#include "lib/base/message.h"
#include "lib/client/vm/owned_labels.h"
#include "lib/protocol/health/health_message.h"
#include "lib/protocol/vm/vm_spec_forms.h"

#include <stdio.h>

static enum status signed_settings_read(const struct owned_vm *vm, const struct disk_keys *keys,
                                        struct view signed_change, struct vm_settings *ret_settings)
{
    OWN(policy_change) struct policy_change change = {0};

    *ret_settings = vm_settings_of_request(&vm->request);
    TRY(launch_policy_parse(bytes_view(&vm->request.guest->share.policy), &ret_settings->policy,
                            NULL));
    if (policy_change_parse(signed_change, &change, NULL) != STATUS_OK ||
        policy_change_verify(&change, &vm->request, keys->owner_list, &vm->scope.perimeter_id,
                             &vm->id, NULL) != STATUS_OK ||
        policy_change_check_ticket(&change, &ret_settings->policy, NULL) != STATUS_OK) {
        return STATUS_UNTRUSTED;
    }
    if (change.version.number > 0) {
        *ret_settings = change.settings;
    }
    return STATUS_OK;
}

enum status backup_spec_settings(const struct owned_vm *vm, const struct disk_keys *keys,
                                 const Tccp__VmBackupManifest *manifest,
                                 struct vm_settings *ret_settings)
{
    if (guest_setup_has_share(vm->request.guest)) {
        return signed_settings_read(vm, keys, protobuf_view(manifest->policy_change), ret_settings);
    }
    *ret_settings = (struct vm_settings){.network_count = (unsigned)manifest->n_networks};
    (void)snprintf(ret_settings->name, sizeof ret_settings->name, "%s", manifest->name);
    for (size_t i = 0; i < manifest->n_networks; i++) {
        (void)snprintf(ret_settings->networks[i], sizeof ret_settings->networks[i], "%s",
                       manifest->networks[i]);
    }
    return launch_policy_parse(protobuf_view(manifest->policy), &ret_settings->policy, NULL) ==
                   STATUS_OK
               ? STATUS_OK
               : STATUS_MALFORMED;
}

static enum status spec_make(const struct owned_vm *vm, const struct vm_settings *settings,
                             const Tccp__VmBackupManifest *manifest, struct vm_spec *ret_spec,
                             struct refusal *ret_refusal)
{
    Tccp__LastingDisk disks[SECOND_DISK_COUNT_MAX], *pointers[SECOND_DISK_COUNT_MAX];
    Tccp__VmStatus status = TCCP__VM_STATUS__INIT;

    for (size_t i = 1; i < manifest->n_disks; i++) {
        disks[i - 1] =
            (Tccp__LastingDisk){.name = manifest->disks[i]->name, .size = manifest->disks[i]->size};
        pointers[status.n_second_disks++] = &disks[i - 1];
    }
    status.second_disks = pointers;
    status.allow = manifest->allow;
    status.vtpm = manifest->vtpm;
    status.vcpu_count = manifest->vcpu_count;
    status.memory_size = manifest->memory_size;
    status.disk_size = manifest->disks[0]->size;
    TRY(vm_spec_of_status(&vm->request, settings, &status, ret_spec, ret_refusal));
    (void)message_read_optional_digest(manifest->kernel_profile, &ret_spec->kernel_profile);
    if (manifest->extras.len > 0) {
        TRY(vm_spec_extras_parse(protobuf_view(manifest->extras), ret_spec));
        vm_spec_set_owners(ret_spec, &vm->owners.table, &vm->owners);
    }
    return STATUS_OK;
}

static bool profile_is_authentic(const struct owned_vm *vm, const struct digest *profile,
                                 struct view mac)
{
    OWN(secret) struct secret box_key = {0};
    struct digest expected;

    if (digest_equal(profile, &vm->request.manifest.kernel_profile)) {
        return true;
    }
    if (vm_box_key(vm->secret.key, BOX_HEALTH, &vm->id, &box_key) != STATUS_OK) {
        return false;
    }
    expected = health_profile_mac(secret_view(&box_key), profile);
    return secret_equal(digest_view(&expected), mac);
}

static void unsigned_warn(const struct client_context *client, const char *what,
                          const char *instead)
{
    client_alert(client, "backup-setting-unsigned",
                 "no owner of the VM has signed the backup's %s, so it gets %s", what, instead);
}

enum exit_code backup_spec_read(const struct client_context *client, const struct owned_vm *vm,
                                const struct disk_keys *keys,
                                const Tccp__VmBackupManifest *manifest, struct vm_spec *ret_spec)
{
    struct vm_settings settings;
    struct refusal refusal = {0};
    enum status status = backup_spec_settings(vm, keys, manifest, &settings);

    /* A forger could as well have left the change out, so refusing the disks would gain nothing. */
    if (status == STATUS_UNTRUSTED) {
        unsigned_warn(client, "name, policy and networks", "those of the launch");
    }
    if (status == STATUS_OK || status == STATUS_UNTRUSTED) {
        status = spec_make(vm, &settings, manifest, ret_spec, &refusal);
    }
    CLIENT_TRY(client_check_either(client, "read the VM's settings", status, &refusal));
    if (!guest_setup_has_share(vm->request.guest)) {
        return EXIT_DONE;
    }
    if (owned_labels_verify_document(vm, manifest->signed_labels, &ret_spec->labels, &refusal) !=
        STATUS_OK) {
        unsigned_warn(client, "labels", "none");
    }
    if (!profile_is_authentic(vm, &ret_spec->kernel_profile,
                              protobuf_view(manifest->kernel_profile_mac))) {
        unsigned_warn(client, "kernel profile", "the image's");
        ret_spec->kernel_profile = vm->request.manifest.kernel_profile;
    }
    return EXIT_DONE;
}

#include "lib/client/launch/launch_seal.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/files.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/share/share_keys.h"
#include "lib/protocol/vm/vm_keys.h"
#include "lib/protocol/vm/vm_spec_forms.h"

#include <stdio.h>
#include <stdlib.h>

#define TICKET_VALIDITY_DEFAULT_S (UINT64_C(24) * 3600)

static enum status ticket_make(const struct launch_job *launch, const struct guest_setup *setup,
                               struct view policy, struct bytes *ret_ticket)
{
    OWN(secret) struct secret key = {0};
    const struct scope scope = bundle_scope(launch->bundle);
    uint8_t entropy[HPKE_ENTROPY_SIZE];
    enum status status;

    ASSERT(guest_setup_has_share(setup) == launch->spec.has_share);
    TRY(share_ticket_key(setup, secret_view(&launch->key), &launch->record.vm, &key));
    entropy_fill(entropy, sizeof entropy);
    status = ticket_seal(
        &(struct ticket_content){
            .nonce = VIEW_OF_ARRAY(launch->record.nonce),
            .key = secret_view(&key),
            .policy = policy,
            .cust_sign = bytes_view(&launch->record.cust_sign),
            .is_strict = launch->record.strict.size > 0,
            .expiry_s = launch->record.sealed_at_s +
                        (launch->request->validity_s ?: TICKET_VALIDITY_DEFAULT_S),
        },
        &scope, VIEW_OF_ARRAY(launch->bundle->endorsement.tc_kem), &launch->source->image.image,
        entropy, ret_ticket);
    secret_wipe(entropy, sizeof entropy);
    return status;
}

static enum status share_add(const struct launch_job *launch, const struct guest_secrets *secrets,
                             struct view policy, struct guest_setup *setup)
{
    OWN(public_key) struct public_key *service = NULL;
    uint8_t entropy[HPKE_ENTROPY_SIZE];
    enum status status;

    TRY(public_key_parse(vm_spec_share_key(&launch->spec), &service));
    entropy_fill(entropy, sizeof entropy);
    status = share_seal(setup, secrets,
                        &(struct share_offer){launch->bundle->root.id, service, policy}, entropy);
    secret_wipe(entropy, sizeof entropy);
    return status;
}

static enum status setup_make(const struct launch_job *launch, const struct scope *scope,
                              struct view policy, struct guest_setup **ret_setup)
{
    const struct vm_spec *spec = &launch->spec;
    OWN(guest_setup) struct guest_setup *setup = calloc(1, sizeof *setup);
    OWN(public_key) struct public_key *cust_sign = NULL;
    OWN(secret) struct secret passphrase = {0};
    OWN(public_key) struct public_key *second_key = NULL;
    OWN(wiped_bytes) struct bytes boot_data = {0};
    struct boot_data boot = spec->boot;
    char host_name[NAME_LENGTH_MAX + 1];
    struct guest_secrets secrets;
    struct guest_entropy entropy;
    enum status status;

    if (!setup) {
        return STATUS_NO_MEMORY;
    }
    vm_spec_to_setup(spec, setup);
    boot.host_name = vm_spec_host_name(spec, host_name);
    /* The specification of a successor has the key of its predecessor, which must not pass. */
    ASSERT(spec->has_share || launch->network_key.size == 0);
    boot.preshared_key = secret_view(&launch->network_key);
    TRY(boot_data_build(&boot, &boot_data));
    if (spec->second_key.size > 0) {
        TRY(public_key_parse(spec->second_key, &second_key));
    }
    TRY(private_key_public(session_identity(launch->session)->key, &cust_sign));
    TRY(vm_image_key(secret_view(&launch->source->key), &passphrase));
    secrets = (struct guest_secrets){
        .vm = launch->record.vm,
        .nonce = VIEW_OF_ARRAY(launch->record.nonce),
        .key = secret_view(&launch->key),
        .image_key = secret_view(&passphrase),
        .boot_data = bytes_view(&boot_data),
        .owner_count = second_key ? 2 : 1,
        .owners = {cust_sign, second_key},
    };
    entropy_fill(&entropy, sizeof entropy);
    status = guest_setup_seal(setup, &secrets, scope, &entropy);
    secret_wipe(&entropy, sizeof entropy);
    TRY(status);
    if (spec->has_share) {
        TRY(share_add(launch, &secrets, policy, setup));
    }
    *ret_setup = TAKE(setup);
    return STATUS_OK;
}

static enum status record_make(struct launch_job *launch)
{
    const struct private_key *key = session_identity(launch->session)->key;
    const struct signer signer = signer_of_key(key);
    const struct scope scope = bundle_scope(launch->bundle);
    struct launch_record *record = &launch->record;
    OWN(bytes) struct bytes ticket = {0}, policy = {0}, image_signature = {0};
    OWN(guest_setup) struct guest_setup *setup = NULL;
    const struct bytes bundle = TAKE(record->bundle), statement = TAKE(record->closed_members);
    const struct bytes strict = TAKE(record->strict);

    launch_record_free(record);
    record->bundle = bundle;
    record->closed_members = statement;
    record->strict = strict;
    (void)snprintf(record->name, sizeof record->name, "%s", launch->spec.settings.name);
    record->sealed_at_s = now_s();
    entropy_fill(record->nonce, sizeof record->nonce);
    record->vm = vm_id_make(&scope.perimeter_id, private_key_spki(key),
                            VIEW_OF_ARRAY(record->nonce), &launch->source->image.image);
    TRY(bytes_copy(private_key_spki(key), &record->cust_sign));
    TRY(bytes_copy(bytes_view(&launch->source->image.manifest_bytes), &record->image_manifest));
    TRY(vm_spec_to_record(&launch->spec, &launch->source->image.manifest,
                          &record->unsigned_settings));
    if (!launch->has_first_format) {
        TRY(launch_record_draw_salt(record));
    }
    secret_free(&launch->key);
    TRY(vm_key_derive(secret_view(&launch->source->key), bytes_view(&record->key_salt),
                      &launch->key));
    if (!launch->request->names_restart) {
        launch->spec.settings.policy.may_restart = !launch->spec.is_ephemeral;
    }
    TRY(launch_policy_build(&launch->spec.settings.policy, &policy));
    if (!launch->has_first_format) {
        TRY(setup_make(launch, &scope, bytes_view(&policy), &setup));
    }
    TRY(ticket_make(launch, setup, bytes_view(&policy), &ticket));
    /* Members and nodes accept only the launcher's signature, whoever has sealed the image. */
    TRY(image_manifest_sign(bytes_view(&record->image_manifest), &scope.perimeter_id, &signer,
                            &image_signature));
    return launch_request_make(
        &(struct launch_request_content){
            .name = record->name,
            .image_manifest = bytes_view(&launch->source->image.manifest_bytes),
            .image_signature = bytes_view(&image_signature),
            .ticket = bytes_view(&ticket),
            .image_location = launch->location,
            .guest = setup,
        },
        &scope, &signer, &record->request);
}

enum exit_code launch_seal(struct launch_job *launch)
{
    const enum status status = record_make(launch);

    return client_check(launch->client, "seal the ticket", status);
}

void launch_message_free(struct launch_message *message)
{
    for (size_t i = 0; i < message->body.n_second_disks; i++) {
        disk_key_free(&message->keys[i]);
        bytes_free(&message->boxes[i]);
    }
}

static enum status disk_make(const struct owned_vm *vm, struct view image_key,
                             const struct image_disk *disk, struct launch_message *message)
{
    OWN(disk_origin) struct disk_origin origin = {.blob = disk->blob};
    const size_t at = message->body.n_second_disks++;
    Tccp__LaunchDisk *entry = message->list[at] = &message->disks[at];
    struct disk_key *key = &message->keys[at];

    memcpy(origin.location, vm->request.image_location, sizeof origin.location);
    TRY(vm_image_disk_key(image_key, disk->name, &origin.passphrase));
    TRY(disk_key_make(vm, disk->name, key));
    TRY(disk_key_set_origin(key, &origin));
    TRY(disk_key_box(key, vm, &message->boxes[at]));
    tccp__launch_disk__init(entry);
    entry->deed = protobuf_data(bytes_view(&key->deed));
    entry->key_box = protobuf_data(bytes_view(&message->boxes[at]));
    entry->origin = protobuf_data(bytes_view(&key->origin));
    return STATUS_OK;
}

static enum status disks_make(const struct launch_job *launch, struct launch_message *message,
                              struct refusal *ret_refusal)
{
    OWN(owned_vm) struct owned_vm vm = {.id = launch->record.vm};
    const struct image_manifest *manifest = &vm.request.manifest;

    TRY(launch_request_parse(bytes_view(&launch->record.request), &vm.request, ret_refusal));
    TRY(owned_vm_unlock(launch->session, &vm, ret_refusal));
    for (unsigned i = 0; i < manifest->second_disk_count; i++) {
        if (vm_spec_find_disk(&launch->spec, manifest->second_disks[i].name)) {
            TRY(disk_make(&vm, secret_view(&launch->source->key), &manifest->second_disks[i],
                          message));
        }
    }
    return STATUS_OK;
}

enum exit_code launch_message_make(const struct launch_job *launch, struct launch_message *message)
{
    struct refusal refusal = {0};
    enum status status;

    tccp__vm_launch__init(&message->body);
    vm_spec_to_launch(&launch->spec, &message->body);
    message->body.request = protobuf_data(bytes_view(&launch->record.request));
    message->body.node = protobuf_string(launch->request->node ?: "");
    message->body.is_repeat = launch->request->is_repeat;
    message->body.stays_stopped = launch->request->stays_stopped;
    message->body.local_disk = launch->needs_local_disk;
    message->body.later_disk_size = launch->request->later_disk_size;
    if (!digest_is_zero(&launch->request->predecessor)) {
        message->body.predecessor = protobuf_data(digest_view(&launch->request->predecessor));
        message->body.exported_generation = launch->request->exported_generation;
    }
    message->body.second_disks = message->list;
    status = launch->spec.disk_count > 0 ? disks_make(launch, message, &refusal) : STATUS_OK;
    return client_check_either(launch->client, "create the keys of the data disks", status,
                               &refusal);
}

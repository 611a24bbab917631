#include "cli/ec2/service/steps.h"

#include "cli/ec2/model/instance_types.h"
#include "cli/ec2/model/labels.h"
#include "cli/ec2/model/team.h"
#include "cli/ec2/service/account.h"
#include "cli/ec2/service/firewalls.h"
#include "cli/ec2/service/images.h"
#include "cli/ec2/service/owners.h"
#include "cli/ec2/service/progress.h"
#include "cli/ec2/service/team_keys.h"

#include "lib/client/disk/data_disk.h"
#include "lib/client/launch/launch.h"
#include "lib/client/vm/owned_labels.h"
#include "lib/client/vm/vm_change.h"

#include <stdio.h>

/* Edits the instance's record. `result` is what a step has found. */
typedef void record_edit(const struct ec2_task *task, Tccp__Ec2Records *records,
                         Tccp__Ec2Instance *instance, const void *result);

struct step_result {
    const struct ec2_task *task;
    record_edit *edit;
    const void *result;
};

static void result_apply(Tccp__Ec2Records *records, Tccp__Ec2Record *record, const void *argument)
{
    const struct step_result *step = argument;

    step->edit(step->task, records, record->instance, step->result);
}

static enum status result_record(const struct ec2_task *task, record_edit *edit, const void *result)
{
    return ec2_progress_record(task->cloud, task->instance->id, result_apply,
                               &(struct step_result){task, edit, result});
}

static void launch_data_drop(Tccp__Ec2Instance *instance)
{
    ec2_string_set(&instance->ssh_key, "");
    ec2_bytes_set(&instance->user_data, (struct view){0});
}

static void vm_set(UNUSED const struct ec2_task *task, UNUSED Tccp__Ec2Records *records,
                   Tccp__Ec2Instance *instance, const void *vm)
{
    ec2_bytes_set(&instance->vm, digest_view(vm));
    launch_data_drop(instance);
}

/* The result is the error if the launch was refused, and otherwise NULL. */
static void end_set(const struct ec2_task *task, Tccp__Ec2Records *records,
                    Tccp__Ec2Instance *instance, const void *result)
{
    const struct ec2_error *failure = result;

    /* Another endpoint has found its VM meanwhile. */
    if (instance->vm.len != task->instance->instance->vm.len) {
        return;
    }
    instance->terminates = true;
    instance->ended_at_s = now_s();
    ec2_failure_set(&instance->failure, failure ? failure->code : NULL,
                    failure ? failure->message : NULL);
    ec2_strings_clear(&instance->n_group_ids, instance->group_ids);
    ec2_strings_clear(&instance->n_attaching_ids, instance->attaching_ids);
    launch_data_drop(instance);
    ec2_record_remove(records, ec2_record_find(records, EC2_VOLUME,
                                               ec2_id_derive("vol-", task->instance->id).text));
}

static void forget(const struct ec2_task *task, Tccp__Ec2Records *records,
                   UNUSED Tccp__Ec2Instance *instance, UNUSED const void *result)
{
    ec2_record_remove(records, ec2_record_find(records, EC2_INSTANCE, task->instance->id));
}

static void addresses_set(const struct ec2_task *task, UNUSED Tccp__Ec2Records *records,
                          Tccp__Ec2Instance *instance, UNUSED const void *result)
{
    const char *addresses[EC2_ADDRESS_COUNT_MAX];
    const size_t count = ec2_addresses_of(task->vm, addresses);

    ec2_strings_clear(&instance->n_addresses, instance->addresses);
    for (size_t i = 0; i < count; i++) {
        ec2_strings_add(&instance->n_addresses, &instance->addresses, addresses[i]);
    }
}

static enum status vm_bind(const struct ec2_task *task)
{
    OWN(owned_vm) struct owned_vm owned = {0};

    TRY(ec2_cloud_open_vm(task->cloud, task->vm, &owned));
    if (strcmp(owned.name, task->instance->id) != 0 ||
        !view_equal(digest_view(&owned.request.image),
                    protobuf_view(task->instance->instance->image))) {
        return ec2_fail(task->cloud->error, "OperationNotPermitted",
                        "The VM %s was not launched by this endpoint.", task->instance->id);
    }
    return result_record(task, vm_set, &owned.id);
}

/* A request sets only these parts. The policy and all else stay as the image's file has them. */
static enum status spec_complete(const struct ec2_task *task, struct writer *ssh_keys,
                                 struct vm_spec *spec)
{
    const Tccp__Ec2Instance *instance = task->instance->instance;
    const struct ec2_instance_type *type = ec2_instance_type_find(instance->type);
    const struct view name_tag = view_string(ec2_tag_get(task->instance, "Name") ?: "");

    writer_view(ssh_keys, spec->boot.ssh_keys);
    writer_view(ssh_keys, view_string(instance->ssh_key));
    if (!type || ssh_keys->status != STATUS_OK) {
        return ec2_fail(task->cloud->error, EC2_INVALID,
                        type ? "The SSH keys are too large together." : "The type is unknown.");
    }
    (void)snprintf(spec->settings.name, sizeof spec->settings.name, "%s", task->instance->id);
    (void)snprintf(spec->settings.networks[0], sizeof spec->settings.networks[0], "%s",
                   instance->network);
    spec->settings.network_count = *instance->network != '\0';
    spec->machine.vcpu_count = type->vcpu_count;
    spec->machine.memory_size = (uint64_t)type->memory_mib << 20;
    spec->disk_size = instance->disk_size ?: spec->disk_size;
    spec->boot.ssh_keys = (struct view){ssh_keys->data, ssh_keys->size};
    if (instance->has_user_data) {
        spec->boot.user_data = protobuf_view(instance->user_data);
    }
    if (host_name_is_valid(name_tag)) {
        spec->boot.host_name = name_tag;
    }
    /* The rules may change during an upload, so ports are opened only by a later step. */
    spec->firewall.rule_count = 0;
    return STATUS_OK;
}

/* The launch may upload the image, and its proofs have to show what its source's had to. */
static void holder_add(const struct ec2_task *task, Tccp__Ec2Records *records,
                       Tccp__Ec2Instance *instance, UNUSED const void *result)
{
    const Tccp__Ec2Record *record =
        ec2_record_find(records, EC2_IMAGE, task->instance->instance->image_id);

    if (record) {
        ec2_strings_add(&record->image->n_holders, &record->image->holders, records->own_key);
        instance->needs_host_profile |= record->image->needs_host_profile;
        instance->needs_strict |= record->image->needs_strict;
    }
}

static enum status made_image_use(const struct ec2_task *task, struct vm_file *file)
{
    const char *id = task->instance->instance->image_id;
    const Tccp__Ec2Record *record = ec2_record_find(task->records, EC2_IMAGE, id);
    enum profile_demand *demand = &file->input.request.proof_demand;

    if (!record || record->image->is_deregistered) {
        return ec2_fail(task->cloud->error, "InvalidAMIID.Unavailable", "%s was deregistered.", id);
    }
    if (!view_equal(protobuf_view(record->image->digest), digest_view(&file->source.image.image))) {
        return ec2_fail(task->cloud->error, "InvalidAMIID.Unavailable",
                        "%s is not available, or %s holds another image.", id, file->image);
    }
    if (record->image->needs_strict) {
        *demand = PROFILE_STRICT_BY_REQUEST;
    } else if (record->image->needs_host_profile && *demand == PROFILE_OPTIONAL) {
        *demand = PROFILE_BY_REQUEST;
    }
    return result_record(task, holder_add, NULL);
}

static enum status launch_send(const struct ec2_task *task)
{
    struct ec2_cloud *cloud = task->cloud;
    const struct cli *cli = ec2_cloud_cli(cloud);
    OWN(vm_file) struct vm_file file = {.name = ""};
    OWN(writer) struct writer ssh_keys = writer_new(BOOT_SSH_KEYS_SIZE_MAX);
    OWN(launch_source) struct launch_source source = {.key_file = NULL};
    OWN(ec2_team_keys) struct ec2_team_keys keys = {0};
    OWN(launch_job)
    struct launch_job job = {
        .client = &cli->client, .source = &source, .request = &file.input.request};

    TRY(ec2_cloud_check(cloud, ec2_image_open(cli, cloud->site->image_directory,
                                              task->instance->instance->image_id, &file)));
    TRY(file.source.is_backup ? made_image_use(task, &file) : STATUS_OK);
    TRY(spec_complete(task, &ssh_keys, &file.input.request.spec));
    source.key_file = file.source.key_file;
    source.is_backup = file.source.is_backup;
    TRY(ec2_cloud_check(cloud, launch_source_open(&cli->client, file.image, &source)));
    TRY(ec2_cloud_check(cloud, ec2_team_keys_load(cloud->site, &cli->client, &keys)));
    if (!file.input.request.signed_by) {
        file.input.request.signed_by = ec2_team_image_signer(&keys, &source.image);
    }
    TRY(ec2_cloud_check(cloud, launch_job_prepare(&job)));
    /* The library would fall back to an ephemeral disk, which a stop discards. */
    if (job.spec.is_ephemeral) {
        return ec2_fail(cloud->error, "InvalidAMIID.Unavailable", "%s lacks the image's disk.",
                        file.image);
    }
    TRY(ec2_cloud_check(cloud, launch_perform(cloud->session, &job)));
    return result_record(task, vm_set, &job.record.vm);
}

static enum status launch(const struct ec2_task *task)
{
    struct ec2_cloud *cloud = task->cloud;
    struct ec2_error failure;

    if (launch_send(task) == STATUS_OK) {
        return STATUS_OK;
    }
    if (ec2_error_is_transient(cloud->error)) {
        return STATUS_REFUSED;
    }
    /* The cause may be an earlier attempt that has succeeded after all. */
    failure = TAKE(*cloud->error);
    if (strstr(failure.message, "--signed-by")) {
        const size_t length = strlen(failure.message);

        (void)snprintf(failure.message + length, sizeof failure.message - length,
                       ". In the AMI's file, that is the line signed-by = \"FILE.pub\".");
    }
    TRY(ec2_cloud_list_vms(cloud, task->instance));
    return ec2_cloud_candidate(cloud, task->instance) ? STATUS_OK
                                                      : result_record(task, end_set, &failure);
}

static enum profile_demand demand_of(const Tccp__Ec2Instance *instance)
{
    if (instance->needs_strict) {
        return PROFILE_STRICT_BY_REQUEST;
    }
    return instance->needs_host_profile ? PROFILE_BY_REQUEST : PROFILE_OPTIONAL;
}

struct proof_result {
    uint64_t generation;
    struct ec2_error failure;
};

static void proof_set(UNUSED const struct ec2_task *task, UNUSED Tccp__Ec2Records *records,
                      Tccp__Ec2Instance *instance, const void *result)
{
    const struct proof_result *proof = result;

    instance->proven_generation = proof->generation;
    ec2_failure_set(&instance->failure, *proof->failure.code ? "ProofNotVerified" : NULL,
                    proof->failure.message);
}

static enum status prove(const struct ec2_task *task, const char *word)
{
    const Tccp__Ec2Failure *former = task->instance->instance->failure;
    struct ec2_cloud *cloud = task->cloud;
    struct verified_proof proof;
    const enum status status = ec2_cloud_check(
        cloud, client_proof_get(cloud->session, word, false, demand_of(task->instance->instance),
                                (struct digest){{0}}, &proof));
    struct proof_result result;

    /* Two endpoints may word a failure differently, and must not replace it in turns. */
    if (status != STATUS_OK && (ec2_error_is_transient(cloud->error) ||
                                (former && (strcmp(former->message, cloud->error->message) == 0 ||
                                            !ec2_is_own_work(task->records, task->instance))))) {
        return status;
    }
    result.generation = status == STATUS_OK ? proof.verdict.report.fields.generation : 0;
    result.failure = TAKE(*cloud->error);
    TRY(result_record(task, proof_set, &result));
    *cloud->error = result.failure;
    return status;
}

/* The records are read after the VM, so the coordinator refuses labels that are older than its. */
static enum status label(const struct ec2_task *task)
{
    OWN(ec2_snapshot) struct ec2_snapshot *snapshot = NULL;
    OWN(owned_vm) struct owned_vm owned = {0};
    const Tccp__Ec2Record *instance;
    struct vm_labels labels;

    TRY(ec2_cloud_open_vm(task->cloud, task->vm, &owned));
    TRY(ec2_account_refresh(task->cloud));
    snapshot = ec2_snapshot_take(task->cloud->site->store);
    instance = ec2_record_find(snapshot->records, EC2_INSTANCE, task->instance->id);
    if (!instance) {
        return STATUS_OK;
    }
    ec2_labels_make(snapshot->records, instance, owned.status, &labels);
    return ec2_cloud_check(task->cloud, owned_labels_set(task->cloud->session, &owned, &labels));
}

static enum status disk_attach(const struct ec2_task *task, const char *word, const char *volume_id)
{
    const struct vm_target target = {.word = word, .if_needed = true, .waits = true};
    const struct attach_options options = {.accepts_other_first_owner = true};
    const Tccp__Ec2Record *volume = ec2_record_find(task->records, EC2_VOLUME, volume_id);
    struct ec2_cloud *cloud = task->cloud;
    OWN(attach_result) struct attach_result result = {0};
    const Tccp__LastingDisk *disk;

    TRY(ec2_cloud_list_disks(cloud));
    disk = ec2_cloud_disk(cloud, task->records, volume_id);
    if (disk) {
        TRY(ec2_cloud_check(cloud,
                            client_disk_attach(cloud->session, &target,
                                               ec2_cloud_word(disk->id).text, options, &result)));
        attach_result_warn(session_context(cloud->session), &target, &result);
        return STATUS_OK;
    }
    if (!volume || volume->volume->was_created) {
        return ec2_fail(
            cloud->error, "IncorrectState",
            "The disk of %s is gone. `tccpctl vm disk copies` shows what is left of it.",
            volume_id);
    }
    return ec2_cloud_check(cloud,
                           client_disk_add(cloud->session, &target, ec2_disk_name(volume_id).text,
                                           volume->volume->size_gib << 30, &result));
}

static void attachment_set(const struct ec2_task *task, Tccp__Ec2Records *records,
                           Tccp__Ec2Instance *instance, const void *result)
{
    const char *volume_id = task->instance->instance->attaching_ids[0];
    const Tccp__LastingDisk *disk = ec2_cloud_disk(task->cloud, records, volume_id);
    Tccp__Ec2Record *volume = ec2_record_find(records, EC2_VOLUME, volume_id);
    const struct ec2_error *failure = result;

    ec2_strings_remove(&instance->n_attaching_ids, instance->attaching_ids, volume_id);
    if (!volume) {
        return;
    }
    ec2_failure_set(&volume->volume->failure, *failure->code ? failure->code : NULL,
                    failure->message);
    if (disk) {
        volume->volume->was_created = true;
        ec2_bytes_set(&volume->volume->disk, protobuf_view(disk->id));
    }
    /* An attached disk has the owners of its VM. */
    if (disk && disk->vm.len > 0) {
        ec2_strings_clear(&volume->n_owners, volume->owners);
        for (size_t i = 0; i < task->instance->n_owners; i++) {
            ec2_strings_add(&volume->n_owners, &volume->owners, task->instance->owners[i]);
        }
    }
}

static enum status attach(const struct ec2_task *task, const char *word)
{
    struct ec2_cloud *cloud = task->cloud;
    struct ec2_error failure;

    if (disk_attach(task, word, task->instance->instance->attaching_ids[0]) != STATUS_OK &&
        ec2_error_is_transient(cloud->error)) {
        return STATUS_REFUSED;
    }
    failure = TAKE(*cloud->error);
    TRY(ec2_cloud_list_disks(cloud));
    return result_record(task, attachment_set, &failure);
}

enum status ec2_step_run(const struct ec2_task *task, enum ec2_step step)
{
    const struct hex_digest word = ec2_cloud_word(task->instance->instance->vm);
    const struct vm_target target = {.word = word.text, .if_needed = true};
    struct ec2_cloud *cloud = task->cloud;
    OWN(vm_result) struct vm_result result = {0};

    switch (step) {
    case EC2_STEP_FORGET:
        return result_record(task, forget, NULL);
    case EC2_STEP_BIND:
        return vm_bind(task);
    case EC2_STEP_LAUNCH:
        return launch(task);
    case EC2_STEP_STOP:
        return ec2_cloud_check(
            cloud, client_vm_stop(cloud->session, &target, cloud->site->grace_ms, &result));
    case EC2_STEP_DELETE:
        TRY(task->instance->instance->n_addresses > 0 ? ec2_firewalls_follow_groups(cloud)
                                                      : STATUS_OK);
        return ec2_cloud_check(
            cloud, client_vm_delete(cloud->session, &target,
                                    &(struct delete_options){.erases_now = false}, &result));
    case EC2_STEP_FINISH:
        return result_record(task, end_set, NULL);
    case EC2_STEP_ALLOW:
        return ec2_firewall_update(cloud, task->instance->id, task->vm);
    case EC2_STEP_ADDRESS:
        TRY(result_record(task, addresses_set, NULL));
        return ec2_firewalls_follow_groups(cloud);
    case EC2_STEP_OWNERS:
        return ec2_vm_owners_update(cloud, task->records, task->instance, task->vm);
    case EC2_STEP_PROVE:
        return prove(task, word.text);
    case EC2_STEP_LABEL:
        return label(task);
    case EC2_STEP_ATTACH:
        return attach(task, word.text);
    case EC2_STEP_WAIT:
        break;
    }
    return STATUS_OK;
}

#include "cli/ec2/actions/volumes.h"

#include "cli/ec2/actions/snapshots.h"
#include "cli/ec2/actions/tags.h"
#include "cli/ec2/model/plan.h"
#include "cli/ec2/model/team.h"

#include "lib/client/disk/data_disk.h"
#include "lib/client/disk/disk_change.h"
#include "lib/protocol/types/disk_state.h"

enum { PAUSE_MS = 10, DETACH_GRACE_MS = 30000 };

/* A volume's record together with what the coordinator has listed. */
struct volume_view {
    const Tccp__Ec2Record *record;
    const Tccp__LastingDisk *disk; /* NULL for a boot volume, and until the disk exists */
    ProtobufCBinaryData vm;        /* to which it is attached */
    uint64_t size_gib;
    struct ec2_id instance_id;
    const char *device, *attachment; /* `attachment` is its state, or NULL if there is none */
};

uint64_t ec2_size_gib_read(struct ec2_fields fields, const char *name)
{
    return (uint64_t)ec2_number(fields, name, 1, (int64_t)(DISK_SIZE_MAX >> 30), 0);
}

void ec2_encryption_read(const struct ec2_call *call, struct ec2_fields fields, const char *name,
                         Tccp__Ec2Volume *volume)
{
    volume->omits_encryption = !ec2_flag(fields, name) && call->caller.is_terraform;
}

static bool is_attaching(const Tccp__Ec2Records *records, const Tccp__Ec2Record *volume)
{
    const Tccp__Ec2Record *record =
        ec2_record_find(records, EC2_INSTANCE, volume->volume->instance_id);

    return record && ec2_strings_have(record->instance->n_attaching_ids,
                                      record->instance->attaching_ids, volume->id);
}

static struct volume_view boot_view_of(const struct ec2_call *call, const Tccp__Ec2Record *record)
{
    const struct ec2_id id = ec2_id_derive("i-", record->id);
    const Tccp__Ec2Record *instance =
        ec2_record_find(call->snapshot->records, EC2_INSTANCE, id.text);
    const Tccp__VmStatus *vm = instance ? ec2_cloud_vm(&call->cloud, instance) : NULL;

    return (struct volume_view){.record = record,
                                .vm = vm ? vm->vm : (ProtobufCBinaryData){0},
                                .size_gib =
                                    ec2_gib_of(vm ? vm->disk_size : record->volume->size_gib << 30),
                                .instance_id = id,
                                .device = EC2_ROOT_DEVICE,
                                .attachment = "attached"};
}

static struct volume_view view_of(const struct ec2_call *call, const Tccp__Ec2Record *record)
{
    const Tccp__Ec2Volume *volume = record->volume;
    struct volume_view view = {.record = record, .device = volume->device};
    const Tccp__Ec2Record *instance;

    if (volume->is_boot) {
        return boot_view_of(call, record);
    }
    instance = ec2_record_find(call->snapshot->records, EC2_INSTANCE, volume->instance_id);
    view.disk = ec2_cloud_disk(&call->cloud, call->snapshot->records, record->id);
    view.size_gib = view.disk ? ec2_gib_of(view.disk->size) : volume->size_gib;
    view.instance_id = ec2_id_derive("i-", volume->instance_id);
    if (view.disk && view.disk->vm.len > 0) {
        view.vm = view.disk->vm;
        view.attachment = view.disk->detaching ? "detaching" : "attached";
        /* Somebody has attached it with tccpctl. */
        if (!instance ||
            !view_equal(protobuf_view(instance->instance->vm), protobuf_view(view.vm))) {
            view.instance_id = (struct ec2_id){""};
        }
    }
    if (is_attaching(call->snapshot->records, record)) {
        view.attachment = "attaching";
    }
    return view;
}

static enum status volumes_list(struct ec2_call *call)
{
    TRY(ec2_cloud_list_vms(&call->cloud, NULL));
    return ec2_cloud_list_disks(&call->cloud);
}

static enum status view_read(struct ec2_call *call, struct volume_view *ret_view)
{
    Tccp__Ec2Record *record;

    TRY(ec2_call_find(call, call->snapshot->records, EC2_VOLUME, ec2_required(call->in, "VolumeId"),
                      &record));
    TRY(volumes_list(call));
    *ret_view = view_of(call, record);
    return STATUS_OK;
}

static void attachment_write(struct ec2_listing *listing, const struct volume_view *view)
{
    ec2_xml_text(listing->xml, "volumeId", view->record->id);
    if (*view->instance_id.text) {
        ec2_field(listing, "instanceId", "attachment.instance-id", view->instance_id.text);
        ec2_field(listing, "device", "attachment.device", view->device);
    }
    ec2_field(listing, "status", "attachment.status", view->attachment);
    ec2_xml_time(listing->xml, "attachTime", view->record->volume->attached_at_s);
    ec2_xml_flag(listing->xml, "deleteOnTermination", view->record->volume->is_boot);
}

static void volume_write(struct ec2_call *call, const struct volume_view *view)
{
    const Tccp__Ec2Record *record = view->record;
    const bool is_gone = record->volume->was_created && !view->disk;
    struct ec2_listing *listing = &call->listing;

    ec2_field(listing, "volumeId", "volume-id", record->id);
    ec2_field_number(listing, "size", "size", (int64_t)view->size_gib);
    ec2_field(listing, "volumeType", "volume-type", record->volume->type);
    ec2_field(listing, "availabilityZone", "availability-zone", call->zone);
    ec2_field(listing, "status", "status",
              view->attachment ? "in-use"
              : is_gone        ? "error"
                               : "available");
    ec2_field(listing,
              call->caller.is_terraform && record->volume->omits_encryption ? NULL : "encrypted",
              "encrypted", "true");
    ec2_xml_flag(call->xml, "multiAttachEnabled", false);
    ec2_xml_text(call->xml, "snapshotId", "");
    ec2_xml_time(call->xml, "createTime", record->created_at_s);
    ec2_xml_open(call->xml, "attachmentSet");
    if (view->attachment) {
        ec2_xml_open(call->xml, "item");
        attachment_write(listing, view);
        ec2_xml_close(call->xml, "item");
    }
    ec2_xml_close(call->xml, "attachmentSet");
    ec2_tags_write(listing, record);
}

enum status ec2_describe_volumes(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {
        "volumeSet", "VolumeId", NULL, "InvalidVolume.NotFound",
        "attachment.device attachment.instance-id attachment.status availability-zone encrypted "
        "size "
        "status tag-key volume-id volume-type"};
    const Tccp__Ec2Record *record;

    TRY(ec2_call_list(call, &kind));
    TRY(volumes_list(call));
    for (size_t cursor = 0;
         (record = ec2_record_next(call->snapshot->records, EC2_VOLUME, &cursor));) {
        if (ec2_item_begin(&call->listing, record->id, NULL)) {
            const struct volume_view view = view_of(call, record);

            volume_write(call, &view);
            ec2_item_end(&call->listing);
        }
    }
    return ec2_listing_close(&call->listing);
}

enum status ec2_create_volume(struct ec2_call *call)
{
    OWN(ec2_change) struct ec2_change change = ec2_change_begin(call->site->store);
    Tccp__Ec2Volume volume = TCCP__EC2_VOLUME__INIT;
    Tccp__Ec2Record *record = NULL;
    bool is_retry;

    (void)ec2_choice(call->in, "AvailabilityZone", call->zone);
    (void)ec2_choice(call->in, "MultiAttachEnabled", "false");
    ec2_encryption_read(call, call->in, "Encrypted", &volume);
    if (ec2_text(call->in, "SnapshotId")) {
        return ec2_restore_refuse(call, ec2_text(call->in, "SnapshotId"));
    }
    (void)ec2_required(call->in, "Size");
    volume.size_gib = ec2_size_gib_read(call->in, "Size");
    volume.type = protobuf_string(ec2_choice(call->in, "VolumeType", EC2_VOLUME_TYPES)
                                      ?: EC2_DEFAULT_VOLUME_TYPE);
    TRY(ec2_token_check(call, change.records, EC2_VOLUME, &is_retry));
    for (size_t cursor = 0; is_retry && (!record || !ec2_token_matches(call, record));) {
        record = ec2_record_next(change.records, EC2_VOLUME, &cursor);
    }
    if (!record) {
        record = ec2_record_add(change.records, ec2_id_make("vol-", ec2_id_seed()).text,
                                &volume.base, now_s());
        ec2_token_store(call, record);
        ec2_tags_expect(call, "volume");
        TRY(ec2_tags_apply(call, record));
    }
    volume_write(call, &(struct volume_view){.record = record, .size_gib = volume.size_gib});
    return is_retry ? STATUS_OK : ec2_call_commit(call, &change);
}

/* Another request may have attached it since the disks were listed. */
static enum status unused_volume_edit(struct ec2_call *call, const struct volume_view *view,
                                      struct ec2_change *change, Tccp__Ec2Record **ret_record)
{
    const Tccp__Ec2Volume *seen = view->record->volume;

    *change = ec2_change_begin(call->site->store);
    TRY(ec2_call_find(call, change->records, EC2_VOLUME, view->record->id, ret_record));
    if (view->attachment || is_attaching(change->records, *ret_record) ||
        (*ret_record)->volume->was_created != seen->was_created ||
        strcmp((*ret_record)->volume->instance_id, seen->instance_id) != 0) {
        return ec2_fail(call->error, "VolumeInUse", "%s is attached to %s.", view->record->id,
                        view->attachment && *view->instance_id.text ? view->instance_id.text
                                                                    : "another VM");
    }
    return STATUS_OK;
}

enum status ec2_delete_volume(struct ec2_call *call)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(ec2_change) struct ec2_change change = {0};
    struct volume_view view;
    Tccp__Ec2Record *record;

    TRY(view_read(call, &view));
    if (!view.disk && view.record->volume->was_created &&
        !ec2_is_administered(call->snapshot->records, view.record)) {
        return ec2_fail(call->error, "IncorrectState",
                        "The disk of %s is not listed to you. Ask a member to repeat `tccp-ec2 "
                        "team add` with your key.",
                        view.record->id);
    }
    TRY(ec2_snapshotless_check(call, call->snapshot->records, view.record->id, "IncorrectState"));
    if (view.disk && !view.attachment) {
        TRY(ec2_call_proceed(call));
        TRY(ec2_cloud_check(&call->cloud,
                            client_disk_remove(call->cloud.session, view.disk, false, &response)));
    }
    TRY(unused_volume_edit(call, &view, &change, &record));
    ec2_record_remove(change.records, record);
    ec2_xml_flag(call->xml, "return", true);
    return ec2_call_commit(call, &change);
}

static bool device_is_taken(const struct ec2_call *call, const char *instance_id,
                            const char *device)
{
    const Tccp__Ec2Record *record;

    for (size_t cursor = 0;
         (record = ec2_record_next(call->snapshot->records, EC2_VOLUME, &cursor));) {
        if (strcmp(record->volume->instance_id, instance_id) == 0 &&
            strcmp(record->volume->device, device) == 0 && view_of(call, record).attachment) {
            return true;
        }
    }
    return strcmp(device, EC2_ROOT_DEVICE) == 0;
}

static enum status attachment_store(struct ec2_call *call, const struct volume_view *view,
                                    const char *instance_id, const char *device)
{
    OWN(ec2_change) struct ec2_change change = {0};
    Tccp__Ec2Record *volume, *instance;

    TRY(unused_volume_edit(call, view, &change, &volume));
    TRY(ec2_call_find(call, change.records, EC2_INSTANCE, instance_id, &instance));
    if (instance->instance->terminates) {
        return ec2_fail(call->error, "IncorrectState", "%s was terminated.", instance_id);
    }
    if (device_is_taken(call, instance_id, device)) {
        return ec2_fail(call->error, EC2_INVALID, "%s has another volume as %s.", instance_id,
                        device);
    }
    TRY(ec2_doubt_check(change.records, "attach a volume", call->error));
    ec2_string_set(&volume->worker, change.records->endpoint);
    ec2_string_set(&volume->volume->instance_id, instance_id);
    ec2_string_set(&volume->volume->device, device);
    ec2_failure_set(&volume->volume->failure, NULL, NULL);
    volume->volume->attached_at_s = now_s();
    ec2_strings_add(&instance->instance->n_attaching_ids, &instance->instance->attaching_ids,
                    volume->id);
    return ec2_call_commit(call, &change);
}

enum status ec2_attach_volume(struct ec2_call *call)
{
    const char *instance_id = ec2_required(call->in, "InstanceId"),
               *device = ec2_line(call->in, "Device");
    const char *volume_id = ec2_required(call->in, "VolumeId");
    struct volume_view view;
    Tccp__Ec2Record *record;
    bool is_retry, is_patient = true;

    (void)ec2_required(call->in, "Device");
    TRY(view_read(call, &view));
    is_retry = view.attachment && strcmp(view.instance_id.text, instance_id) == 0 &&
               strcmp(view.device, device) == 0;
    TRY(is_retry ? ec2_call_proceed(call) : attachment_store(call, &view, instance_id, device));
    ec2_keeper_wake(call->keeper, instance_id);
    /* Only a disk that has to move to the VM's node outlasts this wait. */
    for (;; is_patient = ec2_call_wait(call, PAUSE_MS)) {
        TRY(ec2_call_find(call, call->snapshot->records, EC2_VOLUME, volume_id, &record));
        if (!is_patient || !is_attaching(call->snapshot->records, record)) {
            break;
        }
    }
    TRY(view_read(call, &view));
    if (!view.attachment) {
        const Tccp__Ec2Failure *failure = record->volume->failure;

        return ec2_fail(call->error, failure ? failure->code : "IncorrectState", "%s",
                        failure ? failure->message : "The instance was terminated meanwhile.");
    }
    attachment_write(&call->listing, &view);
    return STATUS_OK;
}

enum status ec2_detach_volume(struct ec2_call *call)
{
    const char *instance_id = ec2_text(call->in, "InstanceId"),
               *device = ec2_text(call->in, "Device");
    OWN(vm_result) struct vm_result result = {0};
    struct volume_view view;
    struct hex_digest word;

    /* A guest that keeps the disk makes the request fail, so forcing promises nothing false. */
    (void)ec2_flag(call->in, "Force");
    TRY(view_read(call, &view));
    if (!view.attachment || !view.disk || !*view.instance_id.text ||
        strcmp(view.attachment, "attaching") == 0) {
        return ec2_fail(call->error, "IncorrectState", "%s is %s.", view.record->id,
                        view.record->volume->is_boot ? "a boot volume, which cannot be detached"
                                                     : "not attached to an instance");
    }
    if ((instance_id && strcmp(instance_id, view.instance_id.text) != 0) ||
        (device && strcmp(device, view.device) != 0)) {
        return ec2_fail(call->error, "InvalidAttachment.NotFound", "%s is attached to %s as %s.",
                        view.record->id, view.instance_id.text, view.device);
    }
    TRY(ec2_call_proceed(call));
    word = ec2_cloud_word(view.vm);
    TRY(ec2_cloud_check(
        &call->cloud, client_disk_detach(call->cloud.session,
                                         &(struct vm_target){.word = word.text, .if_needed = true},
                                         view.disk->name, DETACH_GRACE_MS, &result)));
    view.attachment = "detached";
    attachment_write(&call->listing, &view);
    return STATUS_OK;
}

static enum status disk_grow(struct ec2_call *call, const struct volume_view *view,
                             uint64_t size_gib)
{
    const struct hex_digest word = ec2_cloud_word(view->vm);
    OWN(vm_result) struct vm_result result = {0};

    if (size_gib < view->size_gib) {
        return ec2_fail(call->error, EC2_INVALID, "A volume cannot shrink.");
    }
    if (size_gib == view->size_gib || (!view->disk && !view->attachment)) {
        return STATUS_OK;
    }
    if (!*word.text) {
        return ec2_fail(call->error, "IncorrectState",
                        "A volume that holds data can grow only while it is attached.");
    }
    TRY(ec2_call_proceed(call));
    return ec2_cloud_check(&call->cloud, client_disk_resize(call->cloud.session,
                                                            &(struct vm_target){.word = word.text},
                                                            view->disk ? view->disk->name : NULL,
                                                            size_gib << 30, &result));
}

/* A modification is complete when its request is answered. */
static void modification_write(struct ec2_listing *listing, const Tccp__Ec2Record *record)
{
    ec2_field(listing, "volumeId", "volume-id", record->id);
    ec2_field(listing, "modificationState", "modification-state", "completed");
    ec2_xml_number(listing->xml, "progress", 100);
    ec2_xml_time(listing->xml, "startTime", record->volume->modified_at_s);
    ec2_xml_number(listing->xml, "targetSize", (int64_t)record->volume->size_gib);
    ec2_xml_text(listing->xml, "targetVolumeType", record->volume->type);
}

enum status ec2_describe_volumes_modifications(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {"volumeModificationSet", "VolumeId", NULL,
                                                 "InvalidVolumeModification.NotFound",
                                                 "modification-state volume-id"};
    const Tccp__Ec2Record *record;

    TRY(ec2_call_list(call, &kind));
    for (size_t cursor = 0;
         (record = ec2_record_next(call->snapshot->records, EC2_VOLUME, &cursor));) {
        if (record->volume->modified_at_s != 0 &&
            ec2_item_begin(&call->listing, record->id, NULL)) {
            modification_write(&call->listing, record);
            ec2_item_end(&call->listing);
        }
    }
    return ec2_listing_close(&call->listing);
}

enum status ec2_modify_volume(struct ec2_call *call)
{
    const char *type = ec2_choice(call->in, "VolumeType", EC2_VOLUME_TYPES);
    uint64_t size_gib = ec2_size_gib_read(call->in, "Size");
    OWN(ec2_change) struct ec2_change change = {0};
    struct volume_view view;
    Tccp__Ec2Record *record;

    TRY(view_read(call, &view));
    size_gib = size_gib ?: view.size_gib;
    TRY(disk_grow(call, &view, size_gib));
    change = ec2_change_begin(call->site->store);
    TRY(ec2_call_find(call, change.records, EC2_VOLUME, view.record->id, &record));
    record->volume->size_gib = size_gib;
    ec2_string_set(&record->volume->type, type ?: record->volume->type);
    record->volume->modified_at_s = now_s();
    ec2_xml_open(call->xml, "volumeModification");
    modification_write(&call->listing, record);
    ec2_xml_close(call->xml, "volumeModification");
    return ec2_call_commit(call, &change);
}

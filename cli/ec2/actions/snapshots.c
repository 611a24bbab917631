#include "cli/ec2/actions/snapshots.h"

#include "cli/ec2/actions/images.h"
#include "cli/ec2/actions/tags.h"
#include "cli/ec2/service/progress.h"
#include "cli/ec2/service/snapshot_disks.h"

/* `ret_message` stays as it is unless the state is "error". */
static const char *state_of(const Tccp__Ec2Record *record, const struct ec2_volume_disk *disk,
                            const char **ret_message)
{
    const Tccp__SnapshotStatus *snapshot =
        disk->listed.status ? snapshot_find(disk->listed.status, record->id) : NULL;

    if (record->volume_snapshot->is_deleted) {
        *ret_message = "It was deleted, but counts against the quota until it has been removed. If "
                       "its volume is detached, attach or delete the volume.";
    } else if (disk->is_hidden) {
        *ret_message = "Its disk is not listed to you.";
    } else if (!snapshot && !ec2_volume_snapshot_is_awaited(record)) {
        *ret_message = "It was never taken, or it or its disk was deleted with tccpctl.";
    } else if (snapshot && snapshot_is_in(snapshot, WIRE_SNAPSHOT_FAILED)) {
        *ret_message = snapshot->detail;
    } else {
        return snapshot && snapshot_is_in(snapshot, WIRE_SNAPSHOT_READY) ? "completed" : "pending";
    }
    return "error";
}

static void snapshot_write(struct ec2_listing *listing, const Tccp__Ec2Record *record,
                           const struct ec2_volume_disk *disk)
{
    const Tccp__Ec2VolumeSnapshot *snapshot = record->volume_snapshot;
    const char *message = NULL, *state = state_of(record, disk, &message);

    ec2_field(listing, "snapshotId", "snapshot-id", record->id);
    ec2_field(listing, "volumeId", "volume-id", snapshot->volume_id);
    ec2_field_number(listing, "volumeSize", "volume-size", (int64_t)snapshot->size_gib);
    ec2_field(listing, "description", "description", snapshot->description);
    ec2_field(listing, "status", "status", state);
    ec2_xml_text(listing->xml, "statusMessage", message);
    ec2_xml_text(listing->xml, "progress", strcmp(state, "completed") == 0 ? "100%" : "0%");
    ec2_field(listing, "ownerId", "owner-id", EC2_ACCOUNT);
    ec2_field(listing, "encrypted", "encrypted", "true");
    ec2_field(listing, "storageTier", "storage-tier", "standard");
    ec2_xml_time(listing->xml, "startTime", record->created_at_s);
    ec2_tags_write(listing, record);
}

enum status ec2_describe_snapshots(struct ec2_call *call)
{
    static const struct ec2_listing_kind kind = {
        "snapshotSet", "SnapshotId", NULL, "InvalidSnapshot.NotFound",
        "description encrypted owner-id snapshot-id status storage-tier tag-key volume-id "
        "volume-size"};
    const Tccp__Ec2Records *records = call->snapshot->records;
    const bool is_wanted = ec2_is_among_owners(call);
    const Tccp__Ec2Record *record;

    TRY(ec2_call_list(call, &kind));
    TRY(ec2_cloud_list_disks(&call->cloud));
    for (size_t cursor = 0;
         is_wanted && (record = ec2_record_next(records, EC2_VOLUME_SNAPSHOT, &cursor));) {
        if (ec2_item_begin(&call->listing, record->id, NULL)) {
            struct ec2_volume_disk disk;

            TRY(ec2_volume_disk_find(&call->cloud, records, record->volume_snapshot->volume_id,
                                     &disk));
            snapshot_write(&call->listing, record, &disk);
            ec2_item_end(&call->listing);
        }
    }
    return ec2_listing_close(&call->listing);
}

static enum status record_store(struct ec2_call *call, const char *id, const char *volume_id,
                                const struct ec2_volume_disk *disk)
{
    OWN(ec2_change) struct ec2_change change = ec2_change_begin(call->site->store);
    const Tccp__Ec2Record *instance =
        ec2_record_find(change.records, EC2_INSTANCE, ec2_id_derive("i-", volume_id).text);
    Tccp__Ec2VolumeSnapshot snapshot = TCCP__EC2_VOLUME_SNAPSHOT__INIT;
    Tccp__Ec2Record *record;

    TRY(ec2_call_find(call, change.records, EC2_VOLUME, volume_id, &record));
    if (!disk->listed.vm || (instance && instance->instance->terminates)) {
        return ec2_fail(call->error, "IncorrectState",
                        "A snapshot needs a volume that is attached to a running or stopped "
                        "instance, and %s is not. In Terraform, let the snapshot depend on the "
                        "attachment.",
                        volume_id);
    }
    TRY(ec2_doubt_check(change.records, "take a snapshot", call->error));
    snapshot.volume_id = protobuf_string(volume_id);
    snapshot.description = protobuf_string(ec2_line(call->in, "Description"));
    snapshot.size_gib = ec2_gib_of(disk->listed.size);
    record = ec2_record_add(change.records, id, &snapshot.base, now_s());
    ec2_tags_expect(call, "snapshot");
    TRY(ec2_tags_apply(call, record));
    snapshot_write(&call->listing, record, disk);
    return ec2_call_commit(call, &change);
}

static void request_note(UNUSED Tccp__Ec2Records *records, Tccp__Ec2Record *record,
                         UNUSED const void *argument)
{
    record->volume_snapshot->was_requested = true;
}

enum status ec2_create_snapshot(struct ec2_call *call)
{
    const char *volume_id = ec2_required(call->in, "VolumeId");
    const struct ec2_id id = ec2_id_make("snap-", ec2_id_seed());
    struct ec2_cloud *cloud = &call->cloud;
    struct ec2_volume_disk disk;
    struct ec2_error failure;
    enum status status;

    TRY(ec2_cloud_list_disks(cloud));
    TRY(ec2_volume_disk_find(cloud, call->snapshot->records, volume_id, &disk));
    TRY(record_store(call, id.text, volume_id, &disk));
    status = ec2_cloud_check(
        cloud,
        snapshots_create(cloud->session, "take the snapshot", disk.listed.vm->name,
                         &(struct snapshot_set){.count = 1, .disks = {disk.listed}}, id.text));
    /* A request without an answer may have taken effect, so its record stays. */
    if (status != STATUS_OK && session_refusal(cloud->session) == REFUSAL_NONE) {
        return status;
    }
    /* If this fails, the record gets the right state with time. */
    failure = TAKE(*call->error);
    (void)!ec2_progress_record(cloud, id.text,
                               status == STATUS_OK ? request_note : ec2_progress_forget, NULL);
    *call->error = failure;
    return status;
}

enum status ec2_delete_snapshot(struct ec2_call *call)
{
    const char *id = ec2_required(call->in, "SnapshotId");
    OWN(ec2_change) struct ec2_change change = ec2_change_begin(call->site->store);
    Tccp__Ec2Record *record;

    TRY(ec2_call_find(call, change.records, EC2_VOLUME_SNAPSHOT, id, &record));
    record->volume_snapshot->is_deleted = true;
    TRY(ec2_call_commit(call, &change));
    ec2_xml_flag(call->xml, "return", true);
    /* The keeper repeats what fails here, and the snapshot is listed until then. */
    record = ec2_record_find(call->snapshot->records, EC2_VOLUME_SNAPSHOT, id);
    if (record &&
        ec2_volume_snapshot_tidy(&call->cloud, call->snapshot->records, record) != STATUS_OK) {
        *call->error = (struct ec2_error){.code = ""};
    }
    return STATUS_OK;
}

enum status ec2_snapshotless_check(struct ec2_call *call, const Tccp__Ec2Records *records,
                                   const char *volume_id, const char *code)
{
    const Tccp__Ec2Record *record;

    for (size_t cursor = 0; (record = ec2_record_next(records, EC2_VOLUME_SNAPSHOT, &cursor));) {
        if (!record->volume_snapshot->is_deleted &&
            strcmp(record->volume_snapshot->volume_id, volume_id) == 0) {
            return ec2_fail(
                call->error, code,
                "Unlike in EC2, the snapshot %s would be lost with the volume %s. "
                "Delete it first. `tccpctl vm export VM DIR --snapshot %s` saves a copy. For a "
                "data volume, first attach it, and run `tccpctl vm snapshot create VM %s`.",
                record->id, volume_id, record->id, record->id);
        }
    }
    return STATUS_OK;
}

enum status ec2_restore_refuse(struct ec2_call *call, const char *id)
{
    const Tccp__Ec2Records *records = call->snapshot->records;
    Tccp__Ec2Record *record, *volume;

    TRY(ec2_call_find(call, records, EC2_VOLUME_SNAPSHOT, id, &record));
    TRY(ec2_call_find(call, records, EC2_VOLUME, record->volume_snapshot->volume_id, &volume));
    return ec2_fail(call->error, EC2_UNSUPPORTED,
                    "A snapshot cannot become a new volume. While %s is attached, `tccpctl vm "
                    "snapshot restore %s %s%s%s` sets it back, and discards all later writes.",
                    volume->id,
                    volume->volume->is_boot ? ec2_id_derive("i-", volume->id).text
                                            : volume->volume->instance_id,
                    id, volume->volume->is_boot ? "" : " --disk ",
                    volume->volume->is_boot ? "" : ec2_disk_name(volume->id).text);
}

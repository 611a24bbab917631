#include "cli/ec2/service/owners.h"

#include "cli/ec2/model/team.h"
#include "cli/ec2/service/progress.h"

#include "lib/client/disk/disk_find.h"
#include "lib/client/disk/disk_key.h"
#include "lib/client/disk/owner_change.h"

static enum status draft_edit(const Tccp__Ec2Records *records, const Tccp__Ec2Record *record,
                              struct owner_draft *draft, struct ec2_error *error)
{
    const struct owner_table former = draft->table;

    for (unsigned i = 0; i < former.count; i++) {
        const struct hex_short word = hex_short(digest_view(&former.owners[i].key_id));

        if (ec2_strings_have(record->n_owners, record->owners, word.text) &&
            ec2_member_key(records, word.text).size == 0) {
            (void)owner_table_set(&draft->table, &former.owners[i].key_id, OWNER_NONE);
        }
    }
    for (size_t i = 0; !records->is_in_doubt && i < records->n_members; i++) {
        const struct view key = protobuf_view(records->members[i]);

        if (!ec2_strings_have(record->n_owners, record->owners, ec2_key_word(key).text) &&
            !owner_draft_set(draft, key, OWNER_ADMIN)) {
            return ec2_fail(error, "ResourceLimitExceeded", "%s would have more than %d owners.",
                            record->id, OWNER_COUNT_MAX);
        }
    }
    return STATUS_OK;
}

struct update {
    const Tccp__Ec2Records *team;
    ProtobufCBinaryData disk_id; /* empty for a VM */
};

/* The members may have changed again. Those who were really added are recorded, so that the next
 * update can remove them. */
static void update_note(UNUSED Tccp__Ec2Records *records, Tccp__Ec2Record *record,
                        const void *argument)
{
    const struct update *update = argument;

    ec2_owners_record(update->team, record);
    if (update->disk_id.len > 0) {
        ec2_bytes_set(&record->volume->disk, protobuf_view(update->disk_id));
    }
}

static enum status result_record(struct ec2_cloud *cloud, const Tccp__Ec2Records *records,
                                 const Tccp__Ec2Record *record, ProtobufCBinaryData disk_id)
{
    /* In doubt nobody is added, so the update stays due. */
    return records->is_in_doubt ? STATUS_OK
                                : ec2_progress_record(cloud, record->id, update_note,
                                                      &(struct update){records, disk_id});
}

enum status ec2_vm_owners_update(struct ec2_cloud *cloud, const Tccp__Ec2Records *records,
                                 const Tccp__Ec2Record *instance, const Tccp__VmStatus *vm)
{
    OWN(owned_vm) struct owned_vm owned = {0};
    struct owner_draft draft;

    TRY(ec2_cloud_connect(cloud));
    TRY(ec2_cloud_open_vm(cloud, vm, &owned));
    draft = owner_draft_of_vm(&owned);
    TRY(draft_edit(records, instance, &draft, cloud->error));
    TRY(ec2_cloud_check(
        cloud, owners_change_vm(&(struct owner_job){.session = cloud->session}, &owned, &draft)));
    return result_record(cloud, records, instance, (ProtobufCBinaryData){0});
}

enum status ec2_disk_owners_update(struct ec2_cloud *cloud, const Tccp__Ec2Records *records,
                                   const Tccp__Ec2Record *volume, const Tccp__LastingDisk *listed)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(disk_key) struct disk_key key = {0};
    const Tccp__LastingDisk *disk;
    struct refusal refusal = {0};
    struct owner_draft draft;
    enum status status;

    TRY(ec2_cloud_connect(cloud));
    TRY(ec2_cloud_check(cloud, disk_look_up(cloud->session, ec2_cloud_word(listed->id).text, NULL,
                                            &response, &disk)));
    status = disk_key_unlock(cloud->session, disk, &key, &refusal);
    TRY(ec2_cloud_check(cloud, client_check_either(session_context(cloud->session),
                                                   "open the volume's disk", status, &refusal)));
    draft = owner_draft_begin(&key.owners, protobuf_view(disk->owner_table),
                              disk->owner_number_floor, secret_view(&key.key));
    TRY(draft_edit(records, volume, &draft, cloud->error));
    TRY(ec2_cloud_check(cloud, owner_draft_send(cloud->session, &draft, volume->id)));
    return result_record(cloud, records, volume, disk->id);
}

#include "cli/ec2/service/progress.h"

enum status ec2_progress_record(struct ec2_cloud *cloud, const char *id, ec2_progress_edit *edit,
                                const void *argument)
{
    for (;;) {
        OWN(ec2_change) struct ec2_change change = ec2_change_begin(cloud->site->store);
        Tccp__Ec2Record *record = ec2_record_find(change.records, ec2_kind_of_id(id)->kind, id);
        enum status status;

        if (!record) {
            return STATUS_OK;
        }
        edit(change.records, record, argument);
        status = ec2_change_commit(&change, cloud, EC2_BY_KEEPER);
        if (!ec2_error_take_conflict(cloud->error)) {
            return status;
        }
        TRY(ec2_account_refresh(cloud));
    }
}

void ec2_progress_forget(Tccp__Ec2Records *records, Tccp__Ec2Record *record,
                         UNUSED const void *argument)
{
    ec2_record_remove(records, record);
}

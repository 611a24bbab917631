#include "cli/ec2/actions/call.h"

#include "lib/transport/timer.h"

#include <uv.h>

/* Clients give up after a minute. */
enum { PATIENCE_MS = 20000 };

enum status ec2_call_proceed(struct ec2_call *call)
{
    TRY(ec2_form_check(call->in.form));
    return call->is_dry_run ? ec2_fail(call->error, "DryRunOperation",
                                       "The request is valid, but DryRun is set.")
                            : STATUS_OK;
}

void ec2_call_renew(struct ec2_call *call)
{
    ec2_snapshot_release(call->snapshot);
    call->snapshot = ec2_snapshot_take(call->site->store);
}

enum status ec2_call_commit(struct ec2_call *call, struct ec2_change *change)
{
    TRY(ec2_call_proceed(call));
    TRY(ec2_change_check_room(change, call->error));
    TRY(ec2_change_commit(change, &call->cloud, EC2_BY_USER));
    call->has_committed = true;
    ec2_call_renew(call);
    return STATUS_OK;
}

bool ec2_call_is_patient(const struct ec2_call *call)
{
    return time_boot_ms() - call->begun_ms < PATIENCE_MS;
}

bool ec2_call_wait(struct ec2_call *call, unsigned pause_ms)
{
    uv_sleep(pause_ms);
    ec2_call_renew(call);
    return ec2_call_is_patient(call);
}

enum status ec2_call_list(struct ec2_call *call, const struct ec2_listing_kind *kind)
{
    TRY(ec2_listing_open(&call->listing, kind, call->in, call->xml, call->error));
    return ec2_call_proceed(call);
}

enum status ec2_call_find(struct ec2_call *call, const Tccp__Ec2Records *records,
                          enum ec2_kind kind, const char *id, Tccp__Ec2Record **ret_record)
{
    const struct ec2_kind_names *names = ec2_kind_names(kind);

    *ret_record = ec2_record_find(records, kind, id);
    return *ret_record ? STATUS_OK
                       : ec2_fail(call->error, names->not_found, "The %s '%.100s' does not exist.",
                                  names->resource_type, id);
}

bool ec2_token_matches(struct ec2_call *call, const Tccp__Ec2Record *record)
{
    return *record->client_token &&
           strcmp(record->client_token, ec2_line(call->in, "ClientToken")) == 0;
}

enum status ec2_token_check(struct ec2_call *call, const Tccp__Ec2Records *records,
                            enum ec2_kind kind, bool *ret_is_retry)
{
    const struct digest digest = ec2_form_digest(call->in.form);
    const char *token = ec2_line(call->in, "ClientToken");
    const Tccp__Ec2Record *record;

    *ret_is_retry = false;
    for (size_t cursor = 0; *token && (record = ec2_record_next(records, kind, &cursor));) {
        if (strcmp(record->client_token, token) != 0) {
            continue;
        }
        if (!view_equal(protobuf_view(record->request_digest), digest_view(&digest))) {
            return ec2_fail(call->error, "IdempotentParameterMismatch",
                            "This ClientToken has created %s with other parameters.", record->id);
        }
        *ret_is_retry = true;
    }
    return STATUS_OK;
}

void ec2_token_store(struct ec2_call *call, Tccp__Ec2Record *record)
{
    const struct digest digest = ec2_form_digest(call->in.form);

    ec2_string_set(&record->client_token, ec2_line(call->in, "ClientToken"));
    ec2_bytes_set(&record->request_digest, digest_view(&digest));
}

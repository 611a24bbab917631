#include "lib/perimeter/recovery.h"

#include "lib/base/message.h"
#include "lib/base/time_text.h"
#include "lib/perimeter/endorsement_request.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { FORMAT = 1, FORMAT_WITH_BACKUP = 2, FORMAT_WITH_LOST_EPOCH = 3, CLOCK_TOLERANCE_S = 3600 };

static bool backup_fields_read(const Tccp__ClusterRecovery *message, struct recovery *recovery)
{
    struct reader recipient = reader_of(protobuf_view(message->recipient));

    if (message->format == FORMAT) {
        return message->backup.len == 0 && message->documents.len == 0 && recipient.left == 0;
    }
    recovery->has_backup = true;
    reader_copy(&recipient, recovery->recipient, sizeof recovery->recipient);
    return reader_done(&recipient) &&
           digest_of_view(protobuf_view(message->backup), &recovery->backup) == STATUS_OK &&
           digest_of_view(protobuf_view(message->documents), &recovery->documents) == STATUS_OK;
}

static bool lost_fields_read(const Tccp__ClusterRecovery *message, struct recovery *recovery)
{
    struct reader reader = reader_of(protobuf_view(message->lost_tc_sign));
    struct perimeter_key *key = &recovery->lost_tc_sign;

    if (message->format != FORMAT_WITH_LOST_EPOCH) {
        return message->lost_epoch == 0 && reader.left == 0 && !message->lost_was_closed;
    }
    if (message->lost_epoch <= message->epoch || reader.left > sizeof key->spki) {
        return false;
    }
    recovery->lost_epoch = message->lost_epoch;
    recovery->lost_was_closed = message->lost_was_closed;
    if (reader.left > 0) {
        key->size = reader.left;
        reader_copy(&reader, key->spki, key->size);
        key->id = sha256(perimeter_key_view(key));
    }
    return true;
}

static enum status recovery_read(const Tccp__ClusterRecovery *message, struct recovery *recovery,
                                 struct refusal *ret_refusal)
{
    if (message->format < FORMAT || message->format > FORMAT_WITH_LOST_EPOCH) {
        return refuse(ret_refusal, REFUSAL_VERSION, "recovery of format %" PRIu32, message->format);
    }
    *recovery = (struct recovery){
        .scope.epoch = message->epoch,
        .era = message->era,
        .raft_id = message->raft_id,
        .last_index = message->last_index,
        .state_time_s = message->state_time_s,
        .manifest_version = message->manifest_version,
        .requested_s = message->requested_s,
    };
    if (digest_of_view(protobuf_view(message->perimeter_id), &recovery->scope.perimeter_id) !=
            STATUS_OK ||
        !backup_fields_read(message, recovery) || !lost_fields_read(message, recovery) ||
        strlen(message->member) >= sizeof recovery->member || message->last_index == 0 ||
        message->state_time_s > TIME_TEXT_MAX_S || message->requested_s > TIME_TEXT_MAX_S) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "not an order to recover");
    }
    if (message->era <= era_of(message->raft_id) || message->era > ERA_MAX) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "era %" PRIu64 " cannot follow era %" PRIu64,
                      message->era, era_of(message->raft_id));
    }
    (void)snprintf(recovery->member, sizeof recovery->member, "%s", message->member);
    return STATUS_OK;
}

enum status recovery_parse(struct view document, struct recovery *ret_recovery,
                           struct refusal *ret_refusal)
{
    OWN(message)
    Tccp__ClusterRecovery *message = (Tccp__ClusterRecovery *)protobuf_unpack_strict(
        &tccp__cluster_recovery__descriptor, document, RECOVERY_SIZE_MAX);

    if (!message) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "not an order to recover");
    }
    return recovery_read(message, ret_recovery, ret_refusal);
}

enum status recovery_build(const struct recovery *recovery, struct bytes *ret_document)
{
    Tccp__ClusterRecovery message = TCCP__CLUSTER_RECOVERY__INIT;

    message.format = FORMAT;
    message.perimeter_id = protobuf_data(digest_view(&recovery->scope.perimeter_id));
    message.epoch = recovery->scope.epoch;
    message.era = recovery->era;
    message.member = protobuf_string(recovery->member);
    message.raft_id = recovery->raft_id;
    message.last_index = recovery->last_index;
    message.state_time_s = recovery->state_time_s;
    message.manifest_version = recovery->manifest_version;
    message.requested_s = recovery->requested_s;
    if (recovery->has_backup) {
        message.format = FORMAT_WITH_BACKUP;
        message.backup = protobuf_data(digest_view(&recovery->backup));
        message.documents = protobuf_data(digest_view(&recovery->documents));
        message.recipient = protobuf_data(VIEW_OF_ARRAY(recovery->recipient));
    }
    if (recovery->lost_epoch != 0) {
        message.format = FORMAT_WITH_LOST_EPOCH;
        message.lost_epoch = recovery->lost_epoch;
        message.lost_tc_sign = protobuf_data(perimeter_key_view(&recovery->lost_tc_sign));
        message.lost_was_closed = recovery->lost_was_closed;
    }
    return protobuf_pack(&message.base, RECOVERY_SIZE_MAX, ret_document);
}

static enum status holds_here(const struct recovery *recovery, const struct scope *scope,
                              uint64_t now_s, struct refusal *ret_refusal)
{
    char requested[TIME_TEXT_SIZE];

    if (!digest_equal(&recovery->scope.perimeter_id, &scope->perimeter_id)) {
        return refuse(ret_refusal, REFUSAL_WRONG_PERIMETER, "recovery");
    }
    if (recovery->scope.epoch != scope->epoch) {
        return refuse(ret_refusal, REFUSAL_EPOCH_MISMATCH,
                      "the recovery is for epoch %" PRIu64 ", not %" PRIu64, recovery->scope.epoch,
                      scope->epoch);
    }
    time_print(recovery->requested_s, requested);
    if (now_s + CLOCK_TOLERANCE_S < recovery->requested_s) {
        return refuse(ret_refusal, REFUSAL_NOT_YET_VALID, "it was asked for at %s", requested);
    }
    if (now_s > recovery->requested_s + RECOVERY_VALIDITY_S) {
        return refuse(ret_refusal, REFUSAL_RECOVERY_VOID,
                      "it was asked for at %s, more than %d days ago", requested,
                      RECOVERY_VALIDITY_S / 86400);
    }
    return STATUS_OK;
}

enum status recovery_check(const Tccp__SignedDocument *document, const struct perimeter_root *root,
                           uint64_t epoch, uint64_t now_s, struct recovery *ret_recovery,
                           struct refusal *ret_refusal)
{
    const struct scope scope = {root->id, epoch};

    TRY(recovery_parse(protobuf_view(document->document), ret_recovery, ret_refusal));
    TRY(holds_here(ret_recovery, &scope, now_s, ret_refusal));
    return signed_document_check(document, DOCUMENT_RECOVERY, &scope, root, ret_refusal);
}

struct digest recovery_request_qualifying(const struct scope *scope, struct view draft)
{
    struct canonical canonical = canonical_begin("tccp-recovery-request", scope);

    canonical_field(&canonical, draft);
    return canonical_hash(&canonical);
}

static enum status request_read(const Tccp__RecoveryRequest *message,
                                const struct manifest *manifest, uint64_t now_s,
                                struct recovery *recovery, struct refusal *ret_refusal)
{
    const struct scope scope = {manifest->perimeter_id, manifest->epoch};
    const struct manifest_member *member;
    struct appraisal appraisal;
    struct digest qualifying;

    TRY(recovery_parse(protobuf_view(message->draft), recovery, ret_refusal));
    TRY(holds_here(recovery, &scope, now_s, ret_refusal));
    if (recovery->lost_epoch != 0) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "only key holders declare an epoch lost");
    }
    if (recovery->manifest_version > manifest->version) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "the member knows version %" PRIu64 " of the manifest, this is %" PRIu64
                      ": give the last one that was signed",
                      recovery->manifest_version, manifest->version);
    }
    recovery->manifest_version = manifest->version;
    member = manifest_member_by_name(manifest, recovery->member);
    if (!member) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND,
                      "the manifest has no member of the name that the request gives");
    }
    qualifying = recovery_request_qualifying(&scope, protobuf_view(message->draft));
    return member_request_appraise(manifest, member, message->evidence, &qualifying, &appraisal,
                                   ret_refusal);
}

enum status recovery_request_check(struct view request, const struct manifest *manifest,
                                   uint64_t now_s, struct recovery *ret_recovery,
                                   struct refusal *ret_refusal)
{
    OWN(message)
    Tccp__RecoveryRequest *message = (Tccp__RecoveryRequest *)protobuf_unpack(
        &tccp__recovery_request__descriptor, request, RECOVERY_REQUEST_SIZE_MAX);

    if (!message) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "not a request of `tccpctl cluster recover`");
    }
    return request_read(message, manifest, now_s, ret_recovery, ret_refusal);
}

enum status recovery_request_summary(struct view request, struct bytes *ret_summary)
{
    OWN(message)
    Tccp__RecoveryRequest *message = (Tccp__RecoveryRequest *)protobuf_unpack(
        &tccp__recovery_request__descriptor, request, RECOVERY_REQUEST_SIZE_MAX);

    if (!message) {
        return STATUS_MALFORMED;
    }
    *ret_summary = protobuf_take(&message->backup_summary);
    return STATUS_OK;
}

enum status recovery_require_backup(const struct recovery *recovery,
                                    const struct cluster_backup *backup,
                                    struct refusal *ret_refusal)
{
    const struct backup_content *content = &backup->content;
    const struct manifest *manifest = backup->bundle->manifest;

    /* Another epoch may allow boots that must never see this seed. */
    if (recovery->scope.epoch != manifest->epoch) {
        return refuse(ret_refusal, REFUSAL_EPOCH_MISMATCH,
                      "the backup is from epoch %" PRIu64 ", not %" PRIu64, manifest->epoch,
                      recovery->scope.epoch);
    }
    if (recovery->manifest_version < manifest->version) {
        return refuse(ret_refusal, REFUSAL_OLD_VERSION, "the backup has version %" PRIu64,
                      manifest->version);
    }
    if (!digest_equal(&recovery->backup, &backup->id) || recovery->raft_id != content->raft_id ||
        recovery->last_index != content->revision ||
        recovery->state_time_s != content->state_time_s) {
        return refuse(ret_refusal, REFUSAL_BACKUP_DAMAGED,
                      "it is not the one that the member quoted");
    }
    return STATUS_OK;
}

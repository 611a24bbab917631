#include "tcd/server/restore.h"

#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/daemon/file.h"
#include "lib/perimeter/endorsement_request.h"
#include "lib/perimeter/seed_shares.h"
#include "lib/transport/timer.h"
#include "tcd/admin/admin_call.h"
#include "tcd/backup/backup_file.h"
#include "tcd/backup/catch_up.h"
#include "tcd/backup/excerpt.h"
#include "tcd/replication/replica_import.h"
#include "tcd/server/api_server.h"
#include "tcd/server/closed_member.h"
#include "tcd/server/joining.h"
#include "tcd/server/lifecycle.h"
#include "tcd/server/startup.h"
#include "tcd/server/survivor.h"
#include "tcd/state/set_aside.h"
#include "tcd/state/state_anchor.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct restore {
    struct private_key *recipient;
    struct writer upload;
    struct bytes
        excerpt; /* It is stored with the state, since a closed member has no volume yet. */
    /* These are set once the upload has been verified. */
    struct cluster_backup backup;
    struct in_force *documents;
};

static void backup_forget(struct restore *restore)
{
    cluster_backup_free(&restore->backup);
    in_force_release(TAKE(restore->documents));
}

void restore_free(struct restore *restore)
{
    if (restore) {
        backup_forget(restore);
        writer_free(&restore->upload);
        bytes_free(&restore->excerpt);
        private_key_free(restore->recipient);
        free(restore);
    }
}

static enum status phase_check(const struct tcd *tcd, struct refusal *ret_refusal)
{
    if (tcd->is_sealing || tcd->consensus.starts_again || tcd->phase == PHASE_STOPPING) {
        return refuse(ret_refusal, REFUSAL_NOT_READY,
                      "this member is storing a seed or restarting");
    }
    if (tcd->phase != PHASE_EMPTY && tcd->phase != PHASE_JOINING_AGAIN) {
        return refuse(
            ret_refusal, REFUSAL_WRONG_STATE,
            "this member has a seed of its own (%s), and a backup is restored only on one "
            "that has none; if it has lost its majority, leave out --backup",
            tcd_phase_name(tcd->phase));
    }
    return STATUS_OK;
}

/* --- the backup --- */

struct view restore_uploaded(const struct restore *restore)
{
    return (struct view){restore->upload.data, restore->upload.size};
}

static enum status piece_accept(struct tcd *tcd, const Tccp__BackupPiece *piece,
                                struct refusal *ret_refusal)
{
    struct restore *restore;

    if (!tcd->drive || tcd->phase != PHASE_AWAITING_ENDORSEMENT) {
        TRY(phase_check(tcd, ret_refusal));
    }
    restore = tcd->restore = tcd->restore ?: calloc(1, sizeof *restore);
    if (!restore) {
        return STATUS_NO_MEMORY;
    }
    if (piece->offset > restore->upload.size) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "the upload was interrupted: run the command again");
    }
    backup_forget(restore);
    if (piece->offset == 0) {
        writer_free(&restore->upload);
        restore->upload = writer_new(CLUSTER_BACKUP_SIZE_MAX);
    }
    /* A piece is sent again if its answer was lost. */
    restore->upload.size = piece->offset;
    writer_view(&restore->upload, protobuf_view(piece->data));
    return restore->upload.status;
}

void admin_restore_upload(struct admin_call *call)
{
    struct refusal refusal = {0};

    survivor_answer(call, piece_accept(tcd_of_call(call), call->request->restore_upload, &refusal),
                    &refusal);
}

/* The key holders check all this too. Here it shows before they meet. */
static enum status member_check(const struct tcd *tcd, const struct manifest *manifest,
                                struct refusal *ret_refusal)
{
    const struct manifest_member *entry = manifest_member_by_name(manifest, tcd->config.member);

    if (tcd->restore->backup.content.is_closed && !tcd->drive) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED,
                      "a closed member wrote this backup, so only a closed member can restore it");
    }
    if (!entry || !view_equal(tpm_name_view(&entry->ak_name),
                              bytes_view(&host_identity(tcd->host)->ak_name))) {
        return refuse(ret_refusal, REFUSAL_EK_NOT_IN_MANIFEST,
                      "version %" PRIu64
                      " does not name this member with this TPM: give the member "
                      "a bundle with a later manifest that does, and restart it",
                      manifest->version);
    }
    return manifest_memory_check(manifest, tcd->memory_is_locked, ret_refusal);
}

static enum status upload_verify(const struct tcd *tcd, struct refusal *ret_refusal)
{
    OWN(in_force) struct in_force *of_backup = NULL, *documents = NULL;
    struct restore *restore = tcd->restore;

    backup_forget(restore);
    TRY(cluster_backup_verify(restore_uploaded(restore), &tcd->config.perimeter_id,
                              &restore->backup, ret_refusal));
    TRY(in_force_of_bundle(restore->backup.content.bundle, &tcd->config.perimeter_id, time_wall_s(),
                           &of_backup, ret_refusal));
    TRY(catch_up_documents(of_backup, tcd->founding, time_wall_s(), &documents, ret_refusal));
    TRY(member_check(tcd, documents->bundle->manifest, ret_refusal));
    if (!restore->recipient) {
        TRY(private_key_generate(KEY_ECDSA_P256, &restore->recipient));
    }
    restore->documents = TAKE(documents);
    return STATUS_OK;
}

/* --- the request --- */

static struct recovery draft_of(const struct tcd *tcd)
{
    const struct restore *restore = tcd->restore;
    const struct backup_content *content = &restore->backup.content;
    const struct bundle *bundle = restore->documents->bundle;
    struct recovery draft = {
        .scope = bundle_scope(bundle),
        .era = era_of(content->raft_id) + 1,
        .raft_id = content->raft_id,
        .last_index = content->revision,
        .state_time_s = content->state_time_s,
        .manifest_version = bundle->manifest->version,
        .requested_s = time_wall_s(),
        .has_backup = true,
        .backup = restore->backup.id,
        .documents = founding_documents_digest(&bundle->root, bundle->manifest),
    };

    (void)snprintf(draft.member, sizeof draft.member, "%s", tcd->config.member);
    private_key_point(restore->recipient, draft.recipient);
    return draft;
}

static enum status request_begin(struct admin_call *call, struct refusal *ret_refusal)
{
    const struct tcd *tcd = tcd_of_call(call);
    struct recovery draft;

    TRY(phase_check(tcd, ret_refusal));
    if (!tcd->restore) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "the upload was interrupted: run the command again");
    }
    TRY(upload_verify(tcd, ret_refusal));
    draft = draft_of(tcd);
    return survivor_quote(call, &draft, tcd->restore->documents->bundle->manifest, ret_refusal);
}

void admin_restore_ask(struct admin_call *call)
{
    struct refusal refusal = {0};
    const enum status status = request_begin(call, &refusal);

    if (status != STATUS_OK) {
        survivor_answer(call, status, &refusal);
    }
}

/* --- the audit export --- */

static enum status excerpt_accept(struct tcd *tcd, const Tccp__AuditExcerpt *message,
                                  struct refusal *ret_refusal)
{
    OWN(excerpt) struct excerpt excerpt = {0};
    OWN(bytes) struct bytes packed = {0};

    TRY(excerpt_verify(&excerpt, message,
                       &(struct excerpt_trust){.perimeter_id = tcd->config.perimeter_id},
                       &(struct lost_history){0}, ret_refusal));
    TRY(protobuf_pack(&message->base, EXCERPT_SIZE_MAX, &packed));
    if (tcd->phase == PHASE_RUNNING) {
        /* A member that leads has been through its recovery. */
        return consensus_leads(&tcd->consensus)
                   ? STATUS_OK
                   : excerpt_store(tcd->config.state_directory, bytes_view(&packed));
    }
    TRY(phase_check(tcd, ret_refusal));
    /* Without a backup the order that follows is refused, with the reason. */
    if (tcd->restore) {
        bytes_free(&tcd->restore->excerpt);
        tcd->restore->excerpt = TAKE(packed);
    }
    return STATUS_OK;
}

void admin_recovery_excerpt(struct admin_call *call)
{
    struct refusal refusal = {0};

    survivor_answer(call,
                    excerpt_accept(tcd_of_call(call), call->request->recovery_excerpt, &refusal),
                    &refusal);
}

/* --- installing the seed and the state --- */

struct installation {
    struct tcd *tcd;
    struct admin_call *call;
    struct recovery order;
    struct authority *authority;
    struct bytes state, audit_tail;
    struct merkle_frontier audit;
    struct digest state_digest;
    struct refusal refusal; /* Of this boot. */
};

static void installation_free(void *argument)
{
    struct installation *installation = argument;

    authority_free(installation->authority);
    bytes_free(&installation->state);
    bytes_free(&installation->audit_tail);
    free(installation);
}

static enum status log_install(const struct installation *installation)
{
    const struct tcd *tcd = installation->tcd;
    const struct in_force *documents = tcd->restore->documents;
    const uint64_t raft_id = era_floor(installation->order.era);
    char directory[STARTUP_PATH_SIZE];

    /* An ordinary member without this file would join with whatever log it finds. */
    if (!tcd->drive) {
        TRY(lifecycle_keep_member(tcd, documents, raft_id));
    }
    TRY(startup_raft_directory(tcd, directory));
    TRY(file_make_folder(directory));
    TRY(replica_import(&(struct replica_import){
        .directory = directory,
        .raft_id = raft_id,
        .address =
            manifest_member_by_name(documents->bundle->manifest, tcd->config.member)->raft_address,
        .authentication = state_anchor_authentication(tcd->anchor),
        .state = bytes_view(&installation->state),
        .revision = installation->order.last_index,
        .digest = installation->state_digest,
    }));
    if (tcd->restore->excerpt.size > 0) {
        TRY(excerpt_store(tcd->config.state_directory, bytes_view(&tcd->restore->excerpt)));
    }
    TRY(anchored_file_write(tcd->anchor, tcd->config.state_directory, ANCHORED_RECOVERY,
                            protobuf_view(installation->call->request->restore_order->order)));
    /* A closed member may have an older seed record, so only a complete anchor names the member. */
    return tcd->drive ? lifecycle_keep_member(tcd, documents, raft_id) : STATUS_OK;
}

static enum status audit_install(const struct installation *installation)
{
    char directory[PATH_MAX];

    (void)snprintf(directory, sizeof directory, "%s/audit",
                   installation->tcd->config.state_directory);
    return audit_tail_restore(bytes_view(&installation->audit_tail), &installation->audit,
                              directory);
}

static enum status install(void *argument, struct tpm *tpm)
{
    struct installation *installation = argument;
    struct tcd *tcd = installation->tcd;
    const struct authority *authority = installation->authority;
    const struct in_force *documents = tcd->restore->documents;
    const struct manifest *manifest = documents->bundle->manifest;
    const struct seed_record record = {.bundle = bytes_view(&documents->bundle_bytes)};

    TRY(custody_check_boot(manifest, tpm, &installation->refusal));
    TRY(tcd->drive ? closed_member_clear(tcd, authority, documents, tpm)
                   : set_aside(tcd->config.state_directory));
    TRY(log_install(installation));
    TRY(audit_install(installation));
    return tcd->drive ? custody_keep_record(&tcd->custody, authority, manifest, tpm, record)
                      : custody_keep(&tcd->custody, authority, manifest, tpm);
}

/* After a failure the member starts again too, because only a start knows what the disk holds. */
static void installed(void *argument, struct host_report *report)
{
    struct installation *installation = argument;
    struct tcd *tcd = installation->tcd;
    enum status status = report->status;

    if (status == STATUS_OK) {
        log_event(LOG_WARNING, "backup-restored", "member=%s era=%" PRIu64 " revision=%" PRIu64,
                  tcd->config.member, installation->order.era, installation->order.last_index);
    } else if (installation->refusal.code == REFUSAL_NONE) {
        status = refuse(&installation->refusal, REFUSAL_RECOVERY_VOID,
                        "the member could not store the backup (%s), and its log says why",
                        status_text(status));
    }
    survivor_answer(installation->call, status, &installation->refusal);
    if (tcd->phase != PHASE_STOPPING) {
        tcd->consensus.starts_again = true;
        timer_start(tcd->ticker, 0);
    }
}

/* --- the order --- */

static bool order_is_awaited(const struct tcd *tcd, const struct recovery *order)
{
    struct recovery draft;

    if (!tcd->restore || !tcd->restore->documents) {
        return false;
    }
    draft = draft_of(tcd);
    return digest_equal(&order->documents, &draft.documents) &&
           digest_equal(&order->backup, &draft.backup) &&
           memcmp(order->recipient, draft.recipient, sizeof draft.recipient) == 0;
}

static enum status state_open(struct installation *installation, struct view order,
                              struct refusal *ret_refusal)
{
    const struct restore *restore = installation->tcd->restore;
    OWN(split_bundle) struct split_bundle documents = {0};
    OWN(registry) struct registry *registry = NULL;
    enum status status;

    TRY(backup_file_open_with_tail(&restore->backup, installation->authority, &installation->state,
                                   &installation->audit_tail));
    status = registry_restore(bytes_view(&installation->state), &registry);
    if (status == STATUS_UNSUPPORTED) {
        return refuse(ret_refusal, REFUSAL_VERSION, "a later release wrote this backup");
    }
    TRY(status);
    installation->state_digest = registry_digest(registry);
    installation->audit = *registry_audit(registry);
    TRY(split_bundle_of(bytes_view(&restore->documents->bundle_bytes), &documents));
    return catch_up_rehearse(&(struct catch_up){.bundle = restore->documents->bundle,
                                                .documents = split_bundle_documents(&documents),
                                                .member = installation->tcd->config.member,
                                                .order = sha256(order)},
                             registry, ret_refusal);
}

static enum status order_open(struct installation *installation,
                              const Tccp__SignedDocument *document, struct refusal *ret_refusal)
{
    const struct restore *restore = installation->tcd->restore;
    const struct bundle *bundle = restore->documents->bundle;
    const struct view order = protobuf_view(document->document);
    OWN(secret) struct secret seed = {0};

    TRY(recovery_check(document, &bundle->root, bundle->manifest->epoch, time_wall_s(),
                       &installation->order, ret_refusal));
    TRY(recovery_require_backup(&installation->order, &restore->backup, ret_refusal));
    TRY(seed_shares_join(&restore->backup, restore->recipient, order,
                         installation->call->request->restore_order, &seed, ret_refusal));
    TRY(authority_of_recovered(bundle, &seed, &installation->authority));
    return state_open(installation, order, ret_refusal);
}

/* Returns STATUS_EXISTS if this order has been carried out already. */
static enum status installation_begin(struct installation *installation,
                                      struct refusal *ret_refusal)
{
    const struct host_work work = {install, installation_free, installation};
    OWN(signed_document) Tccp__SignedDocument *document = NULL;
    struct tcd *tcd = installation->tcd;
    struct recovery order;

    TRY(signed_document_parse(protobuf_view(installation->call->request->restore_order->order),
                              &document, ret_refusal));
    TRY(recovery_parse(protobuf_view(document->document), &order, ret_refusal));
    if (strcmp(order.member, tcd->config.member) != 0) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE, "the order is for member %s, this is %s",
                      order.member, tcd->config.member);
    }
    if (tcd->phase == PHASE_RUNNING && tcd->consensus.raft_id == era_floor(order.era)) {
        return STATUS_EXISTS;
    }
    TRY(phase_check(tcd, ret_refusal));
    if (!order_is_awaited(tcd, &order)) {
        return refuse(ret_refusal, REFUSAL_RECOVERY_VOID,
                      "this member has restarted or received another backup since it asked: begin "
                      "again with --backup");
    }
    TRY(order_open(installation, document, ret_refusal));
    TRY(host_send(tcd->host, &work, installed, installation));
    joining_stop(tcd);
    tcd->is_sealing = true;
    return STATUS_OK;
}

void admin_restore_order(struct admin_call *call)
{
    struct installation *installation = malloc(sizeof *installation);
    struct refusal refusal = {0};
    enum status status;

    if (!installation) {
        admin_fail(call, STATUS_NO_MEMORY);
        return;
    }
    *installation = (struct installation){.tcd = tcd_of_call(call), .call = call};
    status = installation_begin(installation, &refusal);
    if (status != STATUS_OK) {
        installation_free(installation);
        survivor_answer(call, status == STATUS_EXISTS ? STATUS_OK : status, &refusal);
    }
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): host_send() has taken it over. */
}

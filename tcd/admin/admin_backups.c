#include "tcd/admin/admin_backups.h"

#include "lib/base/protobuf.h"
#include "tcd/admin/admin_call.h"
#include "tcd/backup/backups.h"
#include "tcd/core/cluster/rotation.h"

/* The extra hour lets a daily job run a little late. */
enum { FETCH_AGE_MAX_S = 25 * 3600 };

void admin_backups_describe(const struct registry *registry, Tccp__StatusReply *reply)
{
    const struct perimeter *perimeter = registry_perimeter(registry);
    const uint64_t fetched_s = perimeter->backup.fetched_s;
    size_t cursor = 0;
    const struct member *oldest = registry_member_next(registry, &cursor);

    if (!oldest || registry_level(registry) < LEVEL_RESTORE) {
        return;
    }
    if (registry_seed_is_replaced(registry)) {
        reply->rotation_epoch_min = registry_last_epoch(registry) + 1;
    }
    reply->backup_fetched_at_s = fetched_s;
    reply->backup_old =
        !date_is_recent(fetched_s ?: oldest->joined_at_s, reply->now_s, FETCH_AGE_MAX_S);
    reply->backup_outdated =
        fetched_s != 0 && (perimeter->backup.epoch != perimeter->epoch ||
                           perimeter->backup.succession != perimeter->succession_count);
    reply->seed_has_former_holders = perimeter->succession_epoch == perimeter->epoch;
}

/* Whoever asks on the local socket means this member. Everybody else is sent to the leader. */
static bool redirect(struct admin_call *call)
{
    if (call->session->caller == CALLER_LOCAL || consensus_leads(call->session->admin->consensus) ||
        consensus_has_handed_over(call->session->admin->consensus)) {
        return false;
    }
    admin_fail(call, STATUS_NOT_LEADER);
    return true;
}

void admin_backup_get(struct admin_call *call)
{
    const struct admin *admin = call->session->admin;
    const Tccp__BackupGet *get = call->request->backup_get;
    const uint64_t current = registry_revision(admin_registry(admin));
    Tccp__BackupPiece piece = TCCP__BACKUP_PIECE__INIT;
    OWN(bytes) struct bytes data = {0};
    struct stored_backup stored;
    struct refusal refusal;
    enum status status;

    if (redirect(call)) {
        return;
    }
    piece.revision = get->revision != 0 && get->revision < current ? get->revision : current;
    status = backups_demand(admin->backups, piece.revision, &stored, &refusal);
    if (status == STATUS_REFUSED) {
        admin_refuse(call, &refusal);
        return;
    }
    if (status == STATUS_OK && backups_read(admin->backups, get->offset, &data) == STATUS_OK) {
        piece.id = protobuf_data(digest_view(&stored.id));
        piece.size = stored.size;
        piece.offset = get->offset;
        piece.data = protobuf_data(bytes_view(&data));
    }
    admin_answer(call, &piece.base);
}

/* Without an outcome, the answer has revision 0. */
static void fetch_recorded(void *argument, enum status status, const struct outcome *outcome)
{
    Tccp__Done done = TCCP__DONE__INIT;

    if (status != STATUS_OK) {
        admin_fail(argument, status);
        return;
    }
    done.revision = outcome && outcome->verdict == REFUSAL_NONE ? outcome->revision : 0;
    admin_answer(argument, &done.base);
}

/* Recording a fetch twice does no harm, so this change needs no session. */
void admin_backup_fetched(struct admin_call *call)
{
    const struct admin *admin = call->session->admin;
    const Tccp__BackupFetched *fetched = call->request->backup_fetched;
    struct command command = {
        .kind = COMMAND_BACKUP_FETCHED,
        .actor = call->session->key_id,
        .backup_fetched = {.epoch = fetched->epoch, .succession = fetched->succession},
    };

    if (redirect(call)) {
        return;
    }
    if (digest_of_view(protobuf_view(fetched->id), &command.backup_fetched.id) != STATUS_OK) {
        admin_fail(call, STATUS_MALFORMED);
    } else if (consensus_leads(admin->consensus) &&
               registry_level(admin_registry(admin)) >= LEVEL_RESTORE) {
        consensus_propose(admin->consensus, &command, fetch_recorded, call);
    } else {
        fetch_recorded(call, STATUS_OK, NULL);
    }
}

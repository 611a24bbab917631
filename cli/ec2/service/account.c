#include "cli/ec2/service/account.h"

#include "cli/ec2/model/sealed_records.h"
#include "cli/ec2/model/team.h"
#include "cli/ec2/service/adopt.h"
#include "cli/ec2/service/team_keys.h"

#include "lib/base/log.h"

#define NOT_A_MEMBER "UnauthorizedOperation"
#define DOUBT_TEXT                                                                                 \
    "The coordinator was recovered, or may have been rolled back, so the account's records may "   \
    "be outdated."

enum { RESERVE_SIZE = 64 * 1024, ATTEMPT_COUNT_MAX = 8 };

static bool is_shared(const Tccp__Ec2Records *records)
{
    return records->founder.len > 0;
}

static size_t size_of(const Tccp__Ec2Records *records)
{
    return tccp__ec2_records__get_packed_size(records);
}

static bool is_too_large(const Tccp__Ec2Records *records)
{
    return size_of(records) > EC2_SHARED_SIZE_MAX - RESERVE_SIZE;
}

static enum status room_refuse(struct ec2_error *error)
{
    return ec2_fail(error, "ResourceLimitExceeded",
                    "An account's records can have %d KiB. Delete resources or tags.",
                    (EC2_SHARED_SIZE_MAX - RESERVE_SIZE) >> 10);
}

enum status ec2_change_check_room(const struct ec2_change *change, struct ec2_error *error)
{
    return is_shared(change->records) && is_too_large(change->records) &&
                   size_of(change->records) > size_of(change->former)
               ? room_refuse(error)
               : STATUS_OK;
}

enum status ec2_doubt_check(const Tccp__Ec2Records *records, const char *what,
                            struct ec2_error *error)
{
    return records->is_in_doubt
               ? ec2_fail(error, "PendingVerification",
                          DOUBT_TEXT " The endpoint does not %s until a member has reviewed them "
                                     "with `tccp-ec2 confirm`.",
                          what)
               : STATUS_OK;
}

/* --- writing --- */

/* Replaces the version that the records name, and gives them the new one. */
static enum status publish(struct ec2_cloud *cloud, Tccp__Ec2Records *records)
{
    Tccp__TeamDocumentSet request = TCCP__TEAM_DOCUMENT_SET__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(bytes) struct bytes content = {0};
    struct digest key_ids[EC2_MEMBER_COUNT_MAX], version;
    ProtobufCBinaryData members[EC2_MEMBER_COUNT_MAX];
    const enum status status =
        ec2_records_seal(records, cloud->site->settings.unlocked_key, &content);

    if (status != STATUS_OK) {
        return status == STATUS_TOO_LARGE
                   ? room_refuse(cloud->error)
                   : ec2_fail(cloud->error, EC2_INTERNAL, "The records cannot be encrypted.");
    }
    for (size_t i = 0; i < records->n_members; i++) {
        key_ids[i] = sha256(protobuf_view(records->members[i]));
        members[i] = protobuf_data(digest_view(&key_ids[i]));
    }
    request.founder = records->founder;
    request.members = members;
    request.n_members = records->n_members;
    request.content = protobuf_data(bytes_view(&content));
    request.replaces = records->version;
    TRY(ec2_cloud_connect(cloud));
    TRY(ec2_cloud_check(cloud,
                        session_ask(cloud->session, SESSION_CHANGE, "store the account's records",
                                    ADMIN_REQUEST(team_document_set, &request), &response)));
    version = sha256(bytes_view(&content));
    ec2_bytes_set(&records->version, digest_view(&version));
    return STATUS_OK;
}

enum status ec2_change_commit(struct ec2_change *change, struct ec2_cloud *cloud,
                              enum ec2_author author)
{
    enum status status = STATUS_OK;

    if (is_shared(change->records)) {
        ec2_history_advance(change->former, change->records, author);
        status = publish(cloud, change->records);
    }
    if (status == STATUS_OK) {
        return ec2_change_save(change, cloud->error);
    }
    ec2_change_abandon(change);
    return status;
}

/* --- reading --- */

/* A member of a release without documents leaves *response NULL. */
static enum status fetch(struct ec2_cloud *cloud, const Tccp__Ec2Records *known,
                         Tccp__AdminResponse **response, Tccp__TeamDocumentReply *ret_reply)
{
    Tccp__TeamDocumentGet request = TCCP__TEAM_DOCUMENT_GET__INIT;

    request.founder = protobuf_data(digest_view(&cloud->site->founder));
    request.known = known->version;
    TRY(ec2_cloud_ask_first(cloud, "read the account's records",
                            ADMIN_REQUEST(team_document_get, &request), response));
    *ret_reply = *response && (*response)->kind_case == TCCP__ADMIN_RESPONSE__KIND_TEAM_DOCUMENT
                     ? *(*response)->team_document
                     : (Tccp__TeamDocumentReply)TCCP__TEAM_DOCUMENT_REPLY__INIT;
    return STATUS_OK;
}

static bool is_founder(const struct ec2_site *site)
{
    return digest_equal(&site->founder, &site->key_id);
}

static bool is_current(const struct ec2_site *site, const Tccp__Ec2Records *records,
                       const Tccp__TeamDocumentReply *reply)
{
    if (is_shared(records)) {
        return view_equal(protobuf_view(records->version), protobuf_view(reply->version)) &&
               records->rollback_mark == reply->rollback_mark;
    }
    return is_founder(site) && records->n_records > 0 && reply->version.len == 0 &&
           (!reply->is_supported || is_too_large(records));
}

/* The coordinator has no records that this key may read. */
static enum status found(struct ec2_cloud *cloud, const Tccp__TeamDocumentReply *reply,
                         Tccp__Ec2Records *records)
{
    const struct ec2_site *site = cloud->site;

    if (!reply->is_supported && (is_shared(records) || !is_founder(site))) {
        return ec2_fail(cloud->error, EC2_UNAVAILABLE,
                        "A shared account needs command level 9. Ask the operator to upgrade.");
    }
    if (!is_founder(site)) {
        return ec2_fail(cloud->error, NOT_A_MEMBER,
                        "Your key %s is not a member of the account of the key %s. Check "
                        "--account, or ask a member to run `tccp-ec2 team add` with your key.",
                        records->own_key, hex_short(digest_view(&site->founder)).text);
    }
    if (records->n_records == 0) {
        TRY(ec2_records_begin(cloud, records));
    }
    if (!reply->is_supported) {
        return STATUS_OK;
    }
    records->is_in_doubt |= is_shared(records);
    records->format = EC2_SHARED_FORMAT;
    records->rollback_mark = reply->rollback_mark;
    ec2_bytes_set(&records->founder, digest_view(&site->founder));
    ec2_bytes_set(&records->version, (struct view){0});
    return publish(cloud, records);
}

static enum status version_open(struct ec2_cloud *cloud, const Tccp__Ec2Records *local,
                                struct view content, Tccp__Ec2Records **ret_records,
                                bool *ret_is_suspect)
{
    const struct ec2_site *site = cloud->site;
    OWN(ec2_team_keys) struct ec2_team_keys keys = {0};
    struct digest signer;
    const struct ec2_reader reader = {site->settings.unlocked_key, local, site->founder,
                                      ec2_team_keys_have,          &keys, &signer};
    const struct digest version = sha256(content);
    struct refusal refusal = {.detail = "they cannot be read"};

    TRY(ec2_cloud_check(cloud, ec2_team_keys_load(site, &ec2_cloud_cli(cloud)->client, &keys)));
    if (ec2_records_open(content, &reader, ret_records, &refusal) != STATUS_OK) {
        const char *advice =
            site->team_directory
                ? " If that is a teammate's, put its file into the directory of --team. If it has "
                  "to go, pass it to `tccp-ec2 team remove`."
                : " Pass --account, and --team with a directory of the members' public keys.";

        return ec2_fail(cloud->error, NOT_A_MEMBER, "The account's records are refused: %s.%s",
                        refusal.detail, refusal.code == REFUSAL_NOT_AUTHORIZED ? advice : "");
    }
    /* Only `team remove` trusts this signer, who may have come back through a recovery. */
    *ret_is_suspect = !ec2_team_key_path(&keys, &signer) && !digest_equal(&signer, &site->key_id) &&
                      ec2_member_key(local, hex_short(digest_view(&signer)).text).size == 0;
    ec2_bytes_set(&(*ret_records)->version, digest_view(&version));
    return STATUS_OK;
}

static void mark_follow(Tccp__Ec2Records *records, uint64_t rollback_mark)
{
    records->is_in_doubt |= records->rollback_mark != rollback_mark;
    records->rollback_mark = rollback_mark;
}

/* Edits a shared copy so that it can replace the stored version. Returns false if it should not. */
static bool copy_prevails(Tccp__Ec2Records *copy, const Tccp__Ec2Records *stored, bool is_suspect)
{
    if (is_suspect) {
        ec2_history_outrank(copy, stored);
    } else if (!ec2_history_includes(stored, copy)) {
        /* The records were lost, and another endpoint has founded the account again. */
        ec2_history_import(copy, stored);
        ec2_history_outrank(copy, stored);
    } else if (ec2_history_is_ahead(copy, stored)) {
        ec2_history_restore(copy, stored);
    } else {
        return false;
    }
    return true;
}

static enum status file_import(struct ec2_cloud *cloud, const Tccp__Ec2Records *file,
                               Tccp__Ec2Records *records)
{
    OWN(ec2_records) Tccp__Ec2Records *former = ec2_records_copy(records);
    const char *clash = ec2_history_clash(records, file);

    if (clash) {
        return ec2_fail(cloud->error, "InvalidKeyPair.Duplicate",
                        "The state file cannot be merged into the account, because they have "
                        "different key pairs named '%s'. Delete the account's, or name another "
                        "file with --state.",
                        clash);
    }
    ec2_history_import(records, file);
    ec2_history_advance(former, records, EC2_BY_USER);
    return publish(cloud, records);
}

static enum status catch_up(struct ec2_cloud *cloud, const Tccp__TeamDocumentReply *reply,
                            struct ec2_change *change)
{
    OWN(ec2_records) Tccp__Ec2Records *stored = NULL;
    const Tccp__Ec2Records *copy = change->former;
    bool is_suspect;

    if (view_equal(protobuf_view(copy->version), protobuf_view(reply->version))) {
        mark_follow(change->records, reply->rollback_mark);
        return STATUS_OK;
    }
    TRY(version_open(cloud, copy, protobuf_view(reply->content), &stored, &is_suspect));
    if (is_shared(copy) && copy_prevails(change->records, stored, is_suspect)) {
        mark_follow(change->records, reply->rollback_mark);
        ec2_bytes_set(&change->records->version, protobuf_view(stored->version));
        return publish(cloud, change->records);
    }
    mark_follow(stored, reply->rollback_mark);
    stored->is_in_doubt |= is_suspect;
    ec2_records_cleanup(&change->records);
    change->records = TAKE(stored);
    return is_shared(copy) || ec2_history_includes(change->records, copy)
               ? STATUS_OK
               : file_import(cloud, copy, change->records);
}

/* No other thread changes the store meanwhile, so a reply that is behind it shows a rollback. */
static enum status refresh_locked(struct ec2_cloud *cloud)
{
    OWN(ec2_change) struct ec2_change change = ec2_change_begin(cloud->site->store);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__TeamDocumentReply reply;

    TRY(fetch(cloud, change.former, &response, &reply));
    if (is_current(cloud->site, change.former, &reply)) {
        return STATUS_OK;
    }
    TRY(reply.version.len == 0 ? found(cloud, &reply, change.records)
                               : catch_up(cloud, &reply, &change));
    if (change.records->is_in_doubt && !change.former->is_in_doubt) {
        log_event(LOG_WARNING, "records-in-doubt", "detail=\"%s\"",
                  DOUBT_TEXT " Review them with `tccp-ec2 confirm`.");
    }
    return ec2_change_save(&change, cloud->error);
}

enum status ec2_account_refresh(struct ec2_cloud *cloud)
{
    OWN(ec2_snapshot) struct ec2_snapshot *snapshot = ec2_snapshot_take(cloud->site->store);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__TeamDocumentReply reply;
    enum status status;

    TRY(fetch(cloud, snapshot->records, &response, &reply));
    if (is_current(cloud->site, snapshot->records, &reply)) {
        return STATUS_OK;
    }
    status = refresh_locked(cloud);
    for (unsigned i = 1; i < ATTEMPT_COUNT_MAX && ec2_error_take_conflict(cloud->error); i++) {
        status = refresh_locked(cloud);
    }
    return status;
}

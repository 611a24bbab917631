#include "cli/perimeter/cluster_backup.h"

#include "cli/common/documents.h"
#include "cli/common/output.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/session/progress.h"
#include "lib/perimeter/era.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <uv.h>

enum { POLL_MS = 100 };

void loaded_backup_free(struct loaded_backup *backup)
{
    cluster_backup_free(&backup->verified);
    bytes_free(&backup->file);
}

enum exit_code cluster_backup_load(const struct cli *cli, const char *path,
                                   const struct digest *perimeter_id, struct loaded_backup *backup)
{
    OWN(writer) struct writer content = writer_new(CLUSTER_BACKUP_SIZE_MAX);
    OWN(fd) int file = open(path, O_RDONLY | O_CLOEXEC);
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status;

    /* file_load() would reserve the largest size, which a key holder's machine may not have. */
    if (file < 0 || fd_read_rest(file, &content) == STATUS_IO) {
        return report_errno(cli, "read", path);
    }
    status = writer_take(&content, &backup->file);
    if (status == STATUS_OK) {
        status = cluster_backup_verify(bytes_view(&backup->file), perimeter_id, &backup->verified,
                                       &refusal);
    }
    return status == STATUS_OK ? EXIT_DONE : report_about(cli, "use", path, status, &refusal);
}

enum exit_code cluster_backup_show(const struct cli *cli, const char *path,
                                   const struct loaded_backup *backup)
{
    static const struct column columns[] = {
        {"FILE", "file", 0},
        {"SIZE", "size", COLUMN_BYTES},
        {"ID", "id", COLUMN_WIDE},
        {"PERIMETER", "perimeter", 0},
        {"EPOCH", "epoch", 0},
        {"ERA", "era", COLUMN_WIDE},
        {"STATE AS OF", "state_time", 0},
        {"REVISION", "revision", 0},
        {"MANIFEST", "manifest_version", 0},
        {"MEMBER", "member", 0},
        {"CLOSED", "closed", 0},
        {"SHARES", "shares", 0},
        {"THRESHOLD", "threshold", 0},
        {NULL, NULL, 0},
    };
    const struct backup_content *content = &backup->verified.content;
    const struct bundle *bundle = backup->verified.bundle;
    OWN(value) struct value *object = value_object();

    value_set_string(object, "file", path);
    value_set_number(object, "size", backup->file.size);
    value_set_hex(object, "id", digest_view(&backup->verified.id));
    value_set_perimeter(object, "perimeter", &bundle->root.id);
    value_set_number(object, "epoch", bundle->manifest->epoch);
    value_set_number(object, "era", era_of(content->raft_id));
    value_set_time(object, "state_time", content->state_time_s);
    value_set_number(object, "revision", content->revision);
    value_set_number(object, "manifest_version", bundle->manifest->version);
    value_set_string(object, "member", content->member);
    value_set_bool(object, "closed", content->is_closed);
    value_set_number(object, "shares", bundle->root.key_count);
    value_set_number(object, "threshold", bundle->root.threshold);
    return output_object(cli, object, columns);
}

enum exit_code cluster_backup_upload(struct client_session *session, struct view file)
{
    struct reader reader = reader_of(file);
    struct progress progress = {0};

    while (reader.left > 0) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;
        Tccp__BackupPiece piece = TCCP__BACKUP_PIECE__INIT;

        piece.offset = file.size - reader.left;
        piece.data =
            protobuf_data(reader_view(&reader, MIN(reader.left, CLUSTER_BACKUP_PIECE_SIZE)));
        CLI_TRY(session_ask(session, SESSION_READ, "send the backup",
                            ADMIN_REQUEST(restore_upload, &piece), &response));
        progress_update(&progress, session, file.size - reader.left, file.size);
    }
    progress_hide(&progress);
    return EXIT_DONE;
}

/* --- cluster backup --- */

/* Returns true when the file is complete. It starts again if the member has replaced the backup, or
 * if another member answers. */
static bool piece_add(struct writer *file, struct digest *id, const Tccp__BackupPiece *piece)
{
    struct digest shown;

    if (digest_of_view(protobuf_view(piece->id), &shown) != STATUS_OK) {
        uv_sleep(POLL_MS);
        return false;
    }
    if (!digest_equal(&shown, id)) {
        *id = shown;
        file->size = 0;
    }
    if (piece->offset == file->size) {
        writer_view(file, protobuf_view(piece->data));
    }
    return file->size >= piece->size;
}

enum exit_code cluster_backup_download(const struct cli *cli, struct client_session *session,
                                       struct loaded_backup *backup)
{
    OWN(writer) struct writer file = writer_new(CLUSTER_BACKUP_SIZE_MAX);
    Tccp__BackupGet get = TCCP__BACKUP_GET__INIT;
    struct refusal refusal = {.code = REFUSAL_NONE};
    const struct cluster_trust *trust;
    struct progress progress = {0};
    struct digest id = {{0}};
    enum status status;

    for (bool is_complete = false; !is_complete && file.status == STATUS_OK;) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;

        CLI_TRY(session_ask(session, SESSION_READ, "fetch a backup",
                            ADMIN_REQUEST(backup_get, &get), &response));
        is_complete = piece_add(&file, &id, response->backup_piece);
        get.revision = response->backup_piece->revision;
        get.offset = file.size;
        progress_update(&progress, session, file.size, response->backup_piece->size);
    }
    progress_hide(&progress);
    trust = session_trust(session);
    status = writer_take(&file, &backup->file);
    if (status == STATUS_OK) {
        status = cluster_backup_verify(bytes_view(&backup->file), trust ? &trust->root.id : NULL,
                                       &backup->verified, &refusal);
    }
    return cli_check_either(cli, "fetch a backup", status, &refusal);
}

static enum exit_code fetch_record(const struct cli *cli, struct client_session *session,
                                   const struct cluster_backup *backup)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__BackupFetched fetched = TCCP__BACKUP_FETCHED__INIT;

    fetched.id = protobuf_data(digest_view(&backup->id));
    fetched.epoch = backup->bundle->seen.epoch;
    fetched.succession = backup->bundle->seen.succession;
    session_restart_timeout(session);
    CLI_TRY(session_ask(session, SESSION_READ, "report that the backup was stored",
                        ADMIN_REQUEST(backup_fetched, &fetched), &response));
    if (response->done->revision == 0) {
        note(cli, "`tccpctl status` will not count this backup, because the member is not the "
                  "leader or an upgrade is unfinished.");
    }
    return EXIT_DONE;
}

/* A slip of the hand must not replace a key or a manifest. */
static enum exit_code destination_check(const struct cli *cli, const char *path)
{
    OWN(fd) int file = file_open_regular(path);
    uint8_t start[sizeof CLUSTER_BACKUP_MAGIC - 1] = {0};

    if (strcmp(path, "-") == 0) {
        return report_usage(cli, "a backup is written to a file, and not to standard output");
    }
    if (file >= 0 && fd_read_all(file, start, sizeof start) != 0 &&
        !view_begins_with(VIEW_OF_ARRAY(start), CLUSTER_BACKUP_MAGIC)) {
        return report(cli, EXIT_FAILED, "name another file, or remove this one",
                      "cannot write %s: it exists already, and is not a backup", path);
    }
    return EXIT_DONE;
}

/* After a recovery or a rollback, the file may hold what the coordinator has forgotten. */
static enum exit_code destination_preserve(const struct cli *cli, const char *path,
                                           const struct cluster_backup *fetched)
{
    OWN(writer) struct writer content = writer_new(CLUSTER_BACKUP_SIZE_MAX);
    OWN(cluster_backup) struct cluster_backup former = {0};
    OWN(fd) int file = file_open_regular(path);
    char kept[PATH_MAX + 32];
    struct digest suffix;
    struct view bytes;
    bool is_verified;

    if (file < 0) {
        return EXIT_DONE;
    }
    if (fd_read_rest(file, &content) != STATUS_OK) {
        return report_errno(cli, "read", path);
    }
    bytes = (struct view){content.data, content.size};
    is_verified = cluster_backup_verify(bytes, NULL, &former, NULL) == STATUS_OK;
    if (bytes.size == 0 || (is_verified && cluster_backup_supersedes(fetched, &former))) {
        return EXIT_DONE;
    }
    suffix = is_verified ? former.id : sha256(bytes);
    (void)snprintf(kept, sizeof kept, "%s.%s", path, hex_short(digest_view(&suffix)).text);
    CLI_TRY(file_store(&cli->client, kept, 0600, bytes));
    if (is_verified) {
        client_warn(&cli->client, "backup-kept",
                    "the earlier backup (era %" PRIu64 ", revision %" PRIu64
                    ") may hold what the new one lacks, so it is kept as %s",
                    era_of(former.content.raft_id), former.content.revision, kept);
    } else {
        client_warn(&cli->client, "backup-kept",
                    "the earlier backup is damaged or from a later release, so it is kept as %s",
                    kept);
    }
    return EXIT_DONE;
}

enum exit_code cluster_backup_fetch(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(loaded_backup) struct loaded_backup backup = {0};
    const char *path = argument_at(cli, 0);

    CLI_TRY(destination_check(cli, path));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(cluster_backup_download(cli, session, &backup));
    CLI_TRY(destination_preserve(cli, path, &backup.verified));
    CLI_TRY(file_store(&cli->client, path, 0600, bytes_view(&backup.file)));
    CLI_TRY(fetch_record(cli, session, &backup.verified));
    return cluster_backup_show(cli, path, &backup);
}

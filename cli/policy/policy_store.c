/* `policy upload`, `list` and `download`: the reference sets that the coordinator has. */
#include "cli/policy/policy_store.h"

#include "cli/common/answer.h"
#include "cli/common/output.h"
#include "cli/policy/policy_commands.h"
#include "cli/policy/policy_ends.h"
#include "cli/policy/policy_file.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/meter.h"

#include "proto/policy.pb-c.h"

#include <stdio.h>
#include <unistd.h>

enum { PIECE_SIZE = 256 * 1024 };

/* How far something has come, for people who look at a terminal. */
static void progress(const struct cli *cli, const char *path, uint64_t done, uint64_t size)
{
    if (!cli->client.quiet && isatty(STDERR_FILENO)) {
        (void)fprintf(stderr, "\r%s: %3u %%%s", path, (unsigned)(done * 100 / size),
                      done == size ? "\n" : "");
    }
}

/* --- policy upload --- */

static const struct column upload_columns[] = {
    {"DIGEST", "digest", 0}, {"POLICY", "policy", 0}, {"SIZE", "size", COLUMN_BYTES},
    {"FILE", "file", 0},     {"RESULT", "result", 0}, {NULL, NULL, 0},
};

struct upload {
    const char *path;
    struct view content;
    struct digest digest;
    uint64_t offset; /* so much of it is there */
};

/* How much of it the coordinator has, if those are its first bytes. */
static enum exit_code upload_find(struct client_session *session, struct upload *upload)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLI_TRY(policy_store_list(session, &response));
    for (size_t i = 0; i < response->references->n_references; i++) {
        const Tccp__ReferenceStatus *status = response->references->references[i];
        struct digest prefix;

        if (view_equal(protobuf_view(status->digest), digest_view(&upload->digest)) &&
            status->size == upload->content.size && status->received <= status->size) {
            prefix = sha256((struct view){upload->content.data, (size_t)status->received});
            upload->offset = view_equal(protobuf_view(status->prefix), digest_view(&prefix))
                                 ? status->received
                                 : 0;
        }
    }
    return EXIT_DONE;
}

static enum exit_code piece_send(const struct cli *cli, struct client_session *session,
                                 struct upload *upload)
{
    Tccp__ReferenceAdd piece = TCCP__REFERENCE_ADD__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    size_t left = upload->content.size - (size_t)upload->offset;
    size_t size = left < PIECE_SIZE ? left : PIECE_SIZE;

    piece.digest = protobuf_data(digest_view(&upload->digest));
    piece.size = upload->content.size;
    piece.offset = upload->offset;
    piece.data = protobuf_data((struct view){upload->content.data + upload->offset, size});
    CLI_TRY(session_ask(session, SESSION_CHANGE, "upload the reference set",
                        ADMIN_REQUEST(reference_add, &piece), &response));
    upload->offset += size;
    progress(cli, upload->path, upload->offset, upload->content.size);
    return EXIT_DONE;
}

enum exit_code policy_store_upload(const struct cli *cli, struct client_session *session,
                                   const char *path, struct value **ret_shown)
{
    OWN(reference_set) struct reference_set *set = NULL;
    OWN(bytes) struct bytes content = {0};
    struct upload upload = {.path = path};
    bool was_there;

    /* The coordinator takes any bytes; those that nobody can appraise by are found here. */
    CLI_TRY(reference_file_open(cli, path, &set, &content));
    upload.content = bytes_view(&content);
    upload.digest = set->digest;
    CLI_TRY(upload_find(session, &upload));
    was_there = upload.offset == content.size;
    while (upload.offset < content.size) {
        CLI_TRY(piece_send(cli, session, &upload));
    }
    *ret_shown = value_object();
    value_set_hex(*ret_shown, "digest", digest_view(&upload.digest));
    value_set_string(*ret_shown, "policy", set->name);
    value_set_number(*ret_shown, "size", content.size);
    value_set_string(*ret_shown, "file", path);
    value_set_string(*ret_shown, "result", was_there ? "already-there" : "uploaded");
    return EXIT_DONE;
}

enum exit_code policy_upload(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(value) struct value *list = value_list();

    CLI_TRY(cli_session_open(cli, false, &session));
    for (size_t i = 0; i < cli->argument_count; i++) {
        struct value *shown;

        CLI_TRY(policy_store_upload(cli, session, argument_at(cli, i), &shown));
        value_add(list, shown);
    }
    return output_list(cli, list, upload_columns);
}

/* --- policy list --- */

static const struct column list_columns[] = {
    {"DIGEST", "digest", 0},
    {"SIZE", "size", COLUMN_BYTES},
    {"STATE", "state", 0},
    {"RECEIVED", "received", COLUMN_WIDE | COLUMN_BYTES},
    {"POLICIES", "policies", 0},
    {"ACCEPTS", "staged_accepts", 0},
    {"REFUSES", "staged_refuses", 0},
    {"ATTENTION", "attention", 0},
    {NULL, NULL, 0},
};

/* The words of the manifest's text. */
static void use_set(struct value *policies, const Tccp__ReferenceUse *use)
{
    char end[TIME_TEXT_SIZE] = "";

    if (use->not_after_s && use->not_after_s <= TIME_TEXT_MAX_S) {
        time_print(use->not_after_s, end);
    }
    value_set_string(policies, use->policy, use->staged ? "staged" : *end ? end : "enforced");
}

static const struct answer_rule reference_rules[] = {
    {"prefix", .show = SHOW_NEVER},
    {"uses", .show = SHOW_NEVER},
    {"staged_accepted", .show = SHOW_NEVER},
    {"staged_refused", .show = SHOW_NEVER},
    {0},
};

static struct value *reference_value(const Tccp__ReferencesReply *references,
                                     const Tccp__ReferenceStatus *status)
{
    struct value *object = answer_value(&status->base, reference_rules);
    struct value *policies = value_object(), *attention = value_list();

    value_set_string(object, "state",
                     status->size == 0                  ? "missing"
                     : status->received == status->size ? "complete"
                                                        : "uploading");
    for (size_t i = 0; i < status->n_uses; i++) {
        use_set(policies, status->uses[i]);
    }
    value_set(object, "policies", policies);
    if (status->staged_accepted + status->staged_refused > 0) {
        value_set_number(object, "staged_accepts", status->staged_accepted);
        value_set_number(object, "staged_refuses", status->staged_refused);
    }
    policy_ends_add(references, status, attention);
    value_set(object, "attention", attention);
    return object;
}

enum exit_code policy_list(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *list = value_list();

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(policy_store_list(session, &response));
    for (size_t i = 0; i < response->references->n_references; i++) {
        value_add(list, reference_value(response->references, response->references->references[i]));
    }
    return output_list(cli, list, list_columns);
}

/* --- policy download --- */

static const struct column download_columns[] = {
    {"DIGEST", "digest", 0},
    {"SIZE", "size", COLUMN_BYTES},
    {"FILE", "file", 0},
    {NULL, NULL, 0},
};

enum exit_code policy_download(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(value) struct value *object = value_object();
    OWN(bytes) struct bytes content = {0};
    const char *name = argument_at(cli, 0), *out = option_value(cli, "out");
    struct digest digest;
    struct meter meter;

    if (!out) {
        return report_usage(cli, "--out is missing: the file to write the set to");
    }
    if (hex_decode(name, digest.bytes, sizeof digest.bytes) != STATUS_OK) {
        return report_usage(cli, "not a digest: 64 hexadecimal digits");
    }
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(policy_store_download(session, &digest, meter_begin(&cli->client, &meter), &content));
    meter_end(&meter);
    CLI_TRY(file_store_message(&cli->client, out, &tccp__reference_set__descriptor,
                               bytes_view(&content)));
    value_set_hex(object, "digest", digest_view(&digest));
    value_set_number(object, "size", content.size);
    value_set_string(object, "file", out);
    return output_object(cli, object, download_columns);
}

/* `perimeter edit`: turns the text of a manifest into that of its next version. It works offline,
 * and writes the file once, after all changes have succeeded. */
#include "cli/common/documents.h"
#include "cli/common/output.h"
#include "cli/perimeter/perimeter_commands.h"

#include "lib/client/base/files.h"
#include "lib/client/base/size_text.h"
#include "lib/perimeter/manifest_diff.h"
#include "lib/perimeter/manifest_edit.h"

#include <stdio.h>
#include <string.h>

enum { PART_SIZE_MAX = 256 * 1024, VALIDITY_MAX_S = 50 * 365 * 86400 };

/* The outcome of one of the edits in manifest_edit.h. */
struct edit {
    enum status status;
    struct bytes text;
    struct text_error error;
    struct refusal refusal;
};

/* Replaces `text` with the edited one, or reports a fault in the file at `path`. */
static enum exit_code edit_take(const struct cli *cli, struct edit *edit, const char *path,
                                struct bytes *text)
{
    if (edit->status == STATUS_MALFORMED) {
        return report_text(cli, path, &edit->error);
    }
    if (edit->status != STATUS_OK) {
        return report_about(cli, "use", path, edit->status, &edit->refusal);
    }
    bytes_free(text);
    *text = TAKE(edit->text);
    return EXIT_DONE;
}

static enum exit_code host_replace(const struct cli *cli, const char *path, struct bytes *text)
{
    const char *slash = strrchr(path, '/'), *file = slash ? slash + 1 : path;
    OWN(bytes) struct bytes content = {0};
    struct manifest_identity host;
    struct edit edit = {.status = STATUS_OK};

    CLI_TRY(file_load_text(&cli->client, path, PART_SIZE_MAX, &content));
    if (manifest_identity_parse(bytes_view(&content), &host, &edit.error) != STATUS_OK) {
        return report(cli, EXIT_FAILED,
                      "`tcd --show-identity` prints a member's, `nodeagent --show-identity` a "
                      "node's, and `tccpctl host identity HOST` that of a closed host",
                      "%s is not a machine's identity: line %u: %s", path, edit.error.line,
                      edit.error.message);
    }
    if (!*host.name) {
        (void)snprintf(host.name, sizeof host.name, "%.*s", (int)strcspn(file, "."), file);
    }
    edit.status =
        manifest_edit_replace(bytes_view(text), &host, &edit.text, &edit.error, &edit.refusal);
    /* A line would be one of the manifest. */
    edit.error.line = 0;
    return edit_take(cli, &edit, path, text);
}

static enum exit_code policy_replace(const struct cli *cli, const char *path, struct bytes *text)
{
    OWN(bytes) struct bytes policy = {0};
    struct edit edit = {.status = STATUS_OK};

    CLI_TRY(file_load_text(&cli->client, path, PART_SIZE_MAX, &policy));
    edit.status = manifest_edit_policy(bytes_view(text), bytes_view(&policy), &edit.text,
                                       &edit.error, &edit.refusal);
    return edit_take(cli, &edit, path, text);
}

static enum exit_code head_change(const struct cli *cli, const struct manifest *before,
                                  struct bytes *text)
{
    const char *epoch = option_value(cli, "epoch");
    struct manifest_head head = {.version = before->version + 1};
    struct edit edit = {.status = STATUS_OK};
    uint64_t validity_s = 0;

    CLI_TRY(option_duration(cli, "validity", VALIDITY_MAX_S, &validity_s));
    head.not_after_s = validity_s != 0 ? now_s() + validity_s : 0;
    if (epoch && strcmp(epoch, "next") == 0) {
        head.epoch = before->epoch + 1;
    } else if (epoch && (number_parse(epoch, &head.epoch) != STATUS_OK || head.epoch == 0)) {
        return report_usage(cli, "--epoch takes a number from 1 on, or `next`");
    }
    if (epoch && head.epoch < before->epoch) {
        client_warn(&cli->client, "epoch-lowered",
                    "the epoch falls from %llu, so a coordinator that has reached it refuses this",
                    (unsigned long long)before->epoch);
    }
    edit.status = manifest_edit_head(bytes_view(text), &head, &edit.text, &edit.error);
    return edit_take(cli, &edit, argument_at(cli, 0), text);
}

static enum exit_code text_store(const struct cli *cli, const struct manifest *before,
                                 struct view text)
{
    static const struct column columns[] = {
        {"FILE", "file", 0},           {"VERSION", "version", 0}, {"EPOCH", "epoch", 0},
        {"NOT AFTER", "not_after", 0}, {NULL, NULL, 0},
    };
    const char *path = argument_at(cli, 0);
    OWN(manifest) struct manifest *after = NULL;
    OWN(value) struct value *object = value_object();
    OWN(bytes) struct bytes changes = {0};
    struct text_error error;

    CLI_TRY(cli_check(cli, "read the edited manifest", manifest_text_open(text, &after, &error)));
    CLI_TRY(cli_check(cli, "compare the manifests", manifest_diff(before, after, &changes)));
    CLI_TRY(file_rewrite(&cli->client, path, text));
    note_lines(cli, bytes_view(&changes));
    if (after->not_after_s <= now_s()) {
        client_warn(&cli->client, "manifest-expired",
                    "this version has expired: run `tccpctl perimeter edit %s --validity 365d`",
                    path);
    }
    note(cli, "The key holders can now sign it with `tccpctl ete sign`.");
    manifest_describe(object, after);
    value_set_string(object, "file", path);
    return output_object(cli, object, columns);
}

enum exit_code perimeter_edit(struct cli *cli)
{
    const char *path = argument_at(cli, 0);
    OWN(manifest_file) struct manifest_file before = {.manifest = NULL};
    OWN(bytes) struct bytes text = {0};

    CLI_TRY(manifest_file_load(cli, path, &before));
    if (before.document) {
        return report(cli, EXIT_FAILED,
                      "give its text; `tccpctl perimeter show --text` prints the one in force",
                      "%s is signed, and cannot be edited", path);
    }
    CLI_TRY(file_load(&cli->client, path, MANIFEST_TEXT_SIZE_MAX, &text));
    for (size_t i = 0; option_value_at(cli, "replace", i); i++) {
        CLI_TRY(host_replace(cli, option_value_at(cli, "replace", i), &text));
    }
    for (size_t i = 0; option_value_at(cli, "policy", i); i++) {
        CLI_TRY(policy_replace(cli, option_value_at(cli, "policy", i), &text));
    }
    CLI_TRY(head_change(cli, before.manifest, &text));
    return text_store(cli, before.manifest, bytes_view(&text));
}

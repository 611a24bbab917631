#include "cli/common/documents.h"

#include "lib/base/format.h"
#include "lib/base/protobuf.h"
#include "lib/client/base/files.h"
#include "lib/perimeter/manifest_text.h"
#include "lib/perimeter/memory_text.h"
#include "lib/perimeter/tpm_lock.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

void root_files_free(struct root_files *files)
{
    bytes_free(&files->root_bytes);
    for (size_t i = 0; i < files->succession_count; i++) {
        tccp__signed_document__free_unpacked(files->successions[i], NULL);
    }
}

/* Both messages begin with their first field, a string of bytes; no text begins with that byte but
 * for an empty line, and no text holds a byte as their second field begins with. */
static bool is_text(struct view content)
{
    static const uint8_t first_field = 0x0a, second_field = 0x12;

    /* A transfer as text puts a carriage return before the first byte. */
    return content.size == 0 ||
           (content.data[0] != first_field && !view_begins_with(content, "\r\n")) ||
           !memchr(content.data, second_field, content.size);
}

enum exit_code signed_document_load_locked(const struct cli *cli, const char *path,
                                           Tccp__SignedDocument **ret_document)
{
    OWN(bytes) struct bytes bytes = {0};
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status;
    char what[PATH_MAX + 16];

    CLI_TRY(file_load(&cli->client, path, SIGNED_DOCUMENT_SIZE_MAX, &bytes));
    (void)snprintf(what, sizeof what, "read %s", path);
    status = is_text(bytes_view(&bytes))
                 ? refuse(&refusal, REFUSAL_MALFORMED,
                          "it is not signed: sign a manifest with `tccpctl ete sign`, and a "
                          "request with `tccpctl ete endorse`")
                 : signed_document_parse(bytes_view(&bytes), ret_document, &refusal);
    return cli_check_either(cli, what, status, &refusal);
}

bool signed_document_is_locked(const Tccp__SignedDocument *document)
{
    for (size_t i = 0; i < document->n_signatures; i++) {
        if (tpm_lock_is(protobuf_view(document->signatures[i]->signature))) {
            return true;
        }
    }
    return false;
}

enum exit_code signed_document_load(const struct cli *cli, const char *path,
                                    Tccp__SignedDocument **ret_document)
{
    CLI_TRY(signed_document_load_locked(cli, path, ret_document));
    if (signed_document_is_locked(*ret_document)) {
        tccp__signed_document__free_unpacked(TAKE(*ret_document), NULL);
        return report(cli, EXIT_FAILED,
                      "first run `tccpctl cluster unlock FILE --addr relay:HOST` with that member",
                      "%s is locked to the TPM of the member that made the request", path);
    }
    return EXIT_DONE;
}

/* The next succession, where there is a file of it and enough keys have signed it. */
static enum exit_code succession_load(const struct cli *cli, struct root_files *files,
                                      bool *ret_more)
{
    OWN(signed_document) Tccp__SignedDocument *document = NULL;
    struct refusal refusal = {.code = REFUSAL_NONE};
    char name[32], path[PATH_MAX];
    enum status status;

    (void)snprintf(name, sizeof name, "succession-%zu.signed", files->succession_count + 1);
    path_beside(files->path, name, sizeof path, path);
    *ret_more = false;
    if (files->succession_count == SUCCESSION_COUNT_MAX || !file_exists(path)) {
        return EXIT_DONE;
    }
    CLI_TRY(signed_document_load(cli, path, &document));
    status = root_apply_succession(&files->root, document, &refusal);
    if (status == STATUS_REFUSED && refusal.code == REFUSAL_TOO_FEW_SIGNATURES) {
        note(cli, "%s is not in force yet: %s", path, refusal.detail);
        return EXIT_DONE;
    }
    if (status != STATUS_OK) {
        return report_either(cli, phrase_of("put %s in force", path).text, status, &refusal);
    }
    files->successions[files->succession_count++] = TAKE(document);
    *ret_more = true;
    return EXIT_DONE;
}

enum exit_code root_files_load(const struct cli *cli, const char *beside,
                               struct root_files *ret_files)
{
    const char *path = option_value(cli, "root");
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status;
    bool more = true;

    if (path) {
        (void)snprintf(ret_files->path, sizeof ret_files->path, "%s", path);
    } else {
        path_beside(beside, "perimeter.root", sizeof ret_files->path, ret_files->path);
    }
    if (!path && !file_exists(ret_files->path) && errno != EACCES) {
        return report(cli, EXIT_NOT_FOUND,
                      "give --root with the perimeter.root that `tccpctl ete init` made",
                      "cannot open %s: %s", ret_files->path, strerror(errno));
    }
    CLI_TRY(
        file_load(&cli->client, ret_files->path, PERIMETER_ROOT_SIZE_MAX, &ret_files->root_bytes));
    status = root_parse(bytes_view(&ret_files->root_bytes), &ret_files->root, &refusal);
    if (status != STATUS_OK) {
        return report_either(cli, phrase_of("read %s", ret_files->path).text, status, &refusal);
    }
    while (more) {
        CLI_TRY(succession_load(cli, ret_files, &more));
    }
    return EXIT_DONE;
}

void manifest_file_free(struct manifest_file *file)
{
    if (file->manifest) {
        manifest_free(file->manifest);
    }
    tccp__signed_document__free_unpacked(file->document, NULL);
}

static enum exit_code text_load(const struct cli *cli, const char *path, struct view text,
                                struct bytes *ret_bytes)
{
    struct text_error error;
    enum status status = manifest_text_compile(text, ret_bytes, &error);

    if (status == STATUS_MALFORMED) {
        return report_text(cli, path, &error);
    }
    return cli_check(cli, "compile the manifest", status);
}

/* The signed manifest of a bundle, or the document itself. */
static Tccp__SignedDocument *document_of(struct view content, bool *ret_is_bundle)
{
    Tccp__PerimeterBundle *bundle = (Tccp__PerimeterBundle *)protobuf_unpack_strict(
        &tccp__perimeter_bundle__descriptor, content, BUNDLE_SIZE_MAX);
    Tccp__SignedDocument *document = NULL;

    if (bundle) {
        struct perimeter_root root;

        /* Field by field the two messages look alike: what begins with a root is a bundle. */
        if (root_parse(protobuf_view(bundle->root), &root, NULL) == STATUS_OK) {
            *ret_is_bundle = true;
            document = TAKE(bundle->manifest);
        }
        tccp__perimeter_bundle__free_unpacked(bundle, NULL);
    }
    if (!document && !*ret_is_bundle) {
        (void)!signed_document_parse(content, &document, NULL);
    }
    return document;
}

enum exit_code signed_manifest_load(const struct cli *cli, const char *path,
                                    Tccp__SignedDocument **ret_document)
{
    OWN(bytes) struct bytes content = {0};
    bool is_bundle = false;

    CLI_TRY(file_load(&cli->client, path, BUNDLE_SIZE_MAX, &content));
    *ret_document = document_of(bytes_view(&content), &is_bundle);
    /* If it is neither, the ordinary reader says why. */
    return *ret_document ? EXIT_DONE : signed_document_load(cli, path, ret_document);
}

enum exit_code manifest_file_load(const struct cli *cli, const char *path,
                                  struct manifest_file *ret_file)
{
    OWN(bytes) struct bytes content = {0}, compiled = {0};
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status;

    CLI_TRY(file_load(&cli->client, path, MANIFEST_TEXT_SIZE_MAX, &content));
    if (is_text(bytes_view(&content))) {
        CLI_TRY(text_load(cli, path, bytes_view(&content), &compiled));
    } else {
        ret_file->document = document_of(bytes_view(&content), &ret_file->is_bundle);
        if (!ret_file->document) {
            return report(
                cli, EXIT_FAILED,
                content.data[0] == '\r' ? "its line endings were converted: copy it as binary" : "",
                "%s is not a manifest's text, a signed manifest or a bundle with a manifest", path);
        }
    }
    status = manifest_parse(ret_file->document ? protobuf_view(ret_file->document->document)
                                               : bytes_view(&compiled),
                            &ret_file->manifest, &refusal);
    return cli_check_either(cli, phrase_of("read %s", path).text, status, &refusal);
}

PRINTF_LIKE(2, 3) static void step_add(struct value *steps, const char *format, ...)
{
    char step[4 * PATH_MAX];

    FORMAT_ARGUMENTS(step, sizeof step, format);
    value_add(steps, value_string(step));
}

struct value *manifest_steps(const char *path, uint64_t version, const char *set)
{
    struct value *steps = value_list();
    const char *with = set ? " --with " : "";
    char name[64], in_force[PATH_MAX], out[PATH_MAX];

    set = set ? set : "";
    path_beside(path, "in-force", sizeof in_force, in_force);
    (void)snprintf(name, sizeof name, "manifest-%" PRIu64 ".signed", version);
    path_beside(path, name, sizeof out, out);
    step_add(steps, "tccpctl perimeter show --out %s", in_force);
    step_add(steps, "tccpctl ete sign %s --previous %s%s%s --out %s --key KEY", path, in_force,
             with, set, out);
    step_add(steps, "tccpctl perimeter apply %s%s%s", out, with, set);
    return steps;
}

void value_set_perimeter(struct value *object, const char *key, const struct digest *perimeter_id)
{
    char text[PERIMETER_ID_TEXT_SIZE];

    perimeter_id_print(perimeter_id, text);
    value_set_string(object, key, text);
}

/* Which policy names which reference set, and how. */
static struct value *references_describe(const struct manifest *manifest)
{
    struct value *list = value_list();

    for (size_t i = 0; i < manifest->policy_count; i++) {
        const struct manifest_policy *policy = &manifest->policies[i];

        for (size_t at = 0; at < policy->reference_count; at++) {
            struct value *entry = value_object();

            value_set_string(entry, "policy", policy->name);
            value_set_hex(entry, "digest", digest_view(&policy->references[at].digest));
            value_set_bool(entry, "enforced", !policy->references[at].staged);
            value_set_time(entry, "not_after", policy->references[at].not_after_s);
            value_add(list, entry);
        }
    }
    return list;
}

void manifest_describe(struct value *object, const struct manifest *manifest)
{
    value_set_number(object, "version", manifest->version);
    value_set_number(object, "epoch", manifest->epoch);
    value_set_time(object, "not_before", manifest->not_before_s);
    value_set_time(object, "not_after", manifest->not_after_s);
    value_set_number(object, "lease", manifest->lease_s);
    value_set_bool(object, "development", manifest->development);
    value_set_number(object, "members", manifest->member_count);
    value_set_number(object, "nodes", manifest->node_count);
    value_set_number(object, "operators", manifest->operator_count);
    value_set_number(object, "policies", manifest->policy_count);
    value_set(object, "references", references_describe(manifest));
    value_set_hex(object, "digest", digest_view(&manifest->digest));
}

void root_describe(struct value *object, const struct perimeter_root *root)
{
    const struct succession_pin_text pin = succession_pin_show(root_pin(root));
    struct value *keys = value_list();

    value_set_perimeter(object, "perimeter", &root->id);
    value_set_string(object, "name", root->name);
    value_set_number(object, "succession", root->succession);
    value_set_string(object, "succession_pin", root->succession > 0 ? pin.text : NULL);
    value_set_number(object, "threshold", root->threshold);
    for (size_t i = 0; i < root->key_count; i++) {
        char text[HEX_SIZE(SHA256_SIZE)];

        hex_encode(digest_view(&root->keys[i].id), text);
        value_add(keys, value_string(text));
    }
    value_set(object, "keys", keys);
}

void endorsement_describe(struct value *object, const struct endorsement *endorsement)
{
    struct value *part = value_object();

    value_set_number(part, "epoch", endorsement->epoch);
    value_set_hex(part, "tc_sign", digest_view(&endorsement->tc_sign.id));
    value_set_time(part, "not_before", endorsement->not_before_s);
    value_set_time(part, "not_after", endorsement->not_after_s);
    value_set(object, "endorsement", part);
}

#include "cli/perimeter/signing.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/files.h"
#include "lib/crypto/entropy.h"

#include <limits.h>
#include <stdio.h>

void signing_free(struct signing *signing)
{
    if (signing->key) {
        private_key_free(signing->key);
    }
    hardware_token_free(signing->token);
    root_files_free(&signing->files);
}

enum exit_code signing_key_path(const struct cli *cli, char ret_path[PATH_MAX])
{
    const char *key = option_value(cli, "key");

    if (!key) {
        return report_usage(cli, "--key is missing: the file or the pkcs11: URI of your key");
    }
    return holder_key_path(cli, key, ret_path);
}

enum exit_code signing_begin(struct cli *cli, struct signing *ret_signing)
{
    cli->client.quiet &= cli->assume_yes;
    CLI_TRY(signing_key_path(cli, ret_signing->key_path));
    CLI_TRY(root_files_load(cli, ret_signing->key_path, &ret_signing->files));
    CLI_TRY(holder_key_load(cli, option_value(cli, "key"), &ret_signing->token, &ret_signing->key));
    ret_signing->key_id = sha256(private_key_spki(ret_signing->key));
    if (!root_key(&ret_signing->files.root, &ret_signing->key_id)) {
        struct refusal refusal = {.code = REFUSAL_NONE};

        (void)!refuse(&refusal, REFUSAL_UNKNOWN_SIGNER, "%s, of the root %s", ret_signing->key_path,
                      ret_signing->files.path);
        return report_refusal_with(cli, "sign", &refusal,
                                   "`tccpctl ete show` lists the current keys. A succession may "
                                   "have retired yours; a new key needs the complete "
                                   "succession-N.signed beside the root");
    }
    return EXIT_DONE;
}

enum exit_code signing_manifest(const struct cli *cli, const struct signing *signing,
                                struct manifest **ret_manifest)
{
    const char *path = option_value(cli, "manifest");
    OWN(manifest_file) struct manifest_file file = {.manifest = NULL};
    struct refusal refusal = {.code = REFUSAL_NONE};
    char what[PATH_MAX + 16];
    enum status status;

    if (!path) {
        return report_usage(cli, "--manifest is missing: the signed manifest of this epoch");
    }
    CLI_TRY(manifest_file_load(cli, path, &file));
    (void)snprintf(what, sizeof what, "verify %s", path);
    if (!file.document) {
        return report(cli, EXIT_UNTRUSTED, "sign it first, with `tccpctl ete sign`",
                      "cannot %s: it is a text without signatures", what);
    }
    status =
        manifest_check(file.document,
                       &(struct manifest_expectation){
                           .root = &signing->files.root, .may_be_same = true, .now_s = now_s()},
                       ret_manifest, &refusal);
    if (refusal.code == REFUSAL_UNKNOWN_SIGNER && signing->files.root.succession > 0) {
        return report_refusal_with(cli, what, &refusal,
                                   "if a retired key has signed it, the current keys first sign "
                                   "the next version of the manifest");
    }
    if (refusal.code == REFUSAL_TOO_FEW_SIGNATURES) {
        return report_refusal_with(cli, what, &refusal,
                                   "get the complete file from the holder who signed last, or have "
                                   "more key holders sign it with `tccpctl ete sign`");
    }
    return cli_check_either(cli, what, status, &refusal);
}

bool signing_has_key(const Tccp__SignedDocument *document, const struct digest *key_id)
{
    for (size_t i = 0; i < document->n_signatures; i++) {
        if (view_equal(protobuf_view(document->signatures[i]->key_id), digest_view(key_id))) {
            return true;
        }
    }
    return false;
}

enum status signing_lock(const struct member_tpm *tpm, struct bytes *content)
{
    OWN(secret) struct secret entropy = {0};
    struct bytes lock;

    TRY(secret_new(TPM_LOCK_ENTROPY_SIZE, &entropy));
    entropy_fill(entropy.data, entropy.size);
    TRY(tpm_lock_make(tpm, bytes_view(content), entropy.data, &lock));
    secret_wipe(content->data, content->size);
    bytes_free(content);
    *content = lock;
    return STATUS_OK;
}

/* A locked signature is verified by the member, once it has been opened. */
static enum status clear_signatures_check(const struct signing *signing,
                                          const struct signing_job *job,
                                          const Tccp__SignedDocument *document,
                                          struct refusal *ret_refusal)
{
    const bool may_be_locked = job->kind == DOCUMENT_ENDORSEMENT || job->kind == DOCUMENT_RECOVERY;
    Tccp__Signature *signatures[DOCUMENT_SIGNATURE_COUNT_MAX];
    Tccp__SignedDocument clear = *document;
    size_t count;

    clear.signatures = signatures;
    clear.n_signatures = 0;
    for (size_t i = 0; i < document->n_signatures; i++) {
        if (!may_be_locked || !tpm_lock_is(protobuf_view(document->signatures[i]->signature))) {
            signatures[clear.n_signatures++] = document->signatures[i];
        }
    }
    return signed_document_count(&clear, job->kind, &job->scope, &signing->files.root, &count,
                                 ret_refusal);
}

enum exit_code signing_look(const struct cli *cli, const struct signing *signing,
                            const struct signing_job *job, Tccp__SignedDocument **ret_so_far)
{
    OWN(signed_document) Tccp__SignedDocument *so_far = NULL;
    struct refusal refusal = {.code = REFUSAL_NONE};
    char what[PATH_MAX + 16];
    enum status status;

    *ret_so_far = NULL;
    if (!file_exists(job->out_path)) {
        return EXIT_DONE;
    }
    CLI_TRY(signed_document_load_locked(cli, job->out_path, &so_far));
    if (!view_equal(protobuf_view(so_far->document), job->document)) {
        return report(cli, EXIT_FAILED, "rename it, or give another --out", "%s holds another %s",
                      job->out_path, document_kind_name(job->kind));
    }
    (void)snprintf(what, sizeof what, "add to %s", job->out_path);
    status = clear_signatures_check(signing, job, so_far, &refusal);
    if (status == STATUS_OK && signing_has_key(so_far, &signing->key_id)) {
        status = refuse(&refusal, REFUSAL_DUPLICATE_SIGNER, "%s", signing->key_path);
        if (job->kind == DOCUMENT_ENDORSEMENT && !option_is_set(cli, "out") &&
            !option_is_set(cli, "from-backup")) {
            return report_refusal_with(cli, what, &refusal,
                                       "if it is left from an earlier renewal, remove it; "
                                       "otherwise have another key holder sign it");
        }
    }
    CLI_TRY(cli_check_either(cli, what, status, &refusal));
    *ret_so_far = TAKE(so_far);
    return EXIT_DONE;
}

enum exit_code signing_end(const struct cli *cli, const struct signing *signing,
                           const struct signing_job *job, const Tccp__SignedDocument *so_far,
                           size_t *ret_count)
{
    OWN(bytes) struct bytes signature = {0}, bytes = {0};
    enum status status;

    status = document_sign(job->kind, &job->scope, job->document, signing->key, &signature);
    if (status == STATUS_OK && job->lock) {
        status = signing_lock(job->lock, &signature);
    }
    if (status == STATUS_OK) {
        status = signed_document_append(so_far, job->document, &signing->key_id,
                                        bytes_view(&signature), &bytes);
    }
    CLI_TRY(cli_check(cli, "sign", status));
    *ret_count = (so_far ? so_far->n_signatures : 0) + 1;
    return file_store(&cli->client, job->out_path, 0644, bytes_view(&bytes));
}

void signing_threshold_review(const struct cli *cli, unsigned threshold, size_t key_count)
{
    if (threshold <= key_count / 2) {
        client_alert(&cli->client, "threshold-low",
                     "with a threshold of %u of %zu, separate groups of holders can sign "
                     "documents that contradict each other; choose more than half of the keys",
                     threshold, key_count);
    } else if (threshold == key_count) {
        client_alert(&cli->client, "threshold-high",
                     "with a threshold of %u of %zu, the loss of one key stops the perimeter for "
                     "good",
                     threshold, key_count);
    }
}

void signing_describe(struct value *object, const struct signing *signing,
                      const struct signing_job *job, size_t count)
{
    value_set_string(object, "file", job->out_path);
    value_set_number(object, "signatures", count);
    value_set_number(object, "threshold", signing->files.root.threshold);
    value_set_bool(object, "complete", count >= signing->files.root.threshold);
}

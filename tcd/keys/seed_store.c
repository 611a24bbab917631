#include "tcd/keys/seed_store.h"

#include "lib/base/log.h"
#include "lib/daemon/file.h"

#include <endian.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

enum { FORMAT = 1, MAGIC_SIZE = 8 };
static const char magic[] = "TCCPSEED";

static void path_print(const char *folder, uint64_t epoch, char ret_path[PATH_MAX])
{
    (void)snprintf(ret_path, PATH_MAX, "%s/seed-%" PRIu64 ".sealed", folder, epoch);
}

static bool scope_equal(const struct scope *left, const struct scope *right)
{
    return left->epoch == right->epoch && digest_equal(&left->perimeter_id, &right->perimeter_id);
}

/* What the TPM seals. */
static enum status content_make(const struct scope *scope, const struct secret *seed,
                                const struct seed_terms *terms, struct secret *ret_content)
{
    const uint64_t numbers[] = {htobe64(scope->epoch), htobe64(terms->limit),
                                htobe64(terms->manifest_version), htobe64(terms->retired_before)};
    const size_t size = terms->limit != 0 ? sizeof numbers : sizeof numbers[0];

    TRY(secret_new(seed->size + SHA256_SIZE + size, ret_content));
    memcpy(ret_content->data, seed->data, seed->size);
    memcpy(ret_content->data + seed->size, scope->perimeter_id.bytes, SHA256_SIZE);
    memcpy(ret_content->data + seed->size + SHA256_SIZE, numbers, size);
    return STATUS_OK;
}

static struct seed_terms terms_of(const struct secret *content, size_t seed_size)
{
    struct reader reader = reader_of(secret_view(content));
    struct seed_terms terms;

    (void)reader_view(&reader, seed_size + SHA256_SIZE + sizeof(uint64_t));
    terms.limit = reader_u64(&reader);
    terms.manifest_version = reader_u64(&reader);
    terms.retired_before = reader_u64(&reader);
    return reader_done(&reader) ? terms : (struct seed_terms){0};
}

enum status seed_file_make(const struct scope *scope, struct tpm *tpm,
                           const struct pcr_policy *pcrs, const struct secret *seed,
                           const struct seed_terms *terms, struct bytes *ret_file)
{
    OWN(writer) struct writer writer = writer_new(SEED_FILE_SIZE_MAX);
    OWN(secret) struct secret content = {0};
    OWN(bytes) struct bytes blob = {0};

    TRY(content_make(scope, seed, terms, &content));
    TRY(tpm_seal_until(tpm, &content, pcrs, terms->limit, &blob));
    writer_view(&writer, view_string(magic));
    writer_u32(&writer, FORMAT);
    writer_view(&writer, digest_view(&scope->perimeter_id));
    writer_u64(&writer, scope->epoch);
    writer_sized32(&writer, bytes_view(&blob));
    return writer_take(&writer, ret_file);
}

enum status seed_file_parse(struct view bytes, struct scope *ret_scope, struct view *ret_blob)
{
    struct reader reader = reader_of(bytes);

    reader_require(&reader, view_equal(reader_view(&reader, MAGIC_SIZE), view_string(magic)));
    reader_require(&reader, reader_u32(&reader) == FORMAT);
    reader_copy(&reader, ret_scope->perimeter_id.bytes, SHA256_SIZE);
    ret_scope->epoch = reader_u64(&reader);
    *ret_blob = reader_sized32(&reader, TPM_SEALED_BLOB_SIZE_MAX);
    return reader_done(&reader) ? STATUS_OK : STATUS_MALFORMED;
}

enum status seed_store_write(const char *folder, const struct scope *scope, struct tpm *tpm,
                             const struct pcr_policy *pcrs, const struct secret *seed)
{
    OWN(bytes) struct bytes content = {0};
    char path[PATH_MAX];

    path_print(folder, scope->epoch, path);
    TRY(seed_file_make(scope, tpm, pcrs, seed, &(struct seed_terms){0}, &content));
    TRY(file_replace(path, bytes_view(&content)));
    log_event(LOG_NOTICE, "seed-stored", "file=\"%s\" epoch=%" PRIu64 " pcrs=%s", path,
              scope->epoch, pcr_names(pcrs->listed).text);
    return STATUS_OK;
}

bool seed_store_is_sealed_to(const char *folder, const struct scope *scope,
                             const struct pcr_policy *pcrs)
{
    OWN(bytes) struct bytes file = {0};
    char path[PATH_MAX];
    struct scope found;
    struct view blob;

    path_print(folder, scope->epoch, path);
    return file_read(path, SEED_FILE_SIZE_MAX, &file) == STATUS_OK &&
           seed_file_parse(bytes_view(&file), &found, &blob) == STATUS_OK &&
           scope_equal(&found, scope) && tpm_is_sealed_to(blob, pcrs);
}

static enum status damaged(const char *path, const char *why)
{
    log_event(LOG_ERROR, "seed-file-unusable", "file=\"%s\" reason=\"%s\"", path, why);
    return STATUS_MALFORMED;
}

enum status seed_store_read(const char *folder, const struct scope *scope, struct tpm *tpm,
                            size_t seed_size, struct secret *ret_seed)
{
    OWN(bytes) struct bytes file = {0};
    char path[PATH_MAX];
    enum status status;

    path_print(folder, scope->epoch, path);
    status = file_read(path, SEED_FILE_SIZE_MAX, &file);
    if (status == STATUS_TOO_LARGE) {
        return damaged(path, "it is larger than any");
    }
    TRY(status);
    return seed_file_open(bytes_view(&file), path, scope, tpm, seed_size, ret_seed,
                          &(struct seed_terms){0});
}

enum status seed_file_open(struct view file, const char *path, const struct scope *scope,
                           struct tpm *tpm, size_t seed_size, struct secret *ret_seed,
                           struct seed_terms *ret_terms)
{
    OWN(secret) struct secret content = {0};
    OWN(secret) struct secret expected = {0};
    OWN(secret) struct secret seed = {0};
    struct scope found;
    struct view blob;

    if (seed_file_parse(file, &found, &blob) != STATUS_OK) {
        return damaged(path, "it is damaged");
    }
    if (!scope_equal(&found, scope)) {
        return damaged(path, "it belongs to another perimeter or epoch");
    }
    TRY(tpm_unseal(tpm, blob, &content));
    if (content.size <= seed_size) {
        return damaged(path, "what is sealed in it is no seed");
    }
    TRY(secret_copy((struct view){content.data, seed_size}, &seed));
    *ret_terms = terms_of(&content, seed_size);
    TRY(content_make(scope, &seed, ret_terms, &expected));
    if (!secret_equal(secret_view(&content), secret_view(&expected))) {
        return damaged(path, "what is sealed in it belongs to another perimeter or epoch");
    }
    *ret_seed = TAKE(seed);
    return STATUS_OK;
}

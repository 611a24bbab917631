#include "tcd/backup/backup_file.h"

#include "lib/base/descriptor.h"
#include "lib/base/fields.h"
#include "lib/crypto/entropy.h"

#include <string.h>
#include <sys/param.h>

/* A snapshot ends with a hash, so nobody can make it end like this. */
static const char tail_magic[] = "tccp-audit-tail1";
enum { TRAILER_SIZE = sizeof(uint32_t) + sizeof tail_magic - 1 };

/* A backup that is too large to be read again must not replace one that is not. */
enum {
    CHUNK_COUNT_MAX =
        (CLUSTER_BACKUP_SIZE_MAX - 2 * CLUSTER_BACKUP_SUMMARY_SIZE_MAX) / CLUSTER_BACKUP_CHUNK_SIZE
};

static enum status append(int file, struct view bytes)
{
    return fd_write_all(file, bytes) ? STATUS_OK : STATUS_IO;
}

static enum status suffix_make(struct audit_store *audit, struct bytes *ret_suffix)
{
    struct writer writer = writer_new(AUDIT_TAIL_SIZE_MAX + TRAILER_SIZE);

    audit_tail_write(audit, &writer);
    writer_u32(&writer, (uint32_t)writer.size);
    writer_view(&writer, view_string(tail_magic));
    return writer_take(&writer, ret_suffix);
}

static enum status state_write(const struct state_stream *state, struct view suffix,
                               struct view key, int file, struct digest *ret_digest)
{
    OWN(bytes) struct bytes buffer = {0};
    struct reader rest = reader_of(suffix);
    struct sha256 hash;

    TRY(bytes_new(CLUSTER_BACKUP_CHUNK_SIZE, &buffer));
    sha256_init(&hash);
    for (uint64_t number = 0; number < CHUNK_COUNT_MAX; number++) {
        OWN(bytes) struct bytes sealed = {0};
        struct view chunk;

        TRY(state_stream_read(state, buffer.data, buffer.size, &chunk));
        if (chunk.size < buffer.size && rest.left > 0) {
            const size_t size = MIN(rest.left, buffer.size - chunk.size);

            reader_copy(&rest, buffer.data + chunk.size, size);
            chunk.size += size;
        }
        if (chunk.size == 0) {
            *ret_digest = sha256_final(&hash);
            return STATUS_OK;
        }
        TRY(cluster_backup_seal_chunk(key, number, chunk, &sealed));
        sha256_update(&hash, bytes_view(&sealed));
        TRY(append(file, bytes_view(&sealed)));
    }
    return STATUS_TOO_LARGE;
}

static enum status summary_write(const struct authority *authority,
                                 const struct backup_content *content, int file,
                                 struct digest *ret_id)
{
    OWN(bytes) struct bytes packed = {0}, input = {0}, signature = {0}, end = {0};

    TRY(cluster_backup_pack_content(content, &packed));
    *ret_id = sha256(bytes_view(&packed));
    TRY(cluster_backup_input(authority_scope(authority), ret_id, &input));
    TRY(authority_sign(authority, bytes_view(&input), &signature));
    TRY(cluster_backup_pack_end(bytes_view(&packed), bytes_view(&signature), &end));
    return append(file, bytes_view(&end));
}

enum status backup_file_write(const struct backup_input *source, int file, struct digest *ret_id)
{
    struct backup_content content = source->content;
    OWN(secret) struct secret key = {0}, entropy = {0};
    OWN(bytes) struct bytes shares = {0}, suffix = {0};

    if (source->audit) {
        TRY(suffix_make(source->audit, &suffix));
    }
    TRY(secret_new(HPKE_ENTROPY_SIZE, &entropy));
    entropy_fill(entropy.data, entropy.size);
    entropy_fill(content.salt.bytes, SHA256_SIZE);
    TRY(authority_deal_shares(source->authority, source->bundle, &content, entropy.data, &shares));
    content.shares = bytes_view(&shares);
    TRY(authority_backup_key(source->authority, &content.salt, &key));
    TRY(append(file, view_string(CLUSTER_BACKUP_MAGIC)));
    TRY(state_write(&source->state, bytes_view(&suffix), secret_view(&key), file,
                    &content.state_digest));
    return summary_write(source->authority, &content, file, ret_id);
}

/* Moves the tail, if there is one, out of the authenticated plaintext. */
static enum status tail_split(struct bytes *plain, struct bytes *ret_tail)
{
    const size_t end = plain->size - MIN(plain->size, TRAILER_SIZE);
    struct reader trailer = reader_from(bytes_view(plain), end);
    const uint32_t size = reader_u32(&trailer);

    *ret_tail = (struct bytes){0};
    if (!view_equal(reader_view(&trailer, strlen(tail_magic)), view_string(tail_magic))) {
        return STATUS_OK;
    }
    if (size > end) {
        return STATUS_MALFORMED;
    }
    plain->size = end - size;
    return bytes_copy((struct view){plain->data + plain->size, size}, ret_tail);
}

enum status backup_file_open_with_tail(const struct cluster_backup *backup,
                                       const struct authority *authority, struct bytes *ret_state,
                                       struct bytes *ret_tail)
{
    OWN(secret) struct secret key = {0};
    OWN(bytes) struct bytes plain = {0};

    TRY(authority_backup_key(authority, &backup->content.salt, &key));
    TRY(cluster_backup_open_state(backup, secret_view(&key), &plain));
    TRY(tail_split(&plain, ret_tail));
    *ret_state = TAKE(plain);
    return STATUS_OK;
}

enum status backup_file_open(const struct cluster_backup *backup, const struct authority *authority,
                             struct bytes *ret_state)
{
    OWN(bytes) struct bytes tail = {0};

    return backup_file_open_with_tail(backup, authority, ret_state, &tail);
}

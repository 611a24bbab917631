#include "lib/perimeter/cluster_backup.h"

#include "lib/base/message.h"
#include "lib/base/time_text.h"
#include "lib/crypto/aead.h"
#include "lib/perimeter/era.h"

#include <endian.h>
#include <string.h>
#include <sys/param.h>

void cluster_backup_free(struct cluster_backup *backup)
{
    if (backup->bundle) {
        bundle_free(TAKE(backup->bundle));
    }
}

/* --- the state --- */

static void nonce_make(uint64_t number, uint8_t ret_nonce[AEAD_NONCE_SIZE])
{
    const uint64_t big_endian = htobe64(number);

    memset(ret_nonce, 0, AEAD_NONCE_SIZE);
    memcpy(ret_nonce + AEAD_NONCE_SIZE - sizeof big_endian, &big_endian, sizeof big_endian);
}

enum status cluster_backup_seal_chunk(struct view key, uint64_t number, struct view chunk,
                                      struct bytes *ret_sealed)
{
    uint8_t nonce[AEAD_NONCE_SIZE];

    nonce_make(number, nonce);
    return aead_seal(key, nonce, (struct view){0}, chunk, ret_sealed);
}

/* The last chunk needs no mark, because the signed digest covers them all. */
enum status cluster_backup_open_state(const struct cluster_backup *backup, struct view key,
                                      struct bytes *ret_state)
{
    OWN(writer) struct writer state = writer_new(backup->sealed_state.size);
    struct reader reader = reader_of(backup->sealed_state);

    for (uint64_t number = 0; reader.left > 0; number++) {
        const size_t size = MIN(reader.left, CLUSTER_BACKUP_CHUNK_SIZE + AEAD_TAG_SIZE);
        OWN(bytes) struct bytes chunk = {0};
        uint8_t nonce[AEAD_NONCE_SIZE];

        nonce_make(number, nonce);
        TRY(aead_open(key, nonce, (struct view){0}, reader_view(&reader, size), &chunk));
        writer_view(&state, bytes_view(&chunk));
    }
    return writer_take(&state, ret_state);
}

/* --- the summary --- */

enum status cluster_backup_pack_content(const struct backup_content *content,
                                        struct bytes *ret_content)
{
    OWN(writer) struct writer writer = writer_new(CLUSTER_BACKUP_SUMMARY_SIZE_MAX);

    writer_sized16(&writer, view_string(content->member));
    writer_u64(&writer, content->raft_id);
    writer_u64(&writer, content->revision);
    writer_u64(&writer, content->state_time_s);
    writer_u8(&writer, content->is_closed);
    writer_view(&writer, digest_view(&content->salt));
    writer_view(&writer, digest_view(&content->state_digest));
    writer_sized32(&writer, content->bundle);
    writer_sized32(&writer, content->shares);
    return writer_take(&writer, ret_content);
}

static struct backup_content content_read(struct reader *reader)
{
    struct backup_content content = {0};
    struct reader member = reader_of(reader_sized16(reader, MANIFEST_NAME_LENGTH_MAX));

    reader_copy(&member, content.member, member.left);
    content.raft_id = reader_u64(reader);
    content.revision = reader_u64(reader);
    content.state_time_s = reader_u64(reader);
    content.is_closed = reader_u8(reader) != 0;
    reader_copy(reader, content.salt.bytes, SHA256_SIZE);
    reader_copy(reader, content.state_digest.bytes, SHA256_SIZE);
    content.bundle = reader_sized32(reader, BUNDLE_SIZE_MAX);
    content.shares = reader_sized32(reader, CLUSTER_BACKUP_SHARES_SIZE_MAX);
    reader_require(reader, manifest_name_is_valid(content.member) &&
                               content.state_time_s <= TIME_TEXT_MAX_S);
    return content;
}

enum status cluster_backup_input(const struct scope *scope, const struct digest *id,
                                 struct bytes *ret_input)
{
    struct canonical canonical = canonical_begin("tccp-cluster-backup", scope);

    canonical_digest(&canonical, id);
    return canonical_take(&canonical, ret_input);
}

enum status cluster_backup_pack_end(struct view content, struct view signature,
                                    struct bytes *ret_end)
{
    OWN(writer) struct writer writer = writer_new(CLUSTER_BACKUP_SUMMARY_SIZE_MAX);

    writer_view(&writer, content);
    writer_sized16(&writer, signature);
    writer_u32(&writer, (uint32_t)writer.size);
    return writer_take(&writer, ret_end);
}

/* The bundle is verified against its own root first, to tell damage from another perimeter. */
static enum status bundle_verify(struct cluster_backup *backup)
{
    struct bundle_expectation expectation = {.now_s = backup->content.state_time_s,
                                             .tolerate_expired_manifest = true,
                                             .tolerate_no_endorsement = true};
    OWN(message) Tccp__PerimeterBundle *message = NULL;

    TRY(bundle_read(backup->content.bundle, &message, NULL));
    expectation.perimeter_id = sha256(protobuf_view(message->root));
    TRY(bundle_check_message(message, &expectation, &backup->bundle, NULL));
    return backup->bundle->has_endorsement ? STATUS_OK : STATUS_UNTRUSTED;
}

static enum status signature_verify(const struct cluster_backup *backup, struct view signature)
{
    const struct scope scope = bundle_scope(backup->bundle);
    OWN(public_key) struct public_key *key = NULL;
    OWN(bytes) struct bytes input = {0};

    TRY(public_key_parse(perimeter_key_view(&backup->bundle->endorsement.tc_sign), &key));
    TRY(cluster_backup_input(&scope, &backup->id, &input));
    return signature_check(key, bytes_view(&input), signature);
}

enum status cluster_backup_verify_summary(struct view summary, const struct digest *perimeter_id,
                                          struct cluster_backup *ret_backup,
                                          struct refusal *ret_refusal)
{
    OWN(cluster_backup) struct cluster_backup backup = {.summary = summary};
    struct reader reader = reader_of(summary);
    struct view signature;

    backup.content = content_read(&reader);
    backup.id = sha256((struct view){summary.data, summary.size - reader.left});
    signature = reader_sized16(&reader, SIGNATURE_SIZE_MAX);
    if (!reader_done(&reader)) {
        return refuse(ret_refusal, REFUSAL_BACKUP_DAMAGED, "its summary cannot be read");
    }
    if (bundle_verify(&backup) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_BACKUP_DAMAGED,
                      "the key holders' documents in it do not verify");
    }
    if (signature_verify(&backup, signature) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_BACKUP_DAMAGED, "its signature does not verify");
    }
    if (perimeter_id && !digest_equal(perimeter_id, &backup.bundle->root.id)) {
        return refuse(ret_refusal, REFUSAL_WRONG_PERIMETER, "the backup");
    }
    *ret_backup = TAKE(backup);
    return STATUS_OK;
}

bool cluster_backup_supersedes(const struct cluster_backup *newer,
                               const struct cluster_backup *older)
{
    return digest_equal(&newer->bundle->root.id, &older->bundle->root.id) &&
           era_of(newer->content.raft_id) == era_of(older->content.raft_id) &&
           newer->bundle->manifest->epoch >= older->bundle->manifest->epoch &&
           newer->content.revision >= older->content.revision;
}

/* Cuts `size` bytes off the reader's end. */
static struct view end_cut(struct reader *reader, size_t size)
{
    reader_require(reader, size <= reader->left);
    if (reader->bad) {
        return (struct view){0};
    }
    reader->left -= size;
    return (struct view){reader->at + reader->left, size};
}

enum status cluster_backup_verify(struct view file, const struct digest *perimeter_id,
                                  struct cluster_backup *ret_backup, struct refusal *ret_refusal)
{
    const struct view magic = view_string(CLUSTER_BACKUP_MAGIC);
    OWN(cluster_backup) struct cluster_backup backup = {0};
    struct reader reader = reader_of(file), size;
    struct digest state_digest;
    struct view summary;

    if (!view_equal(reader_view(&reader, magic.size), magic)) {
        return refuse(ret_refusal, REFUSAL_BACKUP_DAMAGED,
                      "it does not begin like a file from `tccpctl cluster backup`");
    }
    size = reader_of(end_cut(&reader, sizeof(uint32_t)));
    summary = end_cut(&reader, reader_u32(&size));
    if (reader.bad) {
        return refuse(ret_refusal, REFUSAL_BACKUP_DAMAGED, "its end is missing or was changed");
    }
    TRY(cluster_backup_verify_summary(summary, perimeter_id, &backup, ret_refusal));
    backup.sealed_state = reader_rest(&reader);
    state_digest = sha256(backup.sealed_state);
    if (!digest_equal(&state_digest, &backup.content.state_digest)) {
        return refuse(ret_refusal, REFUSAL_BACKUP_DAMAGED, "the state in it was changed");
    }
    *ret_backup = TAKE(backup);
    return STATUS_OK;
}

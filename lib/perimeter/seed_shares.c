#include "lib/perimeter/seed_shares.h"

#include "lib/base/protobuf.h"
#include "lib/crypto/kdf.h"
#include "lib/crypto/key_shares.h"
#include "lib/perimeter/closed_members.h"
#include "lib/perimeter/endorsement_request.h"
#include "lib/perimeter/recovery.h"

#include <inttypes.h>

#define INFO_DEALT view_string("tccp-backup-share")
#define INFO_RELEASED view_string("tccp-released-share")

/* One holder's place in a backup. */
struct dealt_share {
    uint8_t holder;
    struct digest context;
    struct view digest, sealed;
};

static struct digest context_of(const struct bundle *bundle, const struct backup_content *content,
                                uint8_t holder)
{
    const struct scope scope = bundle_scope(bundle);
    const struct digest seed = endorsement_seed(&bundle->endorsement);
    const struct digest documents = founding_documents_digest(&bundle->root, bundle->manifest);
    struct canonical canonical = canonical_begin("tccp-share-context", &scope);

    canonical_digest(&canonical, &seed);
    canonical_digest(&canonical, &documents);
    canonical_digest(&canonical, &content->salt);
    canonical_number(&canonical, content->is_closed);
    canonical_number(&canonical, holder);
    return canonical_hash(&canonical);
}

static struct digest share_digest(const struct digest *context, const struct secret *value)
{
    return hmac_sha256(secret_view(value), digest_view(context));
}

static enum status share_write(struct writer *writer, const struct perimeter_key *holder,
                               const struct digest *context, const struct secret *value,
                               const uint8_t entropy[HPKE_ENTROPY_SIZE])
{
    const struct digest digest = share_digest(context, value);
    OWN(public_key) struct public_key *key = NULL;
    OWN(bytes) struct bytes sealed = {0};

    TRY(public_key_parse(perimeter_key_view(holder), &key));
    TRY(hpke_seal_to_identity(key, INFO_DEALT, digest_view(context), secret_view(value), entropy,
                              &sealed));
    writer_view(writer, digest_view(&digest));
    writer_sized16(writer, bytes_view(&sealed));
    return STATUS_OK;
}

enum status seed_shares_deal(struct view seed, const struct bundle *bundle,
                             const struct backup_content *content,
                             const uint8_t entropy[HPKE_ENTROPY_SIZE], struct bytes *ret_shares)
{
    const struct perimeter_root *root = &bundle->root;
    const size_t coefficients_size = (root->threshold - 1) * seed.size;
    OWN(writer) struct writer writer = writer_new(CLUSTER_BACKUP_SHARES_SIZE_MAX);
    OWN(secret) struct secret random = {0};
    struct view coefficients;
    struct reader draws;

    TRY(hkdf_secret((struct view){entropy, HPKE_ENTROPY_SIZE}, (struct view){0}, INFO_DEALT,
                    coefficients_size + root->key_count * HPKE_ENTROPY_SIZE, &random));
    draws = reader_of(secret_view(&random));
    coefficients = reader_view(&draws, coefficients_size);
    for (size_t i = 0; i < root->key_count; i++) {
        const uint8_t holder = (uint8_t)(i + 1);
        const struct digest context = context_of(bundle, content, holder);
        OWN(secret) struct secret value = {0};

        TRY(key_share_make(seed, holder, coefficients, &value));
        TRY(share_write(&writer, &root->keys[i], &context, &value,
                        reader_view(&draws, HPKE_ENTROPY_SIZE).data));
    }
    return writer_take(&writer, ret_shares);
}

static bool share_find(const struct cluster_backup *backup, struct view key_id,
                       struct dealt_share *ret_share)
{
    const struct perimeter_root *root = &backup->bundle->root;
    struct reader reader = reader_of(backup->content.shares);

    for (size_t i = 0; i < root->key_count; i++) {
        ret_share->holder = (uint8_t)(i + 1);
        ret_share->digest = reader_view(&reader, SHA256_SIZE);
        ret_share->sealed = reader_sized16(&reader, HPKE_SEALED_SIZE_MAX);
        if (view_equal(digest_view(&root->keys[i].id), key_id)) {
            ret_share->context = context_of(backup->bundle, &backup->content, ret_share->holder);
            return !reader.bad;
        }
    }
    return false;
}

static bool share_matches(const struct dealt_share *share, const struct secret *value)
{
    const struct digest digest = share_digest(&share->context, value);

    return secret_equal(digest_view(&digest), share->digest);
}

/* The caller frees `value` in either case. */
static enum status share_open(const struct cluster_backup *backup, const struct private_key *key,
                              struct secret *value, struct refusal *ret_refusal)
{
    const struct digest key_id = sha256(private_key_spki(key));
    struct dealt_share share;
    enum status status;

    if (!share_find(backup, digest_view(&key_id), &share)) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "the backup has no share for this key");
    }
    status =
        hpke_open_by_identity(key, INFO_DEALT, digest_view(&share.context), share.sealed, value);
    /* A token that fails says nothing about the backup. */
    if (status == STATUS_IO) {
        return status;
    }
    if (status != STATUS_OK || !share_matches(&share, value)) {
        return refuse(ret_refusal, REFUSAL_SHARE_DAMAGED, "key %s, in the backup",
                      hex_short(digest_view(&key_id)).text);
    }
    return STATUS_OK;
}

enum status seed_share_check(const struct cluster_backup *backup, const struct private_key *key,
                             struct refusal *ret_refusal)
{
    OWN(secret) struct secret value = {0};

    return share_open(backup, key, &value, ret_refusal);
}

enum status seed_share_release(const struct cluster_backup *backup, const struct private_key *key,
                               struct view order, const uint8_t entropy[HPKE_ENTROPY_SIZE],
                               struct bytes *ret_sealed, struct refusal *ret_refusal)
{
    OWN(secret) struct secret value = {0};
    struct recovery recovery;

    TRY(recovery_parse(order, &recovery, ret_refusal));
    TRY(recovery_require_backup(&recovery, backup, ret_refusal));
    TRY(share_open(backup, key, &value, ret_refusal));
    return hpke_seal(VIEW_OF_ARRAY(recovery.recipient), INFO_RELEASED, order, secret_view(&value),
                     entropy, ret_sealed);
}

struct opened_shares {
    struct secret values[PERIMETER_KEY_COUNT_MAX]; /* In the root's order. */
};

static void opened_shares_free(struct opened_shares *opened)
{
    for (size_t i = 0; i < ARRAY_SIZE(opened->values); i++) {
        secret_free(&opened->values[i]);
    }
}
DEFINE_OWN_VALUE(opened_shares, opened_shares_free)

enum status seed_shares_join(const struct cluster_backup *backup,
                             const struct private_key *recipient, struct view order,
                             const Tccp__RestoreOrder *released, struct secret *ret_seed,
                             struct refusal *ret_refusal)
{
    OWN(opened_shares) struct opened_shares opened = {0};
    struct key_share shares[PERIMETER_KEY_COUNT_MAX];

    /* Each holder is accepted once, which keeps `i` within `shares`. */
    for (size_t i = 0; i < released->n_shares; i++) {
        const struct view key_id = protobuf_view(released->shares[i]->key_id);
        struct dealt_share share;
        struct secret *value;

        if (!share_find(backup, key_id, &share) || opened.values[share.holder - 1].size > 0) {
            return refuse(ret_refusal, REFUSAL_SHARE_DAMAGED,
                          "share %zu of the order names an unknown or repeated key", i + 1);
        }
        value = &opened.values[share.holder - 1];
        if (hpke_open(recipient, INFO_RELEASED, order, protobuf_view(released->shares[i]->sealed),
                      value) != STATUS_OK ||
            !share_matches(&share, value)) {
            return refuse(ret_refusal, REFUSAL_SHARE_DAMAGED, "key %s", hex_short(key_id).text);
        }
        shares[i] = (struct key_share){share.holder, secret_view(value)};
    }
    if (released->n_shares < backup->bundle->root.threshold) {
        return refuse(ret_refusal, REFUSAL_TOO_FEW_SHARES, "%zu of %" PRIu32, released->n_shares,
                      backup->bundle->root.threshold);
    }
    return key_shares_join(shares, released->n_shares, ret_seed);
}

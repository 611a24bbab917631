#include "tcd/keys/authority.h"

#include "lib/appliance/volume.h"
#include "lib/crypto/curve25519.h"
#include "lib/crypto/jwt.h"
#include "lib/crypto/kdf.h"
#include "lib/crypto/sign.h"
#include "lib/perimeter/seed_shares.h"
#include "lib/protocol/vm/vtpm.h"
#include "lib/protocol/wire/sealing.h"
#include "tcd/keys/seed_store.h"

#include <stdlib.h>
#include <string.h>

enum { KEYING_MATERIAL_SIZE = 32, TAG_SIZE_MAX = 64 };

struct authority {
    struct scope scope;
    struct secret seed;
    struct private_key *tc_sign, *tc_kem;
    uint8_t tc_kem_point[P256_POINT_SIZE];
};

void authority_free(struct authority *authority)
{
    if (!authority) {
        return;
    }
    secret_free(&authority->seed);
    private_key_free(authority->tc_sign);
    private_key_free(authority->tc_kem);
    free(authority);
}

/* Consumes `purpose`. */
static enum status material_derive(const struct authority *authority, struct canonical *purpose,
                                   size_t size, struct secret *ret_material)
{
    struct canonical salt_input = canonical_begin("tccp-cluster-seed", &authority->scope);
    struct digest salt = canonical_hash(&salt_input);
    OWN(bytes) struct bytes info = {0};

    TRY(canonical_take(purpose, &info));
    return hkdf_secret(secret_view(&authority->seed), digest_view(&salt), bytes_view(&info), size,
                       ret_material);
}

static enum status key_derive(const struct authority *authority, const char *tag,
                              struct private_key **ret_key)
{
    struct canonical purpose = canonical_begin(tag, &authority->scope);
    OWN(secret) struct secret material = {0};

    TRY(material_derive(authority, &purpose, KEYING_MATERIAL_SIZE, &material));
    return private_key_derive_p256(secret_view(&material), ret_key);
}

enum status authority_volume_key(const struct authority *authority, enum image_role role,
                                 const struct digest *ek, struct secret *ret_key)
{
    struct canonical purpose = canonical_begin("tccp-volume-key", &authority->scope);

    canonical_field(&purpose, view_string(image_role_name(role)));
    canonical_digest(&purpose, ek);
    return material_derive(authority, &purpose, VOLUME_WRAPPING_KEY_SIZE, ret_key);
}

enum status authority_state_key(const struct authority *authority, struct view ak_name,
                                struct secret *ret_key)
{
    struct canonical purpose = canonical_begin("tccp-state-key", &authority->scope);

    canonical_field(&purpose, ak_name);
    return material_derive(authority, &purpose, KEYING_MATERIAL_SIZE, ret_key);
}

enum status authority_vtpm_secret(const struct authority *authority, const struct digest *vm,
                                  struct secret *ret_secret)
{
    struct canonical purpose = canonical_begin("tccp-vtpm-secret", &authority->scope);

    canonical_digest(&purpose, vm);
    return material_derive(authority, &purpose, VTPM_SECRET_SIZE, ret_secret);
}

enum status authority_peer_key(const struct authority *authority, const struct digest *vm,
                               uint64_t start_generation, struct secret *ret_key)
{
    struct canonical purpose = canonical_begin("tccp-peer-key", &authority->scope);

    canonical_digest(&purpose, vm);
    canonical_number(&purpose, start_generation);
    return material_derive(authority, &purpose, CURVE25519_SIZE, ret_key);
}

/* Every way to an authority ends here. */
static enum status authority_of_seed(const struct scope *scope, struct view seed,
                                     struct authority **ret_authority)
{
    OWN(authority) struct authority *authority = calloc(1, sizeof *authority);

    if (!authority) {
        return STATUS_NO_MEMORY;
    }
    if (seed.size != CLUSTER_SEED_SIZE) {
        return STATUS_MALFORMED;
    }
    authority->scope = *scope;
    TRY(secret_copy(seed, &authority->seed));
    TRY(key_derive(authority, "tccp-tc-sign", &authority->tc_sign));
    TRY(key_derive(authority, "tccp-tc-kem", &authority->tc_kem));
    private_key_point(authority->tc_kem, authority->tc_kem_point);
    *ret_authority = TAKE(authority);
    return STATUS_OK;
}

enum status authority_create(const struct scope *scope, struct view entropy,
                             struct authority **ret_authority)
{
    ASSERT(!view_is_zero(entropy));
    return authority_of_seed(scope, entropy, ret_authority);
}

enum status authority_of_sealed(const struct scope *scope, const struct private_key *tk_kem,
                                struct view aad, struct view sealed,
                                struct authority **ret_authority)
{
    OWN(secret) struct secret seed = {0};
    OWN(bytes) struct bytes info = {0};

    TRY(sealing_info(SEALING_SEED, scope, &info));
    TRY(hpke_open(tk_kem, bytes_view(&info), aad, sealed, &seed));
    return authority_of_seed(scope, secret_view(&seed), ret_authority);
}

enum status authority_open_former(const struct authority *authority, uint64_t epoch,
                                  struct view aad, struct view sealed,
                                  struct authority **ret_authority)
{
    const struct scope scope = {authority->scope.perimeter_id, epoch};

    return epoch < authority->scope.epoch
               ? authority_of_sealed(&scope, authority->tc_kem, aad, sealed, ret_authority)
               : STATUS_UNTRUSTED;
}

enum status authority_load(const struct scope *scope, struct tpm *tpm, const char *folder,
                           struct authority **ret_authority)
{
    OWN(secret) struct secret seed = {0};

    TRY(seed_store_read(folder, scope, tpm, CLUSTER_SEED_SIZE, &seed));
    return authority_of_seed(scope, secret_view(&seed), ret_authority);
}

enum status authority_store(const struct authority *authority, struct tpm *tpm,
                            const struct pcr_policy *pcrs, const char *folder)
{
    return seed_store_write(folder, &authority->scope, tpm, pcrs, &authority->seed);
}

bool authority_is_stored(const struct authority *authority, const struct pcr_policy *pcrs,
                         const char *folder)
{
    return seed_store_is_sealed_to(folder, &authority->scope, pcrs);
}

enum status authority_seal(const struct authority *authority, struct tpm *tpm,
                           const struct pcr_policy *pcrs, const struct seed_terms *terms,
                           struct bytes *ret_file)
{
    return seed_file_make(&authority->scope, tpm, pcrs, &authority->seed, terms, ret_file);
}

enum status authority_unseal(const struct scope *scope, struct tpm *tpm, struct view file,
                             struct authority **ret_authority, struct seed_terms *ret_terms)
{
    OWN(secret) struct secret seed = {0};

    TRY(seed_file_open(file, "seed record", scope, tpm, CLUSTER_SEED_SIZE, &seed, ret_terms));
    return authority_of_seed(scope, secret_view(&seed), ret_authority);
}

const struct scope *authority_scope(const struct authority *authority)
{
    return &authority->scope;
}

struct view authority_tc_sign_public(const struct authority *authority)
{
    return private_key_spki(authority->tc_sign);
}

struct view authority_tc_kem_point(const struct authority *authority)
{
    return VIEW_OF_ARRAY(authority->tc_kem_point);
}

enum status authority_require_keys(const struct authority *authority, struct view tc_sign,
                                   struct view tc_kem)
{
    return view_equal(authority_tc_sign_public(authority), tc_sign) &&
                   view_equal(authority_tc_kem_point(authority), tc_kem)
               ? STATUS_OK
               : STATUS_UNTRUSTED;
}

/* Whether the bytes begin as canonical_begin() has them begin in this scope. */
static bool is_canonical_of(const struct scope *scope, struct view bytes)
{
    static const char prefix[] = "tccp-";
    struct reader reader = reader_of(bytes);
    struct view tag = reader_sized32(&reader, TAG_SIZE_MAX);
    struct view perimeter_id = reader_view(&reader, SHA256_SIZE);
    uint64_t epoch = reader_u64(&reader);

    return !reader.bad && tag.size >= sizeof prefix - 1 &&
           memcmp(tag.data, prefix, sizeof prefix - 1) == 0 &&
           view_equal(perimeter_id, digest_view(&scope->perimeter_id)) && epoch == scope->epoch;
}

enum status authority_sign(const struct authority *authority, struct view canonical,
                           struct bytes *ret_signature)
{
    if (!is_canonical_of(&authority->scope, canonical)) {
        return STATUS_DENIED;
    }
    return sign_message(authority->tc_sign, canonical, ret_signature);
}

enum status authority_sign_token(const struct authority *authority, struct view claims,
                                 struct bytes *ret_token)
{
    return jwt_sign(authority->tc_sign, claims, ret_token);
}

enum status authority_issue_certificate(const struct authority *authority,
                                        const struct certificate *content, struct bytes *ret_der)
{
    struct certificate certificate = *content;

    certificate.scope = authority->scope;
    return certificate_issue(authority->tc_sign, &certificate, ret_der);
}

enum status authority_make_ca_certificate(const struct authority *authority, struct view extension,
                                          uint64_t not_before_s, uint64_t not_after_s,
                                          struct bytes *ret_der)
{
    return certificate_make_authority(authority->tc_sign, extension, not_before_s, not_after_s,
                                      ret_der);
}

enum status authority_seal_seed_for(const struct authority *authority, struct view tk_kem,
                                    struct view aad, struct view entropy, struct bytes *ret_sealed)
{
    OWN(bytes) struct bytes info = {0};

    ASSERT(entropy.size == HPKE_ENTROPY_SIZE);
    TRY(sealing_info(SEALING_SEED, &authority->scope, &info));
    return hpke_seal(tk_kem, bytes_view(&info), aad, secret_view(&authority->seed), entropy.data,
                     ret_sealed);
}

void authority_open_ticket(const struct authority *authority, struct view ticket,
                           const struct digest *image_manifest, ticket_opened opened,
                           void *argument)
{
    OWN(secret) struct secret plaintext = {0};
    OWN(bytes) struct bytes info = {0};
    enum status status = sealing_info(SEALING_TICKET, &authority->scope, &info);

    if (status == STATUS_OK) {
        status = hpke_open(authority->tc_kem, bytes_view(&info), digest_view(image_manifest),
                           ticket, &plaintext);
    }
    opened(argument, status, status == STATUS_OK ? &plaintext : NULL);
}

/* --- backups --- */

bool authority_is_endorsed_by(const struct authority *authority, const struct bundle *bundle)
{
    const struct endorsement *endorsement = &bundle->endorsement;

    return bundle->has_endorsement && endorsement->epoch == authority->scope.epoch &&
           digest_equal(&endorsement->perimeter_id, &authority->scope.perimeter_id) &&
           authority_require_keys(authority, perimeter_key_view(&endorsement->tc_sign),
                                  VIEW_OF_ARRAY(endorsement->tc_kem)) == STATUS_OK;
}

enum status authority_backup_key(const struct authority *authority, const struct digest *salt,
                                 struct secret *ret_key)
{
    struct canonical purpose = canonical_begin("tccp-backup-key", &authority->scope);

    canonical_digest(&purpose, salt);
    return material_derive(authority, &purpose, KEYING_MATERIAL_SIZE, ret_key);
}

enum status authority_deal_shares(const struct authority *authority, const struct bundle *bundle,
                                  const struct backup_content *content,
                                  const uint8_t entropy[HPKE_ENTROPY_SIZE],
                                  struct bytes *ret_shares)
{
    return authority_is_endorsed_by(authority, bundle)
               ? seed_shares_deal(secret_view(&authority->seed), bundle, content, entropy,
                                  ret_shares)
               : STATUS_UNTRUSTED;
}

enum status authority_of_recovered(const struct bundle *bundle, const struct secret *seed,
                                   struct authority **ret_authority)
{
    const struct scope scope = bundle_scope(bundle);
    OWN(authority) struct authority *authority = NULL;

    TRY(authority_of_seed(&scope, secret_view(seed), &authority));
    if (!authority_is_endorsed_by(authority, bundle)) {
        return STATUS_UNTRUSTED;
    }
    *ret_authority = TAKE(authority);
    return STATUS_OK;
}

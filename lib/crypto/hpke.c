#include "lib/crypto/hpke.h"

#include "lib/crypto/curve25519.h"
#include "lib/crypto/gcm.h"
#include "lib/crypto/hpke_kdf.h"

#include <stdlib.h>
#include <string.h>

enum { MODE_BASE = 0, KDF_SHA256 = 0x0001, SUITE_SIZE = 10 };
_Static_assert((int)GCM_TAG_SIZE == (int)HPKE_TAG_SIZE, "one size of tags");

/* Registered numbers, section 7.1. */
enum hpke_kem { KEM_P256 = 0x10, KEM_X25519 = 0x20 };

/* What Encap and Decap of section 4.1 work out. */
struct exchange {
    enum hpke_kem kem;
    struct view enc, recipient; /* public keys */
    struct secret dh;
};

static void exchange_free(struct exchange *exchange)
{
    secret_free(&exchange->dh);
}
DEFINE_OWN_VALUE(exchange, exchange_free)

/* ExtractAndExpand of section 4.1, over the two public keys. */
static struct digest shared_secret(const struct exchange *exchange)
{
    const uint8_t suite[] = {'K', 'E', 'M', 0, (uint8_t)exchange->kem};
    const size_t size = exchange->enc.size;
    uint8_t context[2 * P256_POINT_SIZE];
    struct digest prk, shared;

    memcpy(context, exchange->enc.data, size);
    memcpy(context + size, exchange->recipient.data, size);
    prk = hpke_labeled_extract(VIEW_OF_ARRAY(suite), (struct view){0}, "eae_prk",
                               secret_view(&exchange->dh));
    hpke_labeled_expand(VIEW_OF_ARRAY(suite), &prk, "shared_secret",
                        (struct view){context, 2 * size}, shared.bytes, sizeof shared.bytes);
    secret_wipe(&prk, sizeof prk);
    return shared;
}

struct schedule {
    uint8_t key[32];
    size_t key_size;
    uint8_t nonce[GCM_NONCE_SIZE];
};

static void schedule_wipe(struct schedule *schedule)
{
    secret_wipe(schedule, sizeof *schedule);
}
DEFINE_OWN_VALUE(schedule, schedule_wipe)

/* KeySchedule of section 5.1 in base mode: no PSK, empty psk_id. The first message's nonce is the
 * base nonce (section 5.2). */
static void key_schedule(enum hpke_aead aead, const struct exchange *exchange, struct view info,
                         struct schedule *ret_schedule)
{
    const uint8_t suite_bytes[SUITE_SIZE] = {
        'H', 'P', 'K', 'E', 0, (uint8_t)exchange->kem, 0, KDF_SHA256, 0, (uint8_t)aead};
    struct digest shared = shared_secret(exchange);
    struct view suite = VIEW_OF_ARRAY(suite_bytes), nothing = {0};
    struct digest psk_id_hash = hpke_labeled_extract(suite, nothing, "psk_id_hash", nothing);
    struct digest info_hash = hpke_labeled_extract(suite, nothing, "info_hash", info);
    struct digest secret = hpke_labeled_extract(suite, digest_view(&shared), "secret", nothing);
    uint8_t context[1 + 2 * SHA256_SIZE] = {MODE_BASE};

    memcpy(context + 1, psk_id_hash.bytes, SHA256_SIZE);
    memcpy(context + 1 + SHA256_SIZE, info_hash.bytes, SHA256_SIZE);
    ret_schedule->key_size = aead == HPKE_AES_128_GCM ? 16 : 32;
    hpke_labeled_expand(suite, &secret, "key", VIEW_OF_ARRAY(context), ret_schedule->key,
                        ret_schedule->key_size);
    hpke_labeled_expand(suite, &secret, "base_nonce", VIEW_OF_ARRAY(context), ret_schedule->nonce,
                        sizeof ret_schedule->nonce);
    secret_wipe(&secret, sizeof secret);
    secret_wipe(&shared, sizeof shared);
}

static enum status seal(enum hpke_aead aead, const struct exchange *exchange, struct view info,
                        struct view aad, struct view plaintext, struct bytes *ret_sealed)
{
    OWN(schedule) struct schedule schedule = {.key_size = 0};
    OWN(bytes) struct bytes sealed = {0};

    if (plaintext.size == 0) {
        return STATUS_MALFORMED;
    }
    if (plaintext.size > SECRET_SIZE_MAX) {
        return STATUS_TOO_LARGE;
    }
    sealed.size = exchange->enc.size + plaintext.size + HPKE_TAG_SIZE;
    sealed.data = malloc(sealed.size);
    if (!sealed.data) {
        return STATUS_NO_MEMORY;
    }
    memcpy(sealed.data, exchange->enc.data, exchange->enc.size);
    key_schedule(aead, exchange, info, &schedule);
    TRY(gcm_seal((struct view){schedule.key, schedule.key_size}, schedule.nonce, aad, plaintext,
                 sealed.data + exchange->enc.size));
    *ret_sealed = TAKE(sealed);
    return STATUS_OK;
}

static enum status split(struct view sealed, size_t enc_size, struct view *ret_enc,
                         struct view *ret_ciphertext)
{
    struct reader reader = reader_of(sealed);

    *ret_enc = reader_view(&reader, enc_size);
    *ret_ciphertext = reader_rest(&reader);
    if (!reader_done(&reader) || ret_ciphertext->size <= HPKE_TAG_SIZE) {
        return STATUS_MALFORMED;
    }
    return ret_ciphertext->size > SECRET_SIZE_MAX + HPKE_TAG_SIZE ? STATUS_TOO_LARGE : STATUS_OK;
}

static enum status unseal(enum hpke_aead aead, const struct exchange *exchange, struct view info,
                          struct view aad, struct view ciphertext, struct secret *ret_plaintext)
{
    OWN(schedule) struct schedule schedule = {.key_size = 0};
    OWN(secret) struct secret plaintext = {0};

    key_schedule(aead, exchange, info, &schedule);
    TRY(secret_new(ciphertext.size - HPKE_TAG_SIZE, &plaintext));
    TRY(gcm_open((struct view){schedule.key, schedule.key_size}, schedule.nonce, aad, ciphertext,
                 plaintext.data));
    *ret_plaintext = TAKE(plaintext);
    return STATUS_OK;
}

enum status hpke_seal_with(enum hpke_aead aead, struct view recipient, struct view info,
                           struct view aad, struct view plaintext,
                           const uint8_t entropy[HPKE_ENTROPY_SIZE], struct bytes *ret_sealed)
{
    OWN(public_key) struct public_key *peer = NULL;
    OWN(private_key) struct private_key *ephemeral = NULL;
    uint8_t enc[P256_POINT_SIZE];
    OWN(exchange) struct exchange exchange = {KEM_P256, VIEW_OF_ARRAY(enc), recipient, {0}};

    TRY(public_key_parse_point(recipient, &peer));
    TRY(private_key_derive_p256((struct view){entropy, HPKE_ENTROPY_SIZE}, &ephemeral));
    private_key_point(ephemeral, enc);
    TRY(private_key_agree(ephemeral, peer, &exchange.dh));
    return seal(aead, &exchange, info, aad, plaintext, ret_sealed);
}

enum status hpke_open_with(enum hpke_aead aead, const struct private_key *key, struct view info,
                           struct view aad, struct view sealed, struct secret *ret_plaintext)
{
    OWN(public_key) struct public_key *peer = NULL;
    uint8_t recipient[P256_POINT_SIZE];
    OWN(exchange) struct exchange exchange = {KEM_P256, .recipient = VIEW_OF_ARRAY(recipient)};
    struct view ciphertext;

    TRY(split(sealed, P256_POINT_SIZE, &exchange.enc, &ciphertext));
    TRY(public_key_parse_point(exchange.enc, &peer));
    private_key_point(key, recipient);
    TRY(private_key_agree(key, peer, &exchange.dh));
    return unseal(aead, &exchange, info, aad, ciphertext, ret_plaintext);
}

enum status hpke_seal_to_identity(const struct public_key *key, struct view info, struct view aad,
                                  struct view plaintext, const uint8_t entropy[HPKE_ENTROPY_SIZE],
                                  struct bytes *ret_sealed)
{
    const struct view spki = public_key_spki(key), ephemeral = {entropy, HPKE_ENTROPY_SIZE};
    uint8_t enc[CURVE25519_SIZE], recipient[CURVE25519_SIZE];
    OWN(exchange)
    struct exchange exchange = {KEM_X25519, VIEW_OF_ARRAY(enc), VIEW_OF_ARRAY(recipient), {0}};

    if (public_key_algorithm(key) == KEY_ECDSA_P256) {
        return hpke_seal((struct view){spki.data + spki.size - P256_POINT_SIZE, P256_POINT_SIZE},
                         info, aad, plaintext, entropy, ret_sealed);
    }
    TRY(x25519_public_of_ed25519(key, recipient));
    TRY(x25519_public(ephemeral, enc));
    TRY(x25519_agree(ephemeral, recipient, &exchange.dh));
    return seal(HPKE_AES_256_GCM, &exchange, info, aad, plaintext, ret_sealed);
}

enum status hpke_open_by_identity(const struct private_key *key, struct view info, struct view aad,
                                  struct view sealed, struct secret *ret_plaintext)
{
    uint8_t recipient[CURVE25519_SIZE];
    OWN(exchange) struct exchange exchange = {KEM_X25519, .recipient = VIEW_OF_ARRAY(recipient)};
    OWN(secret) struct secret scalar = {0};
    struct view ciphertext;

    if (private_key_algorithm(key) == KEY_ECDSA_P256) {
        return hpke_open(key, info, aad, sealed, ret_plaintext);
    }
    TRY(split(sealed, CURVE25519_SIZE, &exchange.enc, &ciphertext));
    TRY(x25519_scalar_of_ed25519(key, &scalar));
    TRY(x25519_public(secret_view(&scalar), recipient));
    TRY(x25519_agree(secret_view(&scalar), exchange.enc.data, &exchange.dh));
    return unseal(HPKE_AES_256_GCM, &exchange, info, aad, ciphertext, ret_plaintext);
}

enum status hpke_seal(struct view recipient, struct view info, struct view aad,
                      struct view plaintext, const uint8_t entropy[HPKE_ENTROPY_SIZE],
                      struct bytes *ret_sealed)
{
    return hpke_seal_with(HPKE_AES_256_GCM, recipient, info, aad, plaintext, entropy, ret_sealed);
}

enum status hpke_open(const struct private_key *key, struct view info, struct view aad,
                      struct view sealed, struct secret *ret_plaintext)
{
    return hpke_open_with(HPKE_AES_256_GCM, key, info, aad, sealed, ret_plaintext);
}

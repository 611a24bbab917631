#include "lib/protocol/order/launch_proof.h"

#include "lib/crypto/kdf.h"

struct digest launch_proof_mac(struct view key, const struct scope *scope,
                               const struct proof_fields *fields)
{
    struct canonical info = canonical_begin("tccp-launch-proof-key", scope);
    struct canonical input = canonical_begin("tccp-launch-proof", scope);
    struct digest info_hash = canonical_hash(&info), input_hash, prk, proof_key, mac;

    canonical_field(&input, VIEW_OF_ARRAY(fields->nonce));
    canonical_digest(&input, &fields->vm);
    canonical_field(&input, VIEW_OF_ARRAY(fields->pseudonym));
    canonical_number(&input, fields->generation);
    canonical_digest(&input, &fields->image);
    /* Without a change, the MAC stays the one that earlier releases compute. */
    if (fields->policy.number > 0) {
        canonical_number(&input, fields->policy.number);
        canonical_digest(&input, &fields->policy.digest);
    }
    if (!digest_is_zero(&fields->rescue_image)) {
        canonical_field(&input, view_string("rescue"));
        canonical_digest(&input, &fields->rescue_image);
    }
    if (fields->is_dedicated) {
        canonical_field(&input, view_string("dedicated"));
    }
    input_hash = canonical_hash(&input);
    prk = hkdf_extract((struct view){0}, key);
    hkdf_expand(&prk, digest_view(&info_hash), proof_key.bytes, sizeof proof_key.bytes);
    mac = hmac_sha256(digest_view(&proof_key), digest_view(&input_hash));
    secret_wipe(&prk, sizeof prk);
    secret_wipe(&proof_key, sizeof proof_key);
    return mac;
}

#include "lib/protocol/share/share_keys.h"

#include "lib/protocol/vm/vm_keys.h"
#include "lib/protocol/wire/sealing.h"

enum status share_derive(struct view key, const struct digest *vm, struct secret *ret_share)
{
    return vm_subkey(key, "tccp-share", vm, ret_share);
}

static enum status keys_xor(struct view one, struct view other, struct secret *ret_key)
{
    if (one.size != VM_KEY_SIZE || other.size != VM_KEY_SIZE) {
        return STATUS_UNTRUSTED;
    }
    TRY(secret_new(VM_KEY_SIZE, ret_key));
    for (size_t i = 0; i < VM_KEY_SIZE; i++) {
        ret_key->data[i] = one.data[i] ^ other.data[i];
    }
    return STATUS_OK;
}

enum status share_ticket_key(const struct guest_setup *setup, struct view key,
                             const struct digest *vm, struct secret *ret_key)
{
    OWN(secret) struct secret share = {0};

    if (!guest_setup_has_share(setup)) {
        return secret_copy(key, ret_key);
    }
    TRY(share_derive(key, vm, &share));
    return keys_xor(key, secret_view(&share), ret_key);
}

enum status share_join(struct view part, struct view share, const struct digest *vm,
                       struct secret *ret_key)
{
    OWN(secret) struct secret key = {0};
    OWN(secret) struct secret derived = {0};

    TRY(keys_xor(part, share, &key));
    TRY(share_derive(secret_view(&key), vm, &derived));
    if (!secret_equal(secret_view(&derived), share)) {
        return STATUS_UNTRUSTED;
    }
    *ret_key = TAKE(key);
    return STATUS_OK;
}

/* The envelope is of epoch 0, so that it outlives a rotation. */
static enum status envelope_info(const struct digest *perimeter_id, struct bytes *ret_info)
{
    return sealing_info(SEALING_SHARE, &(struct scope){*perimeter_id, 0}, ret_info);
}

enum status share_seal(struct guest_setup *setup, const struct guest_secrets *secrets,
                       const struct share_offer *offer, const uint8_t entropy[HPKE_ENTROPY_SIZE])
{
    OWN(vm_secret) struct vm_secret secret = {.plaintext = {0}};
    OWN(secret) struct secret share = {0};
    OWN(bytes) struct bytes info = {0};

    ASSERT(!guest_setup_has_share(setup));
    TRY(share_derive(secrets->key, &secrets->vm, &share));
    TRY(vm_secret_make(secrets->nonce, secret_view(&share), (struct view){0}, &secret));
    TRY(envelope_info(&offer->perimeter_id, &info));
    TRY(hpke_seal_to_identity(offer->service, bytes_view(&info), digest_view(&secrets->vm),
                              secret_view(&secret.plaintext), entropy, &setup->share.envelope));
    TRY(bytes_copy(offer->policy, &setup->share.policy));
    return bytes_copy(public_key_spki(offer->service), &setup->share.service);
}

enum status share_open(const struct guest_setup *setup, const struct digest *perimeter_id,
                       const struct digest *vm, const struct private_key *service,
                       struct vm_secret *ret_secret, struct refusal *ret_refusal)
{
    OWN(secret) struct secret plaintext = {0};
    OWN(bytes) struct bytes info = {0};

    if (!view_equal(bytes_view(&setup->share.service), private_key_spki(service))) {
        return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED, "the share is another service's");
    }
    TRY(envelope_info(perimeter_id, &info));
    if (hpke_open_by_identity(service, bytes_view(&info), digest_view(vm),
                              bytes_view(&setup->share.envelope), &plaintext) != STATUS_OK ||
        vm_secret_parse(&plaintext, ret_secret) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_TICKET, "the service's copy of the share does not open");
    }
    return STATUS_OK;
}

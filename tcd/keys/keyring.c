#include "tcd/keys/keyring.h"

static enum status sign_with_authority(const void *authority, struct view canonical,
                                       struct bytes *ret_signature)
{
    return authority_sign(authority, canonical, ret_signature);
}

struct signer keyring_signer(const struct keyring *keyring)
{
    return (struct signer){.sign = sign_with_authority, .key = keyring->authority};
}

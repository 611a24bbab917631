/* Apart from signed_message.c, so that a program that only checks links no private keys. */
#include "lib/protocol/wire/signed_message.h"

static enum status sign_with_key(const void *key, struct view canonical,
                                 struct bytes *ret_signature)
{
    return sign_message(key, canonical, ret_signature);
}

struct signer signer_of_key(const struct private_key *key)
{
    return (struct signer){sign_with_key, key};
}

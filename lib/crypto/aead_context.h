/*
 * AES-256-GCM for many short texts under one key, whose schedule is computed once: the blocks of a
 * disk. Tags lie apart from the texts, and there is no additional data. Never seal twice with one
 * key and nonce. The schedule lies in the ordinary heap, and is wiped when freed.
 */
#ifndef TCCP_CRYPTO_AEAD_CONTEXT_H
#define TCCP_CRYPTO_AEAD_CONTEXT_H

#include "lib/crypto/aead.h"

struct aead_context;

/* key: AEAD_KEY_SIZE bytes. */
WARN_UNUSED enum status aead_context_new(struct view key, struct aead_context **ret_context);
/* NULL is fine. */
void aead_context_free(struct aead_context *context);
DEFINE_OWN_POINTER(aead_context, aead_context_free)

/* Texts have 1 to AEAD_SIZE_MAX bytes, and the result as many. It may lie exactly on the input. */
WARN_UNUSED enum status aead_context_seal(struct aead_context *context,
                                          const uint8_t nonce[AEAD_NONCE_SIZE],
                                          struct view plaintext, uint8_t *ret_ciphertext,
                                          uint8_t ret_tag[AEAD_TAG_SIZE]);
/* STATUS_UNTRUSTED when the tag does not hold; ret_plaintext is wiped then. */
WARN_UNUSED enum status aead_context_open(struct aead_context *context,
                                          const uint8_t nonce[AEAD_NONCE_SIZE],
                                          struct view ciphertext, const uint8_t tag[AEAD_TAG_SIZE],
                                          uint8_t *ret_plaintext);

#endif

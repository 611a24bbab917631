#include "lib/protocol/cloudinit/ssh_key.h"

#include "lib/base/text.h"
#include "lib/crypto/curve25519.h"
#include "lib/protocol/vm/vm_keys.h"

#include <string.h>

#define KEY_TYPE "ssh-ed25519"
#define FILE_BEGIN "-----BEGIN OPENSSH PRIVATE KEY-----\n"
#define FILE_END "-----END OPENSSH PRIVATE KEY-----\n"

enum {
    PUBLIC_SIZE = 4 + sizeof KEY_TYPE - 1 + 4 + CURVE25519_SIZE,
    PRIVATE_SIZE = 136, /* two check words, public and private key, no comment; padded to 8 */
    FILE_BYTES = 15 + 8 + 8 + 4 + 4 + 4 + PUBLIC_SIZE + 4 + PRIVATE_SIZE,
    BYTES_PER_LINE = 48,
    FILE_SIZE_MAX = 512,
};

static uint8_t *put(uint8_t *at, struct view bytes)
{
    memcpy(at, bytes.data, bytes.size);
    return at + bytes.size;
}

static uint8_t *put_number(uint8_t *at, uint8_t number)
{
    return put(at, (struct view){(const uint8_t[]){0, 0, 0, number}, 4});
}

static uint8_t *put_string(uint8_t *at, struct view bytes)
{
    return put(put_number(at, (uint8_t)bytes.size), bytes);
}

/* RFC 8709, section 4. */
static enum status key_derive(struct view key, const struct digest *vm, struct secret *ret_seed,
                              uint8_t ret_public[PUBLIC_SIZE])
{
    uint8_t *point = put_number(put_string(ret_public, view_string(KEY_TYPE)), CURVE25519_SIZE);

    TRY(vm_subkey(key, "tccp-ssh-host-key", vm, ret_seed));
    return ed25519_public(secret_view(ret_seed), point);
}

enum status ssh_host_key_public(struct view key, const struct digest *vm,
                                struct ssh_public_key *ret_public)
{
    OWN(secret) struct secret seed = {0};
    uint8_t public_key[PUBLIC_SIZE];

    TRY(key_derive(key, vm, &seed, public_key));
    base64_encode(VIEW_OF_ARRAY(public_key), stpcpy(ret_public->text, KEY_TYPE " "));
    return STATUS_OK;
}

/* OpenSSH's PROTOCOL.key. */
static void file_fill(uint8_t bytes[FILE_BYTES], struct view seed, struct view public_key)
{
    const struct view point = {public_key.data + PUBLIC_SIZE - CURVE25519_SIZE, CURVE25519_SIZE};
    uint8_t *at = put(bytes, VIEW_OF_ARRAY("openssh-key-v1"));

    at = put_string(at, view_string("none")); /* cipher */
    at = put_string(at, view_string("none")); /* derivation of its key */
    at = put_number(at, 0);                   /* options of that */
    at = put_number(at, 1);                   /* keys */
    at = put_string(at, public_key);
    at = put_number(at, PRIVATE_SIZE);
    at = put_number(put_number(at, 0), 0); /* the check words, of use with a cipher only */
    at = put(at, public_key);
    at = put(put(put_number(at, 2 * CURVE25519_SIZE), seed), point);
    at = put_number(at, 0); /* comment */
    for (uint8_t pad = 1; at < bytes + FILE_BYTES; pad++) {
        *at++ = pad;
    }
}

enum status ssh_host_key_private(struct view key, const struct digest *vm, struct secret *ret_file)
{
    OWN(secret) struct secret seed = {0};
    OWN(secret) struct secret bytes = {0};
    OWN(secret) struct secret text = {0};
    uint8_t public_key[PUBLIC_SIZE];
    char *at;

    TRY(key_derive(key, vm, &seed, public_key));
    TRY(secret_new(FILE_BYTES, &bytes));
    TRY(secret_new(FILE_SIZE_MAX, &text));
    file_fill(bytes.data, secret_view(&seed), VIEW_OF_ARRAY(public_key));
    at = stpcpy((char *)text.data, FILE_BEGIN);
    for (size_t done = 0; done < FILE_BYTES; done += BYTES_PER_LINE) {
        const size_t left = FILE_BYTES - done;

        base64_encode(
            (struct view){bytes.data + done, left < BYTES_PER_LINE ? left : BYTES_PER_LINE}, at);
        at = stpcpy(at + strlen(at), "\n");
    }
    (void)stpcpy(at, FILE_END);
    return secret_copy(view_string((const char *)text.data), ret_file);
}

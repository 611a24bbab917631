#include "lib/client/base/key_file.h"

#include "lib/client/base/files.h"

#include <string.h>

#define PUBLIC_HINT "`tccpctl user new` writes one as NAME.key.pub; SSH keys cannot be used"

bool public_key_of_block(const struct pem_block *block, struct public_key **ret_key)
{
    OWN(bytes) struct bytes spki = {0};

    return (!*block->label || strcmp(block->label, "PUBLIC KEY") == 0) &&
           pem_block_decode(block, SPKI_SIZE_MAX, &spki) == STATUS_OK &&
           public_key_parse(bytes_view(&spki), ret_key) == STATUS_OK;
}

enum exit_code key_block_load(const struct client_context *client, const char *path,
                              const char *wanted, const char *hint, struct secret *ret_text,
                              struct pem_block *ret_block)
{
    OWN(secret) struct secret saved = {0};
    struct text_error error = {0};
    struct pem_block second;
    size_t at = 0;

    CLIENT_TRY(file_load_secret(client, path, &saved));
    if (plain_text_decode_secret(secret_view(&saved), ret_text, &error) != STATUS_OK ||
        pem_block_parse(secret_view(ret_text), &at, ret_block, &error) != STATUS_OK) {
        return client_fail(client, EXIT_FAILED, hint, "%s is not a %s: line %u: %s", path, wanted,
                           error.line, error.message);
    }
    return pem_block_parse(secret_view(ret_text), &at, &second, &error) == STATUS_NOT_FOUND
               ? EXIT_DONE
               : client_fail(client, EXIT_FAILED, hint,
                             "%s is not a %s: it has more than one BEGIN line", path, wanted);
}

enum exit_code public_key_load(const struct client_context *client, const char *path,
                               struct public_key **ret_key)
{
    OWN(secret) struct secret text = {0};
    struct pem_block block = {.label = ""};

    CLIENT_TRY(key_block_load(client, path, "public key", PUBLIC_HINT, &text, &block));
    if (public_key_of_block(&block, ret_key)) {
        return EXIT_DONE;
    }
    if (strstr(block.label, "PRIVATE KEY")) {
        return client_fail(
            client, EXIT_FAILED,
            "give the file that ends with .pub; if the private key has left its owner, "
            "the owner should create a new one",
            "%s is not a public key: it is a private key", path);
    }
    return client_fail(client, EXIT_FAILED, PUBLIC_HINT,
                       "%s is not a public key: a P-256 or Ed25519 key in base64 is expected",
                       path);
}

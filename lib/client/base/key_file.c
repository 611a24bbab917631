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

static bool is_own_label(const char *label)
{
    return strcmp(label, "PUBLIC KEY") == 0 || strcmp(label, "PRIVATE KEY") == 0 ||
           strcmp(label, "ENCRYPTED PRIVATE KEY") == 0;
}

/* Says what a file is that other tools write for keys, or returns NULL. */
static const char *foreign_kind(struct view file)
{
    static const char *const kinds[][2] = {
        {"-cert-v01@openssh.com", "it is an SSH certificate"},
        {"BEGIN OPENSSH PRIVATE", "it is a private key for SSH"},
        {"PuTTY-User-Key-File", "it is a private key for SSH"},
        {"BEGIN SSH2 ", "it is an SSH key"},
        {" AAAAB3NzaC1", "it is an SSH public key"},
        {" AAAAC3NzaC1", "it is an SSH public key"},
        {" AAAAE2VjZHNh", "it is an SSH public key"},
        {"BEGIN PGP ", "it is an OpenPGP file"},
        {"BEGIN EC PRIVATE", "it is a private key in SEC 1 form, not PKCS #8"},
        {"BEGIN RSA ", "it is an RSA key"},
        {"CERTIFICATE REQUEST-", "it holds a certificate request"},
        {"BEGIN CERTIFICATE", "it holds an X.509 certificate"},
        {"\"kty\"", "it is a JSON Web Key, not PEM"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        if (view_contains(file, kinds[i][0])) {
            return kinds[i][1];
        }
    }
    /* A SEQUENCE, and the tag of an object identifier. */
    return view_begins_with(file, "\x30") && view_contains(file, "\x06")
               ? "it is binary DER or PKCS #12, not PEM"
               : NULL;
}

enum exit_code key_block_load(const struct client_context *client, const char *path,
                              const char *wanted, const char *hint, struct secret *ret_text,
                              struct pem_block *ret_block)
{
    OWN(secret) struct secret saved = {0};
    struct text_error error = {0};
    struct pem_block second;
    const char *kind;
    size_t at = 0;
    bool is_text, is_pem, is_single;

    CLIENT_TRY(file_load_secret(client, path, &saved));
    is_text = plain_text_decode_secret(secret_view(&saved), ret_text, &error) == STATUS_OK;
    is_pem = is_text && pem_block_parse(secret_view(ret_text), &at, ret_block, &error) == STATUS_OK;
    is_single =
        is_pem && pem_block_parse(secret_view(ret_text), &at, &second, &error) == STATUS_NOT_FOUND;
    kind = foreign_kind(secret_view(is_text ? ret_text : &saved));
    if (is_single && (!kind || is_own_label(ret_block->label))) {
        return EXIT_DONE;
    }
    if (kind) {
        return client_fail(client, EXIT_FAILED, hint, "%s is not a %s for TCCP: %s", path, wanted,
                           kind);
    }
    return is_pem ? client_fail(client, EXIT_FAILED, hint,
                                "%s is not a %s: it has more than one BEGIN line", path, wanted)
                  : client_fail(client, EXIT_FAILED, hint, "%s is not a %s: line %u: %s", path,
                                wanted, error.line, error.message);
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

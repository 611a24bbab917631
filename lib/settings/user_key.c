#include "lib/settings/user_key.h"

#include "lib/base/descriptor.h"
#include "lib/base/pem.h"
#include "lib/client/base/files.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#define PRIVATE_HINT                                                                               \
    "`tccpctl user new` creates one; `openssl pkcs8 -topk8 -scrypt` converts an OpenSSL key; SSH " \
    "keys cannot be used"

enum { PASSPHRASE_SIZE_MAX = 1024 };

/* The first line, without its end. */
static struct view line_of(const struct secret *text)
{
    const uint8_t *end = text->data ? memchr(text->data, '\n', text->size) : NULL;

    return (struct view){text->data, end ? (size_t)(end - text->data) : text->size};
}

static enum exit_code first_line(const struct client_context *client, const struct secret *text,
                                 struct secret *ret_line)
{
    size_t size = line_of(text).size;

    if (size == 0 || size > PASSPHRASE_SIZE_MAX) {
        return client_fail(client, EXIT_FAILED, "the passphrase is the first line of the file",
                           "the passphrase is empty, or longer than %d bytes", PASSPHRASE_SIZE_MAX);
    }
    return client_check(client, "store a passphrase",
                        secret_copy((struct view){text->data, size}, ret_line));
}

enum exit_code passphrase_ask(const struct client_context *client, const char *prompt,
                              struct secret *ret_passphrase)
{
    struct termios usual, silent;
    OWN(secret) struct secret line = {0};
    OWN(fd) int terminal = open("/dev/tty", O_RDWR | O_CLOEXEC | O_NOCTTY);
    size_t size = 0;

    if (terminal < 0 || tcgetattr(terminal, &usual) != 0) {
        return client_fail(client, EXIT_USAGE,
                           "give --passphrase-file; a new key can also have --no-passphrase",
                           "a passphrase is needed, and there is no terminal to ask \"%.*s\"",
                           (int)(strlen(prompt) - strlen(": ")), prompt);
    }
    CLIENT_TRY(
        client_check(client, "store a passphrase", secret_new(PASSPHRASE_SIZE_MAX + 1, &line)));
    silent = usual;
    silent.c_lflag &= ~(tcflag_t)ECHO;
    (void)tcsetattr(terminal, TCSAFLUSH, &silent);
    (void)dprintf(terminal, "%s", prompt);
    while (size < line.size && fd_read_all(terminal, line.data + size, 1) == 1) {
        if (line.data[size++] == '\n') {
            break;
        }
    }
    (void)tcsetattr(terminal, TCSAFLUSH, &usual);
    (void)dprintf(terminal, "\n");
    return first_line(client, &line, ret_passphrase);
}

/* What is no text is taken as the bytes that it is. */
static enum exit_code of_content(const struct client_context *client, const struct secret *content,
                                 struct secret *ret_passphrase)
{
    OWN(secret) struct secret text = {0};
    struct text_error error;
    bool is_text = plain_text_decode_secret(secret_view(content), &text, &error) == STATUS_OK;

    return first_line(client, is_text ? &text : content, ret_passphrase);
}

enum exit_code passphrase_of_file(const struct client_context *client, const char *path,
                                  struct secret *ret_passphrase)
{
    OWN(secret) struct secret content = {0};

    CLIENT_TRY(file_load_secret(client, path, &content));
    return of_content(client, &content, ret_passphrase);
}

static enum exit_code report_no_key(const struct client_context *client, const char *path)
{
    return client_fail(client, EXIT_FAILED, PRIVATE_HINT,
                       "%s is not a P-256 or Ed25519 private key", path);
}

static enum exit_code command_read(const struct client_context *client, const char *command,
                                   struct secret *ret_content)
{
    OWN(secret) struct secret content = {0};
    /* NOLINTNEXTLINE(cert-env33-c): it is the user's own command line. */
    FILE *output = popen(command, "re");
    ssize_t size = 0;

    if (!output) {
        return client_fail_errno(client, "run", "the passphrase-command");
    }
    /* Not through stdio, whose buffer nobody would wipe. */
    if (secret_new(SECRET_SIZE_MAX, &content) == STATUS_OK) {
        size = fd_read_all(fileno(output), content.data, content.size);
    }
    if (pclose(output) != 0 || size <= 0 ||
        secret_copy((struct view){content.data, (size_t)size}, ret_content) != STATUS_OK) {
        return client_fail(client, EXIT_DENIED,
                           "run it by hand: the first line of its output must be the passphrase",
                           "the passphrase-command failed or printed nothing");
    }
    return EXIT_DONE;
}

/* The setting is for the identity alone: a key holder's or another user's key is asked for. */
static const char *command_for(const struct user_settings *settings, const char *key_path)
{
    const char *identity = user_identity(settings);

    return identity && strcmp(identity, key_path) == 0
               ? user_setting(settings, "TCCP_PASSPHRASE_COMMAND", "passphrase-command")
               : NULL;
}

static enum exit_code key_decrypt(const struct user_settings *settings, const char *path,
                                  struct view pem, struct private_key **ret_key)
{
    const char *file = settings->passphrase_file, *command = command_for(settings, path);
    OWN(secret) struct secret content = {0}, passphrase = {0};
    char prompt[PATH_MAX + 32];
    struct view bytes;
    enum status status;

    (void)snprintf(prompt, sizeof prompt, "Passphrase of %s: ", path);
    CLIENT_TRY(file      ? file_load_secret(settings->client, file, &content)
               : command ? command_read(settings->client, command, &content)
                         : passphrase_ask(settings->client, prompt, &content));
    /* First the very bytes: keys exist whose passphrase ends with the CR of its file. */
    bytes = line_of(&content);
    status = private_key_of_pem(pem, bytes, ret_key);
    if (status == STATUS_DENIED) {
        CLIENT_TRY(of_content(settings->client, &content, &passphrase));
        if (!secret_equal(bytes, secret_view(&passphrase))) {
            status = private_key_of_pem(pem, secret_view(&passphrase), ret_key);
        }
    }
    if (status == STATUS_DENIED) {
        return client_fail(settings->client, EXIT_DENIED,
                           file ? "the passphrase is the whole first line of --passphrase-file, "
                                  "including any spaces, tabs and quotes"
                                : "",
                           "the passphrase of %s is wrong", path);
    }
    return status == STATUS_OK ? EXIT_DONE : report_no_key(settings->client, path);
}

static enum exit_code private_block_load(const struct client_context *client, const char *path,
                                         struct secret *ret_text, struct pem_block *ret_block)
{
    OWN(public_key) struct public_key *public_half = NULL;

    CLIENT_TRY(key_block_load(client, path, "private key", PRIVATE_HINT, ret_text, ret_block));
    if (public_key_of_block(ret_block, &public_half)) {
        return client_fail(client, EXIT_FAILED, "give the file without .pub",
                           "%s is not a private key: it is a public key", path);
    }
    return EXIT_DONE;
}

enum exit_code user_key_check(const struct client_context *client, const char *path)
{
    OWN(secret) struct secret text = {0};
    struct pem_block block = {.label = ""};

    CLIENT_TRY(private_block_load(client, path, &text, &block));
    return strstr(block.label, "PRIVATE KEY") ? EXIT_DONE : report_no_key(client, path);
}

enum exit_code user_key_load(const struct user_settings *settings, const char *path,
                             struct private_key **ret_key)
{
    OWN(secret) struct secret text = {0}, pem = {0};
    struct pem_block block = {.label = ""};
    enum status status;

    CLIENT_TRY(private_block_load(settings->client, path, &text, &block));
    status = pem_block_print(&block, &pem);
    if (status == STATUS_OK) {
        status = private_key_of_pem(secret_view(&pem), (struct view){NULL, 0}, ret_key);
    }
    if (status == STATUS_DENIED) {
        return key_decrypt(settings, path, secret_view(&pem), ret_key);
    }
    return status == STATUS_OK ? EXIT_DONE : report_no_key(settings->client, path);
}

enum exit_code user_identity_load(const struct user_settings *settings, bool bare,
                                  struct identity *ret_identity)
{
    const char *path = user_identity(settings);

    if (!path) {
        return client_fail(
            settings->client, EXIT_USAGE,
            "pass --identity, set TCCP_IDENTITY, or set it in the context; `tccpctl user "
            "new` creates a key",
            "no identity is given: tccpctl needs the file with your private key");
    }
    CLIENT_TRY(identity_locate(settings->client, path, bare, ret_identity));
    ret_identity->key = settings->unlocked_key;
    ret_identity->borrows_key = settings->unlocked_key != NULL;
    if (!ret_identity->borrows_key) {
        CLIENT_TRY(user_key_load(settings, path, &ret_identity->key));
    }
    return bare ? identity_make_bare(settings->client, ret_identity)
                : identity_load_certificate(settings->client, ret_identity);
}

enum exit_code user_credentials_load(const struct user_settings *settings, bool bare,
                                     struct session_config *config)
{
    OWN(identity) struct identity identity = {.key = NULL};

    if (bare || address_list_needs_identity(&config->addresses)) {
        CLIENT_TRY(user_anchor(settings, &config->anchor));
        CLIENT_TRY(user_identity_load(settings, bare, &identity));
        config->identity = TAKE(identity);
    }
    return EXIT_DONE;
}

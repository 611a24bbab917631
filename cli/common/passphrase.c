#include "cli/common/passphrase.h"

#include "cli/common/settings.h"

#include "lib/base/descriptor.h"
#include "lib/base/pem.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#define PRIVATE_HINT                                                                               \
    "`tccpctl user new` creates one; `openssl pkcs8 -topk8 -scrypt` converts an OpenSSL key; SSH " \
    "keys cannot be used"

/* The first line, without its end. */
static struct view line_of(const struct secret *text)
{
    const uint8_t *end = memchr(text->data, '\n', text->size);

    return (struct view){text->data, end ? (size_t)(end - text->data) : text->size};
}

static enum exit_code first_line(const struct cli *cli, const struct secret *text,
                                 struct secret *ret_line)
{
    size_t size = line_of(text).size;

    if (size == 0 || size > PASSPHRASE_SIZE_MAX) {
        return report(cli, EXIT_FAILED, "the passphrase is the first line of the file",
                      "the passphrase is empty, or longer than %d bytes", PASSPHRASE_SIZE_MAX);
    }
    return secret_copy((struct view){text->data, size}, ret_line) == STATUS_OK
               ? EXIT_DONE
               : report_status(cli, "store a passphrase", STATUS_NO_MEMORY);
}

static enum exit_code ask(const struct cli *cli, const char *prompt, struct secret *ret_passphrase)
{
    struct termios usual, silent;
    OWN(secret) struct secret line = {0};
    OWN(fd) int terminal = open("/dev/tty", O_RDWR | O_CLOEXEC | O_NOCTTY);
    size_t size = 0;

    if (terminal < 0 || tcgetattr(terminal, &usual) != 0) {
        return report(cli, EXIT_USAGE, "give --passphrase-file",
                      "a passphrase is needed, and there "
                      "is no terminal to ask for it");
    }
    if (secret_new(PASSPHRASE_SIZE_MAX + 1, &line) != STATUS_OK) {
        return report_status(cli, "store a passphrase", STATUS_NO_MEMORY);
    }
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
    return first_line(cli, &line, ret_passphrase);
}

/* What is no text is taken as the bytes that it is. */
static enum exit_code of_content(const struct cli *cli, const struct secret *content,
                                 struct secret *ret_passphrase)
{
    OWN(secret) struct secret text = {0};
    struct text_error error;
    bool is_text = plain_text_decode_secret(secret_view(content), &text, &error) == STATUS_OK;

    return first_line(cli, is_text ? &text : content, ret_passphrase);
}

static enum exit_code of_file(const struct cli *cli, const char *path,
                              struct secret *ret_passphrase)
{
    OWN(secret) struct secret content = {0};

    CLI_TRY(file_load_secret(&cli->client, path, &content));
    return of_content(cli, &content, ret_passphrase);
}

static enum exit_code report_no_key(const struct cli *cli, const char *path)
{
    return report(cli, EXIT_FAILED, PRIVATE_HINT, "%s is not a P-256 or Ed25519 private key", path);
}

/* The setting is for the identity alone: a key holder's or another user's key is asked for. */
static const char *command_for(const struct cli *cli, const char *key_path)
{
    const char *identity = setting_identity(cli);

    return identity && strcmp(identity, key_path) == 0 ? setting_passphrase_command(cli) : NULL;
}

static enum exit_code command_read(const struct cli *cli, const char *command,
                                   struct secret *ret_content)
{
    OWN(secret) struct secret content = {0};
    /* NOLINTNEXTLINE(cert-env33-c): it is the user's own command line. */
    FILE *output = popen(command, "re");
    ssize_t size = 0;

    if (!output) {
        return report_errno(cli, "run", "the passphrase-command");
    }
    /* Not through stdio, whose buffer nobody would wipe. */
    if (secret_new(SECRET_SIZE_MAX, &content) == STATUS_OK) {
        size = fd_read_all(fileno(output), content.data, content.size);
    }
    if (pclose(output) != 0 || size <= 0 ||
        secret_copy((struct view){content.data, (size_t)size}, ret_content) != STATUS_OK) {
        return report(cli, EXIT_DENIED,
                      "run it by hand: the first line of its output must be the passphrase",
                      "the passphrase-command failed or printed nothing");
    }
    return EXIT_DONE;
}

static enum exit_code key_decrypt(const struct cli *cli, const char *path, struct view pem,
                                  struct private_key **ret_key)
{
    const char *file = option_value(cli, "passphrase-file"), *command = command_for(cli, path);
    OWN(secret) struct secret content = {0}, passphrase = {0};
    char prompt[PATH_MAX + 32];
    struct view bytes;
    enum status status;

    (void)snprintf(prompt, sizeof prompt, "Passphrase of %s: ", path);
    CLI_TRY(file      ? file_load_secret(&cli->client, file, &content)
            : command ? command_read(cli, command, &content)
                      : ask(cli, prompt, &content));
    /* First the very bytes: keys exist whose passphrase ends with the CR of its file. */
    bytes = line_of(&content);
    status = private_key_of_pem(pem, bytes, ret_key);
    if (status == STATUS_DENIED) {
        CLI_TRY(of_content(cli, &content, &passphrase));
        if (!secret_equal(bytes, secret_view(&passphrase))) {
            status = private_key_of_pem(pem, secret_view(&passphrase), ret_key);
        }
    }
    if (status == STATUS_DENIED) {
        return report(cli, EXIT_DENIED,
                      file ? "the passphrase is the whole first line of --passphrase-file, "
                             "including any spaces, tabs and quotes"
                           : "",
                      "the passphrase of %s is wrong", path);
    }
    return status == STATUS_OK ? EXIT_DONE : report_no_key(cli, path);
}

enum exit_code key_load(const struct cli *cli, const char *path, struct private_key **ret_key)
{
    OWN(secret) struct secret text = {0}, pem = {0};
    OWN(public_key) struct public_key *public_half = NULL;
    struct pem_block block = {.label = ""};
    enum status status;

    CLI_TRY(key_block_load(&cli->client, path, "private key", PRIVATE_HINT, &text, &block));
    if (public_key_of_block(&block, &public_half)) {
        return report(cli, EXIT_FAILED, "give the file without .pub",
                      "%s is not a private key: it is a public key", path);
    }
    status = pem_block_print(&block, &pem);
    if (status == STATUS_OK) {
        status = private_key_of_pem(secret_view(&pem), (struct view){NULL, 0}, ret_key);
    }
    if (status == STATUS_DENIED) {
        return key_decrypt(cli, path, secret_view(&pem), ret_key);
    }
    return status == STATUS_OK ? EXIT_DONE : report_no_key(cli, path);
}

static enum exit_code new_passphrase(const struct cli *cli, const char *key_path,
                                     struct secret *ret_passphrase)
{
    const char *path = option_value(cli, "passphrase-file");
    OWN(secret) struct secret first = {0}, again = {0};
    char prompt[PATH_MAX + 32];

    (void)snprintf(prompt, sizeof prompt, "New passphrase of %s: ", key_path);
    CLI_TRY(path ? of_file(cli, path, &first) : ask(cli, prompt, &first));
    if (first.size < PASSPHRASE_SIZE_MIN) {
        return report(cli, EXIT_FAILED, "", "the passphrase has fewer than %d characters",
                      PASSPHRASE_SIZE_MIN);
    }
    if (!path) {
        CLI_TRY(ask(cli, "Once more: ", &again));
        if (!secret_equal(secret_view(&first), secret_view(&again))) {
            return report(cli, EXIT_FAILED, "", "the two passphrases differ");
        }
    }
    *ret_passphrase = TAKE(first);
    return EXIT_DONE;
}

static enum exit_code public_key_store(const struct cli *cli, const char *path, struct view spki)
{
    char text[BASE64_SIZE(SPKI_SIZE_MAX) + 1];

    base64_encode(spki, text);
    (void)strcat(text, "\n");
    return file_create(&cli->client, path, 0644, view_string(text));
}

enum exit_code key_store(const struct cli *cli, const char *path, const struct private_key *key)
{
    OWN(secret) struct secret passphrase = {0}, pem = {0};
    char public_path[PATH_MAX];

    if (snprintf(public_path, sizeof public_path, "%s.pub", path) >= (int)sizeof public_path) {
        return report_usage(cli, "the path %s is too long", path);
    }
    /* Before anybody thinks of a passphrase. */
    if (file_exists(path) || file_exists(public_path)) {
        const char *taken = file_exists(path) ? path : public_path;

        errno = EEXIST;
        return report_errno(cli, "write", taken);
    }
    if (option_is_set(cli, "no-passphrase")) {
        client_warn(&cli->client, "key-not-encrypted",
                    "%s is not encrypted: whoever can read the file has the key", path);
    } else {
        CLI_TRY(new_passphrase(cli, path, &passphrase));
    }
    if (private_key_to_pem(key, secret_view(&passphrase), &pem) != STATUS_OK) {
        return report_status(cli, "encode a key", STATUS_CRYPTO);
    }
    CLI_TRY(file_create(&cli->client, path, 0600, secret_view(&pem)));
    return public_key_store(cli, public_path, private_key_spki(key));
}

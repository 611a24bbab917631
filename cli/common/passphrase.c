#include "cli/common/passphrase.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

enum { PASSPHRASE_SIZE_MIN = 8 };

static enum exit_code new_passphrase(const struct cli *cli, const char *key_path,
                                     struct secret *ret_passphrase)
{
    const char *path = option_value(cli, "passphrase-file");
    OWN(secret) struct secret first = {0}, again = {0};
    char prompt[PATH_MAX + 32];

    (void)snprintf(prompt, sizeof prompt, "New passphrase of %s: ", key_path);
    CLI_TRY(path ? passphrase_of_file(&cli->client, path, &first)
                 : passphrase_ask(&cli->client, prompt, &first));
    if (first.size < PASSPHRASE_SIZE_MIN) {
        return report(cli, EXIT_FAILED, "", "the passphrase has fewer than %d characters",
                      PASSPHRASE_SIZE_MIN);
    }
    if (!path) {
        CLI_TRY(passphrase_ask(&cli->client, "Once more: ", &again));
        if (!secret_equal(secret_view(&first), secret_view(&again))) {
            return report(cli, EXIT_FAILED, "", "the two passphrases differ");
        }
    }
    *ret_passphrase = TAKE(first);
    return EXIT_DONE;
}

enum exit_code public_key_store(const struct cli *cli, const char *path, struct view spki)
{
    char text[BASE64_SIZE(SPKI_SIZE_MAX) + 1];

    base64_encode(spki, text);
    memcpy(text + strlen(text), "\n", sizeof "\n");
    return file_create(&cli->client, path, 0644, view_string(text));
}

enum exit_code key_store(const struct cli *cli, const char *path, const struct private_key *key)
{
    OWN(secret) struct secret passphrase = {0}, pem = {0};
    char public_path[PATH_MAX];

    CLI_TRY(path_extend(&cli->client, path, ".pub", public_path));
    /* Before anybody thinks of a passphrase. */
    if (file_exists(path) || file_exists(public_path)) {
        const char *taken = file_exists(path) ? path : public_path;

        return report(cli, EXIT_FAILED,
                      "tccpctl does not overwrite a key, which may be in use: name another file",
                      "cannot write %s: %s", taken, strerror(EEXIST));
    }
    if (option_is_set(cli, "no-passphrase")) {
        client_warn(&cli->client, "key-not-encrypted",
                    "%s is not encrypted: whoever can read the file has the key", path);
    } else {
        CLI_TRY(new_passphrase(cli, path, &passphrase));
    }
    CLI_TRY(
        cli_check(cli, "encode a key", private_key_to_pem(key, secret_view(&passphrase), &pem)));
    CLI_TRY(file_create(&cli->client, path, 0600, secret_view(&pem)));
    return public_key_store(cli, public_path, private_key_spki(key));
}

#include "lib/client/share/share_state.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/remember.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

enum exit_code share_state_locate(const struct client_context *client,
                                  const struct digest *perimeter_id, struct share_state *ret_state)
{
    char path[PATH_MAX];

    if (!remember_path(client, perimeter_id, ".share", path) ||
        strlen(path) >= sizeof ret_state->directory) {
        return client_fail(client, EXIT_FAILED, "set HOME or XDG_STATE_HOME",
                           "there is no directory for the state of key shares");
    }
    ret_state->client = client;
    memcpy(ret_state->directory, path, strlen(path) + 1);
    return EXIT_DONE;
}

struct share_path share_state_path(const struct share_state *state, const char *name,
                                   const struct digest *digest)
{
    struct share_path path;

    (void)snprintf(path.text, sizeof path.text, "%s/%s%s%s", state->directory, name,
                   digest ? "/" : "", digest ? hex_digest(digest).text : "");
    return path;
}

enum exit_code share_state_store(const struct share_state *state, const char *name,
                                 const struct digest *digest, struct view content)
{
    const struct share_path path = share_state_path(state, name, digest);

    folders_make(path.text);
    return file_store(state->client, path.text, 0600, content);
}

enum exit_code share_state_create(const struct share_state *state, const char *name,
                                  const struct digest *digest, struct view content,
                                  bool *ret_is_new)
{
    const struct share_path path = share_state_path(state, name, digest);
    struct client_failure failure;
    const struct client_context silent = {.failure = &failure};
    enum exit_code result;

    *ret_is_new = false;
    if (file_exists(path.text)) {
        return EXIT_DONE;
    }
    folders_make(path.text);
    result = file_create(&silent, path.text, 0600, content);
    *ret_is_new = result == EXIT_DONE;
    return file_exists(path.text) ? EXIT_DONE
                                  : client_fail_again(state->client, result, &failure, "");
}

static enum exit_code key_create(const struct share_state *state)
{
    const bool was_used = file_exists(share_state_path(state, "key.pub", NULL).text) ||
                          file_exists(share_state_path(state, "log", NULL).text);
    OWN(private_key) struct private_key *key = NULL;
    OWN(secret) struct secret pem = {0};
    bool is_new;

    CLIENT_TRY(
        client_check(state->client, "create a key", private_key_generate(KEY_ECDSA_P256, &key)));
    CLIENT_TRY(client_check(state->client, "encode a key",
                            private_key_to_pem(key, (struct view){0}, &pem)));
    CLIENT_TRY(share_state_create(state, "key", NULL, secret_view(&pem), &is_new));
    if (is_new && was_used) {
        client_alert(state->client, "share-key-new",
                     "%s has been used before but had no key, so a new one was created. It cannot "
                     "answer for VMs that name an earlier key: put that key back, or see \"Lost "
                     "key\" in tccp-share(1)",
                     state->directory);
    }
    return EXIT_DONE;
}

/* The file has to follow a key that the user has copied here. */
static enum exit_code public_file_update(const struct share_state *state,
                                         const struct private_key *key)
{
    char text[BASE64_SIZE(SPKI_SIZE_MAX) + 1];
    OWN(bytes) struct bytes present = {0};

    base64_encode(private_key_spki(key), text);
    memcpy(text + strlen(text), "\n", sizeof "\n");
    if (file_read_at(AT_FDCWD, share_state_path(state, "key.pub", NULL).text, sizeof text,
                     &present) == STATUS_OK &&
        view_equal(bytes_view(&present), view_string(text))) {
        return EXIT_DONE;
    }
    return share_state_store(state, "key.pub", NULL, view_string(text));
}

enum exit_code share_state_key(const struct share_state *state, struct private_key **ret_key)
{
    const struct share_path path = share_state_path(state, "key", NULL);
    OWN(private_key) struct private_key *key = NULL;
    OWN(secret) struct secret pem = {0};
    struct stat info;

    if (!file_exists(path.text)) {
        CLIENT_TRY(key_create(state));
    }
    CLIENT_TRY(file_load_secret(state->client, path.text, &pem));
    if (private_key_of_pem(secret_view(&pem), (struct view){0}, &key) != STATUS_OK ||
        private_key_algorithm(key) != KEY_ECDSA_P256) {
        return client_fail(state->client, EXIT_FAILED, "restore it from a copy",
                           "%s is not an unencrypted P-256 key", path.text);
    }
    if (stat(path.text, &info) == 0 && (info.st_mode & 077)) {
        client_warn(state->client, "share-key-readable", "only you should have access to %s",
                    path.text);
    }
    CLIENT_TRY(public_file_update(state, key));
    *ret_key = TAKE(key);
    return EXIT_DONE;
}

bool share_state_has_key(const struct share_state *state, const struct digest *key_id)
{
    const struct client_context silent = {.quiet = true};
    OWN(private_key) struct private_key *key = NULL;
    OWN(secret) struct secret pem = {0};
    struct digest found;

    if (file_load_secret(&silent, share_state_path(state, "key", NULL).text, &pem) != EXIT_DONE ||
        private_key_of_pem(secret_view(&pem), (struct view){0}, &key) != STATUS_OK) {
        return false;
    }
    found = sha256(private_key_spki(key));
    return digest_equal(&found, key_id);
}

enum exit_code share_state_public_key(const struct share_state *state, struct public_key **ret_key)
{
    OWN(private_key) struct private_key *key = NULL;

    CLIENT_TRY(share_state_key(state, &key));
    return client_check(state->client, "read the share's key", private_key_public(key, ret_key));
}

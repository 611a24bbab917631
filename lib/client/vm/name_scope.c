#include "lib/client/vm/name_scope.h"

#include "lib/client/base/key_file.h"
#include "lib/client/base/words.h"

#include <stdio.h>
#include <string.h>

enum {
    /* A stranger can try ids until one begins with a name such as 20261226, but not with 16 digits
     * of somebody else's choice. */
    FOREIGN_PREFIX_LENGTH_MIN = 16,
};

static bool begins_with(struct view id, const char *word, size_t length_min)
{
    char text[HEX_SIZE(SHA256_SIZE)];

    if (id.size != SHA256_SIZE || strlen(word) < length_min) {
        return false;
    }
    hex_encode(id, text);
    return strncmp(text, word, strlen(word)) == 0;
}

struct name_scope name_scope_of_customer(struct view key_id)
{
    struct name_scope scope = {.reach = REACH_ALL_IDS};

    if (key_id.size == SHA256_SIZE) {
        hex_encode(key_id, scope.key_id);
    }
    return scope;
}

static bool is_key_id(const char *word)
{
    const size_t length = strlen(word);

    return length >= FOREIGN_PREFIX_LENGTH_MIN && length < HEX_SIZE(SHA256_SIZE) &&
           strspn(word, "0123456789abcdef") == length;
}

/* A user's name may hold dots too, so a word is a file only if it cannot be meant otherwise. */
static bool is_key_file(const char *word)
{
    const char *suffix = strrchr(word, '.');

    return strchr(word, '/') ||
           (suffix && (strcmp(suffix, ".pub") == 0 || strcmp(suffix, ".pem") == 0));
}

static enum exit_code owner_read(const struct client_context *client, const char *word,
                                 struct name_scope *scope)
{
    OWN(public_key) struct public_key *key = NULL;
    struct digest key_id;

    if (is_key_id(word)) {
        (void)snprintf(scope->key_id, sizeof scope->key_id, "%s", word);
        return EXIT_DONE;
    }
    if (!is_key_file(word)) {
        scope->user = word;
        return client_check_typed(client, "--owner", TYPED_NAME, word);
    }
    CLIENT_TRY(public_key_load(client, word, &key));
    key_id = sha256(public_key_spki(key));
    hex_encode(digest_view(&key_id), scope->key_id);
    return EXIT_DONE;
}

enum exit_code name_scope_read(const struct client_session *session, struct name_scope *ret_scope)
{
    const struct client_context *client = session_context(session);
    const char *owner = client->owner;
    const struct digest caller = session_caller(session);

    if (owner) {
        *ret_scope = (struct name_scope){.reach = REACH_OWNER};
        return owner_read(client, owner, ret_scope);
    }
    *ret_scope = name_scope_of_customer(digest_view(&caller));
    if (session_is_staff(session)) {
        ret_scope->reach = REACH_ALL;
    }
    return EXIT_DONE;
}

bool name_scope_prefers(const struct name_scope *scope, struct listed_owner owner)
{
    return scope->user ? strcmp(scope->user, owner.name) == 0
                       : begins_with(owner.key_id, scope->key_id, FOREIGN_PREFIX_LENGTH_MIN);
}

bool name_scope_lists(const struct name_scope *scope, struct listed_owner owner)
{
    return scope->reach != REACH_OWNER || name_scope_prefers(scope, owner);
}

bool name_scope_matches(const struct name_scope *scope, const char *word, const char *name,
                        struct view id, struct listed_owner owner)
{
    if (scope->reach == REACH_ALL || name_scope_prefers(scope, owner)) {
        /* No name is as long as an id, unless the coordinator lies. */
        return (strcmp(name, word) == 0 && strlen(word) < HEX_SIZE(SHA256_SIZE) - 1) ||
               begins_with(id, word, ID_PREFIX_LENGTH_MIN);
    }
    return scope->reach == REACH_ALL_IDS && begins_with(id, word, FOREIGN_PREFIX_LENGTH_MIN);
}

struct phrase listed_owner_text(struct listed_owner owner)
{
    return phrase_of("%s (key %s)", *owner.name ? owner.name : "a removed user",
                     hex_short(owner.key_id).text);
}

struct scoped_name scoped_name_of(const struct client_context *client, const char *name)
{
    const char *owner = client->owner;
    OWN(writer) struct writer option = writer_new(SIZE_MAX);
    struct scoped_name scoped;

    if (owner) {
        writer_format(&option, " --owner");
        shell_word_write(&option, owner);
    }
    (void)snprintf(scoped.text, sizeof scoped.text, "%s%.*s", name, (int)option.size,
                   option.size ? (const char *)option.data : "");
    return scoped;
}

enum exit_code name_scope_report_other(const struct client_context *client, const char *kind,
                                       const char *word, struct listed_owner owner)
{
    const char *given = client->owner;
    char hint[sizeof(struct phrase) + 160];

    (void)snprintf(hint, sizeof hint,
                   "%s has one of that name; if you know that key and mean its %s, use --owner %s",
                   listed_owner_text(owner).text, kind, hex_short(owner.key_id).text);
    (void)client_fail(client, EXIT_NOT_FOUND, hint, "%s %s no %s %s", given ?: "you",
                      given ? "has" : "have", kind, word);
    return EXIT_NOT_FOUND;
}

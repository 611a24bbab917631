#include "lib/client/vm/former_keys.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"

#include <fcntl.h>
#include <limits.h>
#include <string.h>

enum { FORMER_KEYS_SIZE_MAX = 256 * SHA256_SIZE };

/* The file is a sequence of key ids. */
static bool former_keys_locate(const struct client_context *client, const struct digest *key_id,
                               char ret_path[PATH_MAX])
{
    return client_state_path(client, phrase_of("former-keys/%s", hex_digest(key_id).text).text,
                             ret_path);
}

/* A file that cannot be read vouches for no key. */
static struct bytes former_keys_load(const struct client_context *client,
                                     const struct digest *key_id)
{
    struct bytes ids = {0};
    char path[PATH_MAX];

    if (former_keys_locate(client, key_id, path)) {
        (void)!file_read_at(AT_FDCWD, path, FORMER_KEYS_SIZE_MAX, &ids);
    }
    return ids;
}

bool is_or_was_key_of(const struct client_context *client, const struct digest *present,
                      const struct digest *key_id)
{
    OWN(bytes) struct bytes ids = former_keys_load(client, present);
    bool is_found = digest_equal(present, key_id);

    for (size_t at = 0; at + SHA256_SIZE <= ids.size; at += SHA256_SIZE) {
        is_found |= memcmp(ids.data + at, key_id->bytes, SHA256_SIZE) == 0;
    }
    return is_found;
}

enum exit_code former_key_record(const struct client_context *client, const struct digest *present,
                                 const struct digest *former)
{
    OWN(bytes) struct bytes known = former_keys_load(client, present);
    OWN(bytes) struct bytes earlier = former_keys_load(client, former);
    OWN(writer) struct writer ids = writer_new(FORMER_KEYS_SIZE_MAX);
    char path[PATH_MAX];

    if (is_or_was_key_of(client, present, former) || !former_keys_locate(client, present, path)) {
        return EXIT_DONE;
    }
    writer_view(&ids, digest_view(former));
    writer_view(&ids, bytes_view(&known));
    writer_view(&ids, bytes_view(&earlier));
    CLIENT_TRY(client_check(client, "record your former key", ids.status));
    folders_make(path);
    return file_store(client, path, 0600, (struct view){ids.data, ids.size});
}

/* The image store that the coordinator names, as this customer can use it
 * (docs/operate/image-store.md). Transfers report their progress, and can be cancelled. */
#ifndef TCCP_CLIENT_STORE_CLIENT_H
#define TCCP_CLIENT_STORE_CLIENT_H

#include "lib/client/base/meter.h"
#include "lib/client/session/session.h"
#include "lib/objects/objects.h"

/* Must not be moved once it is open. Its session has to outlast its transfers. */
struct store_client {
    const struct client_context *client;
    struct client_session *session;
    bool nodes_have_login;
    bool replaces;     /* Uploads overwrite what the store has. */
    bool is_impatient; /* A store that does not answer costs only a few seconds. */
    struct image_store config;
    struct digest customer;
    struct bytes ca;
    struct objects *objects; /* NULL: there is no store */
    struct meter meter;
    const struct image_progress *progress;
};
void store_client_free(struct store_client *store);
DEFINE_OWN_VALUE(store_client, store_client_free)

/* Asks the coordinator, and succeeds also if it names no store. *store is zeroes apart from
 * `replaces` and `is_impatient`, and has to be freed in either case. */
enum exit_code store_client_open(struct client_session *session, struct store_client *store);

/* Instead, for an owner's own bucket. The caller has set `client`, `config` and `ca`. */
WARN_UNUSED enum status store_client_connect(struct store_client *store);

static inline bool store_client_has_login(const struct store_client *store)
{
    return store->config.login[0] != '\0';
}

/* The directory of the store that an image's location names; NULL if it names none. */
const char *store_client_directory(const struct store_client *store, const char *location);

/* As objects_put() and objects_get(), of a file in a directory; NULL: `name` is the whole path. */
WARN_UNUSED enum status store_client_put(struct store_client *store, const char *directory,
                                         const char *name, const struct object_source *source,
                                         bool *ret_was_sent, struct refusal *ret_refusal);
WARN_UNUSED enum status store_client_get(struct store_client *store, const char *directory,
                                         const char *name, const struct object_sink *sink,
                                         struct refusal *ret_refusal);
/* Uploads a small file from memory. */
WARN_UNUSED enum status store_client_save(struct store_client *store, const char *directory,
                                          const char *name, struct view content,
                                          struct refusal *ret_refusal);
/* Downloads a small file into memory. STATUS_UNTRUSTED: it has another digest. */
WARN_UNUSED enum status store_client_load(struct store_client *store, const char *directory,
                                          const char *name, const struct digest *digest,
                                          size_t size_max, struct bytes *ret_content,
                                          struct refusal *ret_refusal);

/* Reports a failure of one of these; EXIT_DONE for STATUS_OK. `what`: "upload the image". */
enum exit_code store_client_report(const struct store_client *store, const char *what,
                                   enum status status, const struct refusal *refusal);

#endif

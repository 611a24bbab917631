#include "lib/client/image/store_client.h"

#include "lib/base/protobuf.h"
#include "lib/client/image/image_work.h"

#include <stdio.h>
#include <string.h>

enum {
    PATIENCE_S = 60,
    SHORT_PATIENCE_S = 4,
    PATH_SIZE = sizeof(struct object_path) + OBJECT_NAME_SIZE
};

void store_client_free(struct store_client *store)
{
    objects_close(store->objects);
    bytes_free(&store->ca);
    image_store_wipe(&store->config);
}

static bool on_progress(void *argument, uint64_t done, uint64_t total)
{
    const struct store_client *store = argument;

    image_progress_tell(store->progress, done, total);
    return !client_is_cancelled(store->client);
}

static void on_retry(void *argument, const char *reason)
{
    const struct store_client *store = argument;

    meter_end(&store->meter);
    client_note(store->client, "the %s is not available (%s): trying again ...",
                store->session ? "image store" : "bucket", reason);
}

/* A long transfer can outlast a temporary login, which the operator replaces on the members. */
static bool renew_login(void *argument)
{
    struct store_client *store = argument;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(image_store) struct image_store fresh = {.url = ""};

    session_begin_anew(store->session);
    if (session_ask_if_known(store->session, "renew the login to the image store",
                             ADMIN_EMPTY(image_store_get), &response) != EXIT_DONE ||
        !response || !image_store_of_message(response->image_store, &fresh) ||
        strcmp(fresh.url, store->config.url) != 0 ||
        image_store_has_same_login(&fresh, &store->config)) {
        return false;
    }
    store->config = fresh;
    return true;
}

enum status store_client_connect(struct store_client *store)
{
    const unsigned patience_s = store->is_impatient ? SHORT_PATIENCE_S : PATIENCE_S;

    return objects_open(&(struct objects_config){.store = &store->config,
                                                 .ca = bytes_view(&store->ca),
                                                 .patience_s = patience_s,
                                                 .replaces = store->replaces,
                                                 .holds_backups = !store->session,
                                                 .on_progress = on_progress,
                                                 .on_retry = on_retry,
                                                 .renew_login = store->session ? renew_login : NULL,
                                                 .argument = store},
                        &store->objects);
}

static enum status answer_take(struct store_client *store, Tccp__AdminResponse *response)
{
    if (!image_store_of_message(response->image_store, &store->config)) {
        return STATUS_MALFORMED;
    }
    store->nodes_have_login = response->image_store->nodes_have_login;
    store->ca = protobuf_take(&response->image_store->ca);
    return *store->config.url ? store_client_connect(store) : STATUS_OK;
}

enum exit_code store_client_open(struct client_session *session, struct store_client *store)
{
    static const char what[] = "ask for the image store";
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    store->session = session;
    store->client = session_context(session);
    CLIENT_TRY(session_ask_if_known(session, what, ADMIN_EMPTY(image_store_get), &response));
    if (!response) {
        return EXIT_DONE;
    }
    store->customer = session_caller(session);
    return client_check(store->client, what, answer_take(store, response));
}

const char *store_client_directory(const struct store_client *store, const char *location)
{
    return image_store_directory(&store->config, location);
}

static void transfer_begin(struct store_client *store, const char *directory, const char *name,
                           char ret_path[PATH_SIZE])
{
    (void)snprintf(ret_path, PATH_SIZE, "%s%s%s", directory ?: "", directory ? "/" : "", name);
    store->progress = meter_begin(store->client, &store->meter);
}

static enum status transfer_end(struct store_client *store, enum status status)
{
    meter_end(&store->meter);
    store->progress = NULL;
    return status;
}

enum status store_client_put(struct store_client *store, const char *directory, const char *name,
                             const struct object_source *source, bool *ret_was_sent,
                             struct refusal *ret_refusal)
{
    char path[PATH_SIZE];

    transfer_begin(store, directory, name, path);
    return transfer_end(store,
                        objects_put(store->objects, path, source, ret_was_sent, ret_refusal));
}

enum status store_client_get(struct store_client *store, const char *directory, const char *name,
                             const struct object_sink *sink, struct refusal *ret_refusal)
{
    char path[PATH_SIZE];

    transfer_begin(store, directory, name, path);
    return transfer_end(store, objects_get(store->objects, path, sink, ret_refusal));
}

enum status store_client_save(struct store_client *store, const char *directory, const char *name,
                              struct view content, struct refusal *ret_refusal)
{
    const struct object_source source = object_source_of_view(&content);
    bool was_sent;

    return store_client_put(store, directory, name, &source, &was_sent, ret_refusal);
}

static enum status memory_write(void *argument, struct view data)
{
    struct writer *writer = argument;

    writer_view(writer, data);
    return writer->status;
}

enum status store_client_load(struct store_client *store, const char *directory, const char *name,
                              const struct digest *digest, size_t size_max,
                              struct bytes *ret_content, struct refusal *ret_refusal)
{
    OWN(writer) struct writer content = writer_new(size_max);
    struct digest found;

    TRY(store_client_get(store, directory, name,
                         &(struct object_sink){size_max, memory_write, &content}, ret_refusal));
    found = sha256((struct view){content.data, content.size});
    return digest_equal(&found, digest) ? writer_take(&content, ret_content) : STATUS_UNTRUSTED;
}

enum exit_code store_client_report(const struct store_client *store, const char *what,
                                   enum status status, const struct refusal *refusal)
{
    if (status == STATUS_OK) {
        return EXIT_DONE;
    }
    if (status == STATUS_CLOSED) {
        return image_fail_cancelled(store->client);
    }
    return client_fail_either(store->client, phrase_of("%s (%s)", what, store->config.url).text,
                              status, refusal);
}

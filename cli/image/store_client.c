#include "cli/image/store_client.h"

#include "cli/image/image_work.h"

#include "lib/base/protobuf.h"
#include "lib/image/tool.h"

#include <stdio.h>
#include <string.h>

enum { PATIENCE_S = 60, PATH_SIZE = sizeof(struct object_path) + OBJECT_NAME_SIZE };

void store_client_free(struct store_client *client)
{
    objects_close(client->objects);
    bytes_free(&client->ca);
    image_store_wipe(&client->store);
}

static bool on_progress(void *argument, uint64_t done, uint64_t total)
{
    const struct store_client *client = argument;

    image_progress_tell(client->progress, done, total);
    return !interruption_waits();
}

static void on_retry(void *argument, const char *reason)
{
    const struct store_client *client = argument;

    meter_end(&client->meter);
    note(client->cli, "the image store is not available (%s): trying again ...", reason);
}

static enum status answer_take(struct store_client *client, Tccp__AdminResponse *response)
{
    if (!image_store_of_message(response->image_store, &client->store)) {
        return STATUS_MALFORMED;
    }
    client->ca = protobuf_take(&response->image_store->ca);
    return !*client->store.url
               ? STATUS_OK
               : objects_open(
                     &(struct objects_config){.store = &client->store,
                                              .ca = bytes_view(&client->ca),
                                              .patience_s = PATIENCE_S,
                                              .replaces = option_is_set(client->cli, "replace"),
                                              .on_progress = on_progress,
                                              .on_retry = on_retry,
                                              .argument = client},
                     &client->objects);
}

enum exit_code store_client_open(const struct cli *cli, struct client_session *session,
                                 struct store_client *client)
{
    static const char what[] = "ask for the image store";
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__ImageStoreGet get = TCCP__IMAGE_STORE_GET__INIT;
    enum status status;

    client->cli = cli;
    CLI_TRY(
        session_ask_if_known(cli, session, what, ADMIN_REQUEST(image_store_get, &get), &response));
    if (!response) {
        return EXIT_DONE;
    }
    client->customer = session_caller(session);
    status = answer_take(client, response);
    return status == STATUS_OK ? EXIT_DONE : report_status(cli, what, status);
}

enum exit_code session_ask_if_known(const struct cli *cli, struct client_session *session,
                                    const char *what, Tccp__AdminRequest *request,
                                    Tccp__AdminResponse **ret_response)
{
    enum exit_code exit_code;

    session_keep_refusals(session, true);
    exit_code = session_ask(session, SESSION_READ, what, request, ret_response);
    session_keep_refusals(session, false);
    if (exit_code == EXIT_DONE || session_refusal(session) == REFUSAL_NONE) {
        return exit_code;
    }
    /* The first release calls an unknown request malformed. */
    return session_refusal(session) == REFUSAL_VERSION ||
                   session_refusal(session) == REFUSAL_MALFORMED
               ? EXIT_DONE
               : report_refusal(cli, what, session_refusal_said(session));
}

const char *store_client_directory(const struct store_client *client, const char *location)
{
    const size_t length = strlen(client->store.url);
    const char *directory;

    if (!client->objects || strncmp(location, client->store.url, length) != 0 ||
        location[length] != '/') {
        return NULL;
    }
    directory = location + length + 1;
    return strlen(directory) < sizeof(struct object_path) &&
                   directory[strspn(directory, "0123456789abcdef/")] == '\0'
               ? directory
               : NULL;
}

static void transfer_begin(struct store_client *client, const char *directory, const char *name,
                           char ret_path[PATH_SIZE])
{
    (void)snprintf(ret_path, PATH_SIZE, "%s%s%s", directory ?: "", directory ? "/" : "", name);
    client->progress = meter_begin(&client->cli->client, &client->meter);
}

static enum status transfer_end(struct store_client *client, enum status status)
{
    meter_end(&client->meter);
    client->progress = NULL;
    return status;
}

enum status store_client_put(struct store_client *client, const char *directory, const char *name,
                             const struct object_source *source, bool *ret_was_sent,
                             struct refusal *ret_refusal)
{
    char path[PATH_SIZE];

    transfer_begin(client, directory, name, path);
    return transfer_end(client,
                        objects_put(client->objects, path, source, ret_was_sent, ret_refusal));
}

enum status store_client_get(struct store_client *client, const char *directory, const char *name,
                             const struct object_sink *sink, struct refusal *ret_refusal)
{
    char path[PATH_SIZE];

    transfer_begin(client, directory, name, path);
    return transfer_end(client, objects_get(client->objects, path, sink, ret_refusal));
}

enum status store_client_save(struct store_client *client, const char *directory, const char *name,
                              struct view content, struct refusal *ret_refusal)
{
    const struct object_source source = object_source_of_view(&content);
    bool was_sent;

    return store_client_put(client, directory, name, &source, &was_sent, ret_refusal);
}

static enum status memory_write(void *argument, struct view data)
{
    struct writer *writer = argument;

    writer_view(writer, data);
    return writer->status;
}

enum status store_client_load(struct store_client *client, const char *directory, const char *name,
                              const struct digest *digest, size_t size_max,
                              struct bytes *ret_content, struct refusal *ret_refusal)
{
    OWN(writer) struct writer content = writer_new(size_max);
    struct digest found;

    TRY(store_client_get(client, directory, name,
                         &(struct object_sink){size_max, memory_write, &content}, ret_refusal));
    found = sha256((struct view){content.data, content.size});
    return digest_equal(&found, digest) ? writer_take(&content, ret_content) : STATUS_UNTRUSTED;
}

enum exit_code store_client_report(const struct store_client *client, const char *what,
                                   enum status status, const struct refusal *refusal)
{
    char whole[IMAGE_STORE_URL_LENGTH_MAX + 160];

    if (status == STATUS_OK) {
        return EXIT_DONE;
    }
    if (status == STATUS_CLOSED) {
        return report_interruption(client->cli);
    }
    (void)snprintf(whole, sizeof whole, "%s (%s)", what, client->store.url);
    return report_either(client->cli, whole, status, refusal);
}

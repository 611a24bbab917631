#include "nodeagent/helpers/fetch/store_link.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static bool store_read_lines(struct image_store *ret_store)
{
    char text[sizeof *ret_store + 1] = "", *rest = text;
    const char *url, *region, *login;

    if (pread(FETCH_INPUT_FD, text, sizeof text - 1, 0) <= 0) {
        return false;
    }
    url = strsep(&rest, "\n");
    region = strsep(&rest, "\n");
    login = strsep(&rest, "\n");
    return login && image_store_set_url(ret_store, view_string(url)) &&
           image_store_set_region(ret_store, view_string(region)) &&
           image_store_set_login(ret_store, view_string(login));
}

static bool may_connect(void *argument, const struct sockaddr *address)
{
    const struct store_link *link = argument;

    return download_may_connect(&link->order->reach, address);
}

bool store_link_progress(struct store_link *link, uint64_t done, uint64_t total)
{
    const struct fetch_progress progress = {done, total};

    if (done > link->done && !link->is_moving) {
        link->is_moving = true;
        download_notify(link->order, "");
    }
    link->done = done > link->done ? done : link->done;
    return total == 0 || !link->writes_progress ||
           (lseek(link->order->fd, 0, SEEK_SET) == 0 &&
            write(link->order->fd, &progress, sizeof progress) == sizeof progress);
}

static bool on_progress(void *argument, uint64_t done, uint64_t total)
{
    return store_link_progress(argument, done, total);
}

static void on_retry(void *argument, const char *reason)
{
    struct store_link *link = argument;

    link->is_moving = false;
    download_notify(link->order, reason);
}

enum status store_link_open(struct store_link *link)
{
    const struct objects_config config = {.store = &link->store,
                                          .ca = link->ca,
                                          .ca_path =
                                              link->ca.size > 0 ? NULL : link->order->ca_path,
                                          .patience_s = link->order->patience_s,
                                          .holds_backups = link->title != NULL,
                                          .replaces = link->replaces,
                                          .may_connect = may_connect,
                                          .on_progress = on_progress,
                                          .on_retry = on_retry,
                                          .argument = link};

    return store_read_lines(&link->store) ? objects_open(&config, &link->objects)
                                          : STATUS_MALFORMED;
}

enum fetch_exit store_link_finish(struct store_link *link, enum status status,
                                  const struct refusal *refusal, char ret_why[DOWNLOAD_WHY_SIZE])
{
    static const enum fetch_exit exits[] = {[OBJECTS_OTHER] = FETCH_FAILED,
                                            [OBJECTS_UNAVAILABLE] = FETCH_UNAVAILABLE,
                                            [OBJECTS_DENIED] = FETCH_DENIED};
    const enum objects_failure failure =
        status == STATUS_REFUSED ? objects_last_failure(link->objects) : OBJECTS_OTHER;

    objects_close(TAKE(link->objects));
    (void)snprintf(ret_why, DOWNLOAD_WHY_SIZE, "%.20s: %.170s", link->title ?: "the image store",
                   status == STATUS_REFUSED ? refusal->detail : status_text(status));
    return status == STATUS_OK ? FETCH_WHOLE : exits[failure];
}

struct blob_file {
    int fd, error;
};

static enum status blob_append(void *argument, struct view data)
{
    struct blob_file *file = argument;

    for (size_t done = 0; done < data.size;) {
        const ssize_t count = write(file->fd, data.data + done, data.size - done);

        if (count <= 0) {
            file->error = errno;
            return STATUS_IO;
        }
        done += (size_t)count;
    }
    return STATUS_OK;
}

enum fetch_exit store_link_download(const struct download_order *order,
                                    char ret_why[DOWNLOAD_WHY_SIZE])
{
    struct store_link link = {.order = order};
    struct blob_file file = {.fd = order->fd};
    char path[sizeof(struct object_path) + OBJECT_NAME_SIZE];
    struct refusal refusal = {0};
    enum status status = store_link_open(&link);
    const char *directory = image_store_directory(&link.store, order->location);
    enum fetch_exit result;

    if (status != STATUS_OK || !directory) {
        return store_link_finish(&link, STATUS_MALFORMED, &refusal, ret_why);
    }
    (void)snprintf(path, sizeof path, "%s%s%s", directory,
                   order->location[strlen(order->location) - 1] == '/' ? "" : "/", order->name);
    status = objects_get_rest(link.objects, path, order->present,
                              &(struct object_sink){order->size, blob_append, &file}, &refusal);
    result = store_link_finish(&link, status, &refusal, ret_why);
    if (status == STATUS_TOO_LARGE) {
        (void)snprintf(ret_why, DOWNLOAD_WHY_SIZE,
                       "the store's file is longer than its manifest says");
        return FETCH_OTHER_SIZE;
    }
    if (file.error != 0) {
        (void)snprintf(ret_why, DOWNLOAD_WHY_SIZE, "the node cannot store it: %s",
                       strerror(file.error));
    }
    return result;
}

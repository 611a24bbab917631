#include "nodeagent/helpers/rbd/ceph_client.h"

#include "lib/base/arithmetic.h"
#include "lib/disk/store_image.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

enum { LIST_COUNT_FIRST = 1024 };

/* The build makes this from the file pinned-settings. librados has no call that lists them. */
extern const char pinned_settings[];

void ceph_client_reply(const struct pool_reply *reply)
{
    (void)TEMP_FAILURE_RETRY(send(POOL_SOCKET_FD, reply, sizeof *reply, MSG_NOSIGNAL));
}

static char *call_data(const struct ceph_client *client)
{
    return (char *)client->memory + POOL_RING_SIZE;
}

/* Monitors push their settings to running clients. The libraries abort if one needs a system call
 * that the filter denies, which would end a VM. A setting that the client has made takes
 * precedence, so each is set to the value that it has. No release of Ceph knows all the names. */
static void defaults_pin(rados_t cluster)
{
    char name[128], value[1024];
    int length;

    for (const char *at = pinned_settings; sscanf(at, "%127s%n", name, &length) == 1;
         at += length) {
        if (rados_conf_get(cluster, name, value, sizeof value) == 0) {
            (void)rados_conf_set(cluster, name, value);
        }
    }
}

static int settings_apply(rados_t cluster, const struct pool_login *login)
{
    const char *const settings[][2] = {
        {"mon_host", login->monitors},
        {"key", login->key},
        {"keyring", ""},
        {"admin_socket", ""},
        {"log_file", ""},
        {"ms_async_op_threads", "1"},
        /* A write must be durable when it is answered, because the engine sends no flush. */
        {"rbd_cache", "false"},
        {"rbd_plugins", ""},
        /* The engine has merged its writes already, and the default scheduler delays them. */
        {"rbd_io_scheduler", "none"},
        /* librbd's own entry would expire after an hour, and replace that of ceph_lock.c. */
        {"rbd_blocklist_on_break_lock", "false"},
    };
    int result = 0;

    defaults_pin(cluster);
    for (size_t i = 0; i < ARRAY_SIZE(settings) && result == 0; i++) {
        result = rados_conf_set(cluster, settings[i][0], settings[i][1]);
    }
    return result;
}

int ceph_client_connect(struct ceph_client *client)
{
    struct pool_login login;
    rados_ioctx_t pool;
    int result;

    memcpy(&login, call_data(client), sizeof login);
    login.monitors[sizeof login.monitors - 1] = login.pool[sizeof login.pool - 1] = '\0';
    login.user[sizeof login.user - 1] = login.key[sizeof login.key - 1] = '\0';
    result = rados_create(&client->cluster, login.user);
    result = result ?: settings_apply(client->cluster, &login);
    result = result ?: rados_connect(client->cluster);
    /* Ceph answers a key that it cannot decode or decrypt in several ways. */
    if (result == -EPERM || result == -EINVAL || result == -EIO) {
        return -EACCES;
    }
    result = result ?: rados_ioctx_create(client->cluster, login.pool, &pool);
    if (result == 0) {
        /* Otherwise a write to a full pool would wait, and look like an outage. */
        rados_set_pool_full_try(pool);
        client->pool = pool;
    }
    return result;
}

rbd_image_options_t ceph_client_image_options(void)
{
    rbd_image_options_t options;

    rbd_image_options_create(&options);
    (void)rbd_image_options_set_uint64(options, RBD_IMAGE_OPTION_FORMAT, 2);
    /* With an object map, removing or rolling back a sparse image takes time only for its data. */
    (void)rbd_image_options_set_uint64(options, RBD_IMAGE_OPTION_FEATURES,
                                       RBD_FEATURE_LAYERING | RBD_FEATURE_EXCLUSIVE_LOCK |
                                           RBD_FEATURE_OBJECT_MAP | RBD_FEATURE_FAST_DIFF);
    return options;
}

static int image_create(const struct ceph_client *client, const char *name)
{
    rbd_image_options_t options = ceph_client_image_options();
    const int result = rbd_create4(client->pool, name, store_image_size_for(0), options);

    rbd_image_options_destroy(options);
    /* librbd needs this object to remove an image, and could not create it in a full pool. */
    if (result == 0) {
        (void)rados_append(client->pool, "rbd_trash", "", 0);
    }
    return result;
}

static int image_empty(rbd_image_t image)
{
    enum { STEP_SIZE = 1 << 30 };
    uint64_t size = 0;
    int result = rbd_get_size(image, &size);

    for (uint64_t offset = 0; result >= 0 && offset < size; offset += STEP_SIZE) {
        result = rbd_discard(image, offset, min_u64(size - offset, STEP_SIZE));
    }
    return result < 0 ? result : 0;
}

/* If librbd lacks the space to move the image into its trash, it removes nothing, and reports
 * success or a missing image. Emptying the image then frees its space, and the caller has to try
 * again. */
static int image_remove(const struct ceph_client *client, const char *name)
{
    rbd_image_t image;
    int result = rbd_remove(client->pool, name);

    if (result != 0 && result != -ENOENT) {
        return result;
    }
    result = rbd_open(client->pool, name, &image, NULL);
    if (result != 0) {
        return result == -ENOENT ? 0 : result;
    }
    result = image_empty(image);
    (void)rbd_close(image);
    return result ?: -ENOSPC;
}

static int compare_names(const void *left, const void *right)
{
    return strcmp(((const rbd_image_spec_t *)left)->name, ((const rbd_image_spec_t *)right)->name);
}

static int images_list(const struct ceph_client *client, const char *after, uint64_t *ret_count)
{
    struct pool_name *names = (struct pool_name *)call_data(client);
    rbd_image_spec_t *images = NULL;
    size_t count = LIST_COUNT_FIRST;
    int result;

    do {
        free(images);
        images = calloc(count, sizeof *images);
        result = images ? rbd_list2(client->pool, images, &count) : -ENOMEM;
    } while (result == -ERANGE);
    if (result == 0) {
        qsort(images, count, sizeof *images, compare_names);
        for (size_t i = 0; i < count && *ret_count < POOL_NAME_PAGE_COUNT; i++) {
            if (strcmp(images[i].name, after) > 0 && strlen(images[i].name) < POOL_NAME_SIZE) {
                (void)snprintf(names[(*ret_count)++].text, POOL_NAME_SIZE, "%s", images[i].name);
            }
        }
        rbd_image_spec_list_cleanup(images, count);
    }
    free(images);
    return result;
}

static int object_get(const struct ceph_client *client, const char *name, struct pool_reply *reply)
{
    rados_read_op_t operation = rados_create_read_op();
    size_t size = 0;
    time_t changed_s = 0;
    int result;

    rados_read_op_stat(operation, NULL, &changed_s, NULL);
    rados_read_op_read(operation, 0, POOL_CALL_SIZE, call_data(client), &size, NULL);
    result = rados_read_op_operate(operation, client->pool, name, 0);
    rados_release_read_op(operation);
    reply->values[0] = size;
    reply->values[1] = (uint64_t)changed_s;
    return result;
}

/* A figure that is missing or negative counts as 0. */
static uint64_t figure_get(const json_t *figures, const char *name)
{
    const json_int_t value = json_integer_value(json_object_get(figures, name));

    return value > 0 ? (uint64_t)value : 0;
}

/* Unlike the cluster's raw space, these figures allow for replicas and device classes. They stay 0
 * until a Ceph manager has reported them. */
static int space_measure(const struct ceph_client *client, struct pool_reply *reply)
{
    const char *command = "{\"prefix\": \"df\", \"detail\": \"detail\", \"format\": \"json\"}";
    char *text = NULL;
    size_t size = 0, index;
    const int result =
        rados_mon_command(client->cluster, &command, 1, "", 0, &text, &size, NULL, NULL);
    json_t *report = result == 0 ? json_loadb(text, size, 0, NULL) : NULL, *pool;

    json_array_foreach(json_object_get(report, "pools"), index, pool)
    {
        const json_t *figures = json_object_get(pool, "stats");
        const uint64_t stored = figure_get(figures, "stored");
        const uint64_t quota = figure_get(figures, "quota_bytes") ?: UINT64_MAX;

        if (figure_get(pool, "id") == (uint64_t)rados_ioctx_get_id(client->pool)) {
            reply->values[0] = min_u64(stored + figure_get(figures, "max_avail"), quota);
            reply->values[1] = reply->values[0] - min_u64(stored, reply->values[0]);
        }
    }
    json_decref(report);
    rados_buffer_free(text);
    return result;
}

int ceph_client_do(const struct ceph_client *client, const struct pool_request *request,
                   struct pool_reply *reply)
{
    struct pool_name other;

    switch (request->kind) {
    case POOL_REQUEST_CREATE:
        return image_create(client, request->name);
    case POOL_REQUEST_RENAME:
        (void)snprintf(other.text, sizeof other.text, "%.*s", POOL_NAME_SIZE - 1,
                       call_data(client));
        return rbd_rename(client->pool, request->name, other.text);
    case POOL_REQUEST_REMOVE:
        return image_remove(client, request->name);
    case POOL_REQUEST_LIST:
        return images_list(client, request->name, &reply->values[0]);
    case POOL_REQUEST_GET:
        return object_get(client, request->name, reply);
    case POOL_REQUEST_PUT:
        return request->size > POOL_CALL_SIZE ? -EINVAL
                                              : rados_write_full(client->pool, request->name,
                                                                 call_data(client), request->size);
    case POOL_REQUEST_DELETE:
        return rados_remove(client->pool, request->name);
    case POOL_REQUEST_SPACE:
        return space_measure(client, reply);
    default: /* a request about the open image, or of a later release */
        return -EOPNOTSUPP;
    }
}

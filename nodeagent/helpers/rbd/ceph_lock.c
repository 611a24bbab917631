#include "nodeagent/helpers/rbd/ceph_lock.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BLOCKLIST_SECONDS "1500000000.0"

enum { ADDRESS_SIZE = 128, WATCHER_COUNT_MAX = 64 };

/* A client's address and nonce, as in "192.0.2.1:0/123456". It is empty for none. */
struct client_address {
    char text[ADDRESS_SIZE];
};

/* Ceph writes one address with or without a type, such as "v1:", and in brackets if it is a list.
 * The nonce alone tells clients apart well enough, and is the same in every form. */
static bool is_same_client(const char *one, const char *other)
{
    const char *one_nonce = strrchr(one, '/'), *other_nonce = strrchr(other, '/');

    return one_nonce && other_nonce &&
           strtoul(one_nonce + 1, NULL, 10) == strtoul(other_nonce + 1, NULL, 10);
}

static struct pool_name holder_name(const char *image)
{
    struct pool_name name;

    (void)snprintf(name.text, sizeof name.text, "%s.holder", image);
    return name;
}

static int own_address(const struct ceph_client *client, struct client_address *ret_address)
{
    char *text = NULL;
    const int result = rados_getaddrs(client->cluster, &text);

    (void)snprintf(ret_address->text, ADDRESS_SIZE, "%s", text ?: "");
    free(text);
    return result;
}

static int owner_find(rbd_image_t image, struct client_address *ret_address)
{
    rbd_lock_mode_t mode;
    char *owner = NULL;
    size_t count = 1;
    const int result = rbd_lock_get_owners(image, &mode, &owner, &count);

    if (result == 0 && count > 0) {
        (void)snprintf(ret_address->text, ADDRESS_SIZE, "%s", owner);
        rbd_lock_get_owners_cleanup(&owner, count);
    }
    return result == -ENOENT ? 0 : result;
}

static int holder_find(const struct ceph_client *client, const char *name,
                       struct client_address *ret_address)
{
    const int size =
        rados_read(client->pool, holder_name(name).text, ret_address->text, ADDRESS_SIZE - 1, 0);

    return size >= 0 || size == -ENOENT ? 0 : size;
}

/* Ceph drops the watch of a client that has been silent for 30 s. */
static bool is_watching(rbd_image_t image, const char *address)
{
    rbd_image_watcher_t watchers[WATCHER_COUNT_MAX];
    size_t count = WATCHER_COUNT_MAX;
    bool is_found = false;

    if (rbd_watchers_list(image, watchers, &count) != 0) {
        return true;
    }
    for (size_t i = 0; i < count; i++) {
        is_found |= is_same_client(watchers[i].addr, address);
    }
    rbd_watchers_list_cleanup(watchers, count);
    return is_found;
}

/* rados_blocklist_add() of Ceph 16 fails with any expiry but the default. */
static int fence(const struct ceph_client *client, const char *address)
{
    char command[2 * ADDRESS_SIZE];
    const char *commands[] = {command};
    int result;

    /* Without a nonce, the entry would shut out every client on that host. */
    if (address[strspn(address, "0123456789abcdefv.:/[]")] != '\0' || !strchr(address, '/') ||
        is_same_client(address, "/0")) {
        return -EINVAL;
    }
    (void)snprintf(command, sizeof command,
                   "{\"prefix\": \"osd blocklist\", \"blocklistop\": \"add\", \"addr\": \"%s\", "
                   "\"expire\": " BLOCKLIST_SECONDS "}",
                   address);
    result = rados_mon_command(client->cluster, commands, 1, "", 0, NULL, NULL, NULL, NULL);
    /* From then on our requests carry the new map, so an OSD that serves one has the entry too. */
    return result ?: rados_wait_for_latest_osdmap(client->cluster);
}

static int rival_remove(const struct ceph_client *client, rbd_image_t image, const char *rival,
                        enum pool_lock mode)
{
    if (mode == POOL_LOCK_IF_FREE ||
        (mode == POOL_LOCK_FENCE_IF_SILENT && is_watching(image, rival))) {
        return -EBUSY;
    }
    return fence(client, rival);
}

int ceph_lock_take(const struct ceph_client *client, rbd_image_t image, const char *name,
                   enum pool_lock mode)
{
    struct client_address own = {""}, owner = {""}, holder = {""};
    int result = own_address(client, &own);

    result = result ?: owner_find(image, &owner);
    result = result ?: holder_find(client, name, &holder);
    if (result == 0 && *holder.text && !is_same_client(holder.text, own.text) &&
        !is_same_client(holder.text, owner.text)) {
        result = rival_remove(client, image, holder.text, mode);
    }
    if (result == 0 && *owner.text && !is_same_client(owner.text, own.text)) {
        result = rival_remove(client, image, owner.text, mode);
        result = result ?: rbd_lock_break(image, RBD_LOCK_MODE_EXCLUSIVE, owner.text);
        result = result == -ENOENT ? 0 : result;
    }
    if (result != 0) {
        return result;
    }
    result = rados_write_full(client->pool, holder_name(name).text, own.text, strlen(own.text));
    /* Erasing a disk needs its lock, and is what frees space in a full pool. */
    if (result != 0 && result != -ENOSPC && result != -EDQUOT) {
        return result;
    }
    result = rbd_lock_acquire(image, RBD_LOCK_MODE_EXCLUSIVE);
    return result == -EROFS ? -EBUSY : result;
}

int ceph_lock_release(const struct ceph_client *client, rbd_image_t image, const char *name)
{
    int is_owner = 0;
    int result = rbd_is_exclusive_lock_owner(image, &is_owner);

    if (result != 0 || !is_owner) {
        return result;
    }
    /* The record goes while the lock is still ours, so that it cannot be a successor's. */
    result = rbd_flush(image);
    if (result == 0) {
        (void)rados_remove(client->pool, holder_name(name).text);
    }
    return result ?: rbd_lock_release(image);
}

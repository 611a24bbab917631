#include "tcd/reconcile/image/store_logins.h"

#include "lib/base/secret.h"
#include "lib/daemon/file.h"

#include <limits.h>
#include <stdio.h>

static enum status login_read(const struct store_logins *logins, const char *name,
                              struct image_store *ret_store, struct refusal *ret_refusal)
{
    OWN(bytes) struct bytes file = {0};
    char path[PATH_MAX];
    enum status status;
    struct view login;

    *ret_store = *logins->store;
    if (!*ret_store->url) {
        return STATUS_OK;
    }
    (void)snprintf(path, sizeof path, "%s/%s", logins->directory, name);
    status = file_read(path, IMAGE_STORE_LOGIN_LENGTH_MAX + sizeof "\r\n", &file);
    if (status == STATUS_NOT_FOUND) {
        return STATUS_OK;
    }
    login = bytes_view(&file);
    while (login.size > 0 && login.data[login.size - 1] <= ' ') {
        login.size--;
    }
    if (status == STATUS_OK && !image_store_set_login(ret_store, login)) {
        status = STATUS_MALFORMED;
    }
    if (file.size > 0) {
        secret_wipe(file.data, file.size);
    }
    return status == STATUS_OK
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_IMAGE_STORE,
                        "the member %.63s cannot read USER:SECRET from the file %.64s in its "
                        "image-store-logins",
                        logins->member, name);
}

enum status store_logins_of_customer(const struct store_logins *logins, const struct digest *key_id,
                                     struct image_store *ret_store, struct refusal *ret_refusal)
{
    return login_read(logins, hex_digest(key_id).text, ret_store, ret_refusal);
}

enum status store_logins_of_nodes(const struct store_logins *logins, struct image_store *ret_store,
                                  struct refusal *ret_refusal)
{
    return login_read(logins, "nodes", ret_store, ret_refusal);
}

#include "tcd/reconcile/image/store_logins.h"

#include "lib/base/log.h"
#include "lib/base/plain_text.h"
#include "lib/daemon/file.h"

#include <limits.h>
#include <stdio.h>

/* Room for the longest login in UTF-32, with a byte order mark and line ends. */
enum {
    LOGIN_FILE_SIZE_MAX = 4 * (IMAGE_STORE_LOGIN_LENGTH_MAX + IMAGE_STORE_TOKEN_LENGTH_MAX + 8)
};

static enum status login_decode(struct view file, struct image_store *store)
{
    OWN(secret) struct secret text = {0};
    struct text_error error;
    struct view login;

    TRY(plain_text_decode_secret(file, &text, &error));
    login = secret_view(&text);
    while (login.size > 0 && login.data[login.size - 1] <= ' ') {
        login.size--;
    }
    return login.size > 0 && image_store_set_login(store, login) ? STATUS_OK : STATUS_MALFORMED;
}

static enum status login_read(const struct store_logins *logins, const char *name,
                              struct image_store *ret_store, struct refusal *ret_refusal)
{
    OWN(bytes) struct bytes file = {0};
    char path[PATH_MAX];
    enum status status;

    *ret_store = *logins->store;
    if (!*ret_store->url) {
        return STATUS_OK;
    }
    (void)snprintf(path, sizeof path, "%s/%s", logins->directory, name);
    status = file_read(path, LOGIN_FILE_SIZE_MAX, &file);
    if (status == STATUS_NOT_FOUND) {
        return STATUS_OK;
    }
    if (status == STATUS_OK) {
        status = login_decode(bytes_view(&file), ret_store);
    }
    if (file.size > 0) {
        secret_wipe(file.data, file.size);
    }
    if (status == STATUS_OK) {
        return STATUS_OK;
    }
    log_event(LOG_WARNING, "store-login-unusable",
              "file=\"%s\" reason=\"%s\" hint=\"tcd has to read one line USER:SECRET from it\"",
              path, status_text(status));
    return refuse(ret_refusal, REFUSAL_IMAGE_STORE,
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

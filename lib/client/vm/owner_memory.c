#include "lib/client/vm/owner_memory.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/daemon/file.h"

#include <limits.h>

static bool path_of(const struct client_context *client, const struct digest *subject,
                    char ret_path[PATH_MAX])
{
    return client_state_path(
        client, phrase_of(OWNER_MEMORY_DIRECTORY "%s", hex_digest(subject).text).text, ret_path);
}

enum status owner_memory_load(const struct client_context *client, const struct digest *subject,
                              struct bytes *ret_bytes, struct owner_list *ret_list,
                              struct refusal *refusal)
{
    OWN(bytes) struct bytes bytes = {0};
    struct owner_list list = {.bytes = {0}};
    char path[PATH_MAX];

    if (path_of(client, subject, path) && file_exists(path) &&
        (file_read(path, OWNER_LIST_SIZE_MAX, &bytes) != STATUS_OK ||
         owner_list_parse(bytes_view(&bytes), &list) != STATUS_OK ||
         !digest_equal(&list.table.subject, subject))) {
        return refuse(refusal, REFUSAL_MALFORMED, "restore or remove the damaged file %s", path);
    }
    *ret_bytes = TAKE(bytes);
    *ret_list = list;
    return STATUS_OK;
}

enum status owner_memory_check(const struct client_context *client, const struct owner_list *list,
                               struct refusal *refusal)
{
    OWN(bytes) struct bytes bytes = {0};
    struct owner_list known = {.bytes = {0}};

    TRY(owner_memory_load(client, &list->table.subject, &bytes, &known, refusal));
    if (known.table.number > 0) {
        TRY(owner_list_check_successor(list, &known.table, refusal));
    }
    /* A read-only home directory must not lock the owner out. */
    if (list->table.number > known.table.number) {
        (void)owner_memory_store(client, &list->table.subject, list->bytes);
    }
    return STATUS_OK;
}

bool owner_memory_store(const struct client_context *client, const struct digest *subject,
                        struct view list)
{
    char path[PATH_MAX];

    if (!path_of(client, subject, path)) {
        return false;
    }
    folders_make(path);
    return file_try_store(path, 0600, list);
}

#include "lib/client/vm/unfinished_launch.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"

#include <fcntl.h>
#include <unistd.h>

static bool path_of(const struct client_context *client, const struct digest *vm,
                    char ret_path[PATH_MAX])
{
    return client_state_path(client, phrase_of("unfinished/%s", hex_digest(vm).text).text,
                             ret_path);
}

void unfinished_launch_mark(const struct client_context *client, const struct digest *vm,
                            const char *command)
{
    char path[PATH_MAX];

    if (path_of(client, vm, path)) {
        folders_make(path);
        (void)file_try_store(path, 0600, view_string(command));
    }
}

void unfinished_launch_forget(const struct client_context *client, const struct digest *vm)
{
    char path[PATH_MAX];

    if (path_of(client, vm, path)) {
        (void)unlink(path);
    }
}

bool unfinished_launch_exists(const struct client_context *client, const struct digest *vm)
{
    char path[PATH_MAX];

    return path_of(client, vm, path) && file_exists(path);
}

void unfinished_launch_warn(const struct client_context *client, const struct digest *vm,
                            const char *name)
{
    OWN(bytes) struct bytes command = {0};
    char path[PATH_MAX];

    if (path_of(client, vm, path) &&
        file_read_at(AT_FDCWD, path, CLIENT_TEXT_SIZE, &command) == STATUS_OK) {
        client_alert(client, "launch-unfinished",
                     "%s may lack its labels, owners or scheduled backups, because its launch has "
                     "not finished: run `%.*s`",
                     name, (int)command.size, (const char *)command.data);
    }
}

#include "cli/common/remember.h"

#include "cli/common/files.h"
#include "cli/common/settings.h"

#include "lib/perimeter/root.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

static bool path_with(const struct digest *perimeter_id, const char *suffix,
                      char ret_path[PATH_MAX])
{
    char id[PERIMETER_ID_TEXT_SIZE], name[NAME_MAX];

    perimeter_id_print(perimeter_id, id);
    (void)snprintf(name, sizeof name, "%s%s", id, suffix);
    return path_of_state(name, PATH_MAX, ret_path);
}

static enum exit_code path_of(const struct cli *cli, const struct digest *perimeter_id,
                              char ret_path[PATH_MAX])
{
    if (!path_with(perimeter_id, ".seen", ret_path)) {
        return report(cli, EXIT_FAILED, "set HOME or XDG_STATE_HOME",
                      "there is no directory in which to record the perimeter's latest version");
    }
    return EXIT_DONE;
}

enum exit_code remember_load(const struct cli *cli, const struct digest *perimeter_id,
                             struct perimeter_memory *ret_memory)
{
    OWN(bytes) struct bytes text = {0};
    char path[PATH_MAX];

    CLI_TRY(path_of(cli, perimeter_id, path));
    *ret_memory = (struct perimeter_memory){0};
    if (!file_exists(path)) {
        return EXIT_DONE;
    }
    CLI_TRY(file_load(cli, path, PERIMETER_MEMORY_TEXT_SIZE, &text));
    if (perimeter_memory_parse(bytes_view(&text), ret_memory) != STATUS_OK) {
        return report(cli, EXIT_FAILED,
                      "remove it only if you know that the perimeter you are shown is the newest",
                      "%s is damaged", path);
    }
    return EXIT_DONE;
}

enum exit_code remember(const struct cli *cli, const struct digest *perimeter_id,
                        const struct perimeter_memory *seen)
{
    char path[PATH_MAX], text[PERIMETER_MEMORY_TEXT_SIZE];
    struct perimeter_memory memory;

    CLI_TRY(remember_load(cli, perimeter_id, &memory));
    if (!perimeter_memory_raise(&memory, seen)) {
        return EXIT_DONE;
    }
    CLI_TRY(path_of(cli, perimeter_id, path));
    folders_make(path);
    perimeter_memory_print(&memory, text);
    return file_store(cli, path, 0600, view_string(text));
}

void remember_closed(const struct cli *cli, const struct digest *perimeter_id)
{
    char path[PATH_MAX];

    if (!path_with(perimeter_id, ".closed", path) || file_exists(path)) {
        return;
    }
    folders_make(path);
    if (!file_try_store(path, 0600, view_string("This perimeter has had closed members.\n"))) {
        note(cli, "warning: cannot record that the members are closed: %s: %s", path,
             strerror(errno));
    }
}

bool remember_was_closed(const struct digest *perimeter_id)
{
    char path[PATH_MAX];

    return path_with(perimeter_id, ".closed", path) && file_exists(path);
}

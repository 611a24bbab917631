#include "web/browser.h"

#include "web/html.h"

#include "lib/client/base/files.h"
#include "lib/settings/user_settings.h"

#include <limits.h>
#include <spawn.h>
#include <stdlib.h>
#include <unistd.h>

/* Every local user can read a process's arguments. So the browser does not get the address with its
 * token, but the name of a private file that redirects to it. */
void browser_open(const char *url)
{
    OWN(writer) struct writer page = writer_new(SIZE_MAX);
    char program[] = "xdg-open", path[PATH_MAX];
    posix_spawnattr_t attributes;

    if ((!getenv("DISPLAY") && !getenv("WAYLAND_DISPLAY")) ||
        !path_of_state("open.html", sizeof path, path)) {
        return;
    }
    html(&page, "<!doctype html><meta http-equiv=refresh content='0;url=%s'>\n", url);
    folders_make(path);
    if (file_try_store(path, 0600, (struct view){page.data, page.size}) &&
        posix_spawnattr_init(&attributes) == 0) {
        /* Ctrl-C is to stop tccp-web, but not the browser. */
        (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID);
        (void)posix_spawnp(NULL, program, NULL, &attributes, (char *[]){program, path, NULL},
                           environ);
        (void)posix_spawnattr_destroy(&attributes);
    }
}

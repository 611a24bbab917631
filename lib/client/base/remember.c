#include "lib/client/base/remember.h"

#include "lib/client/base/files.h"
#include "lib/perimeter/memory_text.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

bool remember_path(const struct client_context *client, const struct digest *perimeter_id,
                   const char *suffix, char ret_path[PATH_MAX])
{
    char id[PERIMETER_ID_TEXT_SIZE], name[NAME_MAX];

    perimeter_id_print(perimeter_id, id);
    (void)snprintf(name, sizeof name, "%s%s", id, suffix);
    return client_state_path(client, name, ret_path);
}

struct memory_paths {
    char numbers[PATH_MAX], chain[PATH_MAX];
};

static enum exit_code paths_find(const struct client_context *client,
                                 const struct digest *perimeter_id, struct memory_paths *ret_paths)
{
    if (!remember_path(client, perimeter_id, ".seen", ret_paths->numbers) ||
        !remember_path(client, perimeter_id, SUCCESSION_FILE_SUFFIX, ret_paths->chain)) {
        return client_fail(
            client, EXIT_FAILED, "set HOME or XDG_STATE_HOME",
            "there is no directory in which to record the perimeter's latest version");
    }
    return EXIT_DONE;
}

static enum exit_code report_damaged(const struct client_context *client, const char *path)
{
    return client_fail(client, EXIT_FAILED,
                       "remove it only if you know that the perimeter you are shown is the newest",
                       "%s is damaged", path);
}

static enum exit_code memory_load(const struct client_context *client,
                                  const struct digest *perimeter_id,
                                  struct perimeter_memory *ret_memory)
{
    OWN(bytes) struct bytes numbers = {0}, chain = {0};
    struct memory_paths paths;

    *ret_memory = (struct perimeter_memory){0};
    CLIENT_TRY(paths_find(client, perimeter_id, &paths));
    if (file_exists(paths.numbers)) {
        CLIENT_TRY(file_load(client, paths.numbers, PERIMETER_MEMORY_TEXT_SIZE, &numbers));
        if (perimeter_memory_parse(bytes_view(&numbers), ret_memory) != STATUS_OK) {
            return report_damaged(client, paths.numbers);
        }
    }
    if (file_exists(paths.chain)) {
        CLIENT_TRY(file_load(client, paths.chain, SUCCESSION_PIN_TEXT_SIZE, &chain));
        if (succession_pin_parse(bytes_view(&chain), &ret_memory->chain) != STATUS_OK) {
            return report_damaged(client, paths.chain);
        }
    }
    return EXIT_DONE;
}

enum exit_code remember_load(const struct client_context *client, const struct trust_anchor *anchor,
                             struct bundle_expectation *expectation)
{
    expectation->perimeter_id = anchor->perimeter_id;
    CLIENT_TRY(memory_load(client, &anchor->perimeter_id, &expectation->memory));
    expectation->memory.pinned = anchor->succession;
    return EXIT_DONE;
}

static enum exit_code chain_store(const struct client_context *client, const char *path,
                                  const struct perimeter_root *root,
                                  const struct perimeter_memory *memory)
{
    const struct succession_pin_text pin = succession_pin_show(root_pin(root));
    struct refusal refusal;

    /* Another process may have recorded a chain since this one loaded its memory. */
    if (root_check_pin(root, &memory->chain, "the remembered", &refusal) != STATUS_OK) {
        return client_refuse(client, "trust the perimeter", &refusal);
    }
    folders_make(path);
    if (root->succession > memory->succession) {
        return file_store(client, path, 0600, view_string(pin.text));
    }
    /* Earlier releases had nothing to write here, and so worked in a read-only directory. */
    if (!file_try_store(path, 0600, view_string(pin.text))) {
        client_warn(client, "state-not-saved", "cannot record the succession: %s: %s", path,
                    strerror(errno));
    }
    return EXIT_DONE;
}

enum exit_code remember(const struct client_context *client, const struct perimeter_root *root,
                        const struct perimeter_memory *seen)
{
    char text[PERIMETER_MEMORY_TEXT_SIZE];
    struct perimeter_memory memory;
    struct memory_paths paths;

    CLIENT_TRY(memory_load(client, &root->id, &memory));
    CLIENT_TRY(paths_find(client, &root->id, &paths));
    if (root->succession > memory.chain.number) {
        CLIENT_TRY(chain_store(client, paths.chain, root, &memory));
        memory.chain = root_pin(root);
    }
    if (!perimeter_memory_raise(&memory, seen)) {
        return EXIT_DONE;
    }
    folders_make(paths.numbers);
    perimeter_memory_print(&memory, text);
    return file_store(client, paths.numbers, 0600, view_string(text));
}

void remember_closed(const struct client_context *client, const struct digest *perimeter_id)
{
    char path[PATH_MAX];

    if (!remember_path(client, perimeter_id, ".closed", path) || file_exists(path)) {
        return;
    }
    folders_make(path);
    if (!file_try_store(path, 0600, view_string("This perimeter has had closed members.\n"))) {
        client_warn(client, "state-not-saved", "cannot record that the members are closed: %s: %s",
                    path, strerror(errno));
    }
}

bool remember_was_closed(const struct client_context *client, const struct digest *perimeter_id)
{
    char path[PATH_MAX];

    return remember_path(client, perimeter_id, ".closed", path) && file_exists(path);
}

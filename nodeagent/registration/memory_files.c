#include "nodeagent/registration/memory_files.h"

#include "lib/daemon/file.h"
#include "lib/perimeter/memory_text.h"

#include <limits.h>
#include <stdio.h>

static enum status chain_path_make(const char *path, char ret_path[PATH_MAX])
{
    return snprintf(ret_path, PATH_MAX, "%s" SUCCESSION_FILE_SUFFIX, path) < PATH_MAX
               ? STATUS_OK
               : STATUS_TOO_LARGE;
}

enum status memory_files_load(const char *path, struct perimeter_memory *ret_memory)
{
    OWN(bytes) struct bytes numbers = {0}, chain = {0};
    char chain_path[PATH_MAX];
    enum status status;

    *ret_memory = (struct perimeter_memory){0};
    if (!path[0]) {
        return STATUS_OK;
    }
    status = file_read(path, PERIMETER_MEMORY_TEXT_SIZE, &numbers);
    if (status != STATUS_NOT_FOUND) {
        TRY(status);
        TRY(perimeter_memory_parse(bytes_view(&numbers), ret_memory));
    }
    TRY(chain_path_make(path, chain_path));
    status = file_read(chain_path, SUCCESSION_PIN_TEXT_SIZE, &chain);
    if (status != STATUS_NOT_FOUND) {
        TRY(status);
        TRY(succession_pin_parse(bytes_view(&chain), &ret_memory->chain));
    }
    return STATUS_OK;
}

enum status memory_files_store(const char *path, const struct perimeter_memory *memory)
{
    char chain_path[PATH_MAX], numbers[PERIMETER_MEMORY_TEXT_SIZE];

    if (!path[0]) {
        return STATUS_OK;
    }
    /* The chain comes first, so that a crash never leaves a succession's number without it. */
    if (memory->chain.number > 0) {
        TRY(chain_path_make(path, chain_path));
        TRY(file_replace(chain_path, view_string(succession_pin_show(memory->chain).text)));
    }
    perimeter_memory_print(memory, numbers);
    return file_replace(path, view_string(numbers));
}

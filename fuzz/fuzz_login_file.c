/* The file that --login-file names. */
#include "lib/protocol/image/login_file.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(bytes) struct bytes text = {0};
    struct image_store store = {.url = ""};
    struct text_error error;

    if (plain_text_decode((struct view){data, size}, &text, &error) != STATUS_OK) {
        return 0;
    }
    if (login_file_parse((char *)text.data, size % 2 ? "work" : "", &store, &error) == STATUS_OK) {
        ASSERT(strchr(store.login, ':') && !strpbrk(store.login, " \t\n"));
        ASSERT(*store.region || !*store.token);
    } else {
        ASSERT(!*store.login && *error.message);
    }
    return 0;
}

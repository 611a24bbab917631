/* A number is also a size, and a size that parses is printed in a form that means the same. */
#include "lib/client/base/size_text.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint64_t parsed, again;
    char text[64] = "";

    if (size == 0 || size >= sizeof text) {
        return 0;
    }
    memcpy(text, data, size);
    if (number_parse(text, &parsed) == STATUS_OK) {
        ASSERT(size_parse(text, &again) == STATUS_OK && again == parsed);
    }
    if (size_parse(text, &parsed) == STATUS_OK) {
        ASSERT(size_parse(size_show(parsed).text, &again) == STATUS_OK && again == parsed);
    }
    return 0;
}

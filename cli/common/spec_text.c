#include "cli/common/spec_text.h"

#include <string.h>

const char *spec_text_at(const struct spec_text *given, const char *key, size_t index)
{
    for (size_t i = 0; i < given->count; i++) {
        if (strcmp(given->items[i].spec->name, key) == 0 && index-- == 0) {
            return given->items[i].value;
        }
    }
    return NULL;
}

const char *spec_text_value(const struct spec_text *given, const char *key)
{
    for (size_t i = given->count; i-- > 0;) {
        if (strcmp(given->items[i].spec->name, key) == 0) {
            return given->items[i].value;
        }
    }
    return NULL;
}

bool spec_text_has(const struct spec_text *given, const char *key)
{
    for (size_t i = 0; i < given->count; i++) {
        if (strcmp(given->items[i].spec->name, key) == 0) {
            return true;
        }
    }
    return false;
}

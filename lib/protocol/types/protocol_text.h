/* Names and values in messages are 1 to length_max bytes of printable ASCII. */
#ifndef TCCP_PROTOCOL_TEXT_H
#define TCCP_PROTOCOL_TEXT_H

#include "lib/base/typed.h"

#include <string.h>

static inline bool protocol_text_good(const char *text, size_t length_max)
{
    size_t length = strlen(text);

    return length > 0 && length <= length_max && typed_is_valid(TYPED_ASCII, text, NULL);
}

#endif

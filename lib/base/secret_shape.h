/* Recognizes secrets that were put where a path or a name belongs, so that no message repeats them.
 * Programs refuse them on input, before anything can split or shorten them. Pure. */
#ifndef TCCP_BASE_SECRET_SHAPE_H
#define TCCP_BASE_SECRET_SHAPE_H

#include <stddef.h>

struct secret_shape {
    const char *what; /* such as "a token"; NULL: none was found */
    size_t start, end;
};
struct secret_shape secret_shape_find(const char *text);

#endif

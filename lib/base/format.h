/* For functions that accept a format and its arguments, as printf() does. */
#ifndef TCCP_BASE_FORMAT_H
#define TCCP_BASE_FORMAT_H

#include <stdarg.h>
#include <stdio.h>

/* Formats the calling function's variable arguments, which follow its parameter `format`. A text
 * that does not fit into `size` bytes is cut off. */
#define FORMAT_ARGUMENTS(text, size, format)                                                       \
    do {                                                                                           \
        va_list format_arguments_;                                                                 \
        va_start(format_arguments_, format);                                                       \
        (void)vsnprintf(text, size, format, format_arguments_);                                    \
        va_end(format_arguments_);                                                                 \
    } while (0)

#endif

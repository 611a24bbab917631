/* Numbers and sizes as people write them. Pure. */
#ifndef TCCP_CLIENT_SIZE_TEXT_H
#define TCCP_CLIENT_SIZE_TEXT_H

#include "lib/base/status.h"

#include <stdbool.h>
#include <stdint.h>

/* Decimal digits and nothing else. STATUS_MALFORMED. */
WARN_UNUSED enum status number_parse(const char *text, uint64_t *ret_number);
/* Bytes: a number, and K, M, G or T for powers of 1024 ("512M", "4GiB", "4GB"). STATUS_MALFORMED.
 */
WARN_UNUSED enum status size_parse(const char *text, uint64_t *ret_size);
/* Of a text that size_parse() accepts. */
bool size_has_unit(const char *text);

/* As size_parse() reads it, in its largest whole unit. */
struct size_shown {
    char text[24];
};
struct size_shown size_show(uint64_t size);
/* The same for whole MiB and below 1K; any other size with one decimal: 11.5G. */
struct size_shown size_show_rounded(uint64_t size);

#endif

/* A line of the log of key shares is refused, or all of its fields are safe to print. */
#include "lib/client/share/share_log.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *line = calloc(size + 1, 1);
    const char *fields[SHARE_LOG_FIELD_COUNT];

    if (line && size > 0) {
        memcpy(line, data, size);
    }
    if (line && share_log_parse(line, fields)) {
        for (unsigned i = 0; i < SHARE_LOG_FIELD_COUNT; i++) {
            for (const char *at = fields[i]; *at; at++) {
                ASSERT(*at >= ' ' && *at <= '~');
            }
        }
    }
    free(line);
    return 0;
}

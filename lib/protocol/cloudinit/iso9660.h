/* The least of ISO 9660 (ECMA-119) that holds a few files in one folder. Their names stand in upper
 * case, which Linux and the BSDs show in lower case, and once more as they are, in Joliet. */
#ifndef TCCP_PROTOCOL_ISO9660_H
#define TCCP_PROTOCOL_ISO9660_H

#include <stddef.h>
#include <stdint.h>

enum {
    ISO_SECTOR_SIZE = 2048,
    ISO_FIRST_FILE_SECTOR = 25,
    ISO_FILE_COUNT_MAX = 16,
    ISO_NAME_LENGTH_MAX = 16, /* also of the label */
};

struct iso_file {
    const char *name; /* ASCII in lower case, without a dot */
    uint32_t sector, size;
};

/* Writes all that comes before the first file, over zeroes. files: sorted by name. */
void iso_describe(uint8_t *volume, uint32_t sector_count, const char *label,
                  const struct iso_file *files, size_t file_count);

#endif

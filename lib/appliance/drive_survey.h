/* The machine's drives as sysfs shows them. Taking a survey does not touch any drive. */
#ifndef TCCP_APPLIANCE_DRIVE_SURVEY_H
#define TCCP_APPLIANCE_DRIVE_SURVEY_H

#include "lib/base/bytes.h"

enum { DRIVE_COUNT_MAX = 128, DRIVE_NAME_SIZE = 32, DRIVE_SERIAL_SIZE = 64 };

struct surveyed_drive {
    char name[DRIVE_NAME_SIZE]; /* The kernel's, which can change at each boot. */
    /* Characters other than letters, digits and "-._" become '_'. It is empty if there is none. */
    char serial[DRIVE_SERIAL_SIZE];
    uint64_t sequence; /* The kernel gives a drive a new number whenever it is plugged in. */
    uint64_t size;
    unsigned sector_size;
};

struct drive_survey {
    size_t count;
    struct surveyed_drive drives[DRIVE_COUNT_MAX];
};

/* `root` is put before every path. */
void drive_survey_take(const char *root, struct drive_survey *ret_survey);
/* Serial numbers match in either case. Returns NULL if no drive has this one. */
const struct surveyed_drive *drive_survey_find(const struct drive_survey *survey,
                                               const char *serial);

/* Returns why a drive cannot mirror a volume, as the end of a sentence, or NULL if it can. */
const char *drive_mirror_objection(const struct surveyed_drive *drive, uint64_t volume_size,
                                   unsigned sector_size);

#endif

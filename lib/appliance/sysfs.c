#include "lib/appliance/sysfs.h"

#include "lib/base/descriptor.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

struct sysfs_line sysfs_line(const char *directory, const char *name)
{
    struct sysfs_line line = {.text = ""};
    OWN(fd) int file = -1;
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/%s", directory, name);
    file = open(path, O_RDONLY | O_CLOEXEC);
    if (file >= 0) {
        (void)!read(file, line.text, sizeof line.text - 1);
    }
    line.text[strcspn(line.text, "\n")] = '\0';
    return line;
}

uint64_t sysfs_number(const char *directory, const char *name)
{
    return strtoull(sysfs_line(directory, name).text, NULL, 10);
}

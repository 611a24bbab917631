#include "appliance/init/mapper.h"

#include "lib/base/secret.h"

#include <linux/dm-ioctl.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/ioctl.h>

struct mapper_table {
    struct dm_ioctl header;
    struct dm_target_spec target;
    char text[MAPPER_TEXT_SIZE];
};

static struct dm_ioctl header_of(const char *name, uint32_t size)
{
    struct dm_ioctl header = {.version = {DM_VERSION_MAJOR},
                              .data_size = size,
                              .data_start = sizeof header,
                              .flags = DM_SECURE_DATA_FLAG};

    (void)snprintf(header.name, sizeof header.name, "%s", name);
    return header;
}

bool mapper_create(int control, const char *name, dev_t *ret_device)
{
    struct dm_ioctl create = header_of(name, sizeof create);

    if (ioctl(control, DM_DEV_CREATE, &create) != 0) {
        return false;
    }
    *ret_device = create.dev;
    return true;
}

bool mapper_load(int control, const char *name, uint64_t size, const char *target,
                 const char *format, ...)
{
    struct dm_ioctl resume = header_of(name, sizeof resume);
    struct mapper_table table = {.header = header_of(name, sizeof table),
                                 .target.length = size / MAPPER_SECTOR_SIZE};
    va_list arguments;
    bool is_loaded;

    table.header.target_count = 1;
    (void)snprintf(table.target.target_type, sizeof table.target.target_type, "%s", target);
    va_start(arguments, format);
    (void)vsnprintf(table.text, sizeof table.text, format, arguments);
    va_end(arguments);
    /* Without DM_SUSPEND_FLAG, DM_DEV_SUSPEND activates the table. */
    is_loaded =
        ioctl(control, DM_TABLE_LOAD, &table) == 0 && ioctl(control, DM_DEV_SUSPEND, &resume) == 0;
    secret_wipe(&table, sizeof table);
    return is_loaded;
}

bool mapper_status(int control, const char *name, char ret_text[MAPPER_TEXT_SIZE])
{
    struct mapper_table table = {.header = header_of(name, sizeof table)};

    table.header.flags |= DM_NOFLUSH_FLAG;
    if (ioctl(control, DM_TABLE_STATUS, &table) != 0 || table.header.target_count != 1) {
        return false;
    }
    (void)snprintf(ret_text, MAPPER_TEXT_SIZE, "%.*s", MAPPER_TEXT_SIZE - 1, table.text);
    return true;
}

void mapper_remove(int control, const char *name)
{
    struct dm_ioctl removal = header_of(name, sizeof removal);

    (void)ioctl(control, DM_DEV_REMOVE, &removal);
}

#include "nodeagent/storage/backup_opening.h"

#include "lib/base/descriptor.h"

enum status disk_open_for_backup(const struct disk_place *place, uint64_t number,
                                 int ret_fds[DISK_BACKUP_FD_COUNT], struct refusal *ret_refusal)
{
    const struct storage_driver *driver = disk_driver(place);
    OWN(thin_snapshot) struct thin_snapshot thin = {.side_fd = -1};
    enum status status = driver->open_read_only(place, number, &thin.disk, ret_refusal);

    if (status == STATUS_OK) {
        thin.side_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
        status = thin.side_fd >= 0 ? STATUS_OK : STATUS_IO;
    } else if (driver->open_thin) {
        const enum status opened =
            driver->open_thin(place, number, DISK_FILES_EXISTING, &thin, ret_refusal);

        status = opened == STATUS_NOT_FOUND ? status : opened;
    }
    TRY(status);
    disk_handle_release(&thin.disk, ret_fds);
    ret_fds[STORE_FILE_COUNT] = thin.side_fd;
    return STATUS_OK;
}

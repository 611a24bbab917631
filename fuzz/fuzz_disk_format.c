/* The first and last bytes of a file that somebody brings as a disk. */
#include "lib/image/disk_format.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct view head = {data, size < DISK_HEAD_SIZE ? size : DISK_HEAD_SIZE};
    struct view tail = {data + size - (size < DISK_TAIL_SIZE ? size : DISK_TAIL_SIZE),
                        size < DISK_TAIL_SIZE ? size : DISK_TAIL_SIZE};
    enum disk_format format = DISK_RAW;
    struct refusal refusal;

    /* Each claim in turn. */
    for (unsigned i = 0; i <= DISK_VHD + 1; i++) {
        const struct disk_claim claim = {"disk.img", false, i <= DISK_VHD,
                                         (enum disk_format)(i % (DISK_VHD + 1)), size};

        if (disk_format_detect(&claim, head, tail, &format, &refusal) == STATUS_OK) {
            ASSERT(disk_format_name(format)[0] != 0);
            ASSERT(!claim.is_stated || format == claim.stated);
        }
        (void)disk_packing_detect(&claim, head);
    }
    (void)disk_vhd_has_exact_size(head, tail);
    (void)disk_zstd_obstacle(head);
    (void)disk_foreign_kernel(head);
    (void)disk_has_boot_sector(head);
    (void)disk_has_efi_partition(head);
    return 0;
}

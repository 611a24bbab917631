/* Size, firmware, processor and machine of an image: what `image seal` is told, and what the disk
 * asks for. */
#ifndef TCCP_CLI_IMAGE_PLATFORM_H
#define TCCP_CLI_IMAGE_PLATFORM_H

#include "cli/common/cli.h"

#include "lib/image/disk_image.h"
#include "lib/protocol/vm/guest_platform.h"

/* --vcpu and --memory, in bytes. What is not given stays. */
enum exit_code machine_size_read(const struct cli *cli, uint32_t *vcpu_count,
                                 uint64_t *memory_size);
/* --firmware, --cpu and --machine. */
enum exit_code platform_options_read(const struct cli *cli, struct guest_platform *ret_platform);
/* For a VM that boots from this disk: takes UEFI if no firmware was named and only that would start
 * it, and warns if the firmware will find nothing. */
void platform_fit_disk(const struct cli *cli, const struct disk_image *disk,
                       struct guest_platform *platform);

#endif

/* The options for the size, firmware, processor and machine of a VM. */
#ifndef TCCP_CLI_IMAGE_PLATFORM_H
#define TCCP_CLI_IMAGE_PLATFORM_H

#include "cli/common/cli.h"

#include "lib/protocol/types/guest_platform.h"

/* --vcpu and --memory, in bytes. What is not given stays. */
enum exit_code machine_size_read(const struct cli *cli, uint32_t *vcpu_count,
                                 uint64_t *memory_size);
/* --firmware, --cpu and --machine. */
enum exit_code platform_options_read(const struct cli *cli, struct guest_platform *ret_platform);

/* Reads the text of --memory. NULL leaves the size as it is. */
enum exit_code memory_size_read(const struct cli *cli, const char *memory, uint64_t *memory_size);

#endif

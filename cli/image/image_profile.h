/* An image's kernel profile (lib/profile/kernel_profile.h): making, keeping and showing it. */
#ifndef TCCP_CLI_IMAGE_PROFILE_H
#define TCCP_CLI_IMAGE_PROFILE_H

#include "cli/common/value.h"
#include "cli/image/image_work.h"
#include "cli/image/store_client.h"

/* A file with the profile of the kernel at `path`, which may be a unified kernel image. Warns of
 * what it does not cover, and reports where there can be none. */
enum exit_code image_profile_of_kernel(const struct cli *cli, const char *path,
                                       struct bytes *ret_file);

/* Gives the work a profile of `kernel`, which is --kernel or empty, and of each --guest-kernel;
 * without any, of the kernels in the raw disk. Only a --guest-kernel has to have one: of the others
 * it warns. *ret_file stays empty where there is none. */
enum exit_code image_profile_make(const struct cli *cli, struct view kernel, int disk_fd,
                                  struct image_work *work, struct bytes *ret_file);

/* Loads a profile from a local directory, or else from a directory of the store. Either may be
 * NULL. *ret_file stays empty only if the profile is known to be missing, or the local file is
 * damaged. Any other failure may be temporary, and is reported. */
enum exit_code image_profile_load(struct store_client *store, const char *folder,
                                  const char *directory, const struct digest *digest,
                                  struct bytes *ret_file);

/* Sets profiled_kernels, and profile_gaps where there are any; nothing for what is no profile. */
void image_profile_describe(struct view file, struct value *object);

#endif

/* An image's kernel profile (lib/profile/kernel_profile.h): making, keeping and showing it. */
#ifndef TCCP_CLIENT_IMAGE_PROFILE_H
#define TCCP_CLIENT_IMAGE_PROFILE_H

#include "lib/client/image/image_seal.h"
#include "lib/client/image/image_work.h"
#include "lib/client/image/store_client.h"
#include "lib/profile/kernel_profile.h"

/* A file with the profile of the kernel at `path`, which may be a unified kernel image. Warns of
 * what it does not cover, and reports where there can be none. */
enum exit_code image_profile_of_kernel(const struct client_context *client, const char *path,
                                       struct bytes *ret_file);

/* Gives the work a profile of `kernel`, which may be empty, and of the request's guest kernels.
 * Without any, it uses the kernels in the raw disk. Only a guest kernel must have a profile; the
 * others cause warnings. *ret_file stays empty if there is none. */
enum exit_code image_profile_make(const struct client_context *client,
                                  const struct seal_request *request, struct view kernel,
                                  int disk_fd, struct image_work *work, struct bytes *ret_file);

/* Loads a profile from a local directory, or else from a directory of the store. Either may be
 * NULL. *ret_file stays empty only if the profile is known to be missing, or the local file is
 * damaged. Any other failure may be temporary, and is reported. */
enum exit_code image_profile_load(struct store_client *store, const char *folder,
                                  const char *directory, const struct digest *digest,
                                  struct bytes *ret_file);

enum { PROFILE_LINE_SIZE = 256 };
/* A sentence about what the profile does not cover. */
void image_profile_gap_text(const struct kernel_profile *profile, enum kernel_gap gap,
                            char ret_line[PROFILE_LINE_SIZE]);

#endif

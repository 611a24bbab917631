/* Makes a kernel's profile (kernel_profile.h) of nothing but its file, which may be hostile. */
#ifndef TCCP_PROFILE_PROFILE_MAKER_H
#define TCCP_PROFILE_PROFILE_MAKER_H

#include "lib/base/refusal.h"
#include "lib/profile/kernel_profile.h"

/* A file with the profile of a bzImage, or of the ELF file that is in one. The same kernel gives
 * the same bytes. REFUSAL_MALFORMED and REFUSAL_TOO_LARGE, with a detail such as "it is cut short".
 */
WARN_UNUSED enum status kernel_profile_make(struct view kernel, struct bytes *ret_file,
                                            struct refusal *ret_refusal);

/* A file with these profiles, which may come from several. STATUS_TOO_LARGE. */
WARN_UNUSED enum status kernel_profiles_build(const struct kernel_profiles *profiles,
                                              struct bytes *ret_file);

#endif

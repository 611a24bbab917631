/* The places in its text that a kernel patches by itself, from its own tables of them. */
#ifndef TCCP_PROFILE_PATCH_SITES_H
#define TCCP_PROFILE_PATCH_SITES_H

#include "lib/profile/vmlinux.h"

/* Writes a profile's sites, unordered, and its alternatives. `profile` has its addresses and its
 * symbols. False where the kernel has a table, or a form of one, that is not known here. */
bool patch_sites_list(const struct vmlinux *vmlinux, const struct kernel_profile *profile,
                      struct writer *sites, struct writer *alternatives);

#endif

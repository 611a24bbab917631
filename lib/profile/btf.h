/* The kernel's description of its types (its Documentation/bpf/btf.rst). */
#ifndef TCCP_PROFILE_BTF_H
#define TCCP_PROFILE_BTF_H

#include "lib/profile/profile_format.h"

/* Writes the records of a profile's members and enumerators, unordered. STATUS_MALFORMED, also for
 * a kind of type that is not known here; STATUS_TOO_LARGE; STATUS_NO_MEMORY. */
WARN_UNUSED enum status btf_parse(struct view section, struct writer *members,
                                  struct writer *enumerators);

#endif

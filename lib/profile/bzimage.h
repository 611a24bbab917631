/* The file that a boot loader starts (the kernel's Documentation/arch/x86/boot.rst). */
#ifndef TCCP_PROFILE_BZIMAGE_H
#define TCCP_PROFILE_BZIMAGE_H

#include "lib/base/bytes.h"
#include "lib/base/refusal.h"

enum { VMLINUX_SIZE_MAX = 256 << 20 }; /* bytes */

/* Its payload, from gzip, LZMA, xz, LZ4 or zstd: an ELF file, and the relocations behind it.
 * REFUSAL_MALFORMED, REFUSAL_TOO_LARGE. */
WARN_UNUSED enum status bzimage_unpack(struct view file, size_t size_max, struct bytes *ret_vmlinux,
                                       struct refusal *ret_refusal);

#endif

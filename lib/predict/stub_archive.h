/* The initrd that systemd-stub hands to the kernel. Pure. */
#ifndef TCCP_PREDICT_STUB_ARCHIVE_H
#define TCCP_PREDICT_STUB_ARCHIVE_H

#include "lib/base/sha256.h"

/* Sections of the image; empty where it has none, or its stub does not hand it on. */
struct stub_initrd {
    struct view ucode, initrd;
    /* Each becomes a file in .extra/, in a cpio archive of its own. */
    struct view pcrsig, pcrpkey, osrel, profile;
};

/* Its SHA-256: the parts in the order above, each padded to four bytes unless it is the only one.
 * STATUS_NOT_FOUND where there is none, STATUS_TOO_LARGE, STATUS_NO_MEMORY. */
WARN_UNUSED enum status stub_initrd_digest(const struct stub_initrd *parts,
                                           struct digest *ret_digest);

#endif

/* What a scanner remembers of a kernel's pages, so that later looks need no SHA-256. */
#ifndef TCCP_SCAN_CODE_PAGES_H
#define TCCP_SCAN_CODE_PAGES_H

#include "lib/crypto/ghash.h"
#include "lib/scan/look.h"

struct code_page {
    struct ghash_tag tag; /* of the guest's bytes, without probes */
    struct digest booted; /* of those that the kernel has set at boot */
    bool has_tag;
    bool matches;    /* the file */
    bool is_lasting; /* nothing else has to be looked at while the tag holds */
};

/* For one kernel at one place. */
struct code_pages {
    struct ghash *ghash;
    struct code_page *items; /* as many as the profile has */
    bool has_constants;      /* no `booted` has changed since the next was computed */
    struct digest constants;
};

/* The guest's bytes of a page, by the index of its profile. False where it is not mapped. */
bool code_page_read(const struct address_space *space, const struct kernel_place *place,
                    size_t index, struct kernel_window *ret_window);

#endif

/* Whose the code outside of the kernel's own text is. */
#ifndef TCCP_SCAN_OWNERS_H
#define TCCP_SCAN_OWNERS_H

#include "lib/profile/kernel_profile.h"

enum { OWNER_COUNT_MAX = 8192, OWNER_NAME_SIZE = 56 };

enum owner_kind {
    OWNER_MODULE,
    OWNER_BPF,
    OWNER_FTRACE,
    OWNER_KPROBES,
    OWNER_KEXEC,
    OWNER_HYPERVISOR
};

struct owner {
    struct kernel_range range; /* whole pages */
    enum owner_kind kind;
    bool is_foreign; /* a module that taints the kernel: not signed, or not of its tree */
    char name[OWNER_NAME_SIZE];
};

/* Set count and sorted_count to 0 to empty it. */
struct owners {
    size_t count, sorted_count;
    struct owner items[OWNER_COUNT_MAX];
};

/* False where there is no room, or for more than the area of modules holds. Leaves out what is
 * empty. */
bool owners_add(struct owners *owners, uint64_t begin, uint64_t size, struct owner owner);
/* What was added is found only after this. */
void owners_sort(struct owners *owners);
/* NULL: nobody. */
const struct owner *owners_find(const struct owners *owners, uint64_t address);

#endif

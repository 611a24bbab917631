/* An approval comes from the operator, and cannot name a file outside a key holder's builds. */
#include "lib/perimeter/approval.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(approval) Tccp__Approval *approval = NULL;

    if (approval_parse((struct view){data, size}, &approval) == STATUS_OK) {
        for (size_t i = 0; i < approval->n_member_versions + approval->n_node_versions; i++) {
            const char *version = i < approval->n_member_versions
                                      ? approval->member_versions[i]
                                      : approval->node_versions[i - approval->n_member_versions];

            ASSERT(*version && *version != '.' && *version != '-' && !strpbrk(version, "/ $;\033"));
        }
    }
    return 0;
}

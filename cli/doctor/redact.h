/* PURE. Removes from a text what must not go into a support archive. */
#ifndef TCCP_CLI_REDACT_H
#define TCCP_CLI_REDACT_H

#include "lib/base/bytes.h"

/* Every kind removes URLs, because any part of one can be a credential. JSON stays valid. */
enum redaction {
    REDACT_URLS,
    /* Also removes the details of VMs from a log or from JSON. They can quote QEMU, which can print
     * a guest's registers. */
    REDACT_VM_DETAILS,
    /* Keeps only the settings that are known to be harmless, and no comments. */
    REDACT_CONFIG,
};

void redact(enum redaction kind, struct view text, struct writer *writer);

#endif

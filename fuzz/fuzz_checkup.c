/* The lines that doctor reads from a daemon, and the texts that go into a support archive. */
#include "cli/doctor/redact.h"
#include "lib/checkup/checkup.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view text = {data, size};
    struct checkup_fault fault;

    if (checkup_fault_parse(text, &fault)) {
        ASSERT(!strpbrk(fault.text.text, "\t\n\033") && !strpbrk(fault.fix.text, "\t\n\033"));
    }
    for (enum redaction kind = REDACT_URLS; kind <= REDACT_CONFIG; kind++) {
        OWN(writer) struct writer writer = writer_new(8 * size + 64);
        OWN(bytes) struct bytes clean = {0};

        redact(kind, text, &writer);
        ASSERT(writer_take(&writer, &clean) == STATUS_OK);
        ASSERT(!view_contains(bytes_view(&clean), "://secret"));
    }
    return 0;
}

/* Whatever is in a closed host's log, the diagnosis is one printable line. */
#include "appliance/host/diagnosis.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct host_facts facts = {.init.service = SERVICE_RUNNING};
    struct host_diagnosis diagnosis;

    service_history_parse(&facts.history, (struct view){data, size}, 0);
    diagnosis = host_diagnose(&facts, 0);
    ASSERT(*diagnosis.code && *diagnosis.text);
    for (const char *at = diagnosis.text; *at; at++) {
        ASSERT(*at >= ' ' && *at <= '~');
    }
    return 0;
}

/* What a guest might have its tccp-monitor say to the agent, or put into the state of its devices;
 * the agent's requests; and what the host says of a QEMU that was taken over. */
#include "nodeagent/health/host_threads.h"
#include "nodeagent/health/monitor_message.h"
#include "nodeagent/helpers/monitor/cpu_state.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view input = {data, size};
    struct monitor_request request;
    struct monitor_answer answer;
    struct thread_facts facts;
    struct scan_cpu cpus[2];

    if (monitor_request_parse(input, &request) == STATUS_OK) {
        OWN(bytes) struct bytes again = {0};

        ASSERT(monitor_request_encode(&request, &again) == STATUS_OK);
        ASSERT(view_equal(bytes_view(&again), input));
    }
    if (monitor_answer_parse(input, &answer) == STATUS_OK) {
        const struct health_findings *findings = &answer.result.findings;
        OWN(bytes) struct bytes again = {0};

        ASSERT(!findings->has[FOUND_NODE_NOT_GOOD]);
        for (unsigned i = 0; i < findings->count; i++) {
            ASSERT(!strpbrk(findings->items[i].subject, "\n\033"));
        }
        ASSERT(monitor_answer_encode(&answer, &again) == STATUS_OK);
        ASSERT(monitor_answer_parse(bytes_view(&again), &answer) == STATUS_OK);
    }
    (void)!cpu_state_parse(input, ARRAY_SIZE(cpus), cpus);
    (void)!thread_facts_parse(input, input, &facts);
    return 0;
}

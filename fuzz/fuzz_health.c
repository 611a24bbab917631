/* Orders, measurements, reports, their details and files; what is signed with the expected key. */
#include "fuzz/vm_fuzz.h"
#include "lib/protocol/health/health_message.h"
#include "lib/protocol/health/health_report.h"

static void fuzz_measurement(const uint8_t *data, size_t size)
{
    const struct vm_fuzz *fuzz = vm_fuzz();
    const struct health_order order = {.vm = {{1}},
                                       .generation = 7,
                                       .registration = 5,
                                       .wants = {true, true, true},
                                       .nonce = {{2}}};
    OWN(health_measurement) struct health_measurement measurement = {0};
    OWN(bytes) struct bytes message = {0};
    struct digest vm;

    if (vm_fuzz_sign(SIGNED_HEALTH_MEASUREMENT, data, size, &message) &&
        health_measurement_peek(bytes_view(&message), &vm, NULL) == STATUS_OK &&
        health_measurement_check(bytes_view(&message), &order, &fuzz->scope, fuzz->public_key,
                                 &measurement, NULL) == STATUS_OK) {
        struct health_measured *reading = &measurement.readings[PROPERTY_RUNTIME];

        /* The coordinator's own findings have room. */
        (void)health_judge_boot(&(struct kernel_baseline){0},
                                &(struct kernel_baseline){reading->boot, 0, 0, 0},
                                &reading->findings);
        finding_names_note(&reading->findings, FOUND_STARTUP_DIFFERS);
        ASSERT(finding_names_are_valid(reading->findings.text));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view input = {data, size};
    const struct health_report_expectation expectation = {.scope = vm_fuzz()->scope,
                                                          .tc_sign = vm_fuzz()->public_key};
    OWN(health_file) struct health_file file = {0};
    OWN(bytes) struct bytes message = {0};
    OWN(bytes) struct bytes again = {0};
    struct health_details details;
    struct health_report report;
    struct health_order order;

    (void)!health_order_parse(input, &order, NULL);
    (void)!health_details_parse(input, &details, NULL);
    fuzz_measurement(data, size);
    if (vm_fuzz_sign(SIGNED_HEALTH_REPORT, data, size, &message) &&
        health_report_check(bytes_view(&message), &expectation, &report, NULL) == STATUS_OK) {
        ASSERT(*health_verdict_name(report.verdict));
    }
    if (health_file_parse(input, &file, NULL) == STATUS_OK) {
        ASSERT(health_file_build(&file, &again) == STATUS_OK &&
               view_equal(bytes_view(&again), input));
    }
    return 0;
}

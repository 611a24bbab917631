/* Event logs, what their events say where a digest vouches for it, and what is learned from a log:
 * it accepts that boot. */
#include "lib/attest/efi_variable.h"
#include "lib/attest/event_description.h"
#include "lib/attest/event_sequence.h"
#include "lib/attest/secure_boot.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void describe(struct event event, const struct event *previous)
{
    struct event_description description;
    struct efi_variable variable;

    event.digest = sha256(event.data);
    description = event_describe(&event, previous);
    for (const char *at = description.text; *at; at++) {
        ASSERT(*at >= ' ' && *at < 0x7f);
    }
    if (efi_variable_parse(event.data, &variable) == STATUS_OK) {
        event.digest = sha256(variable.content);
        (void)event_describe(&event, previous);
    }
}

static void learn(struct view log)
{
    OWN(event_sequence) struct event_sequence sequence = {0};
    OWN(secure_boot_policy) struct secure_boot_policy secure_boot = {0};
    struct digest debug_mode = sha256(view_string("UEFI Debug Mode"));
    struct refusal refusal;

    if (event_sequence_learn(log, PCR_MASK_ALL, &sequence, &refusal) == STATUS_OK) {
        ASSERT(event_sequence_check_pcrs(&sequence, PCR_MASK_ALL, log, &refusal) == STATUS_OK);
    }
    /* Debug mode is never learned. */
    if (!view_contains(log, "UEFI Debug Mode") &&
        !memmem(log.data, log.size, debug_mode.bytes, SHA256_SIZE) &&
        secure_boot_learn(log, &secure_boot, &refusal) == STATUS_OK) {
        ASSERT(secure_boot_check(&secure_boot, log, &refusal) == STATUS_OK);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct view view = {data, size};
    struct pcr_bank bank;
    struct refusal refusal;
    struct event_log log;
    struct event event, previous = {0};

    if (event_log_open(view, &log, &refusal) == STATUS_OK) {
        while (event_log_next(&log, &event, &refusal) == STATUS_OK) {
            ASSERT(event.pcr < PCR_COUNT && event_type_name(event.type));
            ASSERT(event.data.size <= size);
            describe(event, &previous);
            previous = event;
        }
    }
    if (event_log_replay(view, &bank, &refusal) == STATUS_OK) {
        ASSERT(log.reader.left == 0 && !log.reader.bad);
        (void)event_log_tells_of_initrd(view);
        ASSERT(event_log_appraise(view, &bank, PCR_MASK_ALL, &refusal) == STATUS_OK);
        learn(view);
    }
    return 0;
}

#include "lib/attest/event_log.h"

#include "lib/attest/tpm_structures.h"
#include "lib/base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

enum { FIRMWARE_PCR_COUNT = 8, SHA1_SIZE = 20 };

static const char full_log_advice[] =
    "as when the firmware's log is full: update the firmware, have it measure less (option ROMs, "
    "GRUB's script), or judge values (`tccpctl policy learn --values`)";

static const struct {
    uint32_t type;
    const char *name;
} type_names[] = {
    {EVENT_POST_CODE, "POST_CODE"},
    {EVENT_NO_ACTION, "NO_ACTION"},
    {EVENT_SEPARATOR, "SEPARATOR"},
    {EVENT_ACTION, "ACTION"},
    {EVENT_TAG, "EVENT_TAG"},
    {EVENT_S_CRTM_CONTENTS, "S_CRTM_CONTENTS"},
    {EVENT_S_CRTM_VERSION, "S_CRTM_VERSION"},
    {EVENT_CPU_MICROCODE, "CPU_MICROCODE"},
    {EVENT_PLATFORM_CONFIG_FLAGS, "PLATFORM_CONFIG_FLAGS"},
    {EVENT_TABLE_OF_DEVICES, "TABLE_OF_DEVICES"},
    {EVENT_COMPACT_HASH, "COMPACT_HASH"},
    {EVENT_IPL, "IPL"},
    {EVENT_NONHOST_CODE, "NONHOST_CODE"},
    {EVENT_NONHOST_CONFIG, "NONHOST_CONFIG"},
    {EVENT_EFI_VARIABLE_DRIVER_CONFIG, "EFI_VARIABLE_DRIVER_CONFIG"},
    {EVENT_EFI_VARIABLE_BOOT, "EFI_VARIABLE_BOOT"},
    {EVENT_EFI_BOOT_SERVICES_APPLICATION, "EFI_BOOT_SERVICES_APPLICATION"},
    {EVENT_EFI_BOOT_SERVICES_DRIVER, "EFI_BOOT_SERVICES_DRIVER"},
    {EVENT_EFI_RUNTIME_SERVICES_DRIVER, "EFI_RUNTIME_SERVICES_DRIVER"},
    {EVENT_EFI_GPT_EVENT, "EFI_GPT_EVENT"},
    {EVENT_EFI_ACTION, "EFI_ACTION"},
    {EVENT_EFI_PLATFORM_FIRMWARE_BLOB, "EFI_PLATFORM_FIRMWARE_BLOB"},
    {EVENT_EFI_HANDOFF_TABLES, "EFI_HANDOFF_TABLES"},
    {EVENT_EFI_PLATFORM_FIRMWARE_BLOB2, "EFI_PLATFORM_FIRMWARE_BLOB2"},
    {EVENT_EFI_HANDOFF_TABLES2, "EFI_HANDOFF_TABLES2"},
    {EVENT_EFI_VARIABLE_BOOT2, "EFI_VARIABLE_BOOT2"},
    {EVENT_EFI_GPT_EVENT2, "EFI_GPT_EVENT2"},
    {EVENT_EFI_HCRTM_EVENT, "EFI_HCRTM_EVENT"},
    {EVENT_EFI_VARIABLE_AUTHORITY, "EFI_VARIABLE_AUTHORITY"},
};

const char *event_type_name(uint32_t type)
{
    for (size_t i = 0; i < ARRAY_SIZE(type_names); i++) {
        if (type_names[i].type == type) {
            return type_names[i].name;
        }
    }
    return "unknown event";
}

struct event_type_text event_type_text(uint32_t type)
{
    struct event_type_text text;
    uint32_t known;

    if (event_type_of_name(view_string(event_type_name(type)), &known) == STATUS_OK) {
        (void)snprintf(text.text, sizeof text.text, "%s", event_type_name(type));
    } else {
        (void)snprintf(text.text, sizeof text.text, "0x%08" PRIX32, type);
    }
    return text;
}

enum status event_type_of_name(struct view name, uint32_t *ret_type)
{
    for (size_t i = 0; i < ARRAY_SIZE(type_names); i++) {
        if (name.size == strlen(type_names[i].name) &&
            strncasecmp((const char *)name.data, type_names[i].name, name.size) == 0) {
            *ret_type = type_names[i].type;
            return STATUS_OK;
        }
    }
    return STATUS_NOT_FOUND;
}

bool event_vouches_for(const struct event *event, struct view data)
{
    struct digest digest = sha256(data);

    return digest_equal(&digest, &event->digest);
}

/* TCG_EfiSpecIdEvent (section 10.4.5.1): which digests each event has, and of which size. */
static bool spec_id_read(struct view data, struct event_log *log)
{
    static const uint8_t signature[16] = "Spec ID Event03";
    struct reader reader = reader_of(data);
    uint32_t count;

    reader_require(&reader,
                   view_equal(reader_view(&reader, sizeof signature), VIEW_OF_ARRAY(signature)));
    (void)reader_u32_le(&reader); /* platform class */
    (void)reader_u8(&reader);     /* minor version */
    reader_require(&reader, reader_u8(&reader) == 2);
    (void)reader_u8(&reader); /* errata */
    (void)reader_u8(&reader); /* size of UINTN */
    count = reader_u32_le(&reader);
    reader_require(&reader, count > 0 && count <= EVENT_ALGORITHM_COUNT_MAX);
    for (uint32_t i = 0; !reader.bad && i < count; i++) {
        uint16_t algorithm = reader_u16_le(&reader), size = reader_u16_le(&reader);
        size_t known_size = tpm_hash_size(algorithm);

        reader_require(&reader, size > 0 && size <= TPM_HASH_SIZE_MAX &&
                                    (known_size == 0 || known_size == size));
        log->algorithms[log->algorithm_count].algorithm = algorithm;
        log->algorithms[log->algorithm_count++].size = size;
    }
    (void)reader_view(&reader, reader_u8(&reader)); /* vendor information */
    return reader_done(&reader);
}

static size_t algorithm_index(const struct event_log *log, uint16_t algorithm)
{
    size_t index = 0;

    while (index < log->algorithm_count && log->algorithms[index].algorithm != algorithm) {
        index++;
    }
    return index;
}

enum status event_log_open(struct view view, struct event_log *ret_log, struct refusal *refusal)
{
    struct event_log log = {.reader = reader_of(view)};
    struct view digest, data;
    uint32_t pcr, type;

    if (view.size == 0) {
        return refuse(refusal, REFUSAL_EVENT_LOG, "no event log was shown");
    }
    if (view.size > EVENT_LOG_SIZE_MAX) {
        return refuse(refusal, REFUSAL_TOO_LARGE, "an event log of %zu bytes, at most %d",
                      view.size, EVENT_LOG_SIZE_MAX);
    }
    /* The first event is in the old form, TCG_PCClientPCREvent, so that old readers stop at it. */
    pcr = reader_u32_le(&log.reader);
    type = reader_u32_le(&log.reader);
    digest = reader_view(&log.reader, SHA1_SIZE);
    data = reader_view(&log.reader, reader_u32_le(&log.reader));
    if (log.reader.bad || type != EVENT_NO_ACTION || !view_is_zero(digest) ||
        !view_contains(data, "Spec ID Event03")) {
        return refuse(
            refusal, REFUSAL_EVENT_LOG,
            "it does not begin with \"Spec ID Event03\" and a SHA-256 bank%s",
            log.reader.bad || pcr >= PCR_COUNT
                ? ""
                : ": it has the form of TPM 1.2, with SHA-1 alone; choose the log format TCG_2 "
                  "and the SHA-256 bank in the firmware's setup, or update the firmware");
    }
    if (!spec_id_read(data, &log)) {
        return refuse(refusal, REFUSAL_EVENT_LOG, "its header, \"Spec ID Event03\", is malformed");
    }
    if (pcr != 0) {
        return refuse(
            refusal, REFUSAL_EVENT_LOG,
            "its header is of register %u, as in a confidential VM's log (CCEL): show the "
            "TPM's, binary_bios_measurements",
            pcr);
    }
    if (algorithm_index(&log, TPM_ALGORITHM_SHA256) == log.algorithm_count) {
        return refuse(refusal, REFUSAL_EVENT_LOG,
                      "it has no SHA-256 digests: enable the SHA-256 bank in the firmware's setup");
    }
    *ret_log = log;
    return STATUS_OK;
}

/* TPML_DIGEST_VALUES: SHA-256, and no algorithm twice or unannounced; some boot loaders leave other
 * banks out. A log that ends within them leaves the reader bad. */
static bool digests_read(struct event_log *log, struct digest *ret_digest)
{
    uint32_t count = reader_u32_le(&log->reader), seen = 0;

    if (count > log->algorithm_count) {
        return false;
    }
    for (uint32_t i = 0; !log->reader.bad && i < count; i++) {
        uint16_t algorithm = reader_u16_le(&log->reader);
        size_t index = algorithm_index(log, algorithm);

        if (index == log->algorithm_count || seen >> index & 1) {
            return false;
        }
        seen |= 1u << index;
        if (algorithm == TPM_ALGORITHM_SHA256) {
            reader_copy(&log->reader, ret_digest->bytes, SHA256_SIZE);
        } else {
            (void)reader_view(&log->reader, log->algorithms[index].size);
        }
    }
    return !log->reader.bad && (seen >> algorithm_index(log, TPM_ALGORITHM_SHA256) & 1);
}

enum status event_log_next(struct event_log *log, struct event *ret_event, struct refusal *refusal)
{
    struct event event = {.number = log->number + 1};

    if (log->reader.left == 0 && !log->reader.bad) {
        return STATUS_NOT_FOUND;
    }
    if (event.number > EVENT_COUNT_MAX) {
        return refuse(refusal, REFUSAL_TOO_LARGE, "more than %d events", EVENT_COUNT_MAX);
    }
    event.pcr = reader_u32_le(&log->reader);
    event.type = reader_u32_le(&log->reader);
    if (!digests_read(log, &event.digest) && !log->reader.bad) {
        log->reader.bad = true;
        return refuse(refusal, REFUSAL_EVENT_LOG,
                      "event %u does not have exactly the announced digests: SHA-256 is missing, "
                      "or one is there twice or unknown",
                      event.number);
    }
    event.data = reader_view(&log->reader, reader_u32_le(&log->reader));
    if (log->reader.bad) {
        return refuse(refusal, REFUSAL_EVENT_LOG, "event %u is cut short, %s", event.number,
                      full_log_advice);
    }
    /* What extends nothing needs no PCR, and some give it 0xffffffff. */
    if (event.type == EVENT_NO_ACTION && event.pcr >= PCR_COUNT) {
        event.pcr = PCR_COUNT - 1;
    }
    if (event.pcr >= PCR_COUNT) {
        log->reader.bad = true;
        return refuse(refusal, REFUSAL_EVENT_LOG, "event %u is of PCR %u", event.number, event.pcr);
    }
    log->number = event.number;
    *ret_event = event;
    return STATUS_OK;
}

struct replay {
    struct pcr_bank bank;
    bool started; /* TPM2_Startup is over: its locality was told, or the firmware extended PCR 0 */
    bool has_end; /* of the boot services, which not every firmware logs */
    uint32_t separated; /* the PCRs that have a separator */
};

/* TCG_EfiStartupLocalityEvent (section 10.4.5.3): from which locality TPM2_Startup was called,
 * which the TPM put into the last octet of PCR 0. Other EV_NO_ACTION events only inform. */
static enum status no_action_apply(const struct event *event, struct replay *replay,
                                   struct refusal *refusal)
{
    static const uint8_t signature[16] = "StartupLocality";
    struct reader reader = reader_of(event->data);
    uint8_t locality;

    if (!view_equal(reader_view(&reader, sizeof signature), VIEW_OF_ARRAY(signature))) {
        return STATUS_OK;
    }
    locality = reader_u8(&reader);
    /* coreboot fills the data of every event up to one size. */
    if (reader.bad || !view_is_zero(reader_rest(&reader)) ||
        (locality != 0 && locality != 3 && locality != 4) || event->pcr != 0 || replay->started) {
        return refuse(refusal, REFUSAL_EVENT_LOG,
                      "event %u: StartupLocality is malformed, twice, or too late", event->number);
    }
    replay->started = true;
    if (!(replay->bank.mask & 1)) {
        replay->bank.values[0].bytes[SHA256_SIZE - 1] = locality;
    }
    return STATUS_OK;
}

/* A separator is one of two values, whatever the log has for its data; any other digest is the mark
 * of an error during the boot. */
static bool separator_is_good(const struct event *event)
{
    static const uint8_t zeroes[4], ones[4] = {0xff, 0xff, 0xff, 0xff};

    return event_vouches_for(event, VIEW_OF_ARRAY(zeroes)) ||
           event_vouches_for(event, VIEW_OF_ARRAY(ones));
}

static enum status event_apply(const struct event *event, struct replay *replay,
                               struct refusal *refusal)
{
    enum { HCRTM_LOCALITY = 4 };

    if (event->type == EVENT_NO_ACTION) {
        return no_action_apply(event, replay, refusal);
    }
    if (event->type == EVENT_SEPARATOR && event->pcr < FIRMWARE_PCR_COUNT) {
        if (!separator_is_good(event)) {
            return refuse(refusal, REFUSAL_EVENT_LOG,
                          "event %u: the separator of PCR %u marks an error", event->number,
                          event->pcr);
        }
        replay->separated |= 1u << event->pcr;
    }
    /* Hardware measured the firmware before TPM2_Startup (TPM 2.0 Library, Part 1, section 34.3).
     */
    if (event->pcr == 0 && event->type == EVENT_EFI_HCRTM_EVENT && !(replay->bank.mask & 1)) {
        replay->bank.values[0].bytes[SHA256_SIZE - 1] = HCRTM_LOCALITY;
    } else if (event->pcr == 0) {
        replay->started = true;
    }
    replay->has_end |= event->type == EVENT_EFI_ACTION &&
                       view_contains(event->data, "Exit Boot Services Returned");
    pcr_extend(&replay->bank.values[event->pcr], &event->digest);
    replay->bank.mask |= 1u << event->pcr;
    return STATUS_OK;
}

static enum status replay_run(struct view view, struct replay *ret_replay, struct refusal *refusal)
{
    struct event_log log;
    struct event event;
    enum status status;

    *ret_replay = (struct replay){0};
    pcr_bank_reset(&ret_replay->bank);
    TRY(event_log_open(view, &log, refusal));
    while ((status = event_log_next(&log, &event, refusal)) == STATUS_OK) {
        TRY(event_apply(&event, ret_replay, refusal));
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

enum status event_log_replay(struct view view, struct pcr_bank *ret_bank, struct refusal *refusal)
{
    struct replay replay;

    TRY(replay_run(view, &replay, refusal));
    *ret_bank = replay.bank;
    return STATUS_OK;
}

/* A firmware whose log is full goes on extending, and the log has no mark of that. So this is a
 * guess, which only chooses the words of a refusal: a PCR that does not fit lacks its separator; or
 * the log lacks its end, and several of the PCRs that a boot extends last do not fit. */
static bool ends_early(const struct replay *replay, uint32_t unfit)
{
    enum { OF_FIRMWARE = (1 << FIRMWARE_PCR_COUNT) - 1, LATE = 1 << 4 | 1 << 5 | 1 << 8 | 1 << 9 };

    return (unfit & OF_FIRMWARE & ~replay->separated) ||
           (!replay->has_end && !(unfit & 1) && __builtin_popcount(unfit & LATE) > 1);
}

static enum status not_explained(unsigned pcr, const struct digest *replayed,
                                 const struct digest *quoted, struct refusal *refusal)
{
    struct hex_digest by_log = hex_digest(replayed), by_quote = hex_digest(quoted);
    char subject[16];

    (void)snprintf(subject, sizeof subject, "PCR %u", pcr);
    return refuse_about(
        refusal, REFUSAL_QUOTE_DIGEST, (struct finding_texts){subject, by_quote.text, by_log.text},
        "the event log gives %s as %s, the quote has %s", subject, by_log.text, by_quote.text);
}

enum status event_log_appraise(struct view log, const struct pcr_bank *quoted, uint32_t explained,
                               struct refusal *refusal)
{
    struct replay replay;
    uint32_t unfit;
    unsigned first;

    TRY(replay_run(log, &replay, refusal));
    unfit = pcr_bank_differences(quoted, &replay.bank) & ~(1u << PCR_IMA);
    if (!(unfit & explained)) {
        return STATUS_OK;
    }
    if (ends_early(&replay, unfit)) {
        return refuse(refusal, REFUSAL_EVENT_LOG, "it lacks the last events of PCRs %s, %s",
                      pcr_names(unfit & explained).text, full_log_advice);
    }
    first = (unsigned)__builtin_ctz(unfit & explained);
    return not_explained(first, &replay.bank.values[first], &quoted->values[first], refusal);
}

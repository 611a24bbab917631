#include "lib/tpm/host_evidence.h"

#include "lib/attest/event_log.h"
#include "lib/attest/ima.h"
#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/tpm/device.h"

#include <errno.h>
#include <string.h>

enum { QUOTE_ATTEMPTS = 5 };

void host_evidence_free(struct host_evidence *evidence)
{
    bytes_free(&evidence->ak_public);
    bytes_free(&evidence->quote);
    bytes_free(&evidence->signature);
    bytes_free(&evidence->pcr_values);
    bytes_free(&evidence->event_log);
    bytes_free(&evidence->ima_log);
}

struct evidence_view host_evidence_view(const struct host_evidence *evidence)
{
    return (struct evidence_view){
        .ak_public = bytes_view(&evidence->ak_public),
        .quote = bytes_view(&evidence->quote),
        .signature = bytes_view(&evidence->signature),
        .pcr_values = bytes_view(&evidence->pcr_values),
        .event_log = bytes_view(&evidence->event_log),
        .ima_log = bytes_view(&evidence->ima_log),
    };
}

static enum status read_event_log(const char *path, struct bytes *ret_log)
{
    OWN(writer) struct writer writer = writer_new(EVENT_LOG_SIZE_MAX);
    OWN(fd) int fd = -1;

    TRY(log_open(path, &fd));
    TRY(fd_read_rest(fd, &writer));
    return writer_take(&writer, ret_log);
}

static enum status read_ima_log(const struct host_evidence_request *request, struct bytes *ret_log,
                                struct digest *ret_pcr10)
{
    OWN(ima_log_file) struct ima_log_file begun;
    struct ima_log_file *file = request->ima_log;

    ima_log_file_init(&begun);
    return ima_log_file_read(file ? file : &begun, request->ima_log_path,
                             request->demand.ima_entries_known, ret_log, ret_pcr10);
}

/* What becomes of the attempt to read a log. One that nobody needs is no error, however often it is
 * asked for. */
static enum status log_status(const char *path, bool is_optional, enum status status)
{
    if (status == STATUS_NOT_FOUND || status == STATUS_IO) {
        log_event(is_optional ? LOG_DEBUG : LOG_ERROR, "log-not-readable", "path=%s error=\"%s\"",
                  path, strerror(errno));
    }
    return is_optional ? STATUS_OK : status;
}

/* ret_pcr10: before the first entry of the IMA log. */
static enum status read_logs(const struct host_evidence_request *request,
                             struct host_evidence *evidence, struct digest *ret_pcr10)
{
    const struct evidence_demand *demand = &request->demand;

    if (demand->event_log) {
        TRY(log_status(request->event_log_path, demand->event_log_optional,
                       read_event_log(request->event_log_path, &evidence->event_log)));
    }
    if (demand->ima_log) {
        TRY(log_status(request->ima_log_path, demand->ima_log_optional,
                       read_ima_log(request, &evidence->ima_log, ret_pcr10)));
    }
    return STATUS_OK;
}

static bool values_are_quoted(const struct host_evidence *evidence,
                              const struct tpm_quote_info *info)
{
    struct digest digest = sha256(bytes_view(&evidence->pcr_values));

    return view_equal(digest_view(&digest),
                      (struct view){info->pcr_digest.bytes, info->pcr_digest.size});
}

/* IMA measured something between the reading and the quote: its log leads to what was quoted. */
static bool pcr10_replay(struct host_evidence *evidence, const struct tpm_quote_info *info,
                         uint32_t pcr_mask, struct digest pcr10)
{
    struct reader log = reader_of(bytes_view(&evidence->ima_log));
    size_t index = (size_t)__builtin_popcount(pcr_mask & ((1U << PCR_IMA) - 1));

    if (!(pcr_mask >> PCR_IMA & 1)) {
        return false;
    }
    while (log.left > 0 && ima_entry_extend(&log, &pcr10) == STATUS_OK) {
        memcpy(evidence->pcr_values.data + index * SHA256_SIZE, pcr10.bytes, SHA256_SIZE);
        if (values_are_quoted(evidence, info)) {
            return true;
        }
    }
    return false;
}

/* One attempt. STATUS_BUSY: a PCR was extended between the reading and the quote. */
static enum status collect(struct tpm *tpm, const struct tpm_identity *identity,
                           const struct host_evidence_request *request,
                           struct host_evidence *ret_evidence)
{
    OWN(host_evidence) struct host_evidence evidence = {0};
    const uint32_t pcr_mask = request->demand.pcr_mask;
    const uint64_t start_ms = tpm_clock_ms();
    struct digest pcr10 = {{0}};
    struct tpm_quote_info info;

    TRY(bytes_copy(bytes_view(&identity->ak_public), &evidence.ak_public));
    /* Right before: a TPM quotes what the PCRs have when it begins, and then signs for up to a
     * second, behind which whatever IMA measures waits. */
    TRY(tpm_pcr_read(tpm, pcr_mask, &evidence.pcr_values));
    TRY(tpm_quote(tpm, &request->qualifying, pcr_mask, &evidence.quote, &evidence.signature));
    tpm->times.quote_ms = tpm_elapsed_ms(start_ms);
    TRY(tpm_quote_info_parse(bytes_view(&evidence.quote), &info));
    TRY(read_logs(request, &evidence, &pcr10));
    if (!values_are_quoted(&evidence, &info) && !pcr10_replay(&evidence, &info, pcr_mask, pcr10)) {
        return STATUS_BUSY;
    }
    evidence.boot = (struct tpm_boot){info.reset_count, info.restart_count};
    *ret_evidence = TAKE(evidence);
    return STATUS_OK;
}

enum status host_evidence_collect(struct tpm *tpm, const struct tpm_identity *identity,
                                  const struct host_evidence_request *request,
                                  struct host_evidence *ret_evidence)
{
    enum status status = STATUS_BUSY;

    for (unsigned i = 0; i < QUOTE_ATTEMPTS && status == STATUS_BUSY; i++) {
        status = collect(tpm, identity, request, ret_evidence);
    }
    return status;
}

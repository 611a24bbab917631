#include "lib/attester/inspection.h"

#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/daemon/file.h"
#include "lib/tpm/host_evidence.h"
#include "lib/tpm/tcti.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PATH_SIZE = 4096, PCRS_OF_A_BOOT = 0x7fff };

const char *inspection_tcti(const char *config_path)
{
    return access(config_path, F_OK) != 0 && errno == ENOENT ? "device:/dev/tpmrm0" : NULL;
}

static enum status certificates_load(const char *path, struct certificate_list *list,
                                     char *ret_error)
{
    OWN(bytes) struct bytes content = {0};
    char real[PATH_MAX];
    enum status status;

    /* It is public, and may well be a link. */
    if (!realpath(path, real) || access(real, R_OK) != 0) {
        (void)snprintf(ret_error, INSPECTION_ERROR_SIZE, "ek-certificate: %s: %s", path,
                       strerror(errno));
        return STATUS_IO;
    }
    status = file_read(real, CERTIFICATE_LIST_INPUT_SIZE_MAX, &content);
    if (status == STATUS_OK) {
        status = certificate_list_parse(list, bytes_view(&content));
    }
    if (status != STATUS_OK) {
        (void)snprintf(ret_error, INSPECTION_ERROR_SIZE, "ek-certificate: %s %s", path,
                       certificate_list_error(status));
    }
    return status;
}

enum status inspection_failed(const char *tcti, const struct tpm *tpm, enum status status,
                              char *ret_error)
{
    (void)snprintf(ret_error, INSPECTION_ERROR_SIZE, "TPM at \"%s\": %s%s%s", tcti,
                   tpm_failure(tpm)[0] ? tpm_failure(tpm) : status_text(status),
                   tpm_failure_hint(tpm)[0] ? "; " : "", tpm_failure_hint(tpm));
    return status;
}

enum status inspection_connect(const char *tcti, struct tpm **ret_tpm, char *ret_error)
{
    OWN(tpm) struct tpm *tpm = NULL;
    const char *why;
    enum status status = tcti_check(tcti, &why);

    if (status != STATUS_OK) {
        (void)snprintf(ret_error, INSPECTION_ERROR_SIZE, "%s", why);
        return status;
    }
    TRY(tpm_new(tcti, &tpm));
    status = tpm_connect(tpm);
    if (status != STATUS_OK) {
        return inspection_failed(tcti, tpm, status, ret_error);
    }
    *ret_tpm = TAKE(tpm);
    return STATUS_OK;
}

enum status inspection_identify(const struct inspection_source *source, struct tpm *tpm,
                                struct tpm_identity *ret_identity, char *ret_error)
{
    OWN(certificate_list) struct certificate_list given = {0};
    enum status status;

    if (source->ek_certificate_path && source->ek_certificate_path[0]) {
        TRY(certificates_load(source->ek_certificate_path, &given, ret_error));
    }
    status = tpm_identity(tpm, &given, ret_identity);
    return status == STATUS_OK ? STATUS_OK
                               : inspection_failed(source->tcti, tpm, status, ret_error);
}

enum status inspection_open(const struct inspection_source *source, struct tpm **ret_tpm,
                            struct tpm_identity *ret_identity, char *ret_error)
{
    OWN(tpm) struct tpm *tpm = NULL;

    TRY(inspection_connect(source->tcti, &tpm, ret_error));
    tpm_allow_persistence(tpm);
    TRY(inspection_identify(source, tpm, ret_identity, ret_error));
    *ret_tpm = TAKE(tpm);
    return STATUS_OK;
}

void inspection_print_eks(const struct tpm_identity *identity, FILE *stream)
{
    for (size_t i = 0; i < identity->ek_count; i++) {
        char name[HEX_SIZE(TPM_NAME_SIZE_MAX)];

        hex_encode(bytes_view(&identity->eks[i].name), name);
        if (i == 0) {
            (void)fprintf(stream, "    ek = %s\n", name);
        } else {
            (void)fprintf(stream, "    # the same TPM by its %s key: %s\n", identity->eks[i].kind,
                          name);
        }
    }
}

struct file {
    const char *name; /* as cli/policy/evidence_folder.h has them */
    struct view content;
};

static enum status files_save(const char *folder, const struct file *files, size_t count,
                              char *ret_error)
{
    for (size_t i = 0; i < count; i++) {
        char path[PATH_SIZE];

        if (files[i].content.size == 0) {
            continue;
        }
        if (snprintf(path, sizeof path, "%s/%s", folder, files[i].name) >= (int)sizeof path ||
            file_replace(path, files[i].content) != STATUS_OK) {
            (void)snprintf(ret_error, INSPECTION_ERROR_SIZE, "%s/%s cannot be written", folder,
                           files[i].name);
            return STATUS_IO;
        }
    }
    return STATUS_OK;
}

static enum status folders_make(const char *folder, char *ret_error)
{
    char quote[PATH_SIZE];

    if (snprintf(quote, sizeof quote, "%s/quote", folder) < (int)sizeof quote &&
        mkdir(folder, 0700) == 0 && mkdir(quote, 0700) == 0) {
        return STATUS_OK;
    }
    (void)snprintf(ret_error, INSPECTION_ERROR_SIZE, "%s: %s", folder, strerror(errno));
    return errno == EEXIST ? STATUS_EXISTS : STATUS_IO;
}

enum status inspection_save(const struct inspection_source *source, const char *folder,
                            char *ret_error)
{
    OWN(tpm) struct tpm *tpm = NULL;
    OWN(tpm_identity) struct tpm_identity identity = {0};
    OWN(host_evidence) struct host_evidence evidence = {0};
    struct host_evidence_request request = {
        .demand = {.pcr_mask = PCRS_OF_A_BOOT,
                   .event_log = true,
                   .ima_log = true,
                   .event_log_optional = true,
                   .ima_log_optional = true},
        .event_log_path = source->event_log_path,
        .ima_log_path = source->ima_log_path,
    };
    enum status status;

    TRY(inspection_open(source, &tpm, &identity, ret_error));
    entropy_fill(request.qualifying.bytes, sizeof request.qualifying.bytes);
    status = host_evidence_collect(tpm, &identity, &request, &evidence);
    if (status != STATUS_OK) {
        (void)snprintf(ret_error, INSPECTION_ERROR_SIZE, "no evidence from the TPM at \"%s\": %s",
                       source->tcti, status_text(status));
        return status;
    }
    TRY(folders_make(folder, ret_error));
    return files_save(folder,
                      (const struct file[]){
                          {"eventlog.bin", bytes_view(&evidence.event_log)},
                          {"ima.bin", bytes_view(&evidence.ima_log)},
                          {"quote/quote.attest", bytes_view(&evidence.quote)},
                          {"quote/quote.sig", bytes_view(&evidence.signature)},
                          {"quote/pcrs_quoted.bin", bytes_view(&evidence.pcr_values)},
                          {"quote/qualifying.bin", digest_view(&request.qualifying)},
                          {"quote/ak.tpmt", bytes_view(&identity.ak_public)},
                          {"quote/ek.tpmt", bytes_view(&identity.eks[0].public_area)},
                          {"quote/ek.crt", bytes_view(&identity.eks[0].certificate)},
                          {"quote/ek_issuers.crt", bytes_view(&identity.eks[0].issuers)},
                      },
                      10, ret_error);
}

/*
 * What is asked of a machine's TPM before there is a perimeter: who it is, for the manifest, and
 * what it measured, for a policy. For the command lines of tcd and nodeagent. Blocking.
 */
#ifndef TCCP_ATTESTER_INSPECTION_H
#define TCCP_ATTESTER_INSPECTION_H

#include "lib/tpm/tpm.h"

#include <stdio.h>

enum { INSPECTION_ERROR_SIZE = 512 };

/* The TPM of a machine on which `config_path`, where the configuration lies by default, is not
 * there yet; NULL where it is: that names one. */
const char *inspection_tcti(const char *config_path);

/* Where the machine's TPM and logs are. */
struct inspection_source {
    const char *tcti, *event_log_path, *ima_log_path;
    const char *ek_certificate_path; /* certificates for tpm_identity(); NULL or "": none */
};

/* On failure ret_error, INSPECTION_ERROR_SIZE bytes, says what is wrong and what to do. */
WARN_UNUSED enum status inspection_open(const struct inspection_source *source,
                                        struct tpm **ret_tpm, struct tpm_identity *ret_identity,
                                        char *ret_error);
/* Its two steps, for a check: these never store a key in the TPM. */
WARN_UNUSED enum status inspection_connect(const char *tcti, struct tpm **ret_tpm, char *ret_error);
WARN_UNUSED enum status inspection_identify(const struct inspection_source *source, struct tpm *tpm,
                                            struct tpm_identity *ret_identity, char *ret_error);
/* Writes that line for a call of the TPM that failed with `status`, and returns it. */
enum status inspection_failed(const char *tcti, const struct tpm *tpm, enum status status,
                              char *ret_error);

/* The line `ek = ...` of an entry of a manifest, and a comment for each other key of the TPM. */
void inspection_print_eks(const struct tpm_identity *identity, FILE *stream);

/*
 * Makes the folder, which must not be there yet, and saves in it what `tccpctl policy learn` and
 * `try` take: a quote over all PCRs that a boot leaves behind (0 to 14), and the logs, as far as
 * there are any. STATUS_EXISTS; ret_error as above.
 */
WARN_UNUSED enum status inspection_save(const struct inspection_source *source, const char *folder,
                                        char *ret_error);

#endif

/* Checks of what members and nodes both need from their machine. They block. */
#ifndef TCCP_CHECKUP_MACHINE_H
#define TCCP_CHECKUP_MACHINE_H

#include "lib/attester/inspection.h"
#include "lib/checkup/checkup.h"

/* Checks the kernel's measurement logs and its clock. Call it before checkup_become(). */
void checkup_kernel(struct checkup *checkup, const struct inspection_source *source,
                    bool is_development);

/*
 * Checks that the current user can reach the TPM. It sends commands only if the daemon is not
 * running, because they could delay a lease renewal or evict the daemon's keys from an emulator.
 * Returns true if it has opened the TPM.
 */
bool checkup_tpm(struct checkup *checkup, const struct inspection_source *source, bool is_running,
                 struct tpm **ret_tpm, struct tpm_identity *ret_identity);

/* The first step of that. It returns false, too, if the TPM is too slow to examine further. */
bool checkup_tpm_connect(struct checkup *checkup, const char *tcti, struct tpm **ret_tpm);
/* Reports a password of the owner hierarchy: as an error if `is_needed`, otherwise as a warning. */
void checkup_tpm_owner(struct checkup *checkup, const char *tcti, struct tpm *tpm, bool is_needed);
/* Warns if tpm_identity() has had to wait long for a key. */
void checkup_tpm_key_time(struct checkup *checkup, const struct tpm *tpm);

/* Returns whether the current user can read the file that the setting `key` names. */
bool checkup_file(struct checkup *checkup, const char *key, const char *path);

/* Returns whether the current user can write to the directory, and checks its free space. */
bool checkup_directory(struct checkup *checkup, const char *key, const char *path);

/* Checks a state directory, which need not exist yet, and the permissions of its entries. */
void checkup_state_directory(struct checkup *checkup, const char *path);

#endif

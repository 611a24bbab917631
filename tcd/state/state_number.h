/*
 * How a member knows an older copy of its own log when one is put back (ADR 69). The TPM keeps a
 * number that only grows, and the log's folder names it. The number is raised before the member
 * acknowledges anything that must not be forgotten: first the folder names the next number, then
 * the TPM takes it. So the latest folder names what the TPM has, or, where the power failed between
 * the two, the number after it; a folder from before names an older one.
 */
#ifndef TCCP_TCD_STATE_NUMBER_H
#define TCCP_TCD_STATE_NUMBER_H

#include "lib/base/bytes.h"
#include "lib/base/refusal.h"

struct state_anchor;
struct tpm;

/* Where the two numbers are. STATUS_NOT_FOUND from the reading ones: there is none. */
struct state_number_store {
    enum status (*read_folder)(void *context, uint64_t *ret_number);
    enum status (*write_folder)(void *context, uint64_t number); /* whole, and durably */
    enum status (*read_tpm)(void *context, uint64_t *ret_number);
    enum status (*raise_tpm)(void *context, uint64_t *ret_number); /* which may be NULL */
    void *context;
};

/* STATUS_CONFLICT: the folder is an older copy, or of another TPM. A folder without a number is
 * good as long as the TPM has none either: it is of a release that knew of none. */
WARN_UNUSED enum status state_number_check(const struct state_number_store *store);
/* What it said, as a reason to join again; NULL: none. That a TPM does not answer now is none:
 * after a power cut it may be late on all members, and then nobody would be left to join. */
const char *state_number_loss(enum status checked);

/*
 * Judges the result of a check or a raise. STATUS_UNSUPPORTED means that the TPM has no usable
 * counter, which an operator can arrange in order to roll the state back. Only a development
 * perimeter goes on without one; any other is refused. Other results are passed on.
 */
WARN_UNUSED enum status state_number_require(enum status result, bool is_development,
                                             struct refusal *ret_refusal);

/*
 * After this every copy of the folder that was made before is known as old. To be called at each
 * start, before anything is acknowledged: what the last run left on the disk it may not have raised
 * the number for, and it may have left a copy that names the next one.
 */
WARN_UNUSED enum status state_number_raise(const struct state_number_store *store);

/* The real ones: "number" in the folder, and tpm_counter_read() and so on. */
struct state_number_place {
    const char *folder;
    struct tpm *tpm;
    struct state_anchor *anchor; /* A closed member's form of the file, or NULL. */
};
struct state_number_store state_number_store_of(struct state_number_place *place);

/* The file, for the fuzz target as well. */
WARN_UNUSED enum status state_number_parse(struct view file, uint64_t *ret_number);

#endif

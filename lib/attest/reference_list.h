/*
 * Reference sets that are valid side by side, as during an upgrade: a boot is acceptable when one
 * of them accepts it, a file when one of them knows it (a host whose packages are upgraded while it
 * runs has measured files of both). Where the set that accepts the boot judges no files, any will
 * do.
 */
#ifndef TCCP_ATTEST_REFERENCE_LIST_H
#define TCCP_ATTEST_REFERENCE_LIST_H

#include "lib/attest/reference_set.h"

enum { REFERENCE_LIST_COUNT_MAX = 8 };

/* Start from all zeroes: nothing is asked beyond the values of PCRs. The sets are borrowed. */
struct reference_list {
    size_t count;
    const struct reference_set *sets[REFERENCE_LIST_COUNT_MAX];
};

/* The PCRs that must be quoted for any of them. */
uint32_t reference_list_mask(const struct reference_list *list);
/* Which of them look at a log. Where not all do, a host that has none may fit another one. */
struct log_need {
    bool by_any, by_all;
};
struct log_need reference_list_needs_event_log(const struct reference_list *list);
struct log_need reference_list_needs_ima_log(const struct reference_list *list);
/* Those of its sets that judge files. */
struct reference_list reference_list_of_files(const struct reference_list *list);

/* Names the list and the one of its sets that accepted a boot: SHA-256 over their digests. All
 * zeroes for an empty list. */
struct digest reference_list_digest(const struct reference_list *list,
                                    const struct reference_set *accepted_by);
/* Whether the digest names this list; *ret_accepted_by is then the set that accepted the boot, NULL
 * for an empty list. */
bool reference_list_is(const struct reference_list *list, const struct digest *digest,
                       const struct reference_set **ret_accepted_by);

/*
 * Checks 8 to 12 and the values of PCRs: a set that accepts the TPM's firmware and the boot becomes
 * *ret_set, NULL for an empty list; one that judges no PCR accepts none. Of several it is the first
 * with the host profile; else the first that judges no files, as that one would accept the host by
 * itself; else the first. Where none accepts, the refusal is the last set's, which is the newest of
 * a policy.
 */
WARN_UNUSED enum status reference_list_check_boot(const struct reference_list *list,
                                                  uint64_t firmware, struct view event_log,
                                                  const struct pcr_bank *quoted,
                                                  const struct reference_set **ret_set,
                                                  struct refusal *ret_refusal);

/* Checks 15 and 16 for one entry: one of the sets accepts it; else the refusal of the last. */
WARN_UNUSED enum status reference_list_check_file(const struct reference_list *list,
                                                  uint64_t number, const struct ima_entry *entry,
                                                  struct refusal *ret_refusal);

#endif

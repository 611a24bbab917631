/*
 * Finds a VM's entries, and the last entries of purged VMs, by following their links backwards.
 *
 * Invariants:
 * - Whether the caller may see an entry is decided by its verified bytes. Neither edited files nor
 * a starting point of the caller's choice can therefore bring out another customer's entry.
 * - A page takes a bounded number of reads.
 */
#ifndef TCCP_TCD_AUDIT_SEARCH_H
#define TCCP_TCD_AUDIT_SEARCH_H

#include "tcd/audit/audit_store.h"

enum { AUDIT_PAGE_COUNT_MAX = 48 };

/* Slices of one entry each, the newest first. It starts as zeroes. */
struct audit_page {
    size_t count;
    struct bytes slices[AUDIT_PAGE_COUNT_MAX];
    uint64_t next; /* The entry at which to continue, or 0 at the end. */
};
void audit_page_free(struct audit_page *page);
DEFINE_OWN_VALUE(audit_page, audit_page_free)

struct audit_search {
    struct audit_store *store;
    struct audit_tree tree;
    uint64_t linked_from;
    const struct digest *owner; /* Only this customer's purged VMs are found. NULL: everybody's. */
};

/* Both fill the page from the entry page->next on. After STATUS_NOT_FOUND the page is valid, and
 * page->next is the entry that is missing. */
WARN_UNUSED enum status audit_search_history(const struct audit_search *search,
                                             const struct digest *vm, struct audit_page *page);
/* `word` is a VM's name or the beginning of its id, so "" finds all. */
WARN_UNUSED enum status audit_search_purged(const struct audit_search *search, const char *word,
                                            struct audit_page *page);

/* The verified "vm-purged" entry at this index, which points into *ret_slice. The caller frees that
 * in any case. STATUS_DENIED if it is another kind of entry, or somebody else's. */
WARN_UNUSED enum status audit_search_purge_at(const struct audit_search *search, uint64_t index,
                                              struct bytes *ret_slice,
                                              struct audit_entry *ret_entry);

#endif

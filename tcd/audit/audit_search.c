#include "tcd/audit/audit_search.h"

#include "lib/owners/owner_table.h"

#include <sys/param.h>

enum { PAGE_STEP_MAX = 2048 };

void audit_page_free(struct audit_page *page)
{
    while (page->count > 0) {
        bytes_free(&page->slices[--page->count]);
    }
}

static bool page_goes_on(const struct audit_page *page, unsigned step)
{
    return page->next != 0 && page->count < AUDIT_PAGE_COUNT_MAX && step < PAGE_STEP_MAX;
}

static enum status read_verified(const struct audit_search *search, uint64_t index,
                                 struct bytes *ret_slice, struct audit_entry *ret_entry)
{
    struct audit_slice slice;
    uint64_t next;

    if (index >= search->tree.size) {
        return STATUS_MALFORMED;
    }
    TRY(audit_store_read(search->store, &search->tree, index, index + 1, ret_slice, &next));
    TRY(audit_slice_parse(bytes_view(ret_slice), &slice));
    return audit_entry_parse(slice.entries[0], ret_entry);
}

enum status audit_search_history(const struct audit_search *search, const struct digest *vm,
                                 struct audit_page *page)
{
    for (unsigned step = 0; page_goes_on(page, step); step++) {
        OWN(bytes) struct bytes slice = {0};
        struct audit_entry entry;

        /* Entries from before the links have to be looked at one by one. */
        if (page->next < search->linked_from) {
            TRY(audit_store_peek(search->store, page->next, &entry));
            if (!digest_equal(&entry.vm, vm)) {
                page->next--;
                continue;
            }
        }
        TRY(read_verified(search, page->next, &slice, &entry));
        if (!digest_equal(&entry.vm, vm)) {
            return STATUS_MALFORMED;
        }
        if (entry.previous != 0 || audit_entry_is_launch(&entry)) {
            page->next = entry.previous;
        } else {
            page->next = MIN(entry.index, search->linked_from) - 1;
        }
        page->slices[page->count++] = TAKE(slice);
    }
    return STATUS_OK;
}

static bool is_visible_purge(const struct audit_search *search, const struct audit_entry *entry)
{
    const struct digest first = audit_entry_digest(entry, "customer");
    const struct digest second = audit_entry_digest(entry, "second-key");
    uint8_t room[OWNER_TABLE_SIZE_MAX];
    struct owner_table owners;

    if (!owner_table_of_hex(audit_entry_text(entry, "owners"), room, &owners)) {
        owners = owner_table_initial(&entry->vm, &first, &second);
    }
    return audit_entry_is_purge(entry) &&
           (!search->owner || owner_table_find(&owners, search->owner).role != OWNER_NONE);
}

enum status audit_search_purge_at(const struct audit_search *search, uint64_t index,
                                  struct bytes *ret_slice, struct audit_entry *ret_entry)
{
    TRY(read_verified(search, index, ret_slice, ret_entry));
    return is_visible_purge(search, ret_entry) ? STATUS_OK : STATUS_DENIED;
}

enum status audit_search_purged(const struct audit_search *search, const char *word,
                                struct audit_page *page)
{
    /* Each link is verified, or an edited file could hide a VM behind an older one of its name. */
    enum { VERIFIED_STEP = 16 };

    for (unsigned step = 0; page_goes_on(page, step); step += VERIFIED_STEP) {
        OWN(bytes) struct bytes slice = {0};
        struct audit_entry entry;

        TRY(read_verified(search, page->next, &slice, &entry));
        page->next = audit_entry_number(&entry, "previous-purge");
        if (is_visible_purge(search, &entry) &&
            (view_equal(audit_entry_text(&entry, "name"), view_string(word)) ||
             view_begins_with(audit_entry_text(&entry, "vm"), word))) {
            page->slices[page->count++] = TAKE(slice);
        }
    }
    return STATUS_OK;
}

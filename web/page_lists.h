/* What the page's lists contain. page_table.h sorts, filters and writes them. Pure. */
#ifndef TCCP_WEB_PAGE_LISTS_H
#define TCCP_WEB_PAGE_LISTS_H

#include "web/snapshot.h"

#include "lib/base/bytes.h"

/* The colour of an item. Lists are sorted in this order. */
enum tone { TONE_BAD, TONE_WARN, TONE_BUSY, TONE_GOOD, TONE_IDLE };
/* Its class in the style sheet. */
const char *tone_class(enum tone tone);

struct page_item {
    const char *name; /* NULL: the item is not listed */
    const char *state;
    enum tone tone;
    const char *keywords[4]; /* what else a search finds it by; each may be NULL */
    bool is_state_good;      /* even if something else about the item is not */
    size_t index;
};

/* A line below an item. Either part may be empty. */
struct page_note {
    char text[640], command[256];
};

enum page_audience { FOR_STAFF = 1, FOR_CUSTOMERS = 2, FOR_ALL = FOR_STAFF | FOR_CUSTOMERS };

#define PAGE_COUNT_UNKNOWN SIZE_MAX

struct page_list {
    const char *key, *title;
    enum page_audience audience;
    const char *columns[8]; /* a phone shows the first three */
    const char *if_empty;   /* a hint */
    const char *remark;     /* below a list that is not empty, or NULL */
    size_t overview_count;
    bool keeps_order;
    size_t (*count)(const struct web_snapshot *snapshot);
    struct page_item (*item)(const struct web_snapshot *snapshot, size_t index);
    /* Writes the cells that follow the name and the state. The note starts out empty. */
    void (*cells)(struct writer *out, const struct web_snapshot *snapshot,
                  const struct page_item *item, struct page_note *note);
};

/* The lists that the snapshot's identity gets, in the order of the page. NULL follows the last. */
const struct page_list *page_list_at(const struct web_snapshot *snapshot, size_t index);

#endif
